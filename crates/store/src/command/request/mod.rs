//! Requests to a range, and the responses to them. `node` converts them from and to protobuf.

mod changes;
mod error;
pub(crate) mod limited;
mod limits;
mod position;
mod read;
mod requester;
mod write;

pub(crate) use changes::check_span;
pub use changes::{Changes, ChangesPage, Content, Event, LONGEST_WAIT};
pub use error::RequestError;
pub use limits::Limits;
pub use read::{Consistency, Page, Query, Read, Row, Scan, Versioned};
pub use requester::Requester;
pub(crate) use write::VERSION_BYTES;
pub use write::{Attempt, Condition, Held, Operation, Test, Write, WriteOutcome};

use std::time::Duration;

use bytes::Bytes;
use keys::{Bounds, Timestamp};
use raft::{LogIndex, Time};
use storage::Ttl;

use crate::command::bookmark::Bookmark;
use crate::command::etcd;
use crate::command::intent::{LockOwner, Stage};
use crate::command::layout::LayoutChange;
use crate::command::row_lock::{Grant, LockRows, LockedRows, Renewal, UnlockRows};
use crate::command::transaction::{Access, Message, Priority, TxnStep};

/// The caller's name for a request; it comes back with the response.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct Token(pub u64);

impl Token {
    /// The store keeps the tokens from here on for its own requests.
    pub const FIRST_OWN: Token = Token(1 << 63);
}

/// A request. The store routes it to the range of its [`Place`], or else to the first range.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Request {
    /// Change keys.
    Write(Write),
    /// Read keys.
    Read(Read),
    /// Renew a lease.
    KeepAlive(LeaseId),
    /// Return a timestamp at which every acknowledged write is visible.
    Begin,
    /// Make younger transactions and other writes wait for some keys, until this transaction has tried to commit. A claim
    /// only makes conflicts unlikely: it lives in the memory of the leader, for an election timeout.
    Claim {
        /// The transaction.
        priority: Priority,
        /// The keys.
        access: Access,
    },
    /// End all claims of a transaction in one range.
    ReleaseClaims {
        /// The transaction.
        priority: Priority,
        /// A key of the range.
        key: Bytes,
    },
    /// Take locks and store changes for a staged commit.
    Stage(Box<Stage>),
    /// Resolve a page of the intents of an owner that has ended.
    Resolve {
        /// The owner.
        owner: LockOwner,
        /// Where to look for them.
        keys: Bounds,
    },
    /// Take row locks.
    LockRows(Box<LockRows>),
    /// Keep row locks from expiring, and find out whether they are still held. A range takes some at the front.
    RenewLocks(Vec<(Bytes, Grant)>),
    /// End row locks.
    UnlockRows(UnlockRows),
    /// Take a step for a transaction. Only stores send this to each other.
    TxnStep(Box<Message>),
    /// Report the outcome of a write of a session. If the write did not take effect, it never will.
    Settle {
        /// The write.
        attempt: Attempt,
        /// Its [first key](Write::first_key). May be empty until the cluster is split.
        key: Bytes,
    },
    /// Make a key the first one of a range, and pin it there.
    Split {
        /// The key.
        key: Bytes,
    },
    /// Allow the range that starts at a key to be merged into the one before it.
    Unpin {
        /// The key.
        key: Bytes,
    },
    /// Change the layout of the cluster.
    ChangeLayout(LayoutChange),
    /// Wait until this node has applied everything that the first range has committed. This does not depend on clocks.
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
    /// Raise the barrier to at least this number. Whoever still finds it lower has an earlier timestamp than any write
    /// that is sent after the response.
    RaiseBarrier(u64),
    /// Create or move a bookmark. The response has the id of its hold, which [`Request::ReleaseHold`] takes.
    SetBookmark {
        /// The id of the bookmark with the same name, if there is one.
        replaces: Option<u64>,
        /// The new bookmark.
        bookmark: Box<Bookmark>,
    },
    /// Replace the policy of the cluster.
    SetPolicy {
        /// The version of the current policy.
        replaces: Timestamp,
        /// The new policy, which the store does not interpret.
        content: Bytes,
    },
    /// Run a command of etcd's API.
    Etcd(Box<etcd::Command>),
}

/// Names a lease, which is a key that was put with a TTL.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LeaseId {
    /// The key.
    pub key: Bytes,
    /// The version that the put gave it.
    pub version: Timestamp,
}

impl Request {
    /// Whether only the leader can serve it, because it may change something.
    #[must_use]
    pub fn is_write(&self) -> bool {
        !matches!(self, Request::Read(_) | Request::Begin | Request::CatchUp)
    }

    /// Returns about how many bytes it takes in memory, if it may be large.
    pub(crate) fn size(&self) -> usize {
        match self {
            Request::Etcd(command) => command.size(),
            Request::Stage(stage) => stage.size(),
            Request::LockRows(request) => request.size(),
            _ => self.write().map_or(0, Write::size),
        }
    }

    /// Returns whether it renews a lease. Overload must not end leases, so the limits for writes do not apply to it.
    #[must_use]
    pub fn is_keep_alive(&self) -> bool {
        match self {
            Request::Etcd(command) => matches!(**command, etcd::Command::KeepAlive(_)),
            _ => matches!(self, Request::KeepAlive(_)),
        }
    }

