//! Metrics of a node's databases.

use std::fmt;

use super::page::{Labels, Page};
use storage_rocks::{Gauge, Levels};

/// The name, the help text and the value of a gauge.
type Level = (&'static str, &'static str, fn(&Levels) -> f64);

const LEVELS: [Level; 10] = [
    ("rocksdb_memtable_bytes", "Memory used by memtables", |of| of.memtable_bytes as f64),
    ("rocksdb_waiting_memtables", "Memtables waiting to be flushed", |of| of.waiting_memtables as f64),
    ("rocksdb_youngest_files", "Files in the youngest level", |of| of.youngest_files as f64),
    ("rocksdb_table_bytes", "Size of the tables on disk, including large values", |of| of.table_bytes as f64),
    ("rocksdb_garbage_bytes", "Size of removed large values that are still on disk", |of| {
        of.garbage_bytes as f64
    }),
    ("rocksdb_pending_compaction_bytes", "Bytes that compactions still have to rewrite", |of| {
        of.pending_compaction_bytes as f64
    }),
    (
        "rocksdb_delayed_write_bytes_per_second",
        "Rate to which writes are slowed down, 0 if they are not",
        |of| of.delayed_write_rate as f64,
    ),
    ("rocksdb_write_stopped", "1 if flushes or compactions hold up writes", |of| {
        f64::from(u8::from(of.stopped))
    }),
    ("rocksdb_block_cache_bytes", "Memory used by the block cache", |of| of.cache_bytes as f64),
    ("rocksdb_block_cache_pinned_bytes", "Part of the block cache that is in use", |of| {
        of.pinned_cache_bytes as f64
    }),
];

pub(super) fn write(page: &mut Page<'_>, databases: &[(&'static str, Gauge)]) -> fmt::Result {
    let levels: Vec<_> = databases.iter().map(|(name, gauge)| (*name, gauge.levels())).collect();
    for (name, help, value) in LEVELS {
        let of = |(database, levels): &(&str, Levels)| -> (Labels, f64) {
            (vec![("database", (*database).to_owned())], value(levels))
        };
        page.gauges(name, help, levels.iter().map(of))?;
    }
    Ok(())
}
