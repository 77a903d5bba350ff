//! Starts compactions that RocksDB would put off until a level is full.
//!
//! That never happens once writes stop, or are refused for lack of space. Removals would then stay above the values
//! that they remove, and every get would search all tables of the youngest level.

use std::sync::{Arc, Mutex, PoisonError};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use super::garbage::is_short;
use super::{compact_options, pacing};
use crate::database::Database;
use crate::disk::Cause;
use crate::pieces::Pieces;
use crate::space::needed_bytes;
use crate::tables::{Compaction, LEVELS, Table, Tables};

/// The database counts as idle if it gets at most this many changes in this time.
const IDLE: (u64, Duration) = (3_000, Duration::from_secs(30));
/// How many bytes may be rewritten for each one that is freed: usually, in an idle database, and while space is short.
const USUAL_COST: u64 = 1;
const IDLE_COST: u64 = 8;
const SHORT_COST: u64 = 50;
/// Unless the database is idle, a compaction is followed by a pause this many times as long. The space that a removal
/// frees is only an estimate, so writers could otherwise keep these compactions going for nothing.
const PAUSE_MULTIPLE: u32 = 10;
/// Without this limit, a stalled disk or a suspended machine would put off the next compaction for hours.
const LONGEST_PAUSE: Duration = Duration::from_secs(600);

/// Runs one early compaction at a time.
pub(super) struct EarlyCompactions {
    database: Arc<Database>,
    pieces: Pieces,
    /// Space is short if less than about this much is free.
    reserve: u64,
    state: Mutex<State>,
}

struct State {
    activity: Activity,
    /// Waits for the compaction, because RocksDB's call blocks. Returns when the pause after it ends.
    thread: Option<JoinHandle<Instant>>,
    paused_until: Instant,
}

impl EarlyCompactions {
    pub(super) fn new(database: Arc<Database>, pieces: Pieces, reserve: u64) -> Self {
        let now = Instant::now();
        let activity = Activity::new(now, database.db.latest_sequence_number());
        Self {
            database,
            pieces,
            reserve,
            state: Mutex::new(State { activity, thread: None, paused_until: now }),
        }
    }

    /// Starts a compaction if one is worth it, and RocksDB has none of its own.
    pub(super) fn look(&self, now: Instant, free: u64) -> Result<(), Cause> {
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(thread) = state.thread.take_if(|thread| thread.is_finished()) {
            state.paused_until = thread.join().unwrap_or(now);
        }
        let is_idle = state.activity.is_idle(now, self.database.db.latest_sequence_number());
        if state.thread.is_some() || !is_idle && now < state.paused_until {
            return Ok(());
        }
        let tables = self.database.tables()?;
        // The replaced tables may still be there when the compaction of the next level begins.
        let steps = tables.older_levels().min(2) as u64;
        if free < steps * needed_bytes(self.pieces, &tables) || !self.may_compact()? {
            return Ok(());
        }
        let large = self.database.property("rocksdb.live-blob-file-size")?;
        let value_bytes = (tables.bytes() + large) / tables.values().max(1);
        let rules =
            Rules { pieces: self.pieces, is_idle, is_short: is_short(free, self.reserve), value_bytes };
        state.thread = rules.choose(&tables).and_then(|table| self.start(table, is_idle));
        Ok(())
    }

    fn may_compact(&self) -> Result<bool, Cause> {
        Ok(self.database.has_room_to_compact()
            && self.database.property("rocksdb.compaction-pending")? == 0
            && self.database.property("rocksdb.num-running-compactions")? == 0)
    }

    /// Compacts `table`, and then the one with its first key in each older level. A span would let RocksDB take more
    /// tables at once than the reserve allows. A failure stops the database, like that of any compaction.
    fn start(&self, table: &Table, is_idle: bool) -> Option<JoinHandle<Instant>> {
        let (database, key) = (Arc::clone(&self.database), table.first.clone());
        let compact = move || {
            // RocksDB's own compactions wait meanwhile, because they would need space too.
            let (begun, options) = (Instant::now(), compact_options(true));
            let compact = || database.db.compact_range_opt(Some(&key), Some(&key), &options);
            if is_idle {
                // One follows another without a pause, so these keep the pace that spares readers.
                compact();
                return Instant::now();
            }
            pacing::at_full_speed(compact);
            Instant::now() + begun.elapsed().saturating_mul(PAUSE_MULTIPLE).min(LONGEST_PAUSE)
        };
        let thread = thread::Builder::new().name("compaction".into()).spawn(compact);
        thread
            .inspect_err(|error| {
                tracing::warn!(target: "node::rocks::engine::early", %error, "a compaction is put off: its thread cannot start");
            })
            .ok()
    }
}

