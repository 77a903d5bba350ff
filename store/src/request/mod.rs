//! Requests to a range, and the replies to them. `node` converts them from and to protobuf.

mod error;
mod limits;
mod place;
mod read;
mod requester;
mod write;

pub use error::RequestError;
pub use limits::Limits;
pub use place::{LOWEST_KEY, Place};
pub use read::{Consistency, Page, Query, Read, Row, Scan, Versioned};
pub use requester::{Owner, Requester};
pub use write::{Attempt, Condition, Operation, Test, Write, WriteOutcome};

use std::time::Duration;

use bytes::Bytes;
use raft::LogIndex;

use crate::timestamp::Timestamp;

/// The caller's name for a request; it comes back with the reply.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Token(pub u64);

/// A request. The store routes it to the range of its [`Place`], or else to the first range.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Request {
    /// Change keys.
    Write(Write),
    /// Read keys.
    Read(Read),
    /// Report the outcome of a write of a session. If the write did not take effect, it never will.
    Settle {
        /// The write.
        attempt: Attempt,
        /// Its [first key](Write::first_key). May be empty until the cluster is split.
        key: Bytes,
    },
    /// Make a key the first one of a range.
    Split {
        /// The key.
        key: Bytes,
    },
    /// Wait until this node has applied everything that the first range has committed.
    CatchUp,
    /// Open a session.
    OpenSession,
    /// Close a session.
    CloseSession {
        /// The session.
        session: Timestamp,
    },
    /// Keep what can be read at a timestamp from being garbage collected.
    Hold {
        /// The timestamp.
        timestamp: Timestamp,
        /// How long the hold lasts, unless it is released earlier.
        duration: Duration,
    },
    /// Release a hold.
    ReleaseHold {
        /// The hold.
        id: u64,
    },
    /// Replace the policy of the cluster.
    SetPolicy {
        /// The version of the current policy.
        replaces: Timestamp,
        /// The new policy, which the store does not interpret.
        content: Bytes,
    },
}

impl Request {
    /// Whether only the leader can serve it, because it may change something.
    #[must_use]
    pub fn is_write(&self) -> bool {
        !matches!(self, Request::Read(_) | Request::CatchUp)
    }

    /// The bytes of keys and values in it, if it may be large.
    pub(crate) fn size(&self) -> usize {
        let Request::Write(write) = self else { return 0 };
        let tested = write.conditions.iter().map(|Condition { key, test }| match test {
            Test::ValueIs(value) => key.len() + value.len(),
            Test::Exists | Test::Absent | Test::VersionIs(_) => key.len(),
        });
        let changed = write.operations.iter().map(|operation| match operation {
            Operation::Put { key, value } => key.len() + value.len(),
            Operation::Delete { key } => key.len(),
            Operation::DeleteRange { start, end } => start.len() + end.len(),
        });
        tested.chain(changed).sum()
    }
}

/// A request on its way through the store. Nothing has been done for it yet.
#[derive(Debug)]
pub(crate) struct Call {
    pub(crate) token: Token,
    pub(crate) by: Requester,
    pub(crate) request: Request,
}

impl Call {
    pub(crate) fn read(token: Token, query: Query, consistency: Consistency) -> Self {
        Self { token, by: Requester::default(), request: Request::Read(Read { query, consistency }) }
    }
}

/// The reply to a request that was not refused.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Reply {
    /// The outcome of a write.
    Write(WriteOutcome),
    /// The outcome of a write that was asked about. None: it did not take effect, and never will.
    Settled(Option<WriteOutcome>),
    /// A key was read.
    Value {
        /// The timestamp of the state that was read.
        timestamp: Timestamp,
        /// The value of the key, if it has one.
        found: Option<Versioned>,
    },
    /// A page was read.
    Page {
        /// The timestamp of the state that was read.
        timestamp: Timestamp,
        /// The page.
        page: Page,
    },
    /// A session was opened. Its id is its timestamp.
    Session(Timestamp),
    /// A hold was placed.
    Hold {
        /// The id that releases it.
        id: u64,
    },
    /// The request took effect, and there is nothing to report.
    Done,
}

impl Reply {
    /// The bytes of keys and values in it.
    pub(crate) fn size(&self) -> usize {
        match self {
            Reply::Value { found, .. } => found.as_ref().map_or(0, |found| found.value.len()),
            Reply::Page { page, .. } => page.rows.iter().map(|row| row.key.len() + row.value.len()).sum(),
            Reply::Write(WriteOutcome::ConditionFailed { value, .. })
            | Reply::Settled(Some(WriteOutcome::ConditionFailed { value, .. })) => {
                value.as_ref().map_or(0, Bytes::len)
            }
            Reply::Write(_) | Reply::Settled(_) | Reply::Session(_) | Reply::Hold { .. } | Reply::Done => 0,
        }
    }
}

/// A result whose error is a refusal.
pub type Result<T> = std::result::Result<T, RequestError>;

/// What a reply depends on: entries that were still in flight when the request was evaluated. The reply waits until
/// they are applied.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Depends {
    /// Every entry up to here must be applied first.
    pub on: LogIndex,
}
