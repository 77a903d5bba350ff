//! Writes and their outcomes.

use bytes::Bytes;
use keys::Timestamp;
use storage::Ttl;

use crate::command::intent::Mode;
use crate::command::row_lock::Grant;
use crate::command::transaction::Priority;

/// About how many bytes a version takes on disk beyond its key and its value.
pub(crate) const VERSION_BYTES: usize = 32;

/// One attempt at a numbered write of a session.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Attempt {
    /// The session: the timestamp at which it was opened.
    pub session: Timestamp,
    /// The number of the write, from 1; every attempt at it has the same number.
    pub number: u64,
    /// The client has received the outcome of every write with a lower number.
    pub acknowledged_below: u64,
}

/// A test on keys. A write takes effect only if all of its conditions hold at the same moment.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Condition {
    /// The key.
    pub key: Bytes,
    /// The test.
    pub test: Test,
}

/// What is tested about a key.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Test {
    /// The key has a value.
    Exists,
    /// The key has no value.
    Absent,
    /// The key has this value.
    ValueIs(Bytes),
    /// The latest version of the key has this timestamp. [`Timestamp::ZERO`] means that the key has no value.
    VersionIs(Timestamp),
    /// The key, or every key of the span that starts with it, was neither set nor deleted after a timestamp.
    Unchanged {
        /// The timestamp at which the keys were read.
        since: Timestamp,
        /// The end of the span (exclusive), which is empty for no upper bound. `None` for a single key.
        end: Option<Bytes>,
    },
    /// The barrier is no higher than this. The key must be the write's [first key](Write::first_key), so that the test
    /// is made where the write gets its timestamp.
    BarrierAtMost(u64),
    /// A row lock on the key has been held ever since it was granted. The row locks of its session do not stop the write.
    Held(Held),
}

/// A row lock that a write commits under.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Held {
    /// Its name.
    pub grant: Grant,
    /// Its mode.
    pub mode: Mode,
    /// Whether it outlasts the write. Otherwise it ends once the write takes effect.
    pub stays: bool,
}

/// A change of keys.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Operation {
    /// Sets a key.
    Put {
        /// The key.
        key: Bytes,
        /// Its new value.
        value: Bytes,
    },
    /// Sets a key, and begins a lease: the key is deleted unless it is kept alive or written again in time.
    PutWithTtl {
        /// The key.
        key: Bytes,
        /// Its new value.
        value: Bytes,
        /// How long it lives.
        ttl: Ttl,
    },
    /// Deletes a key, whether or not it exists.
    Delete {
        /// The key.
        key: Bytes,
    },
    /// Deletes the keys from `start` up to `end`.
    DeleteRange {
        /// Start key (inclusive).
        start: Bytes,
        /// End key (exclusive); empty for no upper bound.
        end: Bytes,
    },
}

/// Applies all operations at once, if all conditions hold.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Write {
    /// The conditions; the first one that fails is reported.
    pub conditions: Vec<Condition>,
    /// The operations, on distinct keys.
    pub operations: Vec<Operation>,
    /// Identifies the write, so that a retry takes effect only once.
    pub attempt: Option<Attempt>,
    /// The transaction that this write commits. Without one, its age is the moment at which it first has to wait.
    pub priority: Option<Priority>,
    /// Whether a conflict leaves the transaction with claims on the single keys that it changes, for its next try.
    pub claims_on_conflict: bool,
    /// Whether it stores a little in order to free more. It may then use a part of the disk reserve.
    pub frees_space: bool,
}

impl Write {
    /// Returns about how many bytes it takes in memory.
    pub(crate) fn size(&self) -> usize {
        let tested = self.conditions.iter().map(|Condition { key, test }| match test {
            Test::ValueIs(bytes) | Test::Unchanged { end: Some(bytes), .. } => key.len() + bytes.len(),
            Test::Exists
            | Test::Absent
            | Test::VersionIs(_)
            | Test::Unchanged { .. }
            | Test::BarrierAtMost(_)
            | Test::Held(_) => key.len(),
        });
        let changed = self.operations.iter().map(|operation| match operation {
            Operation::Put { key, value } | Operation::PutWithTtl { key, value, .. } => {
                key.len() + value.len()
            }
            Operation::Delete { key } => key.len(),
            Operation::DeleteRange { start, end } => start.len() + end.len(),
        });
        tested.chain(changed).sum::<usize>()
            + size_of_val(&self.conditions[..])
            + size_of_val(&self.operations[..])
    }

    /// Returns the timestamps of the reads that it depends on.
    pub(crate) fn snapshots(&self) -> impl Iterator<Item = Timestamp> {
        self.conditions.iter().filter_map(|condition| match condition.test {
            Test::Unchanged { since, .. } => Some(since),
            _ => None,
        })
    }

    /// Returns the row locks that it commits under, with their keys.
    pub(crate) fn held(&self) -> impl Iterator<Item = (&Bytes, Held)> {
        self.conditions.iter().filter_map(|condition| match condition.test {
            Test::Held(held) => Some((&condition.key, held)),
            _ => None,
        })
    }

    /// Returns the keys that it sets, with their values.
    pub(crate) fn puts(&self) -> impl Iterator<Item = (&Bytes, &Bytes)> {
        self.operations.iter().filter_map(|operation| match operation {
            Operation::Put { key, value } | Operation::PutWithTtl { key, value, .. } => Some((key, value)),
            Operation::Delete { .. } | Operation::DeleteRange { .. } => None,
        })
    }

    pub(crate) fn has_puts(&self) -> bool {
        self.puts().next().is_some()
    }

    /// Returns how many bytes of the disk reserve its puts need, if it may use any.
    pub(crate) fn overdraft_bytes(&self) -> Option<usize> {
        self.frees_space
            .then(|| self.puts().map(|(key, value)| key.len() + value.len() + VERSION_BYTES).sum())
    }
}

/// The outcome of a write.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum WriteOutcome {
    /// All operations took effect.
    Written {
        /// The new version of every key that was set.
        timestamp: Timestamp,
        /// How many existing keys were deleted.
        deleted: u64,
    },
    /// A condition failed, and nothing was changed.
    ConditionFailed {
        /// The state in which the condition was tested.
        timestamp: Timestamp,
        /// The index of the first condition that failed, from 0.
        index: u32,
        /// The version of its key; [`Timestamp::ZERO`] if the key has no value.
        version: Timestamp,
        /// The value of its key.
        value: Option<Bytes>,
    },
    /// A [`Test::Unchanged`] failed, and nothing was changed. A write over several ranges reports the conflict that is
    /// found first, even if an earlier condition fails, too.
    Conflict {
        /// A timestamp at which the test fails.
        timestamp: Timestamp,
        /// The index of the condition, from 0.
        index: u32,
        /// The first of its keys that has changed.
        key: Bytes,
        /// When that key was set or deleted.
        version: Timestamp,
    },
}
