//! Reads of what has changed, and what they return.

use std::time::Duration;

use bytes::Bytes;
use keys::{Bounds, Timestamp};
use storage::Ttl;

use super::{Consistency, Query, Read, Request, RequestError};

/// The longest time that a read of changes may wait.
pub const LONGEST_WAIT: Duration = Duration::from_secs(10);

/// A page of the puts and deletes in a span of keys. At [`Consistency::Snapshot`], it goes up to that timestamp if it
/// can. Otherwise it goes as far as the leader has applied its log.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Changes {
    /// The keys.
    pub keys: Bounds,
    /// Only changes above this timestamp are returned.
    pub after: Timestamp,
    /// Leave the values out.
    pub keys_only: bool,
    /// How long to wait if there is nothing to report, up to [`LONGEST_WAIT`].
    pub wait: Duration,
}

/// A put or a delete.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Event {
    /// The key.
    pub key: Bytes,
    /// When it changed.
    pub version: Timestamp,
    /// What became of it.
    pub content: Content,
}

/// What an event has made of its key.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Content {
    /// It was set.
    Value {
        /// The value.
        value: Bytes,
        /// The TTL, if the put began a lease.
        ttl: Option<Ttl>,
    },
    /// It was set, but the value is left out.
    Omitted {
        /// The length of the value.
        bytes: usize,
    },
    /// It was deleted.
    Deleted,
}

/// The result of a read of [`Changes`].
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct ChangesPage {
    /// All changes to the keys of the page, up to `closed`. Ordered by version, and then by key.
    pub events: Vec<Event>,
    /// The *closed timestamp*: these keys get no further change at or below it. Never below `after`.
    pub closed: Timestamp,
    /// Where the keys of the page end, if that is before the end of the span.
    pub resume: Option<Bytes>,
    /// Whether a range ends with the keys of the page.
    pub ends_range: bool,
}

impl Changes {
    /// Returns the request for these changes, up to `until` if there is such a limit.
    #[must_use]
    pub fn request(self, until: Option<Timestamp>) -> Request {
        let consistency = until.map_or(Consistency::Latest, Consistency::Snapshot);
        Request::Read(Read { query: Query::Changes(self), consistency })
    }
}

impl Event {
    /// Returns the length of its key and of the value that it holds.
    #[must_use]
    pub fn size(&self) -> usize {
        self.key.len() + if let Content::Value { value, .. } = &self.content { value.len() } else { 0 }
    }

    pub(crate) fn order(&self) -> (Timestamp, &Bytes) {
        (self.version, &self.key)
    }
}

/// Checks a span whose changes are to be read. Its bounds may be kept for long, so they have the limit of keys.
pub(crate) fn check_span(keys: &Bounds, key_bytes: usize) -> Result<(), RequestError> {
    // The lowest key after the longest key is one byte longer.
    let (size, limit) = (keys.start.len().max(keys.end.len()), key_bytes + 1);
    if size > limit {
        return Err(RequestError::TooLarge { what: "a bound of a span of keys", size, limit });
    }
    if !keys.contains(&keys.start) {
        let what = "the span has no keys: its end must be above its start, or empty".into();
        return Err(RequestError::Invalid { what });
    }
    Ok(())
}
