//! Split clusters that start from copies of all their disks.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use storage::memory::{MemoryEngine, MemoryLogStore};
use store::command::layout::LayoutChange;
use store::command::request::{Consistency, Operation, Request, RequestError, Response, Write};
use store::range::Merging;
use store::store::SetBack;
use store::types::ClusterVersion;

use crate::cluster::ranges::{bytes, split};
use crate::cluster::world::World;
use crate::cluster::{get, isolate, put, written};

const KEYS: [&str; 8] = ["a", "b", "c", "d", "e", "f", "g", "h"];

type Disk = (MemoryLogStore, MemoryEngine);

/// Returns a cluster of voters, with three copies of each key in a range of its own.
fn cluster(seed: u64, nodes: usize) -> World {
    let mut world = World::new(seed, nodes);
    world.restart_with(|settings| {
        settings.merge_after = Duration::from_millis(300);
        // With short logs, a node that is behind would always get a snapshot.
        settings.compaction.entries = 100_000;
    });
    world.bootstrap(nodes);
    world.until("the upgrade", |world| {
        world.status(0).is_some_and(|of| of.cluster_version == ClusterVersion::NEWEST)
    });
    let layout =
        LayoutChange::Set { replication: Some(Some(3)), merges: None, split_keys: None, sites: None };
    assert_eq!(world.done(Request::ChangeLayout(layout)), Response::Done);
    for key in &KEYS[1..] {
        assert_eq!(world.done_anywhere(&split(key)), Response::Done);
    }
    world.until("three copies", |world| {
        world.is_quiescent() && world.counts().iter().map(|of| of.replicas).sum::<usize>() == 3 * KEYS.len()
    });
    world
}

impl World {
    /// Tries the nodes in turn until one does a request.
    fn done_anywhere(&mut self, request: &Request) -> Response {
        let nodes = self.nodes.len();
        let running: Vec<_> = (0..nodes).filter(|at| self.nodes[*at].store.is_some()).collect();
        let mut answer = Err(RequestError::NoLeader);
        for at in running.into_iter().cycle().take(500) {
            answer = self.answer(at, request.clone());
            if answer.is_ok() {
                break;
            }
            self.pass_millis(10);
        }
        answer.unwrap()
    }

    fn set_all_keys(&mut self, value: &str) {
        let operations = KEYS.map(|key| Operation::Put { key: bytes(key), value: bytes(value) }).into();
        written(self.done_anywhere(&Request::Write(Write { operations, ..Write::default() })));
    }

    /// Copies a disk, once its node has heard of the last commits.
    fn copy_disk(&mut self, at: usize) -> Disk {
        self.pass_millis(100);
        (self.nodes[at].log.durable_copy(), self.nodes[at].engine.durable_copy())
    }

    /// Copies the disks one after the other, each after a write of its number to all keys.
    fn copy_disks_in_turn(&mut self) -> Vec<Disk> {
        let nodes = self.nodes.len();
        let copy = |at: usize| {
            self.set_all_keys(&at.to_string());
            self.copy_disk(at)
        };
        (0..nodes).map(copy).collect()
    }

    /// Stops all nodes, and puts the copies in the place of their disks.
    fn restore(&mut self, disks: Vec<Disk>) {
        (0..self.nodes.len()).for_each(|at| self.crash(at));
        self.pass_millis(100);
        self.forget_history();
        for (node, disk) in self.nodes.iter_mut().zip(disks) {
            (node.log, node.engine) = disk;
        }
    }

    /// Starts a node that applies only one entry of each range in a step, and takes its time for each step.
    fn start_slowly(&mut self, at: usize) {
        Arc::make_mut(&mut self.nodes[at].settings.raft).apply_bytes = 1;
        self.slow.insert(at, self.time);
        self.start(at);
    }

    /// Returns the values that any node serves for any key at any time during the next seconds.
    fn served_values(&mut self) -> BTreeSet<Option<Bytes>> {
        self.responses.clear();
        for _ in 0..40 {
            for (at, key) in (0..self.nodes.len()).flat_map(|at| KEYS.map(|key| (at, key))) {
                self.request(at, get(key, Consistency::Latest));
            }
            self.pass_millis(60);
        }
        let values = self.responses.iter().filter_map(|(_, response)| match response {
            Ok(Response::Value { found, .. }) => Some(found.clone().map(|found| found.value)),
            _ => None,
        });
        values.collect()
    }
}

fn only(value: &str) -> BTreeSet<Option<Bytes>> {
    BTreeSet::from([Some(bytes(value))])
}

#[test]
fn disks_from_different_moments_serve_nothing_if_the_newest_lacks_a_range() {
    for seed in 0..3 {
        let mut world = cluster(seed, 5);
        let disks = world.copy_disks_in_turn();
        world.restore(disks);
        // The oldest disks come first, and are a majority for a while.
        for at in 0..5 {
            world.start(at);
            world.pass_millis(200 * seed as usize);
        }
        assert_eq!(world.served_values(), BTreeSet::new(), "seed {seed}");
        for at in 0..5 {
            assert_eq!(world.answer(at, put("a", "new")), Err(RequestError::NoLeader));
            assert_eq!(
                world.nodes[at].store.as_ref().unwrap().set_back(),
                Some(SetBack::Torn),
                "seed {seed}"
            );
        }
    }
}

