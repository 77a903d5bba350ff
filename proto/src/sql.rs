//! The keys in which `kv-sql` stores tables and roles. Other clients write them only by naming them.

use prost::bytes::Bytes;

/// What all keys of SQL begin with.
pub const PREFIX: &[u8] = b"\xffsql/";
/// The first key after them.
const END: &[u8] = b"\xffsql0";

/// Returns whether a range includes keys of SQL without naming them, because it starts before them. An empty `end` means
/// that the range includes the last key.
#[must_use]
pub fn is_reached_by(start: &[u8], end: &[u8]) -> bool {
    start < PREFIX && (end.is_empty() || end > PREFIX)
}

/// Returns the parts of a range that a write to it may change, each as its start and its end. There are one or two, and
/// the first has the start of the range.
pub fn writable_ranges(start: Bytes, end: Bytes) -> impl Iterator<Item = (Bytes, Bytes)> {
    let (first_end, second) = if is_reached_by(&start, &end) {
        (Bytes::from_static(PREFIX), (end.is_empty() || end > END).then(|| (Bytes::from_static(END), end)))
    } else {
        (end, None)
    };
    std::iter::once((start, first_end)).chain(second)
}
