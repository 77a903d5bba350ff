//! Nodes whose compactions, flushes or syncs are behind. An election timeout is 200 ms here.

use std::sync::Arc;
use std::time::Duration;

use raft::RangeId;
use store::command::request::{Consistency, Request, RequestError, Token};
use store::mutant::Mutant;
use store::replica::Settings;
use store::store::AdminRequest;

use crate::cluster::node::id;
use crate::cluster::ranges::split;
use crate::cluster::world::World;
use crate::cluster::{catches, get, put, value, written};

fn cluster() -> (World, usize) {
    cluster_with(|_| {})
}

fn cluster_with(change: impl Fn(&mut Settings)) -> (World, usize) {
    let mut world = World::new(3, 3);
    world.restart_with(change);
    world.bootstrap(3);
    world.done(put("k", "1"));
    world.settle();
    let leader = world.leader().unwrap();
    (world, leader)
}

fn congest(world: &mut World, at: usize, percent: u32) {
    world.nodes[at].store.as_mut().unwrap().set_congestion_percent(percent);
}

fn set_flushes_behind(world: &mut World, at: usize, are_behind: bool) {
    world.nodes[at].store.as_mut().unwrap().set_flushes_behind(are_behind);
}

#[test]
fn writes_are_delayed_and_then_refused_while_reads_and_heartbeats_go_on() {
    let (mut world, leader) = cluster();
    let term = world.status(leader).unwrap().raft.term;
    congest(&mut world, leader, 50);
    let begun = world.time;
    assert!(world.answer(leader, put("k", "2")).is_ok());
    assert!((200..230).contains(&world.time.since(begun).as_millis()));

    congest(&mut world, leader, 100);
    let begun = world.time;
    assert!(matches!(world.answer(leader, put("k", "3")), Err(RequestError::Busy { .. })));
    assert_eq!(value(world.answer(leader, get("k", Consistency::Linearizable))).1, Some("2".into()));
    assert!(world.time.since(begun) < Duration::from_millis(10));
    world.pass_millis(2_000);
    congest(&mut world, leader, 0);
    assert!(world.answer(leader, put("k", "4")).is_ok());
    assert_eq!(world.status(leader).unwrap().raft.term, term);
}

#[test]
fn a_follower_takes_no_commands_until_its_compactions_have_caught_up() {
    catches(Mutant::CongestedTakesCommands, || {
        let (mut world, leader) = cluster();
        let follower = (leader + 1) % 3;
        let before = world.status(follower).unwrap().raft;
        congest(&mut world, follower, 100);
        world.done(put("k", "2"));
        world.pass_millis(2_000);
        let after = world.status(follower).unwrap().raft;
        assert_eq!((after.last, after.term, after.leader), (before.last, before.term, before.leader));
        congest(&mut world, follower, 0);
        world.settle();
    });
}

#[test]
fn a_follower_that_takes_no_commands_sends_reads_to_the_leader() {
    catches(Mutant::CongestedKeepsReads, || {
        let (mut world, leader) = cluster();
        let follower = (leader + 1) % 3;
        congest(&mut world, follower, 100);
        let timestamp = written(world.done(put("k", "2")));
        let begun = world.time;
        let reads =
            [Consistency::Linearizable, Consistency::Snapshot(timestamp)].map(|level| get("k", level));
        for request in reads.into_iter().chain([Request::Begin]) {
            assert_eq!(
                world.answer(follower, request),
                Err(RequestError::NotLeader { leader: Some(id(leader)) })
            );
        }
        assert!(world.time.since(begun) < Duration::from_millis(10));
    });
}

#[test]
fn a_congested_follower_lets_a_new_leader_serve_reads() {
    catches(Mutant::CongestedRefusesOldTerms, || {
        // The old command travels without the first entry of the new leader, which would take it along.
        let (mut world, leader) = cluster_with(|settings| Arc::make_mut(&mut settings.raft).append_bytes = 1);
        congest(&mut world, (leader + 1) % 3, 100);
        world.done(put("k", "2"));
        world.crash(leader);
        world.until("a leader", |world| world.leader().is_some());
        let leader = world.leader().unwrap();
        assert!(world.answer(leader, get("k", Consistency::Linearizable)).is_ok());
    });
}

#[test]
fn delayed_writes_are_not_overtaken() {
    catches(Mutant::DelayedOvertaken, || {
        let (mut world, leader) = cluster();
        congest(&mut world, leader, 90);
        world.request(leader, put("k", "2"));
        congest(&mut world, leader, 0);
        assert!(world.answer(leader, put("k", "3")).is_ok());
        world.pass_millis(1_000);
        assert_eq!(value(world.answer(leader, get("k", Consistency::Linearizable))).1, Some("3".into()));
    });
}

