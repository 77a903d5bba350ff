//! Tests of a disk's cluster membership, which never changes once it is set.

use bytes::Bytes;
use keys::Timestamp;
use raft::{Change, NodeId, RoleKind};
use storage::FIRST_RANGE;
use storage::log_store::{LogBatch, LogItem, LogReader, LogStore};
use storage::memory::MemoryLogStore;
use store::command::request::{Consistency, RequestError};
use store::store::{AdminError, AdminRequest, AdminResponse, Roster};

use crate::cluster::node::{disk, id};
use crate::cluster::world::{CLUSTER, World};
use crate::cluster::{get, isolate, put, value};

fn bootstrap(disks: &[(u64, usize)]) -> AdminRequest {
    let voters = disks.iter().map(|(node, at)| (NodeId(*node), disk(*at))).collect();
    AdminRequest::Bootstrap { cluster: CLUSTER, voters }
}

/// Returns the log of a node as the first release left it, without a record of the first voters.
fn without_roster(log: &MemoryLogStore) -> MemoryLogStore {
    let (reader, mut old) = (log.reader(), MemoryLogStore::default());
    let (identity, boot) = reader.identity().unwrap().unwrap();
    let mut items = vec![LogItem::Identity(identity), LogItem::Boot(boot)];
    for (range, stored) in reader.replicas().unwrap() {
        let first = stored.base.last.index.next();
        items.push(LogItem::Create(range, stored.replica));
        let base = raft::BaseWrite { meta: stored.base, reset: true };
        items.push(LogItem::Write(
            range,
            raft::LogWrite {
                seq: raft::WriteSeq(0),
                hard_state: Some(stored.hard_state),
                base: Some(base),
                truncate_from: None,
                entries: reader.entries(range, first, stored.last, usize::MAX).unwrap(),
            },
        ));
    }
    old.write(&LogBatch { items }).unwrap();
    assert_eq!(old.reader().first_voters(), Ok(None));
    old
}

#[test]
fn a_cluster_is_bootstrapped_only_once() {
    for (seed, is_old) in [(1, false), (2, true)] {
        let mut world = World::new(seed, 3);
        world.bootstrap(1);
        world.done(put("k", "1"));
        world.crash(0);
        if is_old {
            world.nodes[0].log = without_roster(&world.nodes[0].log);
        }
        world.start(0);
        let voters = vec![id(0)];
        let more = bootstrap(&[(1, 0), (2, 1), (3, 2)]);
        assert_eq!(world.administer(0, more), Err(AdminError::Begun { cluster: CLUSTER, voters }));
        assert_eq!(world.administer(0, bootstrap(&[(1, 0)])), Ok(AdminResponse::Bootstrapped));
    }
}

#[test]
fn a_node_that_the_leader_reaches_first_accepts_its_bootstrap_later() {
    let mut world = World::new(5, 3);
    let all = || bootstrap(&[(1, 0), (2, 1), (3, 2)]);
    for at in 0..2 {
        world.admin(at, all());
    }
    while world.status(2).is_none() {
        world.pass(100);
    }
    assert!(world.status(2).unwrap().raft.configuration.members.is_empty());
    assert_eq!(world.administer(2, all()), Err(AdminError::BecomingMember));
    world.settle();
    assert_eq!(world.administer(2, all()), Ok(AdminResponse::Bootstrapped));
}

#[test]
fn a_bootstrap_cannot_replace_a_lost_disk() {
    let mut world = World::new(3, 3);
    world.bootstrap(3);
    world.done(put("k", "1"));
    let other_disk = AdminError::OtherDisk { cluster: CLUSTER, node: id(1) };
    for _ in 0..2 {
        let again = bootstrap(&[(1, 0), (2, 3), (3, 2)]);
        assert_eq!(world.administer(0, again), Err(other_disk.clone()));
        let fewer = world.administer(0, bootstrap(&[(1, 0)]));
        assert!(matches!(fewer, Err(AdminError::Begun { .. })), "{fewer:?}");
        assert_eq!(
            world.administer(0, bootstrap(&[(1, 0), (3, 2), (2, 1)])),
            Ok(AdminResponse::Bootstrapped)
        );
        // The same holds when the first entry has been compacted.
        for number in 0..100 {
            world.done(put("k", &number.to_string()));
        }
        world.settle();
        assert!(world.status(0).unwrap().raft.base.index.0 > 1);
        world.crash(0);
        world.start(0);
        world.settle();
    }
}

/// An earlier version did not record the first voters, and the log has been compacted since.
#[test]
fn a_bootstrap_without_recorded_voters_affects_no_other_disk() {
    let mut world = World::new(4, 3);
    world.bootstrap(1);
    for number in 0..100 {
        world.done(put("k", &number.to_string()));
    }
    world.pass_millis(1_000);
    world.crash(0);
    world.nodes[0].log = without_roster(&world.nodes[0].log);
    world.start(0);
    assert_eq!(world.nodes[0].store.as_ref().unwrap().status(world.now(0)).first_voters, None);
    let more = world.administer(0, bootstrap(&[(1, 0), (2, 1), (3, 2)]));
    assert!(matches!(more, Err(AdminError::Begun { .. })), "{more:?}");
    assert_eq!(world.administer(0, bootstrap(&[(1, 0)])), Ok(AdminResponse::Bootstrapped));
}

