//! The compaction filter, which drops [garbage](storage::garbage).
//!
//! RocksDB reads every large value to show it to a filter, although compactions only move references to them. So a
//! database with many large values has no filter, and leaves its garbage to the sweeps.

use std::ffi::CStr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use rocksdb::compaction_filter::CompactionFilter;
use rocksdb::{CompactionDecision, Options};
use rocksdb_ext::compaction_filter;
use storage::garbage::{Collector, Filter};

use crate::database::Database;
use crate::disk::Cause;
use crate::pieces::Pieces;

/// Large values may take one part in so many of the size of the tables.
const LARGE_PART: u64 = 8;
/// Dropped versions are reported in groups of this many bytes.
const GROUP_BYTES: u64 = 256 << 10;

/// Gives the compactions of a database their filters.
#[derive(Clone, Default)]
pub(super) struct Filtering {
    pub(super) collector: Collector,
    is_on: Arc<AtomicBool>,
}

impl Filtering {
    pub(super) fn set(&self, options: &mut Options) {
        let Self { collector, is_on } = self.clone();
        let create =
            move || is_on.load(Ordering::Relaxed).then(|| GarbageFilter(collector.filter(GROUP_BYTES)));
        compaction_filter::set_factory(options, create);
    }

    /// Must be called about once a second.
    pub(super) fn look(&self, database: &Database, pieces: Pieces) -> Result<(), Cause> {
        // A filter ignores snapshots.
        self.collector.advance(database.oldest_snapshot()?);
        // One compaction may meet all large values, and the others wait for it.
        let most = (database.tables()?.bytes() / LARGE_PART).min(pieces.compaction() as u64);
        self.is_on.store(database.property("rocksdb.live-blob-file-size")? <= most, Ordering::Relaxed);
        Ok(())
    }
}

struct GarbageFilter(Filter);

impl CompactionFilter for GarbageFilter {
    fn filter(&mut self, _level: u32, key: &[u8], value: &[u8]) -> CompactionDecision {
        if self.0.drops(key, value.len()) { CompactionDecision::Remove } else { CompactionDecision::Keep }
    }

    fn name(&self) -> &CStr {
        c"kvcluster.garbage"
    }
}

#[cfg(test)]
mod tests {
    use std::ops::RangeInclusive;

    use keys::Timestamp;
    use rocksdb::{BottommostLevelCompaction, CompactOptions};
    use storage::engine::{Batch, Engine, View};
    use storage::key::{user_span, version};
    use tempfile::TempDir;

    use crate::database::LARGE_VALUE;
    use crate::{EngineSettings, RocksEngine};

    /// Writes these versions of a key.
    fn write(engine: &RocksEngine, versions: RangeInclusive<u64>, value_bytes: u64) {
        let mut batch = Batch::default();
        versions.for_each(|at| batch.put(version(b"key", Timestamp(at)), vec![7; value_bytes as usize]));
        engine.write(batch).unwrap();
    }

    /// Returns an engine with the versions 1 to 6 of a key, in two tables.
    fn open(folder: &TempDir, value_bytes: u64) -> RocksEngine {
        let engine = RocksEngine::open(folder.path(), &EngineSettings::default()).unwrap();
        for versions in [1..=3, 4..=6] {
            write(&engine, versions, value_bytes);
            engine.flush().unwrap();
        }
        engine
    }

    fn compact(engine: &RocksEngine) {
        engine.flush().and_then(|()| engine.keep_up()).unwrap();
        let mut all = CompactOptions::default();
        all.set_bottommost_level_compaction(BottommostLevelCompaction::Force);
        engine.shared.database.db.compact_range_opt(None::<&[u8]>, None::<&[u8]>, &all);
    }

    fn versions(view: &impl View) -> Vec<u64> {
        (1..=9).filter(|at| view.get(&version(b"key", Timestamp(*at))).unwrap().is_some()).collect()
    }

    #[test]
    fn a_compaction_drops_shadowed_versions_and_reports_them() {
        let (folder, span) = (TempDir::new().unwrap(), user_span(b"", b""));
        let engine = open(&folder, 86);
        engine.set_gc_threshold(span.clone(), Timestamp(5)).unwrap();
        compact(&engine);
        assert_eq!(versions(&engine.view()), [5, 6]);
        let dropped: Vec<_> = engine.take_dropped(&span).iter().map(|of| (of.versions, of.bytes)).collect();
        assert_eq!(dropped, [(4, 400)]);
    }

    #[test]
    fn a_view_loses_nothing_to_a_later_threshold() {
        let folder = TempDir::new().unwrap();
        let engine = open(&folder, 10);
        engine.set_gc_threshold(user_span(b"", b""), Timestamp(2)).unwrap();
        let view = engine.view().in_passing();
        // This is still in the buffer when the threshold is set.
        write(&engine, 7..=7, 10);
        engine.set_gc_threshold(user_span(b"", b""), Timestamp(7)).unwrap();
        compact(&engine);
        assert_eq!(versions(&view), [2, 3, 4, 5, 6]);
        drop(view);
        compact(&engine);
        assert_eq!(versions(&engine.view()), [7]);
    }

    #[test]
    fn new_data_do_not_get_the_threshold_of_removed_ones() {
        let (folder, span) = (TempDir::new().unwrap(), user_span(b"", b""));
        let engine = open(&folder, 10);
        engine.set_gc_threshold(span.clone(), Timestamp(9)).unwrap();
        compact(&engine);
        engine.remove(std::slice::from_ref(&span)).unwrap();
        write(&engine, 1..=3, 10);
        compact(&engine);
        assert_eq!((versions(&engine.view()), engine.take_dropped(&span)), (vec![1, 2, 3], Vec::new()));
    }

    #[test]
    fn compactions_of_many_large_values_have_no_filter() {
        let folder = TempDir::new().unwrap();
        let engine = open(&folder, LARGE_VALUE);
        engine.set_gc_threshold(user_span(b"", b""), Timestamp(9)).unwrap();
        compact(&engine);
        assert_eq!(versions(&engine.view()).len(), 6);
    }

    /// With a filter, RocksDB would by default rewrite the oldest level once more.
    #[test]
    fn a_span_that_is_in_the_oldest_level_is_not_compacted_again() {
        let folder = TempDir::new().unwrap();
        let engine = open(&folder, 10);
        compact(&engine);
        let names = || engine.shared.database.db.live_files().unwrap().into_iter().map(|file| file.name);
        let before: Vec<_> = names().collect();
        engine.shared.compact(&[user_span(b"", b"")]).unwrap();
        assert_eq!(names().collect::<Vec<_>>(), before);
    }
}
