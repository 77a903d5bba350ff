//! Tests of fault injection in the models.

use bytes::Bytes;
use keys::Timestamp;
use raft::{ClusterId, DiskId, LogIndex, NodeId, RangeId, ReplicaId};

use super::*;
use crate::engine::{Batch, Engine, EngineError, Span, View};
use crate::key::version;
use crate::log_store::{DiskIdentity, LogBatch, LogItem, LogReader, LogStore, LogStoreError};

fn put(key: &[u8]) -> Batch {
    let mut batch = Batch::default();
    batch.put(key.to_vec(), Bytes::from_static(b"value"));
    batch
}

#[test]
fn a_failed_flush_never_succeeds_on_retry() {
    let engine = MemoryEngine::default();
    engine.write(put(b"a")).expect("no fault yet");
    engine.fail_after(1, DiskFault::Io);
    engine.write(put(b"b")).expect("the fault is not due yet");
    assert!(matches!(engine.flush(), Err(EngineError::Io { action: "flush", .. })));
    assert!(matches!(engine.flush(), Err(EngineError::Io { .. })));
    assert!(matches!(engine.write(put(b"c")), Err(EngineError::Io { .. })));
    // The next start may find any part of what the flush was writing.
    engine.crash(&mut |_| 1);
    let view = engine.view();
    assert!(view.get(b"a").is_ok_and(|found| found.is_some()));
    assert_eq!(view.get(b"b"), Ok(None));
    assert_eq!(engine.flush(), Ok(()));
}

#[test]
fn versions_that_are_written_out_of_order_are_only_sought_after_a_flush() {
    let (engine, key) = (MemoryEngine::default(), |at| version(b"a", Timestamp(at)));
    let newest = || engine.seek_version(key(9), |found, _| found.to_vec());
    for at in [1, 3, 3] {
        engine.write(put(&key(at))).expect("there is no fault");
        assert_eq!(newest(), Ok(Some(key(at))));
    }
    engine.write(put(&key(2))).expect("there is no fault");
    assert!(matches!(newest(), Err(EngineError::Refused { .. })));
    engine.flush().expect("there is no fault");
    assert_eq!(newest(), Ok(Some(key(3))));
}

#[test]
fn a_full_disk_rejects_changes_and_keeps_existing_data() {
    let engine = MemoryEngine::default();
    engine.write(put(b"a")).expect("no fault yet");
    engine.fail_after(0, DiskFault::NoSpace);
    let span = [Span { start: b"a".to_vec(), end: b"b".to_vec() }];
    assert_eq!(engine.remove(&span), Err(EngineError::NoSpace { action: "remove a span" }));
    assert!(engine.view().get(b"a").is_ok_and(|found| found.is_some()));

    let staging = engine.staging("1");
    assert!(staging.is_err(), "staging areas are on the same disk");
}

#[test]
fn damage_survives_a_crash_until_the_value_is_rewritten() {
    let engine = MemoryEngine::default();
    engine.write(put(b"a")).expect("no fault");
    assert!(!engine.damage(b"a"), "the value is not on disk yet");
    engine.flush().expect("no fault");
    let earlier = engine.view();
    assert!(engine.damage(b"a"));
    assert!(earlier.get(b"a").is_ok());
    engine.crash(&mut |_| 0);
    assert!(matches!(engine.view().get(b"a"), Err(EngineError::Corruption { .. })));
    assert!(matches!(engine.read_persisted(b"a"), Err(EngineError::Corruption { .. })));
    engine.write(put(b"a")).expect("no fault");
    assert!(engine.view().get(b"a").is_ok());
    assert!(engine.read_persisted(b"a").is_err());
}

#[test]
fn batches_become_durable_in_order_without_a_flush() {
    let engine = MemoryEngine::default();
    for key in [b"a", b"b", b"c"] {
        engine.write(put(key)).expect("no fault");
    }
    engine.flush_oldest(2);
    assert_eq!(engine.unflushed(), 1);
    assert!(engine.read_persisted(b"b").is_ok_and(|found| found.is_some()));
    assert_eq!(engine.read_persisted(b"c"), Ok(None));
}

#[test]
fn log_writes_are_visible_once_complete() {
    let mut store = MemoryLogStore::default();
    let reader = store.reader();
    let identity = DiskIdentity { disk: DiskId(1), member: None };
    let member = DiskIdentity { member: Some((ClusterId(2), NodeId(3))), ..identity };
    let batch = |item| LogBatch { items: vec![item] };
    store.begin(batch(LogItem::Identity(identity))).expect("the batch is valid");
    assert_eq!(reader.identity(), Ok(None));
    store.complete(1).expect("no fault");
    assert_eq!(reader.identity(), Ok(Some((identity, 0))));

    store.fail_after(0, DiskFault::Io);
    let written = store.write(&batch(LogItem::Identity(member)));
    assert!(matches!(written, Err(LogStoreError::Sync { .. })));
    assert!(matches!(store.write(&batch(LogItem::Boot(1))), Err(LogStoreError::Sync { .. })));
    assert_eq!(store.incomplete(), 2);
    assert!(store.crash(&mut |_| 1), "the second write is torn");
    assert_eq!(reader.identity(), Ok(Some((member, 0))));
    // The lost write does not affect later ones.
    store.write(&batch(LogItem::Boot(1))).expect("the crash cleared the fault");
    store.write(&batch(LogItem::Create(RangeId(1), ReplicaId(1)))).expect("the crash cleared the fault");
    assert!(!store.damage(RangeId(1), LogIndex(1)) && !store.lose(RangeId(1), LogIndex(1)));
}
