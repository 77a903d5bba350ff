//! The keys in which `kv-sql` stores tables and roles. Other clients write them only by naming each key.

use prost::bytes::Bytes;

/// What all keys of SQL begin with.
pub const PREFIX: &[u8] = b"\xffsql/";
/// The first key after them.
pub const END: &[u8] = b"\xffsql0";

/// Returns whether a range includes keys of SQL without naming them, because it starts before them. An empty `end` means
/// that the range includes the last key.
#[must_use]
pub fn is_reached_by(start: &[u8], end: &[u8]) -> bool {
    start < PREFIX && (end.is_empty() || end > PREFIX)
}

/// Returns the parts of a range that a write to it may change, each as its start and its end. There are one or two, and
/// the first has the start of the range.
#[must_use]
pub fn writable_ranges(start: Bytes, end: Bytes) -> Vec<(Bytes, Bytes)> {
    if is_reached_by(&start, &end) { without_sql(start, end) } else { vec![(start, end)] }
}

/// Returns whether a range includes only keys of SQL.
#[must_use]
pub fn covers(start: &[u8], end: &[u8]) -> bool {
    start >= PREFIX && !end.is_empty() && end <= END
}

/// Returns whether a range includes any key of SQL.
#[must_use]
pub fn overlaps(start: &[u8], end: &[u8]) -> bool {
    start < END && (end.is_empty() || end > start.max(PREFIX))
}

/// Like [`writable_ranges`], for a range delete, which never removes keys of SQL. A start among them proves no intent: a
/// program that deletes the pages of a scan sends such ranges. The first part is then empty.
#[must_use]
pub fn deletable_ranges(start: Bytes, end: Bytes) -> Vec<(Bytes, Bytes)> {
    if overlaps(&start, &end) { without_sql(start, end) } else { vec![(start, end)] }
}

/// The first part keeps the start, because the lowest key of a write decides which range records its outcome.
fn without_sql(start: Bytes, end: Bytes) -> Vec<(Bytes, Bytes)> {
    let mut parts = vec![(start.clone(), start.max(Bytes::from_static(PREFIX)))];
    parts.extend((end.is_empty() || end > END).then(|| (Bytes::from_static(END), end)));
    parts
}
