//! Decides whether new tables have their index and filter in one piece each, or in partitions.
//!
//! Whole ones that are pinned in the cache spare a get a third to a half of its time in RocksDB. But if they do not fit
//! there, it reads hundreds of kilobytes instead of a few. So a database starts with partitions, and only does without
//! them while it is small. Tables stay as they were written, and ingested ones always have partitions.

use std::sync::atomic::{AtomicBool, Ordering};

use crate::database::Database;
use crate::disk::Cause;

/// New tables are whole while all indexes and filters take at most one part in so many of the cache. That leaves room
/// for replaced tables that are still being read, and for a restart with less memory.
const CACHE_PART: u64 = 8;

/// This only pins new tables. After a restart they are merely cached, because pinning at the start would include the
/// tables of earlier releases, which are whole however large the database is.
const WHOLE: &str = "{index_type=kBinarySearch;partition_filters=false;\
    metadata_cache_options={unpartitioned_pinning=kAll}}";
/// The same as in [`settings`](super::settings).
const PARTITIONED: &str = "{index_type=kTwoLevelIndexSearch;partition_filters=true;\
    metadata_cache_options={unpartitioned_pinning=kFallback}}";

/// What RocksDB was told about new tables.
#[derive(Debug)]
pub(super) struct Partitioning {
    cache_bytes: u64,
    is_whole: AtomicBool,
}

impl Partitioning {
    /// Creates the state of a database that was just opened.
    pub(super) fn new(cache_bytes: usize) -> Self {
        Self { cache_bytes: cache_bytes as u64, is_whole: AtomicBool::new(false) }
    }

    /// Tells RocksDB how to write the next tables. Must be called by a single thread.
    pub(super) fn look(&self, database: &Database) -> Result<(), Cause> {
        let fits = database.tables()?.metadata_bytes <= self.cache_bytes / CACHE_PART;
        // RocksDB writes its options to a file, which would fail on a full disk. The database hardly grows then.
        if fits != self.is_whole.load(Ordering::Relaxed) && database.has_room_to_compact() {
            let tables = if fits { WHOLE } else { PARTITIONED };
            database.db.set_options(&[("block_based_table_factory", tables)])?;
            self.is_whole.store(fits, Ordering::Relaxed);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::ops::Range;

    use keys::Timestamp;
    use storage::engine::{Batch, Engine, Span, View};
    use storage::key::version;
    use tempfile::TempDir;

    use super::*;
    use crate::{EngineSettings, RocksEngine};

    const CACHE: u64 = 2 << 20;
    const LIMIT: u64 = CACHE / CACHE_PART;
    /// The keys of a table. Its index and filter take about a quarter of the limit.
    const KEYS: u32 = 50_000;
    /// A little less than the size of its filter.
    const FILTER: u64 = KEYS as u64;

    fn open(folder: &TempDir) -> RocksEngine {
        let settings = EngineSettings { cache_bytes: CACHE as usize, ..EngineSettings::default() };
        RocksEngine::open(folder.path(), &settings).unwrap()
    }

    fn key(number: u32) -> Vec<u8> {
        version(&number.to_be_bytes(), Timestamp(1))
    }

    /// Writes these tables into the oldest level, with a look before each. Those of the youngest are always pinned.
    fn write(engine: &RocksEngine, tables: Range<u32>) {
        for table in tables {
            engine.keep_up().unwrap();
            let (keys, mut batch) = (table * KEYS..(table + 1) * KEYS, Batch::default());
            keys.clone().for_each(|number| batch.put(key(number), vec![7]));
            // A table that overlaps no other would be moved down as it is.
            for _ in 0..2 {
                engine.write(batch.clone()).and_then(|()| engine.flush()).unwrap();
            }
            engine.shared.compact(&[Span { start: key(keys.start), end: key(keys.end - 1) }]).unwrap();
        }
    }

    fn pinned_bytes(engine: &RocksEngine) -> u64 {
        engine.gauge().levels().pinned_cache_bytes
    }

    fn cached_bytes(engine: &RocksEngine) -> u64 {
        engine.gauge().levels().cache_bytes
    }

    #[test]
    fn a_small_database_has_its_indexes_and_filters_pinned() {
        let folder = TempDir::new().unwrap();
        let engine = open(&folder);
        write(&engine, 0..2);
        let (metadata, pinned) =
            (engine.shared.database.tables().unwrap().metadata_bytes, pinned_bytes(&engine));
        assert!(pinned > 2 * FILTER && pinned.abs_diff(metadata) < metadata / 4, "{pinned} of {metadata}");

        let (before, view) = (cached_bytes(&engine), engine.view());
        for number in (0..2 * KEYS).step_by(1_000) {
            let absent = version(&[&number.to_be_bytes()[..], b"absent"].concat(), Timestamp(1));
            assert_eq!(view.seek_version(absent, |_, _| ()), Ok(None));
        }
        assert!(cached_bytes(&engine) - before < 10 * (16 << 10), "the filters were not used");
    }

    #[test]
    fn only_the_first_tables_of_a_large_database_are_whole() {
        let folder = TempDir::new().unwrap();
        let engine = open(&folder);
        write(&engine, 0..12);
        assert!((LIMIT / 2..2 * LIMIT).contains(&pinned_bytes(&engine)), "{}", pinned_bytes(&engine));
        drop(engine);

        let engine = open(&folder);
        let is_found = |number| engine.view().seek_version(key(number), |_, _| ()).unwrap().is_some();
        let has_whole_filter = |table| {
            let before = cached_bytes(&engine);
            assert!(is_found(table * KEYS + 1));
            cached_bytes(&engine) - before >= FILTER
        };
        assert_eq!([1, 10].map(has_whole_filter), [true, false]);
        assert!((0..12 * KEYS).step_by(997).all(is_found));
    }

    #[test]
    fn a_database_that_has_shrunk_writes_whole_tables_again() {
        let folder = TempDir::new().unwrap();
        let engine = open(&folder);
        write(&engine, 0..6);
        assert!(!engine.shared.partitioning.is_whole.load(Ordering::Relaxed));
        engine.remove(&[Span { start: key(0), end: key(6 * KEYS) }]).unwrap();
        assert!(pinned_bytes(&engine) < FILTER, "{}", pinned_bytes(&engine));
        write(&engine, 0..2);
        assert!(pinned_bytes(&engine) > 2 * FILTER, "{}", pinned_bytes(&engine));
    }

    #[test]
    fn a_get_in_passing_does_not_read_a_whole_filter_every_time() {
        let folder = TempDir::new().unwrap();
        write(&open(&folder), 0..2);
        let engine = open(&folder);
        let (before, view) = (cached_bytes(&engine), engine.view().in_passing());
        assert!(view.get(&key(1)).unwrap().is_some());
        assert!(cached_bytes(&engine) - before >= FILTER);
        assert!(view.seek_version(key(KEYS + 1), |_, _| ()).unwrap().is_some());
        assert!(cached_bytes(&engine) - before >= 2 * FILTER);
    }

    #[test]
    fn nothing_changes_without_room_for_compactions() {
        let folder = TempDir::new().unwrap();
        let options = EngineSettings::default().options().unwrap();
        let database = Database::open_idle(folder.path(), options).unwrap();
        assert!(!database.has_room_to_compact());
        let partitioning = Partitioning::new(CACHE as usize);
        partitioning.look(&database).unwrap();
        assert!(!partitioning.is_whole.load(Ordering::Relaxed));
    }
}
