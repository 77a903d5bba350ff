//! The rules of leases that depend on exact timing. An election timeout is 200 ms here.

use std::time::Duration;

use raft::{Envelope, Header, LogIndex, Peer, RangeId, Target, Time};
use storage::{FIRST_RANGE, Ttl};
use store::command::control::{AskTimers, ControlMessage, TimersPage};
use store::command::request::{
    Condition, Consistency, LeaseId, Operation, Request, RequestError, Response, Test, Write,
};
use store::mutant::Mutant;
use store::store::{AdminRequest, NodeEnvelope};
use store::types::{ClusterVersion, LeaseName};

use crate::cluster::node::{disk, id};
use crate::cluster::ranges::{bytes, split};
use crate::cluster::world::{CLUSTER, World};
use crate::cluster::{catches, delete, get, isolate, put, value, written};

const TTL_MILLIS: u32 = 2_000;
const UNSPLIT: [&str; 0] = [];

pub fn put_with_ttl(key: &str, millis: u32) -> Request {
    let (key, ttl) = (bytes(key), Ttl::from_millis(millis).unwrap());
    Request::Write(Write {
        operations: vec![Operation::PutWithTtl { key, value: bytes("v"), ttl }],
        ..Write::default()
    })
}

impl World {
    fn lease(&mut self, key: &str) -> LeaseId {
        LeaseId { key: bytes(key), version: written(self.routed(put_with_ttl(key, TTL_MILLIS)).unwrap()) }
    }

    pub fn is_alive(&mut self, lease: &LeaseId) -> bool {
        match self.routed(Request::KeepAlive(lease.clone())) {
            Ok(Response::KeptAlive(ttl)) => ttl.is_some(),
            response => panic!("{response:?}"),
        }
    }

    /// Returns the number of leases on the first node.
    fn leases(&self) -> usize {
        self.nodes[0].store.as_ref().unwrap().states().map(|state| state.leases().len()).sum()
    }

    pub fn make_leader(&mut self, at: usize) {
        self.admin(self.leader().unwrap(), AdminRequest::Transfer { range: FIRST_RANGE, to: id(at) });
        self.until("the transfer", |world| world.leader() == Some(at));
    }
}

#[test]
fn a_lease_ends_after_its_ttl_also_in_a_quiescent_range_that_was_split_off() {
    let mut world = World::split_at(["m"]);
    let lease = world.lease("x");
    world.pass_millis(1_000);
    assert!(world.is_alive(&lease));
    world.routed(split("w")).unwrap();
    world.pass_millis(1_800);
    assert!(world.is_quiescent() && world.leases() == 1);
    world.pass_millis(300);
    assert_eq!(value(world.routed(get("x", Consistency::Linearizable))).1, None);
    assert!(!world.is_alive(&lease));
}

#[test]
fn any_write_ends_a_lease() {
    let mut world = World::split_at(UNSPLIT);
    let (replaced, renamed) = (world.lease("a"), world.lease("b"));
    world.done(put("a", "for good"));
    let next = world.lease("b");
    assert_eq!([&replaced, &renamed, &next].map(|lease| world.is_alive(lease)), [false, false, true]);
    world.pass_millis(2_500);
    assert_eq!(value(world.routed(get("a", Consistency::Linearizable))).1, Some(bytes("for good")));
    assert_eq!(world.leases(), 0);
}

#[test]
fn leases_have_limits() {
    let mut world = World::split_with(UNSPLIT, |settings| settings.limits.leases = 1);
    assert!(matches!(world.routed(put_with_ttl("a", TTL_MILLIS - 1)), Err(RequestError::Invalid { .. })));
    assert!(matches!(world.routed(put_with_ttl("a", u32::MAX)), Err(RequestError::TooLarge { .. })));
    world.lease("a");
    world.lease("a");
    assert!(matches!(
        world.routed(put_with_ttl("b", TTL_MILLIS)),
        Err(RequestError::TooLarge { limit: 1, .. })
    ));
}

#[test]
fn the_leases_of_all_ranges_share_the_memory_of_a_node() {
    let mut world = World::split_with(["m"], |settings| settings.limits.lease_bytes = 500);
    world.lease("a");
    world.lease("x");
    world.routed(split("w")).unwrap();
    assert!(matches!(
        world.routed(put_with_ttl("n", TTL_MILLIS)),
        Err(RequestError::TooLarge { limit: 500, .. })
    ));
    written(world.routed(put("x", "ends its lease")).unwrap());
    world.lease("n");
}

#[test]
fn leases_are_kept_alive_on_full_disks() {
    catches(Mutant::KeepAliveShed, || {
        let mut world = World::split_at(UNSPLIT);
        let lease = world.lease("k");
        world.nodes.iter_mut().for_each(|node| node.store.as_mut().unwrap().set_free_bytes(0));
        world.pass_millis(100);
        assert!(matches!(world.routed(put("l", "1")), Err(RequestError::DiskReserve { .. })));
        assert!(world.is_alive(&lease));
    });
}

