//! Divides the memory of a node (`docs/reference/configuration.md`), and computes its disk reserve
//! (`docs/operate/sizing.md`).

use super::{Config, Size};
use storage_rocks::log_store::MAX_SEGMENT;
use storage_rocks::{MEMTABLES, Pieces, WAITING_MEMTABLES};

/// The smallest budget that can be configured. If the machine or cgroup has less memory, the node uses this much
/// anyway.
pub const MIN_MEMORY: Size = Size(192 << 20);
/// While the database is small, larger memtables save little.
const MAX_DATA_MEMTABLE: usize = 40 << 20;
/// Later they grow to this many times their size. After a crash, a node applies their content again.
const MAX_SCALE: f64 = 5.0;
/// As large as the log of a range can become before it is compacted.
const MAX_LOG_BUFFERS: usize = 64 << 20;
const MIN_MEMTABLE: usize = 2 << 20;
const MAX_UNCOMMITTED: usize = 64 << 20;
const MAX_LOG_CACHE: usize = 16 << 20;
const MAX_INBOXES: usize = 256 << 20;
const MAX_WATCHES: usize = 128 << 20;
const MAX_ETCD_RESPONSE: usize = 1 << 30;
const MAX_LEASES: usize = 128 << 20;
/// The least and the most for row locks.
const ROW_LOCKS: (usize, usize) = (32 << 20, 128 << 20);
const MAX_RECENT_CHANGES: usize = 32 << 20;
/// The number of tables that fit on a disk, unless they would be smaller or larger than `TABLE`. Larger tables need
/// fewer open files, but more free space for compactions.
const TABLES: u64 = 1_024;
/// The smallest and the largest table, in bytes.
const TABLE: (u64, u64) = (2 << 20, 64 << 20);
/// Uncommitted writes take at most this fraction (1/64) of the disk, because a write in flight needs up to three
/// times its size.
const UNCOMMITTED: u64 = 64;
/// The reserve has room for this many compactions of each database. If a client was reading the replaced files when one
/// finished, they can remain until the next one has finished, too.
const COMPACTIONS: usize = 2;

/// The shares in bytes. The rest of the memory is for code, stacks, connections, open tables and the allocator.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Budget {
    /// All memory of the node.
    pub memory: usize,
    /// The size of the disk.
    pub disk: u64,
    /// The cache for blocks of data.
    pub block_cache: usize,
    /// One of four memtables for the data.
    pub data_memtable: usize,
    /// The index and the write buffer of the log.
    pub log_buffers: usize,
    /// Requests, envelopes and responses that wait in queues, all queues together.
    pub inboxes: usize,
    /// Own proposals that are not committed yet, or requests being forwarded to the leader. The same amount again is
    /// for entries from a leader that are not durable yet.
    pub uncommitted: usize,
    /// The cache of log entries.
    pub log_cache: usize,
    /// The unsent events of watches. Like the next three, it is taken from the rest of the memory.
    pub watches: usize,
    /// The tables and timers of leases.
    pub leases: usize,
    /// The row locks of SQL.
    pub row_locks: usize,
    /// The lists of recent changes.
    pub recent_changes: usize,
    /// The size of a data table on disk.
    pub table: usize,
}

impl Budget {
    /// Divides the configured memory, or `limit` if none is configured, for data on a disk of `disk` bytes.
    #[must_use]
    pub fn of(config: &Config, limit: Size, disk: u64) -> Self {
        let memory = config.memory_bytes.unwrap_or(limit).max(MIN_MEMORY).0;
        // An entry of the maximum size must fit.
        let least = config.entry_bytes.0.saturating_add(raft::ENTRY_OVERHEAD);
        let table = (disk / TABLES).clamp(TABLE.0, TABLE.1) as usize;
        let of_disk = |part| usize::try_from(disk / part).unwrap_or(usize::MAX);
        let memtable = |most| (memory / 40).min(most).min(of_disk(2 * TABLES)).max(MIN_MEMTABLE);
        Self {
            memory,
            disk,
            block_cache: config.block_cache_bytes.map_or(memory / 4, |size| size.0),
            data_memtable: memtable(MAX_DATA_MEMTABLE),
            log_buffers: memtable(MAX_LOG_BUFFERS),
            inboxes: (memory / 8).min(MAX_INBOXES),
            uncommitted: (memory / 16).min(MAX_UNCOMMITTED).min(of_disk(UNCOMMITTED)).max(least),
            log_cache: (memory / 64).min(MAX_LOG_CACHE),
            watches: (memory / 16).min(MAX_WATCHES),
            leases: (memory / 16).min(MAX_LEASES),
            row_locks: (memory / 16).clamp(ROW_LOCKS.0, ROW_LOCKS.1),
            recent_changes: (memory / 64).min(MAX_RECENT_CHANGES),
            table,
        }
    }

    /// Returns the sum of all shares of the memory.
    #[must_use]
    pub fn accounted(&self) -> usize {
        let memtables = MEMTABLES * self.data_memtable;
        let log = self.log_buffers + self.log_cache;
        self.block_cache + memtables + self.inboxes + 2 * self.uncommitted + log
    }

    /// Returns the size of a segment of the log.
    #[must_use]
    pub fn log_segment(&self) -> usize {
        self.log_buffers.min(MAX_SEGMENT)
    }

