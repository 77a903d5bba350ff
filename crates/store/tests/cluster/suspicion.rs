//! Reports that a node is down. The simulator checks that wrong ones are safe; these tests show what right ones gain.

use std::time::Duration;

use store::command::request::Consistency;

use crate::cluster::node::id;
use crate::cluster::world::World;
use crate::cluster::{get, put, written};

/// Three heartbeats, where an election timeout has ten.
const PROMISE: Duration = Duration::from_millis(60);

fn cluster(splits: &[&str]) -> World {
    let mut world = World::split_with(splits, |settings| {
        settings.raft = raft::Settings { promise: PROMISE, ..(*settings.raft).clone() }.into();
    });
    world.until("a leader", |world| world.leader().is_some());
    written(world.routed(put("k", "1")).unwrap());
    world.pass_millis(100);
    world
}

fn tell(world: &mut World, at: usize, down: usize, unless_heard_within: Duration) {
    let now = world.now(at);
    world.nodes[at].store.as_mut().unwrap().suspect(now, id(down), unless_heard_within);
    world.pump(at);
}

/// Kills the leader, and tells the others after these delays in milliseconds. Returns how long it is until every range
/// has a new leader.
fn failover(world: &mut World, delays: [usize; 2]) -> Duration {
    let (leader, begun) = (world.leader().unwrap(), world.time);
    world.crash(leader);
    for (at, delay) in (0..3).filter(|at| *at != leader).zip(delays) {
        world.pass_millis(delay);
        tell(world, at, leader, Duration::ZERO);
    }
    let is_led = |world: &World| world.counts().iter().all(|of| of.leaderless == 0);
    world.until("new leaders", |world| world.leader().is_some() && is_led(world));
    world.time.since(begun)
}

#[test]
fn a_leader_that_is_down_is_replaced_when_its_promises_end() {
    let took = failover(&mut cluster(&[]), [2, 0]);
    assert!((PROMISE * 2 / 3..PROMISE * 3 / 2).contains(&took), "{took:?}");
}

#[test]
fn quiescent_ranges_get_new_leaders_at_once() {
    for delay in 0..10 {
        let mut world = cluster(&["b", "c", "d"]);
        world.until("quiescence", World::is_quiescent);
        let took = failover(&mut world, [2, delay]);
        assert!(took < PROMISE * 2, "with a delay of {delay} ms: {took:?}");
    }
}

#[test]
fn a_voter_that_learns_it_late_does_not_cost_a_timeout() {
    let took = failover(&mut cluster(&[]), [2, 100]);
    assert!(took < Duration::from_millis(130), "{took:?}");
}

#[test]
fn a_wrong_report_causes_no_election() {
    let mut world = cluster(&[]);
    let leader = world.leader().unwrap();
    let term = world.status(leader).unwrap().raft.term;
    (0..3).filter(|at| *at != leader).for_each(|at| tell(&mut world, at, leader, Duration::ZERO));
    world.pass_millis(1_000);
    assert_eq!((world.leader(), world.status(leader).unwrap().raft.term), (Some(leader), term));
}

#[test]
fn a_node_that_was_just_heard_keeps_its_quiescent_ranges() {
    let mut world = cluster(&["b"]);
    world.until("quiescence", World::is_quiescent);
    let leader = world.leader().unwrap();
    (0..3).filter(|at| *at != leader).for_each(|at| tell(&mut world, at, leader, PROMISE));
    assert!(world.is_quiescent());
}

#[test]
fn a_quiescent_leader_that_wrongly_suspects_its_followers_keeps_leading() {
    let mut world = cluster(&["b"]);
    world.until("quiescence", World::is_quiescent);
    world.pass_millis(500);
    let leader = world.leader().unwrap();
    let terms = |world: &World| Vec::from_iter(world.ranges(leader).iter().map(|of| of.raft.term));
    let before = terms(&world);
    // The followers are silent for less than an election timeout.
    let followers = (0..3).filter(|at| *at != leader);
    world.cut.extend(followers.clone().map(|at| (at, leader)));
    world.pass_millis(10);
    followers.for_each(|at| tell(&mut world, leader, at, Duration::ZERO));
    world.request(leader, get("k", Consistency::Linearizable));
    world.pass_millis(120);
    world.cut.clear();
    world.pass_millis(1_000);
    assert_eq!(terms(&world), before);
}
