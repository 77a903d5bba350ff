//! Tests of a snapshot's way from the request to the install, with interruptions.

use raft::{LogIndex, NodeId};
use storage::engine::Engine;

use super::fixture::{Side, carry, round, settings, wanted};
use crate::replica::SnapshotEvent;
use crate::snapshot::Arrived;
use crate::snapshot::tests::fixture::{RANGE, meta};
use crate::store::StoreCall;

const FREE: u64 = 1 << 40;

fn two() -> (Side, Side) {
    (Side::new(1, 150, settings(), FREE), Side::new(3, 40, settings(), FREE))
}

#[test]
fn the_data_are_replaced_once_the_intent_is_durable() {
    let (mut sender, mut receiver) = two();
    let offer = sender.offer(receiver.node.id);
    receiver.fetch(sender.node.id, &offer);
    let StoreCall::Offer { id, meta, .. } = offer else { panic!() };
    assert_eq!(carry(&mut sender, &mut receiver).0, StoreCall::Received { range: RANGE, id, history: None });
    let before = receiver.node.hash();
    receiver.event(SnapshotEvent::Install { range: RANGE, meta });
    let calls = receiver.calls();
    assert!(matches!(calls[..], [StoreCall::Intend { range: RANGE, .. }]), "{calls:?}");
    assert_eq!(receiver.node.hash(), before, "the intent is not durable yet");
    receiver.event(SnapshotEvent::IntentDurable { range: RANGE });
    assert_eq!(receiver.worker.work(1), Ok(true), "the old data are removed first");
    assert!(receiver.worker.take_output().is_empty());
    assert_eq!(receiver.calls(), [StoreCall::Ingested { range: RANGE }]);
    assert_eq!(receiver.node.hash(), sender.node.hash());
    assert!(receiver.worker.status()[0].installing);
    let staged = receiver.node.engine.stagings().unwrap();
    assert_eq!(staged.len(), 1, "the staging area stays until the log is reset");
    receiver.event(SnapshotEvent::Installed { range: RANGE });
    assert_eq!(receiver.node.engine.stagings(), Ok(Vec::new()));
    assert_eq!((receiver.worker.counters().installed, sender.worker.counters().exported), (1, 1));
}

#[test]
fn the_status_shows_how_much_has_arrived() {
    let (mut sender, mut receiver) = two();
    let offer = sender.offer(receiver.node.id);
    receiver.fetch(sender.node.id, &offer);
    let arrived = |receiver: &Side| receiver.worker.status()[0].arrived;
    let mut seen = vec![arrived(&receiver)];
    assert_eq!(seen, [Arrived::default()], "the size is not known yet");
    while round(&mut sender, &mut receiver)[1].is_empty() {
        seen.push(arrived(&receiver));
    }
    assert!(seen.iter().all(|of| of.bytes <= of.expected), "{seen:?}");
    assert!(seen.is_sorted_by_key(|of| of.bytes), "{seen:?}");
    seen.dedup_by_key(|of| of.bytes);
    assert!(seen.len() > 3, "{seen:?}");
    let Arrived { bytes, expected } = arrived(&receiver);
    assert!(bytes == expected && expected > 0, "all of it is here until it is installed");
    receiver.event(SnapshotEvent::Unneeded { range: RANGE });
    assert!(receiver.worker.status().is_empty());
}

#[test]
fn unneeded_snapshots_are_removed_and_never_installed() {
    let (mut sender, mut receiver) = two();
    let offer = sender.offer(receiver.node.id);
    receiver.fetch(sender.node.id, &offer);
    carry(&mut sender, &mut receiver);
    let before = receiver.node.hash();
    receiver.event(SnapshotEvent::Unneeded { range: RANGE });
    receiver.event(SnapshotEvent::IntentDurable { range: RANGE });
    assert!(receiver.run().is_empty());
    assert_eq!(receiver.node.hash(), before);
    assert_eq!(receiver.node.engine.stagings(), Ok(Vec::new()));
}

