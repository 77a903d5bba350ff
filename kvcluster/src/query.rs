//! Types that describe reads and writes.

use std::time::Duration;

use bytes::Bytes;
use proto::v1::{self, condition, consistency, operation};

/// How fresh a read must be.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Consistency {
    /// The read sees every write that was acknowledged before it began.
    #[default]
    Linearizable,
    /// The read sees the state at this timestamp.
    Snapshot(u64),
    /// The result may be out of date by up to this duration, in whole milliseconds. Any node that is fresh enough
    /// answers without asking the leader.
    Stale(Duration),
}

impl Consistency {
    pub(crate) fn to_proto(self) -> Option<v1::Consistency> {
        let level = match self {
            Consistency::Linearizable => return None,
            Consistency::Snapshot(timestamp) => consistency::Level::SnapshotTimestamp(timestamp),
            Consistency::Stale(within) => {
                let millis = u64::try_from(within.as_millis()).unwrap_or(u64::MAX);
                consistency::Level::StaleWithinMillis(millis)
            }
        };
        Some(v1::Consistency { level: Some(level) })
    }
}

/// The node that serves reads.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum ReadFrom {
    /// The leader of the key, which answers linearizable reads without asking other nodes. If it is over 5 ms farther
    /// away than the nearest node, that one forwards the read.
    #[default]
    Leader,
    /// The node that responds fastest. This takes load off the leader and shortens the distance. On a cluster
    /// that has been split into ranges, it forwards linearizable reads to the leader.
    Nearest,
}

/// A test that a key must pass for a write to be applied.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Test {
    /// The key has a value.
    Exists,
    /// The key has no value.
    Absent,
    /// The key has this value.
    ValueIs(Bytes),
    /// The value of the key has this version. 0 means that the key has no value.
    VersionIs(u64),
}

impl Test {
    pub(crate) fn on(self, key: Bytes) -> v1::Condition {
        let test = match self {
            Test::Exists => condition::Test::Exists(true),
            Test::Absent => condition::Test::Exists(false),
            Test::ValueIs(value) => condition::Test::Value(value),
            Test::VersionIs(version) => condition::Test::Version(version),
        };
        v1::Condition { key, test: Some(test) }
    }
}

/// An atomic write: operations on distinct keys that are applied together if all conditions hold.
///
/// ```
/// use kvcluster::{Test, Write};
///
/// let transfer = Write::new().when("from", Test::Exists).delete("from").put("to", "value");
/// # let _ = transfer;
/// ```
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Write {
    pub(crate) conditions: Vec<v1::Condition>,
    pub(crate) operations: Vec<v1::Operation>,
    pub(crate) frees_space: bool,
}

impl Write {
    /// Creates a write without conditions and operations.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Adds a condition. If several conditions do not hold, the response names the one that was added first.
    #[must_use]
    pub fn when(mut self, key: impl Into<Bytes>, test: Test) -> Self {
        self.conditions.push(test.on(key.into()));
        self
    }

    /// Adds the condition that a key was neither set nor deleted after a timestamp, such as that of
    /// [`Client::begin`](crate::Client::begin). Otherwise the write fails with [`Error::Conflict`](crate::Error::Conflict).
    #[must_use]
    pub fn when_unchanged(self, key: impl Into<Bytes>, since: u64) -> Self {
        self.unchanged(key.into(), None, since)
    }

    /// Like [`Write::when_unchanged`], for all keys from `start` (inclusive) to `end` (exclusive), including new ones. An
    /// empty `end` means that the range includes the last key.
    #[must_use]
    pub fn when_range_unchanged(self, start: impl Into<Bytes>, end: impl Into<Bytes>, since: u64) -> Self {
        self.unchanged(start.into(), Some(end.into()), since)
    }

    /// Adds the condition that the [barrier](crate::Client::raise_barrier) is no higher than this.
    #[must_use]
    pub fn when_barrier_at_most(mut self, barrier: u64) -> Self {
        let test = condition::Test::BarrierAtMost(barrier);
        self.conditions.push(v1::Condition { key: Bytes::new(), test: Some(test) });
        self
    }

    /// Adds the condition that a [row lock](crate::Client::lock_rows) on a key has not been lost.
    #[must_use]
    pub fn when_held(mut self, key: impl Into<Bytes>, held: v1::Held) -> Self {
        self.conditions.push(v1::Condition { key: key.into(), test: Some(condition::Test::Held(held)) });
        self
    }

