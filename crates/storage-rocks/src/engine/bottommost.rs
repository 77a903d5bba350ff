//! Delays RocksDB's rewrites of bottommost tables while writers are busy.
//!
//! A table is bottommost if no older one overlaps it. Once no snapshot is older, RocksDB rewrites it, in case it has kept
//! replaced data for one. Keys that are written in order, like etcd's history, fill such tables all the time. These have
//! nothing to drop, and soon move to the next level anyway.
//!
//! The delay cannot stay on, because RocksDB only looks at a delayed table again after a flush or a compaction.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use crate::database::Database;
use crate::disk::Cause;

/// How old a table must be, in seconds.
const DELAY: &str = "180";
/// Writers are busy if they make this many changes between two looks.
const BUSY_CHANGES: u64 = 1_000;
/// A reason for or against the delay counts for this long, because RocksDB writes its options to a file at each change.
const HOLD: Duration = Duration::from_secs(30);

/// What RocksDB was told about bottommost tables.
#[derive(Default)]
pub(super) struct Bottommost(Mutex<State>);

#[derive(Default)]
struct State {
    /// The sequence number of the last removal of a span, while a snapshot may be older.
    removal: Option<u64>,
    busy_until: Option<Instant>,
    urgent_until: Option<Instant>,
    is_delayed: bool,
}

impl Bottommost {
    /// Notes that a span was just removed. What a snapshot keeps of it has to go right after that snapshot. Later on, the
    /// [filter](super::filter) could count it as the garbage of a new replica.
    pub(super) fn removed(&self, database: &Database) {
        let mut state = self.state();
        state.removal = Some(database.db.latest_sequence_number());
    }

    /// Must be called about once a second, with the number of `changes` since the last call. `is_short` means that the
    /// disk is short of space.
    pub(super) fn look(
        &self,
        database: &Database,
        now: Instant,
        changes: u64,
        is_short: bool,
    ) -> Result<(), Cause> {
        let mut state = self.state();
        if changes >= BUSY_CHANGES {
            state.busy_until = Some(now + HOLD);
        }
        if is_short || state.removal.is_some() {
            state.urgent_until = Some(now + HOLD);
        }
        let oldest = database.oldest_snapshot()?;
        state.removal.take_if(|removal| *removal <= oldest);
        let holds = |until: Option<Instant>| until.is_some_and(|until| now < until);
        let is_delayed = holds(state.busy_until) && !holds(state.urgent_until);
        // The file with the options would not fit on a full disk.
        if is_delayed != state.is_delayed && database.has_room_to_compact() {
            let delay = if is_delayed { DELAY } else { "0" };
            database.db.set_options(&[("bottommost_file_compaction_delay", delay)])?;
            state.is_delayed = is_delayed;
        }
        Ok(())
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use std::thread;

    use storage::engine::{Batch, Engine, Span};
    use tempfile::TempDir;

    use super::*;
    use crate::{EngineSettings, RocksEngine};

    fn put(engine: &RocksEngine, keys: u64) {
        let mut batch = Batch::default();
        (0..keys).for_each(|key| batch.put(key.to_be_bytes().to_vec(), "value"));
        engine.write(batch).unwrap();
    }

    /// Returns an engine whose only table has two values for each key, because of a view that is gone.
    fn with_replaced_values(folder: &TempDir, keys: u64) -> RocksEngine {
        let engine = RocksEngine::open(folder.path(), &EngineSettings::default()).unwrap();
        put(&engine, keys);
        let view = engine.view();
        put(&engine, keys);
        engine.keep_up().and_then(|()| engine.flush()).unwrap();
        // RocksDB waits until the oldest snapshot is newer than the table.
        put(&engine, 1);
        engine.shared.drain().unwrap();
        drop(view);
        engine
    }

    /// Returns the number of values in all tables, once no compaction is due.
    fn settled_values(engine: &RocksEngine) -> u64 {
        let database = &engine.shared.database;
        let busy = ["rocksdb.compaction-pending", "rocksdb.num-running-compactions"];
        while busy.iter().any(|name| database.property(name).unwrap() > 0) {
            thread::yield_now();
        }
        database.tables().unwrap().values()
    }

    #[test]
    fn a_table_is_rewritten_at_once_beside_few_writes() {
        let folder = TempDir::new().unwrap();
        assert_eq!(settled_values(&with_replaced_values(&folder, 100)), 100);
    }

    #[test]
    fn beside_busy_writers_it_waits_until_they_stop_or_space_is_short() {
        for (later, is_short) in [(HOLD, false), (Duration::ZERO, true)] {
            let (folder, before) = (TempDir::new().unwrap(), Instant::now());
            let engine = with_replaced_values(&folder, BUSY_CHANGES);
            let values_after_look = |now, is_short| {
                engine.shared.bottommost.look(&engine.shared.database, now, 0, is_short).unwrap();
                settled_values(&engine)
            };
            assert_eq!(values_after_look(before + HOLD / 2, false), 2 * BUSY_CHANGES);
            assert_eq!(values_after_look(Instant::now() + later, is_short), BUSY_CHANGES);
        }
    }

    #[test]
    fn nothing_is_delayed_while_a_view_keeps_a_removed_span() {
        let (folder, start) = (TempDir::new().unwrap(), Instant::now());
        let engine = RocksEngine::open(folder.path(), &EngineSettings::default()).unwrap();
        put(&engine, 1);
        let (bottommost, database) = (&engine.shared.bottommost, &engine.shared.database);
        let is_delayed_after = |periods| {
            bottommost.look(database, start + periods * HOLD, BUSY_CHANGES, false).unwrap();
            bottommost.state().is_delayed
        };
        assert!(is_delayed_after(0));
        let view = engine.view();
        engine.remove(&[Span { start: vec![0], end: vec![1] }]).unwrap();
        assert_eq!([1, 2, 3].map(is_delayed_after), [false; 3]);
        drop(view);
        assert_eq!([4, 4, 5].map(is_delayed_after), [false, false, true]);
    }
}
