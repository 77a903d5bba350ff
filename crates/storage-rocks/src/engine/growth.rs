//! Scales the memtables and the young levels up as the database grows.
//!
//! Each byte that moves into the oldest level rewrites as many there as that level is larger than the one above it. With
//! young levels of a fixed size, writes would get more expensive with every gigabyte. Large ones from the start would
//! hold more replaced data than a small database has live data.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use crate::database::Database;
use crate::disk::Cause;
use crate::pieces::Pieces;
use crate::tables::LEVELS;

/// The level below the youngest may be one part in so many of the oldest.
const LEVEL_PART: f64 = 3.0;
/// The sizes go back with less free space than this many reserves, so that the levels are small before space is short.
const SHRINK_RESERVES: u64 = 2;
/// They only grow again with this many. A merge takes less than the difference, and soon returns it.
const GROW_RESERVES: u64 = 3;
/// The scale changes in steps of this size, because RocksDB writes its options to a file each time.
const STEP: f64 = 0.5;
/// A memtable is nearly full with one part in so many left. That takes the writes until the store's flush begins.
const MARGIN_PART: u64 = 8;
/// With a margin of fewer bytes, RocksDB would often flush first anyway.
const LEAST_MARGIN: u64 = 2 << 20;

/// What RocksDB was told about the sizes.
#[derive(Debug)]
pub(super) struct Growth {
    pieces: Pieces,
    max_scale: f64,
    reserve: u64,
    /// Whether the sizes have gone back for lack of space.
    is_short: AtomicBool,
    /// The bits of the scale.
    scale: AtomicU64,
}

impl Growth {
    /// Creates the state of a database that was just opened with `pieces`.
    pub(super) fn new(pieces: Pieces, max_scale: f64, reserve: u64) -> Self {
        let is_short = AtomicBool::new(false);
        Self { pieces, max_scale, reserve, is_short, scale: AtomicU64::new(1.0_f64.to_bits()) }
    }

    /// Returns how many times their first size the memtables and the young levels have.
    pub(super) fn scale(&self) -> f64 {
        f64::from_bits(self.scale.load(Ordering::Relaxed))
    }

    /// Returns the size at which the store should flush a memtable, if it can do so before RocksDB.
    pub(super) fn flush_bytes(&self) -> Option<u64> {
        let size = (self.pieces.memtable() as f64 * self.scale()) as u64;
        let margin = size / MARGIN_PART;
        (margin >= LEAST_MARGIN).then_some(size - margin)
    }

    /// Adapts the sizes to the database. Must be called by a single thread.
    pub(super) fn look(&self, database: &Database, free: u64) -> Result<(), Cause> {
        let scale = self.scale_for(database.tables()?.level_bytes(LEVELS - 1), free);
        // The file with the options would not fit on a full disk.
        if scale != self.scale() && database.has_room_to_compact() {
            let [memtable, level] = [self.pieces.memtable(), self.pieces.level()]
                .map(|bytes| ((bytes as f64 * scale) as u64).to_string());
            database
                .db
                .set_options(&[("write_buffer_size", &memtable), ("max_bytes_for_level_base", &level)])?;
            self.scale.store(scale.to_bits(), Ordering::Relaxed);
        }
        Ok(())
    }

