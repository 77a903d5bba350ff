//! Pages of a scan.

use std::ops::ControlFlow;

use bytes::Bytes;
use keys::Timestamp;
use storage::engine::View;
use storage::key::user_span;

use super::rows::{FoundRow, Left, forward, reverse};
use crate::command::request::{Limits, Page, RequestError, Row, Scan};
use crate::range::{RangeError, ReadBudget};

pub(super) fn page<V: View>(
    view: &V,
    scan: &Scan,
    at: Timestamp,
    limits: &Limits,
    looked_at: &mut usize,
    opened: impl FnOnce() -> Result<(), RangeError>,
) -> Result<Page, RangeError> {
    if !scan.end.is_empty() && scan.start > scan.end {
        return Err(RequestError::Invalid { what: "a scan ends before its start: swap them".into() }.into());
    }
    let span = user_span(&scan.start, &scan.end);
    let mut budget = ReadBudget::of_scan(limits.looked_at);
    let mut filling = Filling::new(scan, limits);
    let left = if scan.reverse {
        reverse(view, &span, at, &mut budget, opened, |row| filling.add(row))?
    } else {
        forward(view, &span, at, &mut budget, opened, |row| filling.add(row))?
    };
    *looked_at += budget.effort();
    Ok(filling.finish(left, scan.reverse))
}

/// A page that is being filled.
struct Filling {
    rows: Vec<Row>,
    most_rows: usize,
    /// The number of bytes that are still free.
    bytes: usize,
    keys_only: bool,
    /// Whether a row did not fit.
    overfull: bool,
}

impl Filling {
    fn new(scan: &Scan, limits: &Limits) -> Self {
        let most_rows = match scan.limit {
            0 => limits.page_keys,
            limit => limit.min(limits.page_keys),
        };
        let rows = Vec::new();
        Self { rows, most_rows, bytes: limits.page_bytes, keys_only: scan.keys_only, overfull: false }
    }

    fn add(&mut self, row: FoundRow<'_>) -> ControlFlow<()> {
        let value = if self.keys_only { &[] } else { row.value };
        let size = row.key.len() + value.len();
        if size > self.bytes && !self.rows.is_empty() {
            self.overfull = true;
            return ControlFlow::Break(());
        }
        self.bytes = self.bytes.saturating_sub(size);
        let (key, value) = (Bytes::copy_from_slice(row.key), Bytes::copy_from_slice(value));
        self.rows.push(Row { key, value, version: row.version, ttl: row.ttl });
        if self.rows.len() < self.most_rows { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    }

    fn finish(self, left: Left, reverse: bool) -> Page {
        // No key sorts between a key and the same key with a zero byte appended.
        let behind = |key: &[u8]| Bytes::from([key, &[0]].concat());
        let last = self.rows.last().map(|row| row.key.clone());
        let resume = match (left, last) {
            (Left::From(key), _) => Some(if reverse { behind(&key) } else { key.into() }),
            (left, Some(last)) if self.overfull || left == Left::Entries => {
                Some(if reverse { last } else { behind(&last) })
            }
            _ => None,
        };
        Page { rows: self.rows, resume }
    }
}