#[test]
fn a_keep_alive_counts_even_if_there_is_no_timestamp_for_it() {
    catches(Mutant::RefusalNotCounted, || {
        let mut world = World::split_at(["m"]);
        let (lease, leader) = (world.lease("x"), world.leader().unwrap());
        world.mute(FIRST_RANGE);
        for _ in 0..4 {
            world.pass_millis(400);
            let token = world.request(leader, Request::KeepAlive(lease.clone()));
            assert!(world.wait_for(token).is_err());
        }
        world.muted.clear();
        world.until("the oracle", |world| world.leader().is_some());
        world.routed(put("y", "has a timestamp")).unwrap();
        world.pass_millis(100);
        assert_eq!(world.leases(), 1);
    });
}

#[test]
fn holders_have_time_to_find_a_new_leader() {
    catches(Mutant::NoGrace, || {
        let mut world = World::split_at(UNSPLIT);
        let lease = world.lease("k");
        world.settle();
        (0..3).for_each(|at| isolate(&mut world, at));
        world.pass_millis(3_000);
        world.cut.clear();
        world.until("a leader", |world| world.leader().is_some());
        world.pass_millis(400);
        assert!(world.is_alive(&lease));
    });
}

#[test]
fn holders_have_time_to_reach_a_leader_that_was_paused() {
    catches(Mutant::NoGrace, || {
        let mut world = World::new(1, 1);
        world.bootstrap(1);
        world.done(put("first", "write"));
        let lease = world.lease("k");
        world.pass_millis(1_000);
        world.time = world.time + Duration::from_secs(3);
        world.pass_millis(400);
        assert!(world.is_alive(&lease));
        world.pass_millis(2_100);
        assert_eq!(world.leases(), 0);
    });
}

#[test]
fn a_keep_alive_overtakes_an_expiry_that_waits_for_its_timestamp() {
    catches(Mutant::ExpiryJudgedEarly, || {
        let mut world = World::split_at(["m"]);
        let (lease, leader) = (world.lease("x"), world.leader().unwrap());
        world.pass_millis(1_990);
        world.time = world.time + Duration::from_millis(20);
        world.call(leader, |store, now| store.tick(now));
        assert!(world.is_alive(&lease));
    });
}

#[test]
fn a_keep_alive_sees_a_delete_in_flight() {
    catches(Mutant::AliveAfterExpiry, || {
        let mut world = World::split_at(UNSPLIT);
        let lease = world.lease("k");
        world.submit(delete("k"));
        assert!(!world.is_alive(&lease));
    });
}

#[test]
fn a_replica_that_has_skipped_keep_alives_ends_no_lease_early() {
    catches(Mutant::TimersSurviveSnapshot, || {
        let mut world = World::split_at(UNSPLIT);
        let (lease, lagging) = (world.lease("k"), (world.leader().unwrap() + 1) % 3);
        world.settle();
        isolate(&mut world, lagging);
        for _ in 0..3 {
            world.pass_millis(1_000);
            assert!(world.is_alive(&lease));
        }
        for _ in 0..300 {
            world.done(put("other", "value"));
            assert!(world.is_alive(&lease));
        }
        world.cut.clear();
        world.until("the snapshot", |world| world.installed == 1);
        world.settle();
        world.make_leader(lagging);
        world.pass_millis(700);
        assert!(world.is_alive(&lease));
    });
}

#[test]
fn elections_keep_no_dead_lease_alive() {
    catches(Mutant::ElectionRenews, || {
        let mut world = World::split_at(UNSPLIT);
        world.lease("k");
        for _ in 0..3 {
            world.make_leader((world.leader().unwrap() + 1) % 3);
            world.pass_millis(1_000);
        }
        assert_eq!(world.leases(), 0);
    });
}

#[test]
fn a_lease_outlives_a_transaction_that_has_prepared_a_condition_on_it() {
    catches(Mutant::ExpiryIgnoresLocks, || {
        let mut world = World::split_at(["m"]);
        let LeaseId { key, version } = world.lease("x");
        world.routed(put("a", "wakes its range")).unwrap();
        // The commit cannot get through the range of its anchor.
        world.mute(RangeId(2));
        world.submit(Request::Write(Write {
            conditions: vec![Condition { key, test: Test::VersionIs(version) }],
            operations: vec![Operation::Put { key: bytes("a"), value: bytes("fenced") }],
            ..Write::default()
        }));
        world.pass_millis(3_000);
        assert_eq!(world.leases(), 1);
        world.muted.clear();
        world.until("the expiry", |world| world.leases() == 0);
    });
}

impl World {
    fn restart(&mut self, at: usize) {
        self.crash(at);
        // Only the other voters can count this time.
        self.pass_millis(1_000);
        self.start(at);
        self.settle();
    }