#[test]
fn writes_wait_for_flushes_while_reads_and_heartbeats_go_on() {
    catches(Mutant::WritesOutrunFlushes, || {
        let (mut world, leader) = cluster();
        let term = world.status(leader).unwrap().raft.term;
        set_flushes_behind(&mut world, leader, true);
        let token = world.request(leader, put("k", "2"));
        world.pass_millis(500);
        assert_eq!(world.response(token), None);
        assert_eq!(value(world.answer(leader, get("k", Consistency::Linearizable))).1, Some("1".into()));

        set_flushes_behind(&mut world, leader, false);
        world.pass_millis(30);
        assert!(matches!(world.response(token), Some(Ok(_))));
        assert_eq!(world.status(leader).unwrap().raft.term, term);
    });
}

#[test]
fn a_write_that_waits_for_flushes_in_vain_is_refused_and_never_done() {
    catches(Mutant::WaitsForFlushesForever, || {
        let (mut world, leader) = cluster();
        set_flushes_behind(&mut world, leader, true);
        let token = world.request(leader, put("k", "2"));
        world.pass_millis(630);
        assert!(matches!(world.response(token), Some(Err(RequestError::Busy { .. }))));
        set_flushes_behind(&mut world, leader, false);
        world.settle();
        assert_eq!(value(world.answer(leader, get("k", Consistency::Linearizable))).1, Some("1".into()));
    });
}

#[test]
fn a_follower_takes_no_commands_until_its_flushes_have_caught_up() {
    catches(Mutant::WritesOutrunFlushes, || {
        let (mut world, leader) = cluster();
        let follower = (leader + 1) % 3;
        let last = |world: &mut World, at| world.status(at).unwrap().raft.last;
        let before = last(&mut world, follower);
        set_flushes_behind(&mut world, follower, true);
        world.done(put("k", "2"));
        world.pass_millis(500);
        assert_eq!(last(&mut world, follower), before);
        set_flushes_behind(&mut world, follower, false);
        world.pass_millis(100);
        assert_eq!(last(&mut world, follower), last(&mut world, leader));
    });
}

fn three_writes_per_sync(settings: &mut Settings) {
    settings.sync_bytes = 2_500;
}

/// Stalls the log of a node, and sends it ten writes.
fn stall_and_burst(world: &mut World, at: usize) -> Vec<Token> {
    world.stalled.insert(at);
    (0..10).map(|_| world.request(at, put("k", &"v".repeat(1_000)))).collect()
}

#[test]
fn a_burst_reaches_the_log_in_parts() {
    catches(Mutant::WritesOutrunLog, || {
        let (mut world, leader) = cluster_with(three_writes_per_sync);
        let tokens = stall_and_burst(&mut world, leader);
        world.pass_millis(100);
        let raft = world.status(leader).unwrap().raft;
        assert_eq!(raft.last.index.0 - raft.applied.0, 3);
        world.stalled.clear();
        world.pass_millis(50);
        assert!(tokens.into_iter().all(|token| matches!(world.response(token), Some(Ok(_)))));
    });
}

#[test]
fn a_burst_does_not_gather_while_it_waits_for_the_oracle() {
    catches(Mutant::BurstGathersAtOracle, || {
        let (mut world, range) = (World::split_with(["m"], three_writes_per_sync), RangeId(2));
        let oracle = world.leader().unwrap();
        let leader = (oracle + 1) % 3;
        world.routed(put("k", "1")).unwrap();
        world.admin(oracle, AdminRequest::Transfer { range, to: id(leader) });
        world.pass_millis(100);
        world.answer(leader, put("k", "2")).unwrap();
        world.distances.insert((leader, oracle), 20_000);
        let before = world.replica_status(leader, range).unwrap().raft.last.index;
        stall_and_burst(&mut world, leader);
        world.pass_millis(100);
        assert_eq!(world.replica_status(leader, range).unwrap().raft.last.index.0 - before.0, 3);
    });
}

/// Begins a split of the lower range that takes 40 ms. Returns its leader, whose log is idle.
fn slow_split(world: &mut World) -> usize {
    let leader = world.leader().unwrap();
    world.answer(leader, put("k", "1")).unwrap();
    world.settle();
    let last = |world: &World| world.replica_status(leader, RangeId(2)).unwrap().raft.last.index;
    let before = last(world);
    world.distances.extend([1, 2].map(|next| ((leader, (leader + next) % 3), 20_000)));
    world.request(leader, split("l"));
    world.until("a durable split", |world| last(world) > before && world.nodes[leader].begun.is_empty());
    leader
}

#[test]
fn a_burst_does_not_gather_while_it_is_parked() {
    for mutant in [Mutant::BurstGathersWhileParked, Mutant::BurstGathersOnRelease] {
        catches(mutant, || {
            let mut world = World::split_with(["m"], three_writes_per_sync);
            let leader = slow_split(&mut world);
            let last = |world: &World| world.replica_status(leader, RangeId(2)).unwrap().raft.last.index.0;
            let before = last(&world);
            stall_and_burst(&mut world, leader);
            assert!(world.counts()[leader].waiting_bytes >= 3_000);
            world.pass_millis(100);
            assert_eq!((last(&world) - before, world.counts()[leader].waiting_bytes), (3, 0));
        });
    }
}

