//! Tests of lost disks and damaged entries.

use keys::Timestamp;
use raft::RoleKind;
use storage::FIRST_RANGE;
use storage::engine::Engine;
use storage::memory::{MemoryEngine, MemoryLogStore};
use store::command::request::{Consistency, RequestError};
use store::range::flushed_applied;
use store::replica::ExitCode;
use store::store::Start;

use crate::cluster::node::{self, MemoryStore, disk};
use crate::cluster::world::World;
use crate::cluster::{count_versions, get, put, value};

#[test]
fn data_behind_the_log_count_as_a_lost_disk() {
    let mut world = World::new(6, 3);
    world.bootstrap(3);
    for number in 0..200 {
        world.done(put("k", &number.to_string()));
    }
    world.settle();
    assert!(world.status(2).unwrap().raft.base.index.0 > 0, "the log was compacted");
    world.crash(2);
    assert!(count_versions(&world.nodes[2].engine.view()) > 0);
    world.nodes[2].remove();
    world.start(2);
    assert_eq!(world.status(2).unwrap().raft.role, RoleKind::LostDisk);
    let refused = world.answer(2, get("k", Consistency::Snapshot(Timestamp(1))));
    assert_eq!(refused, Err(RequestError::NotLeader { leader: None }));
    world.crash(2);
    world.start(2);
    assert_eq!(world.status(2).unwrap().raft.role, RoleKind::LostDisk, "each start detects the loss");
}

#[test]
fn a_log_without_data_and_data_without_a_log_are_detected() {
    let mut world = World::new(13, 1);
    world.bootstrap(1);
    world.done(put("k", "1"));
    let now = world.now(0);
    let open = |mut log: MemoryLogStore, engine: MemoryEngine| {
        let start = Start { now, disk: disk(0), nonce: 1, seed: 1, free_bytes: 0 };
        MemoryStore::open(&mut log, engine, node::settings(), start)
    };
    let (log, engine) = (world.nodes[0].log.clone(), world.nodes[0].engine.clone());
    let fault = open(MemoryLogStore::default(), engine).unwrap_err();
    assert_eq!(fault.exit_code(), ExitCode::LostDisk, "{fault}");
    let opened = open(log, MemoryEngine::default()).unwrap();
    let status = opened.replica_status(now, FIRST_RANGE).unwrap();
    assert_eq!(status.raft.role, RoleKind::LostDisk);
}

#[test]
fn a_damaged_entry_does_not_reach_the_log() {
    let mut world = World::new(11, 3);
    world.bootstrap(3);
    world.done(put("k", "1"));
    world.damage = true;
    let leader = world.leader().unwrap();
    let token = world.request(leader, put("k", "2"));
    world.pass_millis(100);
    assert!(world.responses.iter().all(|(of, _)| *of != token), "no node acknowledges it");
    let drops = |world: &World| {
        let nodes = world.nodes.iter().enumerate();
        let status = nodes.map(|(at, node)| node.store.as_ref().unwrap().status(world.now(at)));
        status.map(|status| status.counters.damaged_messages).sum::<u64>()
    };
    assert!(drops(&world) > 0);
    world.damage = false;
    world.settle();
    let found = value(world.answer(leader, get("k", Consistency::Linearizable)));
    assert_eq!(found.1, Some("2".into()));
}

/// As a leader, the node could otherwise never commit anything, because the others refuse the entry.
#[test]
fn a_damaged_entry_that_is_not_applied_yet_is_found_at_the_start() {
    let mut world = World::new(15, 1);
    world.bootstrap(1);
    world.done(put("k", "1"));
    let last = world.status(0).unwrap().raft.last.index;
    let now = world.now(0);
    world.crash(0);
    let node = &mut world.nodes[0];
    assert!(flushed_applied(&node.engine, FIRST_RANGE).unwrap().position.index < last);
    assert!(node.log.flip_bit(FIRST_RANGE, last, 9));
    let start = Start { now, disk: disk(0), nonce: 1, seed: 1, free_bytes: 0 };
    let fault = MemoryStore::open(&mut node.log, node.engine.clone(), node::settings(), start).unwrap_err();
    assert_eq!(fault.exit_code(), ExitCode::Corruption, "{fault}");
    assert!(fault.to_string().contains(&format!("the checksum of entry {last}")), "{fault}");
}
