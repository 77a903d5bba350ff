//! Frees the space of removed large values, by copying what is left of their files into new ones.
//!
//! During compactions, RocksDB copies the remaining values out of a configurable share of the oldest files, then
//! deletes these files. Doing that for all files at once would take as much free space as all large values together,
//! and block every other compaction. The share is therefore kept small. When these files are gone, others are the
//! oldest, until little garbage is left.

use std::sync::atomic::{AtomicU64, Ordering};

use crate::database::Database;
use crate::disk::Cause;
use crate::pieces::Pieces;
use crate::space::compaction_bytes;

/// The share of garbage at which copying begins. It ends at half of that, below which it costs more than the space is worth.
const PLENTY: f64 = 0.3;
/// The same if space is short.
const SHORT: f64 = 0.02;
/// The maximum number of files that a compaction copies from, because other compactions wait for it.
const MAX_FILES: u64 = 16;

/// Removes garbage from the files with large values.
#[derive(Debug)]
pub(super) struct Collection {
    pieces: Pieces,
    /// Space is short if less than about this much is free.
    reserve: u64,
    /// The share of files that RocksDB was told to copy from, as the bits of a float. 0 means none.
    told: AtomicU64,
}

impl Collection {
    /// Creates the state of a database that copies from no files yet.
    pub(super) fn new(pieces: Pieces, reserve: u64) -> Self {
        Self { pieces, reserve, told: AtomicU64::new(0) }
    }

    /// Tells RocksDB how many files to copy from. Must be called by a single thread.
    pub(super) fn look(&self, database: &Database, free: u64) -> Result<(), Cause> {
        let told = f64::from_bits(self.told.load(Ordering::Relaxed));
        let large = LargeValues {
            files: database.property("rocksdb.num-blob-files")?,
            bytes: database.property("rocksdb.live-blob-file-size")?,
            garbage: database.property("rocksdb.live-blob-file-garbage-size")?,
        };
        let compaction = compaction_bytes(self.pieces, &*database.tables()?);
        let wanted = self.wanted(large, free, compaction, told > 0.0);
        // The number of files changes all the time, so half as many are still good enough.
        let covered = (told * large.files as f64) as u64;
        if told > 0.0 && covered <= wanted && covered >= wanted.div_ceil(2) || told == 0.0 && wanted == 0 {
            return Ok(());
        }
        let part = if wanted == 0 { 0.0 } else { (wanted as f64 + 0.5) / large.files as f64 }.min(1.0);
        // The oldest files may have no garbage, and be in the way. But once all are covered, one pass is enough.
        let least = if wanted == large.files { SHORT / 2.0 } else { 0.0 };
        database.db.set_options(&[
            ("blob_garbage_collection_age_cutoff", &part.to_string()),
            ("blob_garbage_collection_force_threshold", &least.to_string()),
        ])?;
        self.told.store(part.to_bits(), Ordering::Relaxed);
        Ok(())
    }

    /// Returns how many files to copy from at once. A `compaction` takes that many bytes without large values.
    fn wanted(&self, large: LargeValues, free: u64, compaction: u64, is_on: bool) -> u64 {
        let is_short = is_short(free, self.reserve);
        // Garbage must not take most of the room that is left, or the node would seem full and give ranges away.
        let spare = if is_short { 0.0 } else { (free - self.reserve) as f64 / large.bytes.max(1) as f64 };
        let begin = spare.clamp(SHORT, PLENTY);
        let least = if is_on { begin / 2.0 } else { begin };
        if large.garbage as f64 <= large.bytes as f64 * least {
            return 0;
        }
        let file = (large.bytes / large.files.max(1)).max(1);
        let room = free.saturating_sub(compaction) / file;
        // The replaced files may remain until the next compaction has finished.
        let spared = free.saturating_sub(self.reserve) / (2 * file);
        spared.clamp(1, MAX_FILES).min(room).min(large.files)
    }
}

/// Returns whether the free space is so close to the reserve that even little garbage is worth removing.
pub(super) fn is_short(free: u64, reserve: u64) -> bool {
    free < reserve.saturating_add(reserve / 4)
}

/// Statistics of the files with large values.
#[derive(Clone, Copy)]
struct LargeValues {
    files: u64,
    bytes: u64,
    /// The size of removed values in them.
    garbage: u64,
}

#[cfg(test)]
mod tests {
    use super::*;

    const FILE: u64 = 8 << 20;
    const RESERVE: u64 = 30 * FILE;

    /// Returns the result for a hundred files, with `garbage` percent of garbage and free space for `free` files.
    fn wanted(garbage: u64, free: u64, is_on: bool) -> u64 {
        let pieces = Pieces::new(4 << 20, 8 << 20);
        let large = LargeValues { files: 100, bytes: 100 * FILE, garbage: garbage * FILE };
        Collection::new(pieces, RESERVE).wanted(large, free * FILE, pieces.compaction() as u64, is_on)
    }

    #[test]
    fn with_plenty_of_space_only_much_garbage_is_removed() {
        assert_eq!((wanted(30, 90, false), wanted(31, 90, false)), (0, MAX_FILES));
        assert_eq!((wanted(15, 90, true), wanted(16, 90, true)), (0, MAX_FILES));
    }

    #[test]
    fn garbage_takes_no_more_than_the_space_that_is_left() {
        assert_eq!((wanted(9, 40, false), wanted(11, 40, false)), (0, 5));
        assert_eq!((wanted(4, 40, true), wanted(6, 40, true)), (0, 5));
    }

    #[test]
    fn with_little_space_even_little_garbage_is_removed_in_small_steps() {
        assert_eq!((wanted(2, 35, false), wanted(3, 35, false)), (0, 2));
        assert_eq!(wanted(3, 29, false), 1, "it may use the reserve");
        assert_eq!(wanted(3, 12, false), 0, "it would not fit");
    }
}
