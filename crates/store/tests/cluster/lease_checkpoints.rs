//! Leases while all voters restart at once. An election timeout is 200 ms here.

use std::time::Duration;

use storage::engine::{Cursor, Engine, Span, View};
use store::command::etcd::Command;
use store::command::request::{LeaseId, Request};
use store::mutant::Mutant;

use crate::cluster::leases::put_with_ttl;
use crate::cluster::ranges::{bytes, split};
use crate::cluster::world::World;
use crate::cluster::{catches, isolate, put, written};

const TTL_MILLIS: u32 = 4_000;

fn single_node() -> World {
    let mut world = World::new(1, 1);
    world.bootstrap(1);
    world.done(put("first", "write"));
    world
}

fn etcd(command: Command) -> Request {
    Request::Etcd(Box::new(command))
}

impl World {
    fn long_lease(&mut self, key: &str) -> LeaseId {
        LeaseId { key: bytes(key), version: written(self.routed(put_with_ttl(key, TTL_MILLIS)).unwrap()) }
    }

    /// Returns the number of native leases and of etcd's on the first node.
    fn all_leases(&self) -> usize {
        let states = self.nodes[0].store.as_ref().unwrap().states();
        states.map(|state| state.leases().len() + state.etcd().leases().len()).sum()
    }

    /// Returns the number of keys in the checkpoints of a node.
    fn checkpoint_keys(&self, at: usize) -> usize {
        let span = Span { start: b"\x01\0\0\0\0\0\0\0\0\xff".into(), end: b"\x01\0\0\0\0\0\0\0\x01".into() };
        let view = self.nodes[at].engine.view();
        let mut cursor = view.cursor(&span);
        cursor.seek(&span.start).unwrap();
        std::iter::from_fn(|| cursor.entry().is_some().then(|| cursor.next().unwrap())).count()
    }

    fn flush_all(&self) {
        self.nodes.iter().for_each(|node| node.engine.flush().unwrap());
    }

    /// Stops all nodes at once, so that they lose all that they have not flushed, and starts them again.
    fn cut_power(&mut self, downtime: Duration) {
        for at in 0..self.nodes.len() {
            self.nodes[at].engine.crash(&mut |_| 0);
            self.crash(at);
        }
        self.time = self.time + downtime;
        (0..self.nodes.len()).for_each(|at| self.start(at));
    }

    /// Restarts all nodes, and checks that a lease that was just renewed lasts for most of its TTL.
    fn assert_restart_spares(&mut self, lease: &LeaseId) {
        self.flush_all();
        self.cut_power(Duration::ZERO);
        self.pass_millis(2_500);
        assert!(self.is_alive(lease));
    }
}

#[test]
fn restarts_of_all_voters_keep_no_dead_lease_alive() {
    fn keep_restarting(mut world: World) {
        world.long_lease("x");
        world.routed(etcd(Command::Grant { id: 1, ttl: (TTL_MILLIS / 1_000).into() })).unwrap();
        for run in 1..=7 {
            world.pass_millis(1_300);
            assert!(run > 3 || world.all_leases() == 2, "a lease has ended early");
            world.cut_power(Duration::ZERO);
        }
        world.pass_millis(2_500);
        assert_eq!(world.all_leases(), 0);
        assert_eq!(world.checkpoint_keys(0), 0);
    }
    catches(Mutant::RestartOfAllRenews, || keep_restarting(single_node()));
    catches(Mutant::CheckpointIsNotFlushed, || keep_restarting(single_node()));
    keep_restarting(World::split_at(["m"]));
}

#[test]
fn neither_downtime_nor_a_wrong_clock_ends_a_lease() {
    let mut world = single_node();
    let lease = world.long_lease("k");
    world.pass_millis(1_000);
    world.cut_power(Duration::from_secs(3_600));
    world.pass_millis(2_900);
    assert!(world.is_alive(&lease));
}

#[test]
fn a_renewal_clears_the_checkpoint_of_its_lease() {
    catches(Mutant::CheckpointSurvivesRenewal, || {
        let mut world = single_node();
        let lease = world.long_lease("k");
        world.long_lease("replaced");
        world.routed(etcd(Command::Grant { id: 1, ttl: 4 })).unwrap();
        world.pass_millis(3_500);
        assert!(world.is_alive(&lease));
        world.long_lease("replaced");
        world.routed(etcd(Command::KeepAlive(1))).unwrap();
        world.assert_restart_spares(&lease);
        assert_eq!(world.all_leases(), 3);
    });
}

#[test]
fn a_renewal_that_only_the_log_has_counts_after_a_restart() {
    let mut world = single_node();
    let lease = world.long_lease("k");
    world.pass_millis(3_900);
    world.flush_all();
    assert!(world.is_alive(&lease));
    world.cut_power(Duration::ZERO);
    world.pass_millis(3_500);
    assert!(world.is_alive(&lease));
}

#[test]
fn leases_that_are_renewed_regularly_are_not_stored() {
    let mut world = single_node();
    world.pass_millis(2_000);
    let lease = world.long_lease("k");
    for _ in 0..4 {
        world.pass_millis(900);
        assert_eq!(world.checkpoint_keys(0), 0);
        assert!(world.is_alive(&lease));
    }
}

/// Returns a cluster in which a follower has just installed a snapshot, and so has skipped the renewal of a lease.
fn skip_renewal() -> (World, LeaseId, usize) {
    let mut world = World::split_at([""; 0]);
    let (lease, lagging) = (world.long_lease("k"), (world.leader().unwrap() + 1) % 3);
    world.routed(put_with_ttl("idle", 60_000)).unwrap();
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
    (world, lease, lagging)
}

#[test]
fn a_snapshot_voids_the_checkpoint() {
    catches(Mutant::CheckpointOfOtherState, || {
        let (mut world, lease, _) = skip_renewal();
        world.assert_restart_spares(&lease);
    });
    for mutant in [Mutant::CheckpointSurvivesSnapshot, Mutant::StaleCheckpointIsRevived] {
        catches(mutant, || {
            let (mut world, lease, lagging) = skip_renewal();
            world.pass_millis(150);
            assert!(world.checkpoint_keys(lagging) > 0);
            world.assert_restart_spares(&lease);
        });
    }
}

#[test]
fn a_lease_that_was_renewed_in_another_range_keeps_no_old_checkpoint() {
    catches(Mutant::CheckpointSurvivesMerge, || {
        let mut world =
            World::split_with(["c"], |settings| settings.merge_after = Duration::from_millis(300));
        let (lease, ranges) = (world.long_lease("x"), world.ranges(0).len());
        world.pass_millis(2_500);
        world.routed(split("m")).unwrap();
        world.pass_millis(1_000);
        assert!(world.is_alive(&lease));
        world.routed(Request::Unpin { key: bytes("m") }).unwrap();
        world.until("the merge", |world| (0..3).all(|at| world.ranges(at).len() == ranges));
        world.assert_restart_spares(&lease);
        // Nothing is left of the checkpoint of the range that has ended.
        world.routed(put("x", "ends the lease")).unwrap();
        world.pass_millis(100);
        assert_eq!(world.checkpoint_keys(0), 0);
    });
}
