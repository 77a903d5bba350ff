//! Tests of followers that need a snapshot.

use std::sync::Arc;

use bytes::Bytes;
use raft::FollowerState;
use storage::engine::Engine;
use store::command::request::{Consistency, Request, RequestError};

use crate::cluster::node;
use crate::cluster::world::World;
use crate::cluster::{get, isolate, put, value, written};

/// Creates a cluster of three in which one node is disconnected during `writes` and then connected again. Also
/// returns the leader and the lagging node.
fn with_lagging_node(seed: u64, writes: impl IntoIterator<Item = Request>) -> (World, usize, usize) {
    let_one_lag(World::new(seed, 3), writes)
}

fn let_one_lag(mut world: World, writes: impl IntoIterator<Item = Request>) -> (World, usize, usize) {
    world.bootstrap(3);
    world.done(put("k", "first"));
    let leader = world.leader().unwrap();
    let lagging = (0..3).find(|at| *at != leader).unwrap();
    isolate(&mut world, lagging);
    for write in writes {
        world.done(write);
    }
    world.cut.clear();
    (world, leader, lagging)
}

fn hundred_writes() -> impl Iterator<Item = Request> {
    (0..100).map(|number| put("k", &number.to_string()))
}

#[test]
fn a_lagging_node_gets_a_snapshot_and_serves_no_reads_meanwhile() {
    let mut world = World::new(7, 3);
    world.bootstrap(3);
    let first = written(world.done(put("k", "first")));
    world.settle();
    let lagging = (0..3).find(|at| Some(*at) != world.leader()).unwrap();
    let old = get("k", Consistency::Snapshot(first));
    assert_eq!(value(world.answer(lagging, old.clone())).1, Some(Bytes::from("first")));
    isolate(&mut world, lagging);
    for number in 0..300 {
        world.done(put("k", &number.to_string()));
    }
    world.cut.clear();
    let mut stages = 0;
    while world.installed == 0 {
        world.pass(1_000);
        if world.status(lagging).is_some_and(|status| status.installing) {
            stages += 1;
            let refused = world.answer(lagging, old.clone());
            assert!(matches!(refused, Err(RequestError::Busy { .. })), "{refused:?}");
        }
    }
    assert!(stages > 1, "the install takes several steps");
    world.settle();
    assert_eq!(value(world.answer(lagging, old)).1, Some(Bytes::from("first")));
    let found = value(world.answer(lagging, get("k", Consistency::Linearizable)));
    assert_eq!(found.1, Some(Bytes::from("299")));
}

#[test]
fn a_follower_whose_snapshots_are_repeatedly_outgrown_is_reported() {
    let (mut world, leader, lagging) = with_lagging_node(17, hundred_writes());
    world.no_chunks = true;
    let stalled = |world: &World| world.status(leader).unwrap().catch_up_stalled;
    let overtaken = |world: &World| world.status(leader).unwrap().counters.snapshots_overtaken;
    while overtaken(&world) < 2 {
        assert!(stalled(&world).is_empty(), "a single time is not a stall");
        world.done(put("k", "more"));
    }
    world.pass_millis(100);
    assert_eq!(stalled(&world), [World::node_id(lagging)]);
    world.no_chunks = false;
    world.settle();
    world.pass_millis(200);
    assert!(stalled(&world).is_empty());
}

/// The leader keeps its log after the follower has installed a snapshot, until the follower has the entries after it.
#[test]
fn a_follower_needs_one_snapshot_despite_writes_while_it_catches_up() {
    let mut world = World::new(19, 3);
    world.restart_with(|settings| Arc::make_mut(&mut settings.raft).transfer_log_bytes = 1 << 20);
    let (mut world, leader, lagging) = let_one_lag(world, hundred_writes());
    let state = |world: &World| {
        let followers = world.status(leader).unwrap().raft.followers;
        let follower = followers.into_iter().find(|of| of.node == World::node_id(lagging)).unwrap();
        (follower.state, follower.matched)
    };
    world.no_chunks = true;
    world.until("the fetch", |world| {
        world.status(lagging).is_some_and(|status| status.raft.receiving_snapshot)
    });
    // More than the tail that the log keeps anyway.
    for _ in 0..10 {
        world.done(put("k", "meanwhile"));
    }
    world.no_chunks = false;
    world.until("the install", |world| world.installed > 0 && state(world).0 != FollowerState::Snapshot);
    let (_, matched) = state(&world);
    isolate(&mut world, lagging);
    let written = world.status(leader).unwrap().raft.last.index;
    while world.status(leader).unwrap().raft.last.index.0 < written.0 + 24 {
        world.done(put("k", "the tail"));
        world.pass(20_000);
    }
    assert_eq!(world.leader(), Some(leader));
    assert!(
        world.status(leader).unwrap().raft.base.index <= matched,
        "the log still continues from the follower's position"
    );
    world.settle();
    assert_eq!(world.installed, 1);
    world.pass_millis(100);
    for number in 0..40 {
        world.done(put("k", &number.to_string()));
        world.pass(20_000);
    }
    assert!(
        world.status(leader).unwrap().raft.base.index > matched,
        "entries that the follower has are no longer kept for it"
    );
}

#[test]
fn a_transfer_resumes_after_a_crash() {
    let writes = (0..400).map(|number| put(&format!("key {number}"), &"value".repeat(30)));
    let (mut world, leader, lagging) = with_lagging_node(20, writes);
    let sent = |world: &World| world.nodes[leader].snapshot_counters().sent_bytes;
    while sent(&world) < 40_000 {
        world.pass(1_000);
    }
    let whole = world.nodes[leader].engine.estimate(&node::spans()).unwrap().stored_bytes;
    let before = sent(&world);
    assert!(before < whole * 3 / 4, "{before} of {whole} bytes were sent before the crash");
    world.crash(lagging);
    for number in 0..5 {
        world.done(put("k", &number.to_string()));
    }
    world.settle();
    assert_eq!((world.leader(), world.installed), (Some(leader), 1));
    let again = sent(&world) - before;
    assert!(again < whole - before + whole / 4, "sent {before} and then {again} of {whole} bytes");
}

#[test]
fn a_snapshot_that_does_not_fit_is_refused_until_space_is_free() {
    let (mut world, _, lagging) = with_lagging_node(18, hundred_writes());
    let snapshot_worker = world.nodes[lagging].snapshot_worker.as_mut().unwrap();
    snapshot_worker.set_free_bytes(node::snapshot_settings().reserve_bytes + 1_000);
    while world.nodes[lagging].snapshot_counters().no_space < 3 {
        world.pass(1_000);
    }
    assert_eq!(world.installed, 0);
    assert_eq!(world.nodes[lagging].engine.stagings(), Ok(Vec::new()));
    world.nodes[lagging].snapshot_worker.as_mut().unwrap().set_free_bytes(1 << 40);
    world.settle();
    world.pass_millis(100);
    assert_eq!(world.installed, 1);
}