    /// Delivers a page of timers that was made when `applied` was the last entry, and has been delayed since.
    fn tell_run_out(&mut self, to: usize, applied: LogIndex, lease: &LeaseId) {
        let (from, range) = ((to + 1) % 3, FIRST_RANGE);
        let asked = AskTimers { range, applied, after: None };
        let remaining = vec![(LeaseName::Key(lease.key.clone()), Duration::ZERO)];
        let header = Header {
            cluster: CLUSTER,
            from: Peer { node: id(from), disk: disk(from), ..Peer::default() },
            to: Target { node: id(to), disk: disk(to) },
        };
        let envelope = NodeEnvelope {
            envelope: Envelope { header, messages: Vec::new() },
            control_messages: vec![ControlMessage::Timers(Box::new(TimersPage {
                asked,
                applied,
                remaining,
            }))],
            clock_millis: self.now(from).wall_millis,
            spare_bytes: u64::MAX,
            supported: ClusterVersion::NEWEST,
        };
        self.call(to, |store, now| store.receive(now, envelope));
    }

    fn applied(&self, at: usize) -> LogIndex {
        self.status(at).unwrap().applied.position.index
    }

    /// Checks that there are `count` leases until shortly before `end`, and none soon after it.
    fn assert_leases_end_at(&mut self, count: usize, end: Time) {
        self.pass_millis(end.since(self.time).as_millis() as usize - 100);
        assert_eq!(self.leases(), count);
        self.pass_millis(400);
        assert_eq!(self.leases(), 0);
    }
}

#[test]
fn a_rolling_restart_keeps_no_dead_lease_alive() {
    fn roll(mut world: World) {
        let end = world.time + Duration::from_secs(8);
        // Their names fill several pages.
        for number in 0..40 {
            world.routed(put_with_ttl(&format!("x{number:04000}"), 8_000)).unwrap();
        }
        world.pass_millis(1_000);
        for at in 0..3 {
            world.restart(at);
            world.pass_millis(500);
        }
        world.pass_millis(end.since(world.time).as_millis() as usize - 100);
        assert_eq!(world.leases(), 40);
        world.pass_millis(900);
        assert_eq!(world.leases(), 0);
    }
    catches(Mutant::RestartRenews, || roll(World::split_at(UNSPLIT)));
    catches(Mutant::RestartRenews, || roll(World::split_at(["m"])));
}

#[test]
fn keep_alives_that_a_node_has_missed_do_not_count_from_its_return() {
    catches(Mutant::TimersAskedBeforeCatchUp, || {
        let mut world = World::split_at(UNSPLIT);
        let version = written(world.routed(put_with_ttl("k", 5_000)).unwrap());
        let away = (world.leader().unwrap() + 1) % 3;
        world.pass_millis(100);
        world.crash(away);
        assert!(world.is_alive(&LeaseId { key: bytes("k"), version }));
        let end = world.time + Duration::from_secs(5);
        world.pass_millis(2_000);
        // The timers arrive before the entries.
        world.muted.insert((FIRST_RANGE, away));
        world.start(away);
        world.pass_millis(100);
        world.muted.clear();
        world.settle();
        world.pass_millis(100);
        world.make_leader(away);
        world.assert_leases_end_at(1, end);
    });
}

#[test]
fn a_snapshot_keeps_no_dead_lease_alive() {
    catches(Mutant::RestartRenews, || {
        let mut world = World::split_at(UNSPLIT);
        world.routed(put_with_ttl("k", 8_000)).unwrap();
        let (end, lagging) = (world.time + Duration::from_secs(8), (world.leader().unwrap() + 1) % 3);
        world.pass_millis(1_000);
        isolate(&mut world, lagging);
        (0..300).for_each(|_| _ = world.done(put("other", "value")));
        world.cut.clear();
        world.until("the snapshot", |world| world.installed == 1);
        world.settle();
        world.pass_millis(100);
        world.make_leader(lagging);
        world.assert_leases_end_at(1, end);
    });
}

#[test]
fn a_timer_from_before_a_keep_alive_ends_no_lease_early() {
    catches(Mutant::TakesOutdatedTimer, || {
        let mut world = World::split_at(UNSPLIT);
        let (lease, follower) = (world.lease("k"), (world.leader().unwrap() + 1) % 3);
        world.pass_millis(1_000);
        let before = world.applied(follower);
        assert!(world.is_alive(&lease));
        let end = world.time + Duration::from_millis(TTL_MILLIS.into());
        world.settle();
        world.tell_run_out(follower, before, &lease);
        world.make_leader(follower);
        world.assert_leases_end_at(1, end);
    });
}

#[test]
fn a_timer_of_a_follower_does_not_undo_a_keep_alive_in_flight() {
    catches(Mutant::LeaderTakesTimer, || {
        let mut world = World::split_at(UNSPLIT);
        let (lease, leader) = (world.lease("k"), world.leader().unwrap());
        world.pass_millis(1_900);
        world.stalled.extend(0..3);
        let token = world.submit(Request::KeepAlive(lease.clone()));
        world.tell_run_out(leader, world.applied(leader), &lease);
        world.pass_millis(50);
        world.stalled.clear();
        assert!(matches!(world.wait_for(token), Ok(Response::KeptAlive(Some(_)))));
        assert!(world.is_alive(&lease));
    });
}
