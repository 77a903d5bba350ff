//! Metrics of a running RocksDB database.

use std::sync::Arc;

use rocksdb::Range;
use storage::engine::{EngineError, Span};

use super::database::Database;
use super::pieces;

/// The metrics of one database.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Levels {
    /// Memory used by all memtables.
    pub memtable_bytes: u64,
    /// Memtables that wait to be flushed.
    pub waiting_memtables: u64,
    /// Files in the youngest level. Many of them slow down reads first, and then writes.
    pub youngest_files: u64,
    /// Size of the tables, and of the files with large values.
    pub table_bytes: u64,
    /// Size of removed large values that are still on disk.
    pub garbage_bytes: u64,
    /// Bytes that compactions still have to rewrite.
    pub pending_compaction_bytes: u64,
    /// Rate to which writes are slowed down, in bytes per second. Zero if they are not.
    pub delayed_write_rate: u64,
    /// Whether writes wait or are refused until flushes and compactions have caught up.
    pub stopped: bool,
    /// Memory used by the block cache.
    pub cache_bytes: u64,
    /// Part of the block cache that is in use.
    pub pinned_cache_bytes: u64,
}

/// Reads the metrics of a database; cheap to clone.
#[derive(Clone)]
pub struct Gauge(pub(crate) Arc<Database>);

impl Gauge {
    /// Allows the database to compact only while there is room on its disk, and deletes replaced files that nobody reads
    /// any more. Returns how much more space than planned the next compaction can take. Call this about once per
    /// second, from a single thread.
    ///
    /// # Errors
    /// The process must exit.
    pub fn look_for_space(&self) -> Result<u64, EngineError> {
        self.0.look_for_space().map_err(|cause| cause.of_engine("look for space"))
    }

    /// Returns about how much disk space each span takes, without what is not flushed yet. This may read from the disk.
    #[must_use]
    pub fn disk_bytes(&self, spans: &[Span]) -> Vec<u64> {
        let value = |name| self.0.property(name).unwrap_or_default() as f64;
        // RocksDB does not report which keys large values belong to, so they are distributed like the tables.
        let factor =
            1.0 + value("rocksdb.live-blob-file-size") / value("rocksdb.live-sst-files-size").max(1.0);
        let ranges: Vec<_> = spans.iter().map(|span| Range::new(&span.start, &span.end)).collect();
        let tables = self.0.db.get_approximate_sizes(&ranges);
        tables.into_iter().map(|bytes| (bytes as f64 * factor) as u64).collect()
    }

    /// Returns how far the compactions are behind. At 100, the store refuses writes.
    #[must_use]
    pub fn congestion_percent(&self) -> u32 {
        // Without room for compactions, waiting would only hold up the deletes that make room.
        if self.0.has_room_to_compact() { pieces::congestion_percent(self.youngest_files()) } else { 0 }
    }

    /// Returns whether only the last memtable is left, which the store keeps for the writes in progress.
    #[must_use]
    pub fn are_flushes_behind(&self) -> bool {
        self.0.waiting_memtables().unwrap_or_default() >= pieces::WAITING_MEMTABLES as u64
    }

    /// Returns the memory used by all memtables.
    #[must_use]
    pub fn memtable_bytes(&self) -> u64 {
        self.0.property("rocksdb.cur-size-all-mem-tables").unwrap_or_default()
    }

    fn youngest_files(&self) -> u64 {
        let files = self.0.db.property_value("rocksdb.num-files-at-level0").ok().flatten();
        files.and_then(|files| files.parse().ok()).unwrap_or_default()
    }

    /// Returns the current metrics. Those that RocksDB does not provide are zero.
    #[must_use]
    pub fn levels(&self) -> Levels {
        let value = |name: &str| self.0.db.property_int_value(name).ok().flatten().unwrap_or_default();
        Levels {
            memtable_bytes: self.memtable_bytes(),
            waiting_memtables: self.0.waiting_memtables().unwrap_or_default(),
            youngest_files: self.youngest_files(),
            table_bytes: value("rocksdb.live-sst-files-size") + value("rocksdb.live-blob-file-size"),
            garbage_bytes: value("rocksdb.live-blob-file-garbage-size"),
            pending_compaction_bytes: value("rocksdb.estimate-pending-compaction-bytes"),
            delayed_write_rate: value("rocksdb.actual-delayed-write-rate"),
            stopped: value("rocksdb.is-write-stopped") > 0
                || self.are_flushes_behind()
                || self.congestion_percent() >= 100,
            cache_bytes: value("rocksdb.block-cache-usage"),
            pinned_cache_bytes: value("rocksdb.block-cache-pinned-usage"),
        }
    }
}
