//! Tests of the install, interrupted at every step.

use bytes::Bytes;
use keys::Timestamp;
use raft::LogIndex;
use storage::engine::{Batch, Engine, EngineError};
use storage::key::{Local, local, version};

use super::fixture::{Log, Node, RANGE, Random, SUPPORTED, applied_value, carry, fetch_of};
use crate::range::StateError;
use crate::snapshot::FormatError;
use crate::snapshot::{Head, InstallError, Receiving, Stage, finish_intent};
use crate::types::ClusterVersion;

/// Creates a sender, and a receiver that has fetched its snapshot and has other data in its engine.
fn received(seed: u64) -> (Node, Node) {
    let mut sender = Node::at(1, &Log::with(150, seed));
    let mut receiver = Node::at(3, &Log::with(40, seed));
    let mut batch = Batch::default();
    batch.put(version(b"not in the snapshot", Timestamp(5)), vec![1]);
    batch.put(local(RANGE, Local::SessionWrite(Timestamp(1), 2)), vec![1]);
    receiver.engine.write(batch).unwrap();
    let (id, meta) = sender.offer(receiver.id);
    receiver.snapshots.fetch(fetch_of(sender.id, id, meta));
    assert_eq!(carry(&mut sender, &mut receiver).0, Receiving::Received(id));
    (sender, receiver)
}

#[test]
fn each_stage_waits_for_the_previous_one_to_be_durable() {
    let (sender, mut receiver) = received(1);
    let before = receiver.hash();
    let engine = receiver.engine.clone();
    let install = receiver.snapshots.install().unwrap();
    assert_eq!((install.stage(), install.head().meta.last.index), (Stage::Received, LogIndex(150)));
    assert_eq!(install.step(&engine, SUPPORTED), Ok(None));
    install.log_reset_persisted();
    assert_eq!(install.stage(), Stage::Received);
    assert_eq!(crate::range::state_hash(&engine.view(), RANGE), Ok(before), "the intent is not durable yet");
    install.intent_persisted();
    assert_eq!(install.stage(), Stage::Remove);
    assert_eq!(install.step(&engine, SUPPORTED), Ok(None));
    assert_eq!(install.stage(), Stage::Adopt);
    assert_eq!(applied_value(&engine), None, "the removal is durable");
    install.intent_persisted();
    assert_eq!(install.stage(), Stage::Adopt);
    assert_eq!(install.step(&engine, SUPPORTED), Ok(Some(sender.state.clone())));
    assert_eq!(install.stage(), Stage::ResetLog);
    assert_eq!(install.step(&engine, SUPPORTED), Ok(None));
    assert_eq!(engine.stagings().unwrap().len(), 1, "the staging area stays until the log is reset");
    install.log_reset_persisted();
    assert_eq!(install.stage(), Stage::Done);
    receiver.snapshots.end_install().unwrap();
    assert_eq!(engine.stagings(), Ok(Vec::new()));
    assert_eq!(receiver.hash(), sender.hash());
}

#[test]
fn the_intent_finishes_an_install_after_a_crash_at_any_step() {
    for steps in 0..3 {
        for seed in 0..20 {
            let (sender, mut receiver) = received(seed);
            let mut random = Random(seed);
            let install = receiver.snapshots.install().unwrap();
            let intent = install.intent();
            install.intent_persisted();
            for _ in 0..steps {
                install.step(&receiver.engine, SUPPORTED).unwrap();
            }
            for _ in 0..2 {
                // The next start may crash just as early.
                receiver.engine.crash(&mut |bound| random.below(bound));
                let (head, state) = finish_intent(&receiver.engine, &intent, SUPPORTED).unwrap();
                assert_eq!((head.meta.last, &state), (sender.state.applied().position, &sender.state));
                assert_eq!(receiver.hash(), sender.hash());
            }
            receiver.crash(&mut |_| 0);
            assert_eq!((receiver.hash(), &receiver.state), (sender.hash(), &sender.state));
            receiver.snapshots.clear_leftovers().unwrap();
            assert_eq!(receiver.engine.stagings(), Ok(Vec::new()));
        }
    }
}

#[test]
fn later_entries_apply_to_the_installed_state() {
    let (mut log, mut random) = (Log::with(150, 1), Random(3));
    let (mut sender, mut receiver) = received(1);
    receiver.install();
    for _ in 0..60 {
        log.grow(&mut random);
    }
    for node in [&mut sender, &mut receiver] {
        node.apply(&log, log.last());
    }
    assert_eq!((receiver.hash(), receiver.state), (sender.hash(), sender.state));
}

#[test]
fn a_damaged_staging_area_is_not_adopted() {
    let (_, mut receiver) = received(1);
    let install = receiver.snapshots.install().unwrap();
    let staging = receiver.engine.staging(&install.head().staging()).unwrap();
    assert!(staging.damage(&local(RANGE, Local::Applied)));
    let finished = finish_intent(&receiver.engine, &install.intent(), SUPPORTED);
    assert!(matches!(finished, Err(InstallError::State(StateError::Engine(EngineError::Corruption { .. })))));
    assert_eq!(applied_value(&receiver.engine), None);
}

#[test]
fn the_holders_of_intents_follow_what_earlier_programs_have_in_a_head() {
    let (_, mut receiver) = received(1);
    let without = receiver.snapshots.install().unwrap().head().clone();
    let with = Head { holders: vec![Timestamp(3), Timestamp(4)], ..without.clone() };
    let [old, new] = [&without, &with].map(|head| head.encode().split_last_chunk::<4>().unwrap().0.to_vec());
    assert_eq!(new, [&old[..], b"\x02\x03\0\0\0\0\0\0\0\x04\0\0\0\0\0\0\0"].concat());
    assert_eq!(Head::decode(&with.encode()), Ok(with));
    assert!(Head::decode(&Head { holders: vec![Timestamp(3); 2], ..without }.encode()).is_err());
}

#[test]
fn a_snapshot_that_contradicts_its_head_is_corruption() {
    let (_, mut receiver) = received(1);
    let right = receiver.snapshots.install().unwrap().head().clone();
    let mut wrong = [right.clone(), right.clone(), right.clone()];
    wrong[0].timestamp = right.timestamp.next();
    wrong[1].meta.last.index = right.meta.last.index.next();
    wrong[2].epoch += 1;
    for head in wrong {
        // The data arrived for another head.
        let staging = receiver.engine.staging(&head.staging()).unwrap();
        staging.adopt(&head.spans(), &receiver.engine.staging(&right.staging()).unwrap()).unwrap();
        let finished = finish_intent(&receiver.engine, &head.encode(), SUPPORTED);
        let corrupt =
            matches!(finished, Err(InstallError::State(StateError::Engine(EngineError::Corruption { .. }))));
        assert!(corrupt, "{finished:?}");
    }
}

#[test]
fn unreadable_intents_and_newer_cluster_versions_are_errors() {
    let mut node = Node::new(3);
    let torn = Bytes::from_static(b"torn");
    let refused = finish_intent(&node.engine, &torn, SUPPORTED);
    assert_eq!(refused, Err(InstallError::Intent(FormatError::Damaged { bytes: 4 })));
    assert!(node.snapshots.install().is_none());
    let (_, mut receiver) = received(1);
    let intent = receiver.snapshots.install().unwrap().intent();
    let newer = finish_intent(&receiver.engine, &intent, ClusterVersion(0));
    let newer = matches!(newer, Err(InstallError::State(StateError::NewerClusterVersion { .. })));
    assert!(newer, "the cluster version is newer than this program");
}