    /// Returns the maximum size of a response of etcd's API. Its requests in progress may take as much, too.
    #[must_use]
    pub fn largest_etcd_response(&self) -> usize {
        (self.memory / 8).min(MAX_ETCD_RESPONSE)
    }

    /// Returns the free space below which client writes are refused. Everything that accepted writes still cause fits
    /// into it.
    #[must_use]
    pub fn reserve(&self) -> u64 {
        (self.disk / 20).max(self.least_reserve() as u64)
    }

    /// Returns how many times their size the memtables and the young levels of a large database may have. They only take
    /// what is left over of the memory and of the reserve.
    #[must_use]
    pub fn max_scale(&self) -> f64 {
        let spare_memory = (self.memory / 4 * 3).saturating_sub(self.accounted());
        // Writes stop before the last memtable exceeds its first size.
        let memory = spare_memory as f64 / (WAITING_MEMTABLES * self.data_memtable) as f64;
        let spare_disk = self.reserve() - self.least_reserve() as u64;
        let disk = spare_disk as f64 / data_reserve(Pieces::new(self.data_memtable, self.table)) as f64;
        (1.0 + memory.min(disk)).min(MAX_SCALE)
    }

    fn least_reserve(&self) -> usize {
        let data = Pieces::new(self.data_memtable, self.table);
        // The segments that wait to be cleaned or recycled get as much space as a database with pieces of this size.
        let log = Pieces::new(self.log_buffers, self.log_buffers);
        // A memtable takes whole batches, so the last one can exceed its size.
        let last_batches = MEMTABLES * raft::Settings::default().apply_bytes;
        // In a segment, in the copy that the log's cleaner makes, and in the tables of the data.
        let in_flight = 3 * self.uncommitted;
        data_reserve(data) + last_batches + COMPACTIONS * log.compaction() + log.flush() + in_flight
    }
}

/// Returns the part of the reserve that grows with the pieces of the data.
fn data_reserve(data: Pieces) -> usize {
    // A compaction also copies the large values of at least one file.
    COMPACTIONS * (data.compaction() + data.table()) + data.flush()
}

#[cfg(test)]
mod tests {
    use super::*;

    const GIB: u64 = 1 << 30;

    fn budget(memory: usize, disk: u64) -> Budget {
        Budget::of(&Config::default(), Size(memory), disk)
    }

    #[test]
    fn a_quarter_of_the_memory_is_left_for_everything_else() {
        for shift in 0..8 {
            let memory = MIN_MEMORY.0 << shift;
            let budget = budget(memory, 100 * GIB);
            assert!(budget.accounted() <= memory / 4 * 3, "{memory}: {budget:?}");
        }
    }

    #[test]
    fn a_large_database_only_grows_into_what_is_left_over() {
        for (memory, disk) in
            (0..8).flat_map(|shift| [1, 16, 100, 1_000].map(|disk| (MIN_MEMORY.0 << shift, disk)))
        {
            let budget = budget(memory, disk * GIB);
            let [data_memtable, table] = [budget.data_memtable, budget.table]
                .map(|bytes| (bytes as f64 * budget.max_scale()) as usize);
            let grown = Budget { data_memtable, table, ..budget };
            let unused_in_last = data_memtable - budget.data_memtable;
            assert!(grown.accounted() - unused_in_last <= memory / 4 * 3, "{grown:?}");
            assert_eq!(grown.reserve(), budget.reserve(), "{grown:?}");
        }
        let scale = |(memory, disk): (usize, u64)| {
            (10.0 * budget(memory << 20, disk * GIB).max_scale()).floor() / 10.0
        };
        assert_eq!(
            [(4_096, 8), (4_096, 100), (1_024, 500), (2_048, 128), (2_048, 500), (4_096, 500)].map(scale),
            [1.0, 1.9, 2.4, 2.6, 4.4, 5.0]
        );
    }

    #[test]
    fn a_large_cache_leaves_no_room_to_grow() {
        let config = Config { block_cache_bytes: Some(Size(1 << 30)), ..Config::default() };
        assert_eq!(Budget::of(&config, Size(2 << 30), 500 * GIB).max_scale(), 1.0);
    }

    #[test]
    fn configured_sizes_are_used() {
        let memory = Some(Size(1 << 30));
        let block_cache = Some(Size(8 << 20));
        let config = Config { memory_bytes: memory, block_cache_bytes: block_cache, ..Config::default() };
        let budget = Budget::of(&config, Size(8 << 30), GIB);
        assert_eq!((budget.memory, budget.block_cache), (1 << 30, 8 << 20));
    }

    /// `docs/operate/sizing.md` lists these numbers.
    #[test]
    fn the_reserve_is_a_small_part_of_large_disks() {
        let mib = |memory: usize, disk| budget(memory << 20, disk * GIB).reserve() >> 20;
        assert_eq!(
            [1, 2, 4, 8, 16, 32, 100].map(|disk| mib(512, disk)),
            [180, 228, 280, 448, 819, 1_638, 5_120]
        );
        assert_eq!(
            [1, 2, 4, 8, 16, 32, 100].map(|disk| mib(4_096, disk)),
            [180, 228, 376, 544, 880, 1_638, 5_120]
        );
    }
}