impl Drop for EarlyCompactions {
    /// The thread must not keep the database open.
    fn drop(&mut self) {
        let Some(thread) = self.state.get_mut().unwrap_or_else(PoisonError::into_inner).thread.take() else {
            return;
        };
        if !thread.is_finished() {
            self.database.db.cancel_all_background_work(false);
        }
        drop(thread.join());
    }
}

/// Tells from its sequence numbers whether a database is idle.
struct Activity {
    /// When the current period began, and the sequence number at that time.
    begun: (Instant, u64),
    was_idle: bool,
}

impl Activity {
    fn new(now: Instant, sequence: u64) -> Self {
        Self { begun: (now, sequence), was_idle: false }
    }

    fn is_idle(&mut self, now: Instant, sequence: u64) -> bool {
        let is_busy = sequence.saturating_sub(self.begun.1) > IDLE.0;
        if is_busy || now.duration_since(self.begun.0) >= IDLE.1 {
            *self = Self { begun: (now, sequence), was_idle: !is_busy };
        }
        self.was_idle
    }
}

/// What decides whether a compaction is worth it.
struct Rules {
    pieces: Pieces,
    is_idle: bool,
    is_short: bool,
    /// The average size of a value on disk, which is what a removal is expected to free.
    value_bytes: u64,
}

impl Rules {
    /// Returns the table whose compaction gains most for its cost, if any is worth it.
    fn choose<'a>(&self, tables: &'a Tables) -> Option<&'a Table> {
        let worth = |compaction: Compaction<'a>| {
            (self.allowed_bytes(&compaction) as f64 / self.cost(tables, &compaction) as f64, compaction.table)
        };
        let (worth, table) = tables.compactions().map(worth).max_by(|a, b| a.0.total_cmp(&b.0))?;
        (worth >= 1.0).then_some(table)
    }

    /// Returns how much a compaction may rewrite for what it gains.
    fn allowed_bytes(&self, compaction: &Compaction<'_>) -> u64 {
        let freed = compaction.removals.saturating_mul(self.value_bytes);
        let for_space = freed.saturating_mul(if self.is_short { SHORT_COST } else { USUAL_COST });
        // An idle database also spares its readers the tables of the youngest level.
        let at_leisure = freed.saturating_add(compaction.youngest_bytes).saturating_mul(IDLE_COST);
        if self.is_idle { for_space.max(at_leisure) } else { for_space }
    }

    /// Returns about how much a compaction rewrites, with those that follow it in the older levels.
    fn cost(&self, tables: &Tables, compaction: &Compaction<'_>) -> u64 {
        let further = (compaction.into + 1..LEVELS)
            .map(|level| tables.level_bytes(level).min(self.pieces.overlap() as u64));
        compaction.bytes + further.sum::<u64>()
    }
}

#[cfg(test)]
mod tests {
    use std::ops::Range;

    use storage::engine::{Batch, Engine, View};
    use tempfile::TempDir;

    use super::*;
    use crate::{EngineSettings, RocksEngine};

    const TABLE: usize = 2 << 20;
    /// Amounts of free space.
    const PLENTY: u64 = 1 << 40;
    const SHORT: u64 = PLENTY / 2;

    fn open(folder: &TempDir) -> RocksEngine {
        let settings =
            EngineSettings { memtable_bytes: TABLE, table_bytes: TABLE, ..EngineSettings::default() };
        RocksEngine::open(folder.path(), &settings).unwrap()
    }

    /// Flushes a table with values of 1,000 bytes.
    fn flush(engine: &RocksEngine, keys: Range<u32>) {
        let mut batch = Batch::default();
        keys.for_each(|key| batch.put(key.to_be_bytes().to_vec(), vec![7; 1_000]));
        engine.write(batch).and_then(|()| engine.flush()).unwrap();
    }

