//! Errors of requests. Their messages are for users.

use bytes::Bytes;
use keys::Timestamp;
use raft::{NodeId, RangeId};
use thiserror::Error;

use crate::command::intent::{LockOwner, Mode};
use crate::types::ClusterVersion;

fn leader_hint(leader: Option<NodeId>) -> String {
    match leader {
        Some(leader) => format!(": ask node {leader}"),
        None => ", and no leader is known: try again after an election timeout".to_owned(),
    }
}

fn listed(nodes: &[NodeId]) -> String {
    nodes.iter().map(NodeId::to_string).collect::<Vec<_>>().join(", ")
}

/// Why a request was refused, or why its outcome is unknown.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum RequestError {
    /// The request is invalid. Retrying does not help.
    #[error("{what}")]
    Invalid {
        /// What is wrong, and what would be right.
        what: String,
    },
    /// The request exceeds a limit.
    #[error("{what} is too large: {size}, the limit is {limit}")]
    TooLarge {
        /// What is too large.
        what: &'static str,
        /// Its size or count.
        size: usize,
        /// The largest size or count that is accepted.
        limit: usize,
    },
    /// This node does not lead.
    #[error("this node does not lead{}", leader_hint(*leader))]
    NotLeader {
        /// The leader, if known.
        leader: Option<NodeId>,
    },
    /// No leader is known, or it did not respond.
    #[error("no leader is known: try again after an election timeout")]
    NoLeader,
    /// The cluster has removed this node. Nothing was done.
    #[error(
        "this node was removed from its cluster and serves no requests: use another node. To use this machine \
         again, stop the node, delete its data folder, and start it"
    )]
    Removed,
    /// Too many requests are waiting, or a table is full. Nothing was done.
    #[error("busy: {what}; try again after {delay_millis} ms")]
    Busy {
        /// The reason, as a clause.
        what: &'static str,
        /// How long to wait before the next attempt.
        delay_millis: u64,
    },
    /// A key is locked, and the range that knows the outcome of its transaction does not answer. Nothing was done.
    #[error(
        "the key \"{}\" is locked by a transaction whose outcome only range {range} knows, and that range does not \
         answer. Until it does, the key can only be read at timestamp {readable_at} or before",
        key.escape_ascii()
    )]
    Locked {
        /// The first key of the request that is in the way of the lock.
        key: Bytes,
        /// The range of the transaction's anchor.
        range: RangeId,
        /// The last timestamp at which reads pass the lock.
        readable_at: Timestamp,
    },
    /// An open owner has staged a lock that is in the way, or its intents cannot be resolved yet. Nothing was done.
    #[error(
        "a key is locked by the open transaction with the record \"{}\": retry once that has ended",
        owner.record.escape_ascii()
    )]
    LockedBy {
        /// The owner.
        owner: LockOwner,
    },
    /// An SQL session has a row lock that is in the way. Nothing was done.
    #[error("the key \"{}\" is locked by an SQL transaction: retry once that has ended", key.escape_ascii())]
    RowLocked {
        /// The key of the lock.
        key: Bytes,
        /// The mode in which the request needs the key.
        mode: Mode,
    },
    /// The versions at the requested timestamp may be gone.
    #[error("timestamp {timestamp} is too old: the oldest that can still be read is {oldest}")]
    TooOld {
        /// The requested timestamp.
        timestamp: Timestamp,
        /// The GC threshold.
        oldest: Timestamp,
    },
    /// The requested timestamp is too far ahead.
    #[error("timestamp {timestamp} is in the future: the latest is {latest}")]
    InTheFuture {
        /// The requested timestamp.
        timestamp: Timestamp,
        /// The timestamp of the latest command.
        latest: Timestamp,
    },
    /// This replica may be further behind than the reader accepts.
    #[error("this node cannot prove that it is fresh enough: ask the leader, or allow more staleness")]
    TooStale,
    /// The session has expired, was closed, or never existed here. Nothing is known about its writes.
    #[error(
        "session {session} has ended, and the outcome of its unanswered writes is unknown: read their keys to \
         find out, and open a new session"
    )]
    SessionExpired {
        /// The session.
        session: Timestamp,
    },
    /// The client has acknowledged the outcome of this write, so its record is gone.
    #[error("write {number} of session {session} was already acknowledged and is not executed again")]
    AlreadyAcknowledged {
        /// The session.
        session: Timestamp,
        /// The number of the write.
        number: u64,
    },
    /// The write was settled as not done.
    #[error("write {number} of session {session} was given up before it was done, and is never executed")]
    GivenUp {
        /// The session.
        session: Timestamp,
        /// The number of the write.
        number: u64,
    },
    /// The session or the hold belongs to another caller.
    #[error("the {what} belongs to another caller")]
    NotOwner {
        /// Which of the two.
        what: &'static str,
    },
    /// The policy that was to be replaced is not the current one.
    #[error("the policy has changed since it was read")]
    PolicyChanged,
    /// The bookmark that was to be replaced is not the current one.
    #[error("the bookmark has changed since it was read")]
    BookmarkChanged,
    /// Some members would not understand the effects of the request.
    #[error(
        "this request needs cluster version {}, but the cluster is at version {}: upgrade all members first",
        needed.0, present.0
    )]
    NeedsUpgrade {
        /// The lowest cluster version that allows the request.
        needed: ClusterVersion,
        /// The current cluster version.
        present: ClusterVersion,
    },
    /// Too few voters have disk space to spare. Only requests that free space are accepted.
    #[error(
        "disk space is low on node {}: only deletes are accepted until space is freed there",
        listed(nodes)
    )]
    DiskReserve {
        /// The voters that are low on disk space.
        nodes: Vec<NodeId>,
    },
    /// The write may have been done, or may still be done.
    #[error("the outcome of the write is unknown: it may still take effect; call Settle to find out")]
    OutcomeUnknown,
    /// The keys of the write are in more than one range, and some members know no transactions. Nothing was done.
    #[error(
        "the keys of this write are in more than one range, which needs a newer version: upgrade all members first"
    )]
    SpansRanges {
        /// The first key of a range. The write has keys on both sides of it.
        boundary: Bytes,
    },
}