    /// Notes whether space is short, and returns the scale.
    fn scale_for(&self, oldest_bytes: u64, free: u64) -> f64 {
        let reserves = if self.is_short.load(Ordering::Relaxed) { GROW_RESERVES } else { SHRINK_RESERVES };
        let is_short = free / reserves < self.reserve;
        self.is_short.store(is_short, Ordering::Relaxed);
        if is_short {
            return 1.0;
        }
        let wanted = oldest_bytes as f64 / LEVEL_PART / self.pieces.level() as f64;
        ((wanted.min(self.max_scale) / STEP).floor() * STEP).max(1.0)
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use rand::RngExt;
    use storage::engine::{Batch, Engine, Span};
    use tempfile::TempDir;

    use super::*;
    use crate::{EngineSettings, RocksEngine};

    const MIB: usize = 1 << 20;
    const PIECES: Pieces = Pieces::new(2 * MIB, 2 * MIB);
    /// Smaller than a large value.
    const VALUE: usize = 2 << 10;
    const MAX: f64 = 2.6;

    #[test]
    fn the_scale_follows_the_oldest_level_up_to_its_limit() {
        let growth = Growth::new(PIECES, MAX, 0);
        let first = LEVEL_PART * PIECES.level() as f64;
        let scales = [0.0, 1.4, 1.6, 2.0, 100.0].map(|times| growth.scale_for((first * times) as u64, 0));
        assert_eq!(scales, [1.0, 1.0, 1.5, 2.0, 2.5]);
    }

    #[test]
    fn the_scale_goes_back_before_space_is_short() {
        let growth = Growth::new(PIECES, MAX, 100);
        let scales = [200, 199, 200, 299, 300, 200].map(|free| growth.scale_for(u64::MAX, free));
        assert_eq!(scales, [2.5, 1.0, 1.0, 1.0, 2.5, 2.5]);
    }

    /// Returns this many MiB of values that do not compress.
    fn entries(mibs: usize) -> impl Iterator<Item = (Bytes, Bytes)> {
        let mut value = vec![0; VALUE];
        (0..mibs * MIB / VALUE).map(move |key| {
            rand::rng().fill(&mut value[..]);
            (Bytes::copy_from_slice(&key.to_be_bytes()), Bytes::copy_from_slice(&value))
        })
    }

    /// Flushes 15 MiB in five parts. Returns whether the last one fitted into a memtable, and whether a merge is due.
    fn write(engine: &RocksEngine) -> (bool, bool) {
        let (database, mut memtable_bytes) = (&engine.shared.database, 0);
        for _ in 0..5 {
            for (key, value) in entries(3) {
                database.db.put_opt(key, value, &engine.shared.unlogged).unwrap();
            }
            memtable_bytes = database.memtable_bytes().unwrap();
            engine.flush().unwrap();
        }
        (memtable_bytes >= 3 * MIB as u64, database.property("rocksdb.compaction-pending").unwrap() > 0)
    }

    #[test]
    fn only_large_memtables_count_as_nearly_full() {
        let growth = Growth::new(Pieces::new(8 * MIB, 8 * MIB), MAX, 0);
        let least_mibs = |scale: f64| {
            growth.scale.store(scale.to_bits(), Ordering::Relaxed);
            growth.flush_bytes().map(|bytes| bytes >> 20)
        };
        assert_eq!([1.0, 2.0, 4.0].map(least_mibs), [None, Some(14), Some(28)]);
    }

    #[test]
    fn the_engine_wants_a_flush_before_rocksdb_begins_one() {
        let folder = TempDir::new().unwrap();
        let settings = EngineSettings { memtable_bytes: 16 * MIB, ..EngineSettings::default() };
        let engine = RocksEngine::open(folder.path(), &settings).unwrap();
        for (key, value) in entries(16).take_while(|_| !engine.wants_flush()) {
            let mut batch = Batch::default();
            batch.put(key.to_vec(), value);
            engine.write(batch).unwrap();
        }
        assert!(engine.wants_flush());
        engine.flush().unwrap();
        let tables = engine.shared.database.tables().unwrap();
        assert_eq!((engine.gauge().levels().youngest_files, engine.wants_flush()), (1, false));
        assert!(tables.bytes() > 10 << 20, "{}", tables.bytes());
    }

    #[test]
    fn a_large_database_gathers_more_before_it_flushes_and_merges() {
        let folder = TempDir::new().unwrap();
        let settings = EngineSettings {
            memtable_bytes: PIECES.memtable(),
            table_bytes: PIECES.table(),
            max_scale: MAX,
            ..EngineSettings::default()
        };
        let engine = RocksEngine::open(folder.path(), &settings).unwrap();
        engine.shared.database.db.set_options(&[("disable_auto_compactions", "true")]).unwrap();
        let all = [Span { start: vec![0], end: vec![1] }];
        let mibs = (2.0 * LEVEL_PART) as usize * PIECES.level() / MIB;
        engine.ingest(&all, &mut entries(mibs).map(Ok)).unwrap();
        engine.keep_up().unwrap();
        assert_eq!(engine.flush_scale(), 2.0);
        assert_eq!(write(&engine), (true, false));

        engine.remove(&all).and_then(|()| engine.keep_up()).unwrap();
        assert_eq!(engine.flush_scale(), 1.0);
        assert_eq!(write(&engine), (false, true));
    }
}
