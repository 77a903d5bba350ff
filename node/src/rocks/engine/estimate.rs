//! Estimates the size of entries from RocksDB's statistics, without reading them.

use rocksdb::Range;
use store::engine::Span;

use super::{Shared, references};
use crate::rocks::failure::Cause;

/// Returns about how many bytes the keys and values in `spans` take on the disk.
pub(super) fn bytes_in(engine: &Shared, spans: &[Span]) -> Result<u64, Cause> {
    let (tables, rest) = tables_and_rest(engine, spans)?;
    Ok(tables + rest)
}

/// Returns about how many bytes the keys and values in `spans` have without compression.
pub(super) fn content_bytes_in(engine: &Shared, spans: &[Span]) -> Result<u64, Cause> {
    let (tables, rest) = tables_and_rest(engine, spans)?;
    Ok((tables as f64 * engine.database.tables()?.compression) as u64 + rest)
}

/// Returns the size of tables, and that of large values and memtables, which are not compressed.
fn tables_and_rest(engine: &Shared, spans: &[Span]) -> Result<(u64, u64), Cause> {
    let database = &engine.database;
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
        let listed = database.tables()?;
        let within: f64 =
            spans().zip(sizes).map(|(span, bytes)| references::within(&listed, span, bytes)).sum();
        let all = references::all(&listed);
        rest += large as f64 * if all == 0 { share } else { within / all as f64 };
    }
    Ok((tables, rest as u64))
}
