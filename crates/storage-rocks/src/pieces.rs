//! The sizes of the pieces in which RocksDB writes and rewrites data. They determine how much free space a flush or a
//! compaction can take in addition to the files that it replaces; `Budget::reserve` adds it up.

use rocksdb::Options;

/// While this many full memtables wait to be flushed, new writes wait too.
pub const WAITING_MEMTABLES: usize = 3;
/// The maximum number of memtables at a time.
pub const MEMTABLES: usize = WAITING_MEMTABLES + 1;
/// The youngest level of the data is merged into the next one once it has this many files, or as many bytes as that
/// level. Each merge rewrites all of that level, so it should not begin sooner. Gets skip the files by their filters.
pub(crate) const MERGED_FILES: u64 = 12;
/// How many more files the youngest level takes before writers are slowed down.
pub(crate) const SPARE_FILES: u64 = CONGESTED_FILES.0 - MERGED_FILES;
/// The numbers of files in the youngest level between which the store slows writers down, until it refuses them.
const CONGESTED_FILES: (u64, u64) = (20, 32);
/// The number of files in the youngest level at which writers wait, unless a store throttles them. RocksDB would slow
/// them down earlier, for longer than a leader may be silent.
const MAX_FILES: i32 = 36;
/// The size of the level below the youngest, in tables. It matches what is merged into it.
const LEVEL: usize = 5;
/// The maximum number of tables in the next level that a table may overlap; RocksDB ends tables accordingly. It
/// compacts up to twice as many if that includes neighbouring tables.
const OVERLAP: usize = 6;

/// The minimum size of a table, in bytes. Smaller ones are not worth a file.
const MIN_TABLE: usize = 2 << 20;

/// The sizes of memtables and tables, in bytes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Pieces {
    memtable: usize,
    /// Also the size of a file with large values.
    table: usize,
}

impl Pieces {
    /// Creates the sizes. Tables are never smaller than memtables.
    #[must_use]
    pub const fn new(memtable: usize, table: usize) -> Self {
        let least = if memtable > MIN_TABLE { memtable } else { MIN_TABLE };
        Self { memtable, table: if table > least { table } else { least } }
    }

    /// Returns the size of a table, and of a file with large values.
    #[must_use]
    pub const fn table(self) -> usize {
        self.table
    }

    pub(crate) const fn memtable(self) -> usize {
        self.memtable
    }

    /// Returns how many bytes the last memtable can take without RocksDB starting another. That may happen a little
    /// early, because it allocates blocks of up to an eighth of a memtable.
    pub(crate) const fn last_memtable(self) -> usize {
        self.memtable / 4 * 3
    }

    /// Returns the size of the level below the youngest.
    pub(crate) const fn level(self) -> usize {
        LEVEL * self.table
    }

    /// Returns how much of the next level a table overlaps at most.
    pub(crate) const fn overlap(self) -> usize {
        OVERLAP * self.table
    }

    /// Returns the free space that one compaction can take. For the youngest level, this covers the next level and at
    /// least seven files. If there are more, `Space` counts the actual sizes.
    #[must_use]
    pub const fn compaction(self) -> usize {
        2 * self.overlap()
    }

    /// Returns the free space that flushing all memtables can take.
    #[must_use]
    pub const fn flush(self) -> usize {
        MEMTABLES * self.memtable
    }

    pub(crate) fn set(self, options: &mut Options) {
        options.set_write_buffer_size(self.memtable);
        // RocksDB's own limit is never reached, because the writer waits before that.
        options.set_max_write_buffer_number(WAITING_MEMTABLES as i32 + 2);
        options.set_target_file_size_base(self.table as u64);
        options.set_blob_file_size(self.table as u64);
        options.set_max_bytes_for_level_base(self.level() as u64);
        options.set_max_compaction_bytes(self.overlap() as u64);
        options.set_level_zero_slowdown_writes_trigger(MAX_FILES);
        options.set_level_zero_stop_writes_trigger(MAX_FILES);
        // The size of older levels never blocks writers.
        options.set_soft_pending_compaction_bytes_limit(0);
        options.set_hard_pending_compaction_bytes_limit(0);
    }
}

/// Returns how close to refusing writes the store is with this many files in the youngest level. It can exceed 100.
pub(crate) fn congestion_percent(youngest_files: u64) -> u32 {
    let (from, to) = CONGESTED_FILES;
    u32::try_from(100 * youngest_files.saturating_sub(from) / (to - from)).unwrap_or(u32::MAX)
}

#[cfg(test)]
mod tests {
    use store::store::{OVERRUN_PERCENT, STOPPED_PERCENT};

    use super::*;

    #[test]
    fn the_store_throttles_at_the_numbers_of_files_that_the_manual_gives() {
        let files_at = |percent| (0..100).find(|files| congestion_percent(*files) >= percent);
        assert_eq!(congestion_percent(20), 0);
        assert_eq!([1, STOPPED_PERCENT, OVERRUN_PERCENT].map(files_at), [21, 32, 36].map(Some));
    }
}
