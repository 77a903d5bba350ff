//! Estimates the size of entries from RocksDB's statistics, without reading them.

use rocksdb::Range;
use storage::engine::{Estimate, Span};

use super::{Shared, references};
use crate::disk::Cause;

/// Implements [`Engine::estimate`](storage::engine::Engine::estimate).
pub(super) fn of(engine: &Shared, spans: &[Span]) -> Result<Estimate, Cause> {
    let (database, listed) = (&engine.database, engine.database.tables()?);
    let spans = || spans.iter().filter(|span| !span.is_empty());
    let ranges: Vec<_> = spans().map(|span| Range::new(&span.start, &span.end)).collect();
    let sizes = database.db.get_approximate_sizes(&ranges);
    let tables: u64 = sizes.iter().sum();
    let all_tables = database.property("rocksdb.live-sst-files-size")?;
    // RocksDB does not report which keys the memtables hold, so they are distributed like the tables.
    let share = if all_tables == 0 { 1.0 } else { tables as f64 / all_tables as f64 };
    let mut rest = database.property("rocksdb.cur-size-all-mem-tables")? as f64 * share;
    let garbage = database.property("rocksdb.live-blob-file-garbage-size")?;
    let large = database.property("rocksdb.live-blob-file-size")?.saturating_sub(garbage);
    if large > 0 {
        let within: f64 =
            spans().zip(sizes).map(|(span, bytes)| references::within(&listed, span, bytes)).sum();
        let all = references::all(&listed);
        rest += large as f64 * if all == 0 { share } else { within / all as f64 };
    }
    // Large values and memtables are not compressed.
    let content_bytes = (tables as f64 * listed.compression + rest) as u64;
    Ok(Estimate { content_bytes, stored_bytes: tables + rest as u64 })
}
