//! Tests of wall clocks that are wrong or are set.

use storage::FIRST_RANGE;

use crate::cluster::world::World;
use crate::cluster::{put, written};

#[test]
fn a_skewed_clock_is_reported_and_does_not_move_timestamps() {
    let mut world = World::new(5, 3);
    world.nodes[2].offset = 50_000_000;
    world.bootstrap(3);
    let timestamp = written(world.done(put("k", "1")));
    let physical = world.now(1).wall_millis;
    assert!(timestamp.millis().abs_diff(physical) < 5_000, "{timestamp:?} at {physical}");
    let leader = world.leader().unwrap();
    assert!(world.status(leader).unwrap().skewed.contains(&World::node_id(2)));
}

#[test]
fn setting_the_wall_clock_voids_the_lease() {
    let mut world = World::new(14, 3);
    world.bootstrap(3);
    world.done(put("k", "1"));
    let leader = world.leader().unwrap();
    while !world.status(leader).unwrap().raft.lease {
        world.pass(1_000);
    }
    world.nodes[leader].offset += 5_000;
    let now = world.now(leader);
    let store = world.nodes[leader].store.as_mut().unwrap();
    store.tick(now);
    assert_eq!(store.status(now).counters.clock_jumps, 1);
    assert!(!store.replica_status(now, FIRST_RANGE).unwrap().raft.lease);
}

/// A machine that is paused may miss that time on its monotonic clock, but not on its wall clock.
#[test]
fn a_jump_by_more_than_the_drift_margin_counts() {
    let mut world = World::new(14, 3);
    // Promises of 200 ms have a margin of 20 ms.
    let jumps = [15, 25].map(|millis| {
        world.nodes[0].offset += millis;
        let now = world.now(0);
        let store = world.nodes[0].store.as_mut().unwrap();
        store.tick(now);
        store.status(now).counters.clock_jumps
    });
    assert_eq!(jumps, [0, 1]);
}
