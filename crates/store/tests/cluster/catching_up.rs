//! Tests of followers that are behind, but can continue from the log.

use store::replica::Compaction;

use crate::cluster::world::World;
use crate::cluster::{isolate, put};

/// The size of each value. The leader does not keep that much of the log in memory.
const VALUE_BYTES: usize = 10_000;
/// The number of entries that a follower lacks.
const LACKING: usize = 40;

/// Creates a cluster of three in which one follower lacks `LACKING` entries and is connected again. Also returns the
/// leader and both followers, the lagging one last.
fn with_lagging_follower(seed: u64, bytes_per_second: u64) -> (World, [usize; 3]) {
    let mut world = World::new(seed, 3);
    world.restart_with(|settings| {
        settings.catch_up_bytes_per_second = Some(bytes_per_second);
        settings.compaction = Compaction::default();
        settings.raft = raft::Settings { append_bytes: 2 * VALUE_BYTES, ..(*settings.raft).clone() }.into();
    });
    world.bootstrap(3);
    write(&mut world, 1);
    world.settle();
    // Until no follower counts as behind any more, for which the writes below would pay.
    world.pass_millis(1_100);
    let leader = world.leader().unwrap();
    let followers: Vec<_> = (0..3).filter(|at| *at != leader).collect();
    isolate(&mut world, followers[1]);
    write(&mut world, LACKING);
    assert_eq!(world.leader(), Some(leader));
    world.cut.clear();
    // Nothing is sent twice.
    world.delay = 0;
    (world, [leader, followers[0], followers[1]])
}

fn write(world: &mut World, count: usize) {
    for _ in 0..count {
        world.done(put("k", &"v".repeat(VALUE_BYTES)));
    }
}

fn writes_at_once(world: &mut World, leader: usize) {
    let before = world.time;
    write(world, 1);
    assert_eq!(world.leader(), Some(leader));
    let took = world.time.since(before);
    assert!(took.as_millis() < 1_000, "{took:?}");
}

/// Returns how many entries a follower lacks.
fn lacks(world: &World, leader: usize, follower: usize) -> u64 {
    let [end, has] = [leader, follower].map(|at| world.status(at).unwrap().raft.last.index.0);
    end.saturating_sub(has)
}

#[test]
fn a_follower_that_no_write_depends_on_catches_up_at_the_set_rate() {
    let (mut world, [leader, _, lagging]) = with_lagging_follower(31, 100_000);
    let mut millis = 0;
    while lacks(&world, leader, lagging) > 0 {
        world.pass(1_000);
        millis += 1;
    }
    // 400 kB, less the initial allowance of a quarter of a second.
    assert!((3_000..6_000).contains(&millis), "{millis} ms");
    assert_eq!(world.installed, 0);
}

#[test]
fn small_writes_do_not_lift_the_limit() {
    let (mut world, [leader, _, lagging]) = with_lagging_follower(34, 100_000);
    let before = world.time;
    while lacks(&world, leader, lagging) > 5 {
        world.done(put("k", "small"));
    }
    let took = world.time.since(before);
    assert!(took.as_millis() > 2_000, "{took:?}");
}

#[test]
fn a_follower_that_writes_depend_on_catches_up_at_once() {
    let (mut world, [leader, other, _]) = with_lagging_follower(32, 1_000);
    world.crash(other);
    writes_at_once(&mut world, leader);
}

/// The leader sends no entries to a follower that is short of disk space, although it has everything that is committed.
#[test]
fn a_follower_that_replaces_one_without_space_catches_up_at_once() {
    let (mut world, [leader, other, _]) = with_lagging_follower(35, 1_000);
    world.nodes[other].store.as_mut().unwrap().set_free_bytes(0);
    world.pass_millis(100);
    writes_at_once(&mut world, leader);
}

#[test]
fn a_follower_catches_up_even_if_clients_write_faster_than_the_set_rate() {
    let (mut world, [leader, _, lagging]) = with_lagging_follower(33, 1_000);
    let mut writes = 0;
    while lacks(&world, leader, lagging) > 1 {
        write(&mut world, 1);
        writes += 1;
        assert!(writes < 3 * LACKING, "lacks {} entries", lacks(&world, leader, lagging));
    }
    assert_eq!(world.installed, 0);
}
