//! Keys of the large tables of the etcd keyspace. They are range-local state of the first range, so snapshots include
//! them, and splits leave them alone.
//!
//! ```text
//! attachment = LOCAL range ATTACHMENTS lease key
//! index      = LOCAL range INDEX version          a version key whose timestamp is a revision
//! history    = LOCAL range HISTORY event          a revision and a position in one big-endian number
//! ```

use keys::Timestamp;

use super::{Local, Tag, local, span_of};
use crate::FIRST_RANGE;
use crate::engine::Span;

const ATTACHMENTS: u8 = 0x63;
const INDEX: u8 = 0x64;
const HISTORY: u8 = 0x65;

/// What comes before the version in a key of the index.
pub const INDEX_PREFIX: [u8; 10] = prefix(INDEX);

const fn prefix(table: u8) -> [u8; 10] {
    let [a, b, c, d, e, f, g, h] = FIRST_RANGE.0.to_be_bytes();
    [Tag::Local as u8, a, b, c, d, e, f, g, h, table]
}

/// Returns the span of everything that belongs to the keyspace.
#[must_use]
pub fn keyspace_span() -> Span {
    Span { start: local(FIRST_RANGE, Local::EtcdRevisions), end: span_of(prefix(HISTORY).to_vec()).end }
}

/// Returns the span of all three tables.
#[must_use]
pub fn tables_span() -> Span {
    Span { start: prefix(ATTACHMENTS).to_vec(), ..keyspace_span() }
}

/// Returns whether a key is in one of the three tables.
#[must_use]
pub fn is_in_tables(engine_key: &[u8]) -> bool {
    [ATTACHMENTS, INDEX, HISTORY].into_iter().any(|table| engine_key.starts_with(&prefix(table)))
}

/// Returns the span of what may differ between replicas: the position of the sweep, and the tables with garbage.
#[must_use]
pub fn swept_span() -> Span {
    Span { start: local(FIRST_RANGE, Local::EtcdSwept), ..keyspace_span() }
}

/// Returns the key that says that a key has a lease.
#[must_use]
pub fn attachment(lease: i64, key: &[u8]) -> Vec<u8> {
    [&prefix(ATTACHMENTS)[..], &lease.to_be_bytes(), key].concat()
}

/// Returns the span of the attachments of one lease, or else of all. In the first, the keys follow the start.
#[must_use]
pub fn attachments_span(lease: Option<i64>) -> Span {
    span_of(lease.map_or_else(|| prefix(ATTACHMENTS).to_vec(), |lease| attachment(lease, &[])))
}

/// Returns the key in the index for a [version](super::version), or for a bound of versions.
#[must_use]
pub fn index(version: &[u8]) -> Vec<u8> {
    [&INDEX_PREFIX[..], version].concat()
}

/// Returns the key of a change in the history.
#[must_use]
pub fn history(event: Timestamp) -> Vec<u8> {
    [&prefix(HISTORY)[..], &event.0.to_be_bytes()].concat()
}

/// Returns the change that a key of the [`history`] stands for.
#[must_use]
pub fn decode_history(engine_key: &[u8]) -> Option<Timestamp> {
    Some(Timestamp(u64::from_be_bytes(engine_key.strip_prefix(&prefix(HISTORY))?.try_into().ok()?)))
}

/// Returns the span of the changes above `after`, up to `until`.
#[must_use]
pub fn history_span(after: Timestamp, until: Timestamp) -> Span {
    Span { start: history(after.next()), end: history(until.next()) }
}
