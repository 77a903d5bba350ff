//! Collects the batches of all ranges, and hands them to RocksDB as one. Each write to RocksDB has a fixed cost, and
//! sorted keys share their way through the memtable. Without a write-ahead log, waiting here makes nothing less durable.

use std::collections::HashMap;
use std::hash::BuildHasher;
use std::sync::{Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use rocksdb::WriteBatch;
use rustc_hash::{FxBuildHasher, FxHashSet};
use storage::engine::{Batch, Change, EngineError};
use storage::key::filter_prefix;

/// The buffer is full at this many changes, or at this size in bytes. Draining it then takes about a millisecond.
const FULL: (usize, usize) = (1_024, 256 << 10);
/// More than RocksDB adds to each change of a batch, in bytes.
const CHANGE_BYTES: usize = 24;

/// The changes that RocksDB has not got yet.
#[derive(Default)]
pub(super) struct Buffer(Mutex<State>);

#[derive(Default)]
struct State {
    /// The last change of each key; `None` deletes it. Every batch of a range rewrites its applied position.
    changes: HashMap<Vec<u8>, Option<Bytes>>,
    /// The hashes of their [`filter_prefix`]es. A collision only drains the buffer early.
    prefixes: FxHashSet<u64>,
    /// The size of all changes that were added, even of those that were replaced since.
    bytes: usize,
    /// Why some changes never got there.
    lost: Option<EngineError>,
}

impl Buffer {
    /// Adds a batch, and [drains](Buffer::drain) the buffer if that is full.
    pub(super) fn add(
        &self,
        batch: Batch,
        write: impl FnOnce(WriteBatch) -> Result<(), EngineError>,
    ) -> Result<(), EngineError> {
        let mut state = self.state();
        // So many changes come from large writes, whose keys are distinct and sorted already.
        if batch.changes.len() >= FULL.0 {
            return state.pass_on(&batch.changes, write);
        }
        for change in batch.changes {
            state.bytes += change.size();
            let (key, value) = match change {
                Change::Put { key, value } => (key, Some(value)),
                Change::Delete { key } => (key, None),
            };
            state.prefixes.insert(FxBuildHasher.hash_one(filter_prefix(&key)));
            state.changes.insert(key, value);
        }
        if state.changes.len() >= FULL.0 || state.bytes >= FULL.1 {
            state.pass_on(&[], write)
        } else {
            Ok(())
        }
    }

    /// Passes the changes to `write`, if there are any. Other callers wait meanwhile, so everything that was added
    /// before has been written when this returns.
    ///
    /// # Errors
    /// This write has failed, or an earlier one.
    pub(super) fn drain(
        &self,
        write: impl FnOnce(WriteBatch) -> Result<(), EngineError>,
    ) -> Result<(), EngineError> {
        self.drain_if(|state| !state.changes.is_empty(), write)
    }

    /// Like [`Buffer::drain`], but only if a change may have this [`filter_prefix`]. If every read drained the
    /// buffer, batches would stay tiny, and most reads would need a new view.
    pub(super) fn drain_for(
        &self,
        prefix: &[u8],
        write: impl FnOnce(WriteBatch) -> Result<(), EngineError>,
    ) -> Result<(), EngineError> {
        let hash = FxBuildHasher.hash_one(prefix);
        self.drain_if(|state| state.prefixes.contains(&hash), write)
    }

    fn drain_if(
        &self,
        is_needed: impl FnOnce(&State) -> bool,
        write: impl FnOnce(WriteBatch) -> Result<(), EngineError>,
    ) -> Result<(), EngineError> {
        let mut state = self.state();
        if is_needed(&state) { state.pass_on(&[], write) } else { state.check() }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    fn check(&self) -> Result<(), EngineError> {
        self.lost.clone().map_or(Ok(()), Err)
    }

    /// Writes the changes and some `later` ones as one batch, unless an earlier write has failed.
    fn pass_on(
        &mut self,
        later: &[Change],
        write: impl FnOnce(WriteBatch) -> Result<(), EngineError>,
    ) -> Result<(), EngineError> {
        self.check()?;
        self.lost = write(self.take(later)).err();
        self.check()
    }

    /// Returns the changes in the order of their keys, followed by the `later` ones.
    fn take(&mut self, later: &[Change]) -> WriteBatch {
        let bytes = std::mem::take(&mut self.bytes)
            + later.iter().map(Change::size).sum::<usize>()
            + (self.changes.len() + later.len()) * CHANGE_BYTES;
        let mut batch = WriteBatch::with_capacity_bytes(bytes);
        let mut sorted: Vec<_> = self.changes.iter().map(|(key, value)| (key.as_slice(), value)).collect();
        sorted.sort_unstable_by_key(|(key, _)| *key);
        for (key, value) in sorted {
            match value {
                Some(value) => batch.put(key, value),
                None => batch.delete(key),
            }
        }
        for change in later {
            match change {
                Change::Put { key, value } => batch.put(key, value),
                Change::Delete { key } => batch.delete(key),
            }
        }
        self.changes.clear();
        self.changes.shrink_to(FULL.0);
        self.prefixes.clear();
        self.prefixes.shrink_to(FULL.0);
        batch
    }
}

#[cfg(test)]
pub(super) mod tests {
    use keys::Timestamp;
    use rand::rngs::StdRng;
    use rand::{RngExt, SeedableRng};
    use storage::engine::{Cursor, Engine, Span, View};
    use storage::key::{version, versions_span};
    use storage::memory::MemoryEngine;
    use tempfile::TempDir;

    use super::*;
    use crate::{EngineSettings, RocksEngine};

    fn put(key: u8, value: u8) -> Batch {
        Batch { changes: vec![Change::Put { key: vec![key], value: vec![value].into() }] }
    }

    fn open() -> (RocksEngine, TempDir) {
        let folder = TempDir::new().unwrap();
        (RocksEngine::open(folder.path(), &EngineSettings::default()).unwrap(), folder)
    }

    #[test]
    fn only_the_last_change_of_a_key_reaches_the_database() {
        let (engine, _folder) = open();
        let sequence = || engine.shared.database.db.latest_sequence_number();
        let before = sequence();
        for value in 0..100 {
            (0..3).for_each(|key| engine.write(put(key, value)).unwrap());
        }
        engine.write(Batch { changes: vec![Change::Delete { key: vec![1] }] }).unwrap();
        let view = engine.view();
        let found = [0, 1, 2].map(|key| view.get(&[key]).unwrap().map(|value| value[0]));
        assert_eq!((found, sequence() - before), ([Some(99), None, Some(99)], 3));
    }

    #[test]
    fn a_large_batch_follows_the_buffer_and_keeps_its_own_order() {
        let (engine, _folder) = open();
        (0..3).for_each(|key| engine.write(put(key, 1)).unwrap());
        let mut large = put(0, 2);
        (0..FULL.0).for_each(|number| large.put(number.to_be_bytes().into(), "other"));
        large.changes.extend([Change::Delete { key: vec![1] }].into_iter().chain(put(0, 3).changes));
        engine.write(large).unwrap();
        assert!(engine.shared.buffer.state().changes.is_empty());
        let view = engine.view();
        let found = [0, 1, 2].map(|key| view.get(&[key]).unwrap().map(|value| value[0]));
        assert_eq!(found, [Some(3), None, Some(1)]);
    }

    pub(in crate::engine) fn seek(engine: &impl Engine, key: &[u8], at: u64) -> Option<(Vec<u8>, Vec<u8>)> {
        engine.seek_version(version(key, Timestamp(at)), |key, value| (key.to_vec(), value.to_vec())).unwrap()
    }

    #[test]
    fn a_read_of_another_key_leaves_the_changes_in_the_buffer() {
        let (engine, _folder) = open();
        for at in 1..3 {
            let mut batch = Batch::default();
            batch.put(version(b"key", Timestamp(at)), "value");
            engine.write(batch).unwrap();
            assert_eq!(
                [&b"ke"[..], b"key\0", b"other"].map(|key| seek(&engine, key, at)),
                [None, None, None]
            );
            assert_eq!(engine.shared.buffer.state().changes.len(), 1);
            assert_eq!(seek(&engine, b"key", 9), Some((version(b"key", Timestamp(at)), b"value".to_vec())));
            let state = engine.shared.buffer.state();
            assert!(state.changes.is_empty() && state.prefixes.is_empty());
        }
    }

    #[test]
    fn a_read_sees_what_bypasses_the_buffer() {
        let ((engine, _folder), spans) = (open(), [versions_span(b"key")]);
        assert_eq!(seek(&engine, b"key", 9), None);
        let entry = (version(b"key", Timestamp(1)).into(), "value".into());
        engine.ingest(&spans, &mut [Ok(entry)].into_iter()).unwrap();
        assert!(seek(&engine, b"key", 9).is_some());
        engine.remove(&spans).unwrap();
        assert_eq!(seek(&engine, b"key", 9), None);
    }

    #[test]
    fn a_read_sees_every_change_of_its_key_while_others_drain_the_buffer() {
        let (engine, _folder) = open();
        let read_and_write = |thread: u8| {
            let (model, mut rng) = (MemoryEngine::default(), StdRng::seed_from_u64(thread.into()));
            for step in 0..5_000_u64 {
                // The versions of a key are put in order.
                let (key, now) = ([thread, rng.random_range(0..20)], step / 200);
                let at = now.saturating_sub(rng.random_range(0..5));
                let mut batch = Batch::default();
                match rng.random_range(0..3) {
                    0 => batch.put(version(&key, Timestamp(now)), step.to_string()),
                    1 => batch.delete(version(&key, Timestamp(at))),
                    _ => assert_eq!(seek(&engine, &key, at), seek(&model, &key, at), "step {step}"),
                }
                engine.write(batch.clone()).and(model.write(batch)).unwrap();
            }
        };
        std::thread::scope(|scope| {
            for thread in 0..3 {
                scope.spawn(move || read_and_write(thread));
            }
        });
    }

    #[test]
    fn the_buffer_is_bounded_without_readers() {
        let (engine, _folder) = open();
        for key in 0..3 * FULL.0 {
            engine.write(Batch { changes: vec![Change::Delete { key: key.to_be_bytes().into() }] }).unwrap();
            assert!(engine.shared.buffer.state().changes.len() < FULL.0);
        }
        for _ in 0..FULL.1 {
            engine.write(put(0, 0)).unwrap();
            assert!(engine.shared.buffer.state().bytes < FULL.1);
        }
        let mut large = Batch::default();
        large.put(vec![0], vec![0; FULL.1]);
        engine.write(large).unwrap();
        assert_eq!(engine.shared.buffer.state().bytes, 0);
    }

    #[test]
    fn a_view_that_lacks_a_write_cannot_be_read() {
        let (engine, _folder) = open();
        engine.write(put(0, 1)).and_then(|()| engine.flush()).unwrap();
        engine.write(put(0, 2)).unwrap();
        let error = engine.shared.failed.keep::<()>(Err(EngineError::NoSpace { action: "flush" })).err();
        for view in [engine.view(), engine.view().in_passing()] {
            assert_eq!(view.get(&[0]).err(), error);
            assert_eq!(view.seek_version(vec![0], |_, _| ()).err(), error);
            assert_eq!(view.cursor(&Span { start: vec![0], end: vec![1] }).seek(&[0]).err(), error);
        }
        assert_eq!(engine.seek_version(vec![0], |_, _| ()).err(), error);
    }
}