#[test]
fn a_torn_restore_is_refused_at_every_start_unless_it_is_wanted() {
    let mut world = cluster(0, 5);
    let disks = world.copy_disks_in_turn();
    world.restore(disks);
    for is_wanted in [false, false, true] {
        for at in 0..5 {
            world.nodes[at].settings.serve_torn_restore = is_wanted;
            world.start(at);
        }
        assert_eq!(world.served_values().is_empty(), !is_wanted);
        if is_wanted {
            for key in KEYS {
                world.done_anywhere(&get(key, Consistency::Linearizable));
            }
        }
        (0..5).for_each(|at| world.crash(at));
    }
}

#[test]
fn the_newest_disk_counts_if_it_has_all_ranges() {
    for seed in 0..4 {
        let mut world = cluster(seed, 3);
        let disks = world.copy_disks_in_turn();
        world.restore(disks);
        (0..3).for_each(|at| world.start(at));
        assert_eq!(world.served_values(), only("2"), "seed {seed}");
        world.settle();
    }
}

#[test]
fn disks_from_before_a_merge_catch_up() {
    for starts_late in [true, false] {
        let mut world = cluster(1, 3);
        world.set_all_keys("old");
        let mut disks = vec![world.copy_disk(0), world.copy_disk(1)];
        world.done_anywhere(&Request::Unpin { key: bytes("c") });
        world.until("the merge", |world| world.counts().iter().all(|of| of.total == KEYS.len() - 1));
        world.set_all_keys("new");
        disks.push(world.copy_disk(2));
        world.restore(disks);
        world.start(2);
        world.start(1);
        if starts_late {
            written(world.done_anywhere(&put("c", "new")));
        }
        world.start(0);
        assert_eq!(world.served_values(), only("new"));
        world.until("equal copies", |world| {
            world.counts().iter().all(|of| of.replicas == KEYS.len() - 1 && of.is_caught_up())
        });
    }
}

#[test]
fn the_newest_disk_counts_while_its_log_is_still_replayed() {
    let mut world = cluster(0, 3);
    world.crash(2);
    let settings = &mut world.nodes[2].settings;
    (settings.flush_entries, settings.retention) = (usize::MAX, Duration::from_secs(3_600));
    world.start(2);
    for _ in 0..150 {
        world.done_anywhere(&Request::OpenSession);
        world.set_all_keys("old");
    }
    let mut disks = vec![world.copy_disk(0), world.copy_disk(1)];
    world.set_all_keys("new");
    disks.push(world.copy_disk(2));
    world.restore(disks);
    world.start(0);
    world.start(1);
    world.start_slowly(2);
    world.until("a leader", |world| world.leader().is_some());
    assert_eq!(world.nodes[0].store.as_ref().unwrap().set_back(), Some(SetBack::NewestCounts));
    world.slow.clear();
    assert_eq!(world.served_values(), only("new"));
}

#[test]
fn disks_from_before_a_merge_that_is_not_committed_yet_catch_up() {
    let mut world = cluster(1, 3);
    world.set_all_keys("old");
    let mut disks: Vec<_> = (0..3).map(|at| world.copy_disk(at)).collect();
    world.set_all_keys("new");
    world.done_anywhere(&Request::Unpin { key: bytes("c") });
    // The entry after the one that begins a merge is its last step.
    let proposer = |world: &World| {
        let mut replicas = (0..3).flat_map(|at| world.ranges(at).into_iter().map(move |of| (at, of)));
        replicas.find_map(|(node, of)| match of.merging {
            Some(Merging::Left { right, at }) if of.raft.last.index > at => Some((node, right)),
            _ => None,
        })
    };
    world.until("the last step of the merge", |world| proposer(world).is_some());
    let (newest, right) = proposer(&world).unwrap();
    isolate(&mut world, newest);
    disks[newest] = world.copy_disk(newest);
    world.restore(disks);
    world.cut.clear();
    // The left half catches up first.
    world.mute(right);
    (0..3).for_each(|at| world.start(at));
    world.pass_millis(1_500);
    world.muted.clear();
    assert_eq!(world.served_values(), only("new"));
    world.until("equal copies", |world| {
        world.counts().iter().all(|of| of.replicas == KEYS.len() - 1 && of.is_caught_up())
    });
}

#[test]
fn older_disks_do_not_serve_a_range_that_the_newest_has_merged() {
    let mut world = cluster(1, 3);
    world.set_all_keys("old");
    let mut disks = vec![world.copy_disk(0), world.copy_disk(1)];
    // The older disks have to apply all this before they learn of the merge.
    for _ in 0..150 {
        world.done_anywhere(&Request::OpenSession);
    }
    world.done_anywhere(&Request::Unpin { key: bytes("c") });
    world.until("the merge", |world| world.counts().iter().all(|of| of.total == KEYS.len() - 1));
    world.set_all_keys("new");
    disks.push(world.copy_disk(2));
    world.restore(disks);
    world.start_slowly(0);
    world.start_slowly(1);
    world.start(2);
    assert_eq!(world.served_values(), only("new"));
    world.slow.clear();
    world.until("equal copies", |world| {
        world.counts().iter().all(|of| of.replicas == KEYS.len() - 1 && of.is_caught_up())
    });
}

#[test]
fn disks_that_only_lag_are_not_taken_for_old_copies() {
    for (seed, stays_down) in [(0, None), (1, Some(0)), (2, Some(4))] {
        let mut world = cluster(seed, 5);
        // Each node misses one write, and the last one has not caught up when the power fails.
        for at in 0..5 {
            world.cut.clear();
            isolate(&mut world, at);
            world.pass_millis(700);
            world.set_all_keys(&at.to_string());
        }
        (0..5).for_each(|at| world.crash(at));
        world.cut.clear();
        (0..5).filter(|at| Some(*at) != stays_down).for_each(|at| world.start(at));
        assert_eq!(world.served_values(), only("4"), "seed {seed}");
    }
}