#[test]
fn a_parked_write_and_refused_ones_hold_up_no_others() {
    catches(Mutant::AwaitsSyncOfNothing, || {
        let mut world = World::split_with(["m"], three_writes_per_sync);
        let first = world.leader().unwrap();
        let other = id((first + 1) % 3);
        world.routed(put("z", "1")).unwrap();
        world.admin(first, AdminRequest::Transfer { range: RangeId(3), to: other });
        world.pass_millis(100);
        let leader = slow_split(&mut world);
        world.request(leader, put("k", "2"));
        for _ in 0..5 {
            let refused = world.answer(leader, put("z", &"v".repeat(1_000)));
            assert_eq!(refused, Err(RequestError::NotLeader { leader: Some(other) }));
        }
        assert!(world.counts()[leader].waiting_bytes > 0, "the refusals have waited for the split");
    });
}

#[test]
fn fewer_writes_pass_while_the_log_has_a_backlog() {
    catches(Mutant::BacklogIgnored, || {
        let (mut world, leader) = cluster_with(three_writes_per_sync);
        world.pass_millis(100);
        let last = |world: &World| world.status(leader).unwrap().raft.last.index.0;
        let mut before = last(&world);
        stall_and_burst(&mut world, leader);
        // Each sync takes only one write.
        let passed = [(); 3].map(|()| {
            world.pass_millis(5);
            let count = last(&world) - std::mem::replace(&mut before, last(&world));
            world.sync(leader, 1);
            count
        });
        assert_eq!(passed, [3, 3, 1]);
    });
}

#[test]
fn writes_that_wait_for_a_hung_log_are_sent_to_another_node() {
    catches(Mutant::WritesOutrunLog, || {
        let (mut world, leader) = cluster_with(three_writes_per_sync);
        let tokens = stall_and_burst(&mut world, leader);
        world.pass_millis(430);
        for token in &tokens[3..] {
            let response = world.response(*token);
            assert!(
                matches!(response, Some(Err(RequestError::NotLeader { .. } | RequestError::NoLeader))),
                "{response:?}"
            );
        }
    });
}

#[test]
fn refused_writes_hold_up_no_others() {
    catches(Mutant::AwaitsSyncOfNothing, || {
        let (mut world, leader) = cluster_with(|settings| settings.sync_bytes = 1);
        world.pass_millis(500);
        let begun = world.time;
        for _ in 0..2 {
            let refused = world.answer((leader + 1) % 3, put("k", "2"));
            assert_eq!(refused, Err(RequestError::NotLeader { leader: Some(id(leader)) }));
        }
        assert!(world.time.since(begun) < Duration::from_millis(10));
    });
}

#[test]
fn refused_writes_hold_up_no_others_beside_a_queue_of_reads() {
    catches(Mutant::ReadsHoldUpWrites, || {
        let (mut world, leader) = cluster_with(|settings| settings.sync_bytes = 1);
        let follower = (leader + 1) % 3;
        let at = written(world.done(put("k", &"v".repeat(1_000))));
        world.pass_millis(500);
        // An output has room for one of these values.
        world.slow.insert(follower, world.time);
        let reads = [(); 100].map(|()| world.request(follower, get("k", Consistency::Snapshot(at))));
        let begun = world.time;
        for _ in 0..2 {
            let refused = world.answer(follower, put("k", "2"));
            assert_eq!(refused, Err(RequestError::NotLeader { leader: Some(id(leader)) }));
        }
        assert!(world.time.since(begun) < Duration::from_millis(50));
        assert!(world.response(reads[99]).is_none());
    });
}

#[test]
fn a_write_that_waits_for_too_many_syncs_is_refused() {
    catches(Mutant::WaitsForSyncsForever, || {
        let (mut world, leader) = cluster_with(three_writes_per_sync);
        world.pass_millis(100);
        let last = stall_and_burst(&mut world, leader)[9];
        for _ in 0..3 {
            world.pass_millis(160);
            world.sync(leader, 1);
        }
        world.pass_millis(110);
        assert!(world.response(last).is_none());
        world.pass_millis(20);
        let response = world.response(last);
        assert!(matches!(response, Some(Err(RequestError::Busy { .. }))), "{response:?}");
    });
}

#[test]
fn a_leader_steps_down_if_one_sync_takes_too_long_but_not_if_two_together_do() {
    catches(Mutant::BusyDiskSeemsStalled, || {
        let (mut world, range) = (World::split_with(["m"], |_| {}), RangeId(2));
        let leader = world.leader().unwrap();
        let stalls = |world: &World| world.replica_status(leader, range).unwrap().counters.disk_stalls;
        world.answer(leader, put("a", "1")).unwrap();
        world.answer(leader, put("z", "1")).unwrap();

        // The first sync holds nothing of this range.
        world.stalled.insert(leader);
        world.request(leader, put("z", "2"));
        world.pass_millis(10);
        let first = world.nodes[leader].begun.len();
        world.request(leader, put("a", "2"));
        world.pass_millis(160);
        world.sync(leader, first);
        world.pass_millis(190);
        assert_eq!(stalls(&world), 0);
        world.pass_millis(40);
        assert_eq!(stalls(&world), 1);
    });
}