    pub(crate) fn unchanged(mut self, key: Bytes, end: Option<Bytes>, since: u64) -> Self {
        let test = condition::Test::Unchanged(v1::Unchanged { since, end });
        self.conditions.push(v1::Condition { key, test: Some(test) });
        self
    }

    /// Adds an operation that sets a key.
    #[must_use]
    pub fn put(self, key: impl Into<Bytes>, value: impl Into<Bytes>) -> Self {
        let put = v1::PutOperation { key: key.into(), value: value.into() };
        self.operation(operation::Kind::Put(put))
    }

    /// Adds an operation that sets a key which expires, like [`Client::put_with_ttl`](crate::Client::put_with_ttl).
    #[must_use]
    pub fn put_with_ttl(self, key: impl Into<Bytes>, value: impl Into<Bytes>, ttl: Duration) -> Self {
        let ttl_millis = u64::try_from(ttl.as_millis()).unwrap_or(u64::MAX);
        let put = v1::PutWithTtlOperation { key: key.into(), value: value.into(), ttl_millis };
        self.operation(operation::Kind::PutWithTtl(put))
    }

    /// Adds an operation that deletes a key, if it has a value.
    #[must_use]
    pub fn delete(self, key: impl Into<Bytes>) -> Self {
        self.operation(operation::Kind::Delete(v1::DeleteOperation { key: key.into() }))
    }

    /// Adds an operation that deletes the keys from `start` (inclusive) to `end` (exclusive). An empty `end` means that
    /// the range includes the last key. It leaves out the keys of SQL, like [`Client::delete_range`](crate::Client::delete_range).
    #[must_use]
    pub fn delete_range(self, start: impl Into<Bytes>, end: impl Into<Bytes>) -> Self {
        let span = v1::DeleteRangeOperation { start: start.into(), end: end.into() };
        self.operation(operation::Kind::DeleteRange(span))
    }

    /// For `kv-sql`: declares that the write stores a little in order to free more, so that it may use a small part of the
    /// disk reserve. It may then set only keys of SQL. A write that only deletes does not need this.
    #[must_use]
    pub fn freeing_space(self) -> Self {
        Self { frees_space: true, ..self }
    }

    fn operation(mut self, kind: operation::Kind) -> Self {
        self.operations.push(v1::Operation { kind: Some(kind) });
        self
    }
}

/// A range of keys to read, and how to read it.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Scan {
    pub(crate) start: Bytes,
    pub(crate) end: Bytes,
    pub(crate) reverse: bool,
    pub(crate) limit: u64,
    pub(crate) keys_only: bool,
}

impl Scan {
    /// Selects all keys.
    #[must_use]
    pub fn all() -> Self {
        Self::default()
    }

    /// Selects the keys from `start` (inclusive) to `end` (exclusive). An empty `end` means that the range includes the
    /// last key.
    #[must_use]
    pub fn range(start: impl Into<Bytes>, end: impl Into<Bytes>) -> Self {
        Self { start: start.into(), end: end.into(), ..Self::default() }
    }

    /// Selects the keys that begin with a prefix.
    #[must_use]
    pub fn prefix(prefix: impl Into<Bytes>) -> Self {
        let start = prefix.into();
        let end = Bytes::from(keys::prefix_end(&start));
        Self { start, end, ..Self::default() }
    }

    /// Returns the start (inclusive) and the end (exclusive) of the range. An empty end means that the range includes
    /// the last key.
    #[must_use]
    pub fn bounds(&self) -> (Bytes, Bytes) {
        (self.start.clone(), self.end.clone())
    }

    /// Reads the keys in descending order, beginning at the end of the range.
    #[must_use]
    pub fn reverse(mut self) -> Self {
        self.reverse = true;
        self
    }

    /// Limits the number of keys, over all pages. 0 means no limit.
    #[must_use]
    pub fn limit(mut self, keys: u64) -> Self {
        self.limit = keys;
        self
    }

    /// Omits the values.
    #[must_use]
    pub fn keys_only(mut self) -> Self {
        self.keys_only = true;
        self
    }

    pub(crate) fn to_proto(&self, consistency: Consistency) -> v1::ScanRequest {
        v1::ScanRequest {
            start: self.start.clone(),
            end: self.end.clone(),
            reverse: self.reverse,
            limit: u32::try_from(self.limit).unwrap_or(u32::MAX),
            keys_only: self.keys_only,
            consistency: consistency.to_proto(),
            keyspace: String::new(),
        }
    }
}
