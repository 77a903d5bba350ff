//! Requests to a range, and the replies to them. `node` converts them from and to protobuf.

mod error;
mod limits;
mod read;
mod requester;
mod write;

pub use error::RequestError;
pub use limits::Limits;
pub use read::{Consistency, Page, Query, Read, Row, Scan, Versioned};
pub use requester::{Owner, Requester};
pub use write::{Attempt, Condition, Operation, Test, Write, WriteOutcome};

use std::time::Duration;

use bytes::Bytes;
use raft::{LogIndex, RangeId};

use crate::timestamp::Timestamp;

/// The caller's name for a request; it comes back with the reply.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Token(pub u64);

/// The range that a request is for, as the caller knows it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Address {
    /// The range.
    pub range: RangeId,
    /// The epoch of its descriptor.
    pub epoch: u64,
}

/// A request to a range. Any replica serves reads; only the leader serves the rest.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Request {
    /// Change keys.
    Write(Write),
    /// Read keys.
    Read(Read),
    /// Report the outcome of a write of a session. If the write did not take effect, it never will.
    Settle(Attempt),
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
        !matches!(self, Request::Read(_))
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
