//! Collects the batches of all ranges, and hands them to RocksDB as one. Each write to RocksDB has a fixed cost, and
//! its memtable takes sorted keys much faster. Without a write-ahead log, waiting here makes nothing less durable.

use std::sync::{Mutex, MutexGuard, PoisonError};

use rocksdb::WriteBatch;
use store::storage::engine::{Batch, Change, EngineError};

/// The buffer is full at this many changes, or at this size in bytes. Draining it then takes about a millisecond.
const FULL: (usize, usize) = (1_024, 256 << 10);
/// More than RocksDB adds to each change of a batch, in bytes.
const CHANGE_BYTES: usize = 24;

/// The changes that RocksDB has not got yet.
#[derive(Default)]
pub(super) struct Buffer(Mutex<State>);

#[derive(Default)]
struct State {
    changes: Vec<Change>,
    bytes: usize,
    /// Why some changes never got there.
    lost: Option<EngineError>,
}

impl Buffer {
    /// Adds a batch. Returns whether the buffer is full.
    pub(super) fn add(&self, mut batch: Batch) -> bool {
        let mut state = self.state();
        state.bytes += batch.changes.iter().map(Change::size).sum::<usize>();
        state.changes.append(&mut batch.changes);
        state.changes.len() >= FULL.0 || state.bytes >= FULL.1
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
        let mut state = self.state();
        if state.lost.is_none() && !state.changes.is_empty() {
            state.lost = write(state.take()).err();
        }
        state.lost.clone().map_or(Ok(()), Err)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    /// Returns the last change of each key, in the order of the keys.
    fn take(&mut self) -> WriteBatch {
        let Self { mut changes, bytes, .. } = std::mem::take(self);
        let mut batch = WriteBatch::with_capacity_bytes(bytes + changes.len() * CHANGE_BYTES);
        // The sort is stable.
        changes.sort_by(|one, other| key(one).cmp(key(other)));
        for last in changes.chunk_by(|one, other| key(one) == key(other)).filter_map(<[_]>::last) {
            match last {
                Change::Put { key, value } => batch.put(key, value),
                Change::Delete { key } => batch.delete(key),
            }
        }
        batch
    }
}

fn key(change: &Change) -> &[u8] {
    let (Change::Put { key, .. } | Change::Delete { key }) = change;
    key
}

#[cfg(test)]
mod tests {
    use store::storage::engine::{Cursor, Engine, Span, View};
    use tempfile::TempDir;

    use super::*;
    use crate::rocks::{EngineSettings, RocksEngine};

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
    fn the_buffer_is_bounded_without_readers() {
        let (engine, _folder) = open();
        for _ in 0..3 * FULL.0 {
            engine.write(put(0, 0)).unwrap();
            assert!(engine.shared.buffer.state().changes.len() < FULL.0);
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
    }
}