#[test]
fn snapshots_are_reused_while_the_log_follows_them() {
    let (mut sender, _) = two();
    let first = sender.offer(NodeId(3));
    let StoreCall::Offer { range, id, meta, .. } = first else { panic!() };
    let (to, index) = (NodeId(4), meta.last.index);
    sender.event(wanted(to, index));
    assert_eq!(sender.calls(), [StoreCall::Offer { range, to, id, meta }]);
    sender.event(wanted(to, index.next()));
    assert_eq!(sender.calls(), [StoreCall::Cover { range, index }]);
    sender.event(SnapshotEvent::Covers { range, index, meta: None, bytes: None });
    assert!(sender.calls().is_empty(), "the store will ask again");
    sender.event(wanted(to, index));
    assert!(matches!(sender.calls()[..], [StoreCall::Offer { .. }]));
}

#[test]
fn a_receiver_whose_snapshot_is_gone_is_offered_another() {
    let (mut sender, mut receiver) = two();
    let offer = sender.offer(receiver.node.id);
    receiver.fetch(sender.node.id, &offer);
    let StoreCall::Offer { id, .. } = offer else { panic!() };
    let index = sender.node.applied();
    sender.restart(settings(), FREE);
    sender.event(wanted(NodeId(9), LogIndex::ZERO));
    assert_eq!(sender.calls(), [StoreCall::Cover { range: RANGE, index }]);
    let asked = (0..200).find_map(|_| round(&mut sender, &mut receiver)[1].pop());
    assert_eq!(asked, Some(StoreCall::Failed { range: RANGE, id }));
    sender.event(wanted(receiver.node.id, LogIndex::ZERO));
    sender.event(SnapshotEvent::Covers { range: RANGE, index, meta: Some(meta(index)), bytes: None });
    let offers = sender.calls();
    assert_eq!(offers.len(), 2, "{offers:?}");
    receiver.fetch(NodeId(1), &offers[0]);
    assert!(matches!(carry(&mut sender, &mut receiver).0, StoreCall::Received { .. }));
}

#[test]
fn restarts_of_either_side_keep_what_has_arrived() {
    let (mut sender, mut receiver) = two();
    let offer = sender.offer(receiver.node.id);
    receiver.fetch(sender.node.id, &offer);
    let mut other = Side::new(5, 0, settings(), FREE);
    other.fetch(sender.node.id, &offer);
    let rounds = (0..1_000).position(|_| !round(&mut sender, &mut other)[1].is_empty()).unwrap();
    let whole = other.worker.counters().received_bytes;
    for _ in 0..rounds - 1 {
        assert!(round(&mut sender, &mut receiver)[1].is_empty());
    }
    sender.restart(settings(), FREE);
    receiver.restart(settings(), FREE);
    let offer = sender.offer(receiver.node.id);
    receiver.fetch(sender.node.id, &offer);
    assert!(matches!(carry(&mut sender, &mut receiver).0, StoreCall::Received { .. }));
    let again = receiver.worker.counters().received_bytes;
    assert!(rounds > 10 && again < whole / 2, "{again} of {whole} bytes were sent again");
}

#[test]
fn received_data_stay_until_newer_entries_are_compacted() {
    let (mut sender, mut receiver) = two();
    let offer = sender.offer(receiver.node.id);
    receiver.fetch(sender.node.id, &offer);
    let engine = receiver.node.engine.clone();
    while engine.stagings().unwrap().is_empty() {
        assert!(round(&mut sender, &mut receiver)[1].is_empty());
    }
    receiver.restart(settings(), FREE);
    let there = engine.stagings().unwrap();
    let mut cut = |base, last| {
        receiver.event(SnapshotEvent::LogCut { range: RANGE, base: LogIndex(base), last: LogIndex(last) });
        engine.stagings().unwrap()
    };
    assert_eq!(cut(30, 40), there, "these entries are older than the fetch");
    assert_eq!(cut(39, 50), there);
    assert_eq!(cut(40, 60), [""; 0], "the replica has caught up from the log");
}