    /// Flushes a table that removes one in `part` of 10,000 keys.
    fn remove(engine: &RocksEngine, part: usize) {
        let mut batch = Batch::default();
        (0..10_000_u32).step_by(part).for_each(|key| batch.delete(key.to_be_bytes().to_vec()));
        engine.write(batch).and_then(|()| engine.flush()).unwrap();
    }

    /// Looks after some idle periods, and returns whether that starts a compaction.
    fn starts(engine: &RocksEngine, periods: u32, free: u64) -> bool {
        is_compacting(engine, Instant::now() + IDLE.1 * periods, free)
    }

    fn is_compacting(engine: &RocksEngine, now: Instant, free: u64) -> bool {
        let early = &engine.shared.early;
        early.look(now, free).unwrap();
        early.state.lock().unwrap().thread.is_some()
    }

    #[test]
    fn an_idle_database_merges_its_youngest_level() {
        let folder = TempDir::new().unwrap();
        let engine = open(&folder);
        (0..2).for_each(|_| flush(&engine, 0..1_000));
        assert!(!starts(&engine, 0, PLENTY), "it is not idle yet");
        assert!(!starts(&engine, 1, 2 << 20), "it would not fit");
        assert!(starts(&engine, 2, PLENTY));
        engine.shared.early.state.lock().unwrap().thread.take().unwrap().join().unwrap();
        assert_eq!(engine.gauge().levels().youngest_files, 0);
        flush(&engine, 0..100);
        assert!(!starts(&engine, 3, PLENTY), "this is too little");
    }

    /// Returns an engine with 10,000 values in its oldest level, and a table that removes one in `part` of them.
    fn with_removals(folder: &TempDir, part: usize) -> RocksEngine {
        let settings = EngineSettings { reserve_bytes: SHORT, ..EngineSettings::default() };
        let engine = RocksEngine::open(folder.path(), &settings).unwrap();
        flush(&engine, 0..10_000);
        engine.shared.database.db.compact_range::<&[u8], &[u8]>(None, None);
        remove(&engine, part);
        assert!(!starts(&engine, 0, PLENTY), "they are not worth it beside writers");
        engine
    }

    #[test]
    fn removals_are_only_compacted_if_they_free_enough() {
        let is_compacted = |part, periods, free| {
            let folder = TempDir::new().unwrap();
            starts(&with_removals(&folder, part), periods, free)
        };
        assert_eq!([5, 20].map(|part| is_compacted(part, 1, PLENTY)), [true, false], "idle");
        assert_eq!([20, 200].map(|part| is_compacted(part, 0, SHORT)), [true, false], "space is short");
    }

    #[test]
    fn a_database_that_is_not_idle_pauses_after_a_compaction() {
        let folder = TempDir::new().unwrap();
        let engine = with_removals(&folder, 20);
        let (early, before) = (&engine.shared.early, Instant::now());
        let is_compacting = |now| is_compacting(&engine, now, SHORT);
        assert!(is_compacting(before));
        while is_compacting(before) {
            thread::yield_now();
        }
        remove(&engine, 21);
        assert!(!is_compacting(before));
        let after = early.state.lock().unwrap().paused_until;
        assert!(is_compacting(after));
    }

    #[test]
    fn a_database_can_be_opened_again_right_after_a_compaction_has_begun() {
        let folder = TempDir::new().unwrap();
        // In some rounds, RocksDB may have a compaction of its own.
        let has_begun = |_: &u32| {
            let engine = open(&folder);
            flush(&engine, 0..1_000);
            starts(&engine, 1, PLENTY)
        };
        assert!((0..20).filter(has_begun).count() > 10);
        assert!(open(&folder).view().get(&999_u32.to_be_bytes()).unwrap().is_some());
    }

    #[test]
    fn a_database_is_idle_after_a_period_with_few_changes() {
        let start = Instant::now();
        let mut activity = Activity::new(start, 0);
        let looks = [(29, 0), (30, 3_000), (31, 6_000), (32, 6_001), (61, 6_001), (62, 6_001)];
        let idle =
            looks.map(|(seconds, sequence)| activity.is_idle(start + Duration::from_secs(seconds), sequence));
        assert_eq!(idle, [false, true, true, false, false, true]);
    }
}