    /// Returns the write that it asks for, or the part of one.
    pub(crate) fn write(&self) -> Option<&Write> {
        match self {
            Request::Write(write) => Some(write),
            Request::TxnStep(message) => match &message.step {
                TxnStep::Prepare(_, write) => Some(write),
                _ => None,
            },
            _ => None,
        }
    }

    pub(crate) fn write_mut(&mut self) -> Option<&mut Write> {
        match self {
            Request::Write(write) => Some(write),
            Request::TxnStep(message) => match &mut message.step {
                TxnStep::Prepare(_, write) => Some(write),
                _ => None,
            },
            _ => None,
        }
    }
}

/// A request on its way through the store. Nothing has been done for it yet.
#[derive(Debug)]
pub(crate) struct Call {
    pub(crate) token: Token,
    pub(crate) by: Requester,
    pub(crate) request: Request,
    /// When it stops waiting for other transactions and ranges. Set when it first has to.
    pub(crate) until: Option<Time>,
    /// For a write over several ranges: the transaction in which the other ranges have voted on it.
    pub(crate) voted_in: Option<Timestamp>,
    /// Whether its sender has been told that it waits for another transaction.
    pub(crate) is_blocked: bool,
    /// For a request for row locks: its priority, once it has had to wait for a prepared part.
    pub(crate) turn: Option<Priority>,
}

impl Call {
    pub(crate) fn new(token: Token, request: Request) -> Self {
        Self {
            token,
            by: Requester::default(),
            request,
            until: None,
            voted_in: None,
            is_blocked: false,
            turn: None,
        }
    }

    pub(crate) fn read(token: Token, query: Query, consistency: Consistency) -> Self {
        Self::new(token, Request::Read(Read { query, consistency }))
    }
}

/// The response to a request that was not refused.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Response {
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
    /// A page of changes was read.
    Changes(ChangesPage),
    /// The TTL for which a lease was renewed. `None` if the lease has ended.
    KeptAlive(Option<Ttl>),
    /// The timestamp at which a transaction can read.
    Begun(Timestamp),
    /// Keys were claimed.
    Claimed {
        /// As for [`Response::Begun`]. While the claim lasts, only older transactions change the keys after it.
        timestamp: Timestamp,
        /// Where the span goes on in another range, which needs a claim of its own.
        resume: Option<Bytes>,
    },
    /// Locks were taken.
    Staged {
        /// When they were. It can be read.
        timestamp: Timestamp,
        /// Whether the check of a key has failed, now or when the attempt first staged it.
        has_conflict: bool,
        /// The first key that is not locked yet, if there is one.
        resume: Option<Bytes>,
    },
    /// No committed change of the owner is left unresolved from the start of the span up to `resume`.
    Resolved {
        /// Where to go on, unless the whole span is done.
        resume: Option<Bytes>,
    },
    /// Row locks were taken.
    Locked(LockedRows),
    /// The first of some row locks were renewed, as far as they lie in one range.
    Renewed(Vec<Renewal>),
    /// Row locks were ended.
    Unlocked {
        /// Where the next range begins, if there is one.
        resume: Option<Bytes>,
    },
    /// The answer to [`Request::TxnStep`].
    TxnStep(Box<TxnStep>),
    /// A session was opened. Its id is its timestamp.
    Session(Timestamp),
    /// A hold was placed.
    Hold {
        /// The id that releases it.
        id: u64,
    },
    /// The outcome of [`Request::Etcd`].
    Etcd(Box<std::result::Result<etcd::Response, etcd::Error>>),
    /// The request took effect, and there is nothing to report.
    Done,
}

impl Response {
    /// The bytes of keys and values in it.
    pub(crate) fn size(&self) -> usize {
        match self {
            Response::Value { found, .. } => found.as_ref().map_or(0, |found| found.value.len()),
            Response::Page { page, .. } => page.rows.iter().map(|row| row.key.len() + row.value.len()).sum(),
            Response::Write(WriteOutcome::ConditionFailed { value, .. })
            | Response::Settled(Some(WriteOutcome::ConditionFailed { value, .. })) => {
                value.as_ref().map_or(0, Bytes::len)
            }
            Response::Changes(page) => page.events.iter().map(Event::size).sum(),
            Response::Locked(locked) => locked.rows.iter().flat_map(|row| &row.value).map(Bytes::len).sum(),
            Response::TxnStep(step) => step.size(),
            Response::Etcd(outcome) => (**outcome).as_ref().map_or(0, etcd::Response::size),
            Response::Write(_)
            | Response::Settled(_)
            | Response::KeptAlive(_)
            | Response::Begun(_)
            | Response::Claimed { .. }
            | Response::Staged { .. }
            | Response::Resolved { .. }
            | Response::Renewed(_)
            | Response::Unlocked { .. }
            | Response::Session(_)
            | Response::Hold { .. }
            | Response::Done => 0,
        }
    }
}

/// A result whose error is a refusal.
pub type Result<T> = std::result::Result<T, RequestError>;

/// What a response depends on: entries that were still in flight when the request was evaluated. The response waits
/// until they are applied.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Depends {
    /// Every entry up to here must be applied first.
    pub on: LogIndex,
}
