//! Estimates which keys the large values belong to. They are in files of their own, and RocksDB does not report that.

use storage::engine::Span;

use crate::database::LARGE_VALUE;
use crate::tables::{Table, Tables};

/// Returns how many large values a table may refer to.
fn of(table: &Table) -> u64 {
    // The other entries are needed to fill the table. An ingested one even holds its large values itself.
    table.values.saturating_sub(table.bytes / LARGE_VALUE)
}

/// Returns how many large values all tables may refer to.
pub(super) fn all(tables: &Tables) -> u64 {
    tables.runs().flatten().map(of).sum()
}

/// Returns about how many references are in `span`, of which the tables have `bytes`.
pub(super) fn within(tables: &Tables, span: &Span, bytes: u64) -> f64 {
    let overlapping = tables.runs().flat_map(|run| {
        let from = run.partition_point(|table| table.last < span.start);
        run[from..].iter().take_while(|table| table.first < span.end)
    });
    let (mut whole, mut cut) = ((0, 0), (0, 0));
    for table in overlapping {
        let sum = if span.start <= table.first && table.last < span.end { &mut whole } else { &mut cut };
        *sum = (sum.0 + table.bytes, sum.1 + of(table));
    }
    let part = bytes.saturating_sub(whole.0).min(cut.0) as f64 / cut.0.max(1) as f64;
    whole.1 as f64 + part * cut.1 as f64
}
