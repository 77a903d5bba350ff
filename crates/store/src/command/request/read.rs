//! Reads and what they return.

use std::time::Duration;

use bytes::Bytes;
use keys::Timestamp;
use storage::Ttl;

use super::Changes;

/// A read of one key or of a page of keys.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Read {
    /// What to read.
    pub query: Query,
    /// How fresh the state that is read has to be.
    pub consistency: Consistency,
}

/// What to read.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Query {
    /// One key.
    Get {
        /// The key.
        key: Bytes,
    },
    /// A page of keys.
    Scan(Scan),
    /// A page of changes.
    Changes(Changes),
}

/// How fresh the state that is read has to be.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Consistency {
    /// The state at some moment between the request and its response.
    Linearizable,
    /// The same, for a caller that ignores the timestamp of the response. A get then does not need the oracle.
    Latest,
    /// The state at this timestamp, which never changes.
    Snapshot(Timestamp),
    /// The state at some moment no longer than this before the request arrived.
    Stale(Duration),
}

/// A page of keys in order.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Scan {
    /// Start key (inclusive).
    pub start: Bytes,
    /// End key (exclusive); empty for no upper bound.
    pub end: Bytes,
    /// Return the last keys first.
    pub reverse: bool,
    /// The maximum number of keys to return; 0 for as many as fit on a page.
    pub limit: usize,
    /// Leave the values out.
    pub keys_only: bool,
}

/// A value and its version.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Versioned {
    /// The value.
    pub value: Bytes,
    /// When it was written.
    pub version: Timestamp,
    /// The TTL, if the key is a lease.
    pub ttl: Option<Ttl>,
}

/// A row of a page.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Row {
    /// The key.
    pub key: Bytes,
    /// Its value; empty if only keys were requested.
    pub value: Bytes,
    /// When it was written.
    pub version: Timestamp,
    /// The TTL, if the key is a lease.
    pub ttl: Option<Ttl>,
}

/// The result of a scan.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Page {
    /// The rows, in the requested order. A page can be empty although more follow, because deleted keys count
    /// towards its limits.
    pub rows: Vec<Row>,
    /// Where the next page begins: the `start` of the next scan, or its `end` in reverse. None on the last page.
    pub resume: Option<Bytes>,
}
