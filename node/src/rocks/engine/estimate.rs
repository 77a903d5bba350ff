//! Estimates the size of entries from RocksDB's statistics, without reading them.

use rocksdb::Range;
use store::engine::Span;

use super::Shared;
use crate::rocks::failure::Cause;

/// Returns about how many bytes the keys and values in `spans` take on the disk.
pub(super) fn bytes_in(engine: &Shared, spans: &[Span]) -> Result<u64, Cause> {
    let (tables, rest) = tables_and_rest(engine, spans)?;
    Ok(tables + rest)
}

/// Returns about how many bytes the keys and values in `spans` have without compression.
pub(super) fn content_bytes_in(engine: &Shared, spans: &[Span]) -> Result<u64, Cause> {
    let (tables, rest) = tables_and_rest(engine, spans)?;
    // The properties of all tables, which are in memory because all tables are open.
    let properties =
        engine.database.db.property_value("rocksdb.aggregated-table-properties")?.unwrap_or_default();
    let of =
        |name: &str| properties.split("; ").find_map(|line| line.strip_prefix(name)?.parse::<u64>().ok());
    let content = of("raw key size=").zip(of("raw value size=")).map(|(keys, values)| keys + values);
    let ratio = match (content, of("data block size=")) {
        (Some(content), Some(stored @ 1..)) => content as f64 / stored as f64,
        _ => 1.0,
    };
    Ok((tables as f64 * ratio) as u64 + rest)
}

/// Returns the size of tables, and that of large values and memtables, which are not compressed.
fn tables_and_rest(engine: &Shared, spans: &[Span]) -> Result<(u64, u64), Cause> {
    let Shared { database, catalog, .. } = engine;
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
        let references = catalog.references(database)?;
        let within: f64 = spans().zip(sizes).map(|(span, bytes)| references.within(span, bytes)).sum();
        rest += large as f64 * if references.all() == 0 { share } else { within / references.all() as f64 };
    }
    Ok((tables, rest as u64))
}