/// Creates a cluster of three that has removed one node, which does not know it yet. Also returns the members as the
/// others report them.
fn with_one_removed(seed: u64) -> (World, usize, Roster) {
    let mut world = World::new(seed, 3);
    world.bootstrap(3);
    world.done(put("k", "1"));
    world.settle();
    let leader = world.leader().unwrap();
    let removed = (0..3).find(|at| *at != leader).unwrap();
    let planned_on = world.status(leader).unwrap().raft.configuration_at;
    let changes = vec![Change::Remove { node: id(removed) }];
    let changed = world.administer(leader, AdminRequest::Change { range: FIRST_RANGE, planned_on, changes });
    assert!(matches!(changed, Ok(AdminResponse::Changed(result)) if result.error.is_none()));
    let raft = world.status(leader).unwrap().raft;
    let members = raft.configuration.members.iter().map(|(node, member)| (*node, member.disk)).collect();
    (world, removed, Roster { cluster: CLUSTER, at: raft.configuration_at, members })
}

fn tell(world: &mut World, at: usize, roster: &Roster) {
    let now = world.now(at);
    world.nodes[at].store.as_mut().unwrap().told_members(now, roster.clone());
}

fn is_removed(world: &World, at: usize) -> bool {
    world.nodes[at].store.as_ref().unwrap().status(world.now(at)).removed
}

#[test]
fn a_removed_node_refuses_all_requests() {
    let (mut world, removed, roster) = with_one_removed(5);
    world.pass_millis(1_000);
    let now = world.now(removed);
    let seen = world.nodes[removed].store.as_ref().unwrap().status(now).first.unwrap().applied.timestamp;
    tell(&mut world, removed, &roster);
    assert!(is_removed(&world, removed));
    for consistency in [Consistency::Linearizable, Consistency::Snapshot(seen)] {
        assert_eq!(world.answer(removed, get("k", consistency)), Err(RequestError::Removed));
    }
    assert_eq!(world.answer(removed, put("k", "2")), Err(RequestError::Removed));
    let again = bootstrap(&[(1, 0), (2, 1), (3, 2)]);
    let (cluster, node) = (CLUSTER, id(removed));
    assert_eq!(world.administer(removed, again), Err(AdminError::Removed { cluster, node }));
    // The other nodes continue to work.
    world.done(put("k", "3"));
}

/// Such reports can come from a cloned cluster running next to this one, or arrive late.
#[test]
fn a_node_with_a_leader_or_a_newer_configuration_is_not_removed() {
    let mut world = World::new(6, 3);
    world.bootstrap(3);
    world.done(put("k", "1"));
    world.settle();
    let leader = world.leader().unwrap();
    let follower = (0..3).find(|at| *at != leader).unwrap();
    let at = world.status(follower).unwrap().raft.last;
    let wrong = Roster { cluster: CLUSTER, at, members: [(id(leader), disk(leader))].into() };
    tell(&mut world, follower, &wrong);
    assert!(!is_removed(&world, follower));
    isolate(&mut world, follower);
    world.pass_millis(1_000);
    let old = Roster { at: raft::LogPosition::default(), ..wrong.clone() };
    let other = Roster { cluster: raft::ClusterId(7), ..wrong.clone() };
    for roster in [&old, &other] {
        tell(&mut world, follower, roster);
        assert!(!is_removed(&world, follower));
    }
    tell(&mut world, follower, &wrong);
    assert!(is_removed(&world, follower));
    world.cut.clear();
    world.pass_millis(500);
    assert!(!is_removed(&world, follower), "the node has a leader again");
    assert_eq!(value(world.answer(follower, get("k", Consistency::Linearizable))).1, Some(Bytes::from("1")));
}

#[test]
fn a_leader_that_removes_itself_refuses_requests() {
    let mut world = World::new(7, 3);
    world.bootstrap(3);
    world.done(put("k", "1"));
    let leader = world.leader().unwrap();
    let planned_on = world.status(leader).unwrap().raft.configuration_at;
    let changes = vec![Change::Remove { node: id(leader) }];
    let request = AdminRequest::Change { range: FIRST_RANGE, planned_on, changes };
    assert!(world.administer(leader, request).is_ok());
    world.pass_millis(1_000);
    assert_eq!(
        world.answer(leader, get("k", Consistency::Snapshot(Timestamp(1)))),
        Err(RequestError::Removed)
    );
}

/// This happens, for example, when a volume is temporarily not mounted.
#[test]
fn a_replica_recovers_when_its_data_come_back() {
    let mut world = World::new(8, 1);
    world.bootstrap(1);
    world.done(put("k", "1"));
    world.crash(0);
    let whole = std::mem::take(&mut world.nodes[0].engine);
    let log = world.nodes[0].log.durable_copy();
    for _ in 0..2 {
        world.start(0);
        world.pass_millis(2_000);
        assert_eq!(world.status(0).unwrap().raft.role, RoleKind::LostDisk);
        world.crash(0);
    }
    let stored = |log: &MemoryLogStore| log.reader().replicas().unwrap();
    assert_eq!(stored(&world.nodes[0].log), stored(&log), "the loss was not recorded on disk");
    world.nodes[0].engine = whole;
    world.start(0);
    world.done(put("l", "2"));
    assert_eq!(value(world.answer(0, get("k", Consistency::Linearizable))).1, Some(Bytes::from("1")));
}
