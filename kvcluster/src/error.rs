//! Errors of calls.

use std::time::Duration;

use bytes::Bytes;
use prost::Message;
use proto::v1::ErrorDetail;
use proto::v1::error_detail::Kind;
use thiserror::Error;

use crate::settle::Unsettled;
use crate::stage::Owner;

fn listed(nodes: &[u64]) -> String {
    nodes.iter().map(u64::to_string).collect::<Vec<_>>().join(", ")
}

fn split_at(boundary: &[u8]) -> String {
    match boundary {
        [] => "a split".to_owned(),
        key => format!("the split at \"{}\"", key.escape_ascii()),
    }
}

/// Why a call failed. Unless [`Error::outcome_unknown`] is true, nothing was changed and nothing will be.
#[derive(Clone, PartialEq, Debug, Error)]
#[non_exhaustive]
pub enum Error {
    /// The request is invalid. Retrying does not help.
    #[error("{message}")]
    Invalid {
        /// What is wrong, and what would be right.
        message: String,
    },
    /// The caller lacks a right, or its token is invalid. Retrying does not help.
    #[error("{message}")]
    Denied {
        /// Which right is missing, or what is wrong with the token.
        message: String,
    },
    /// A key has changed since it was read. A transaction only fails with this if it had conflicts until its deadline.
    #[error("conflict: the key \"{}\" was changed at {version}, after it was read", key.escape_ascii())]
    Conflict {
        /// The first key that was found to have changed.
        key: Bytes,
        /// When it was set or deleted.
        version: u64,
    },
    /// A [`Lock`](crate::Lock) has expired, or its key was written. Somebody else may hold it now.
    #[error("the lock \"{}\" with the token {token} was lost: acquire it again", key.escape_ascii())]
    LockLost {
        /// The key of the lock.
        key: Bytes,
        /// The fencing token that is no longer valid.
        token: u64,
    },
    /// Some members run a version that does not know this request.
    #[error("{message}")]
    NeedsUpgrade {
        /// Which cluster version is needed.
        message: String,
    },
    /// The write has keys in several ranges, and some members run a version that knows no transactions.
    #[error("the write has keys on both sides of {}: upgrade all members first", split_at(boundary))]
    SpansRanges {
        /// Some keys of the write are below this one, and others are not. Empty if the caller may not read it.
        boundary: Bytes,
    },
    /// The request exceeds a limit.
    #[error("{what} is too large: {size}, the limit is {limit}")]
    TooLarge {
        /// What is too large.
        what: String,
        /// Its size or count.
        size: u64,
        /// The largest size or count that is accepted.
        limit: u64,
    },
    /// The versions at the requested timestamp may be gone.
    #[error("the timestamp is too old: the oldest that can still be read is {oldest}")]
    TooOld {
        /// The oldest timestamp that can still be read.
        oldest: u64,
    },
    /// The requested timestamp is too far ahead.
    #[error("the timestamp is in the future: the latest is {latest}")]
    InTheFuture {
        /// The latest timestamp.
        latest: u64,
    },
    /// No node could prove that it is fresh enough. Allow more staleness, or use a linearizable read.
    #[error("no node could prove that it is fresh enough: allow more staleness, or use a linearizable read")]
    TooStale,
    /// A majority of the voters is low on disk space. Deletes are still accepted.
    #[error(
        "disk space is low on node {}: only deletes are accepted until space is freed there",
        listed(nodes)
    )]
    DiskReserve {
        /// The ids of the nodes that are low on disk space.
        nodes: Vec<u64>,
    },
    /// The cluster is overloaded.
    #[error("the cluster is busy: retry later, or reduce the load")]
    Busy {
        /// How long to wait before the next attempt.
        retry_after: Duration,
    },
    /// A key is locked by a transaction, and the range that knows its outcome did not answer until the deadline.
    #[error(
        "the key \"{}\" is locked by a transaction whose outcome only range {range} knows, and that range does not answer",
        key.escape_ascii()
    )]
    Locked {
        /// The first key of the request that is locked.
        key: Bytes,
        /// The id of the range that does not answer.
        range: u64,
        /// Reads at this timestamp or before pass the lock.
        readable_at: u64,
    },
    /// A transaction of SQL has staged a lock that is in the way. The client does not retry this, because the lock may
    /// stay for long. It ends when the owner's record changes.
    #[error(
        "a key is locked by the open transaction with the record \"{}\": retry once that has ended",
        owner.record.escape_ascii()
    )]
    LockedBy {
        /// The transaction.
        owner: Owner,
    },
    /// An SQL session has a [row lock](crate::Client::lock_rows) that is in the way. Nothing was done.
    #[error("the key \"{}\" is locked by an SQL transaction: retry once that has ended", key.escape_ascii())]
    RowLocked {
        /// The key of the lock.
        key: Bytes,
        /// The mode in which the call needs the key.
        mode: proto::v1::LockMode,
    },
    /// The cluster, or the range of the key, had no leader until the deadline.
    #[error(
        "there is no leader: is a majority of the nodes running and connected? If their disks are gone, see \
         docs/operate/runbooks.md#datalost"
    )]
    NoLeader,
    /// The node does not lead and could not forward the request to the leader.
    #[error("the leader, node {leader} ({address}), could not be reached")]
    NotLeader {
        /// The node id of the leader; 0 if it is not known.
        leader: u64,
        /// The address at which the leader serves clients; empty if it is not known.
        address: String,
    },
    /// No node could be reached.
    #[error("{address} could not be reached: {message}")]
    Unavailable {
        /// The address that was tried last.
        address: String,
        /// What went wrong there.
        message: String,
    },
    /// The call did not complete within its deadline.
    #[error("no response within the deadline")]
    DeadlineExceeded,
    /// The write may have been done or may still be. This is rare: writes usually report [`Error::CommitUnknown`].
    #[error("the outcome of the write is unknown: {message}")]
    OutcomeUnknown {
        /// Why the client could not find out.
        message: String,
    },
    /// The write or the transaction may have been done or may still be, even after later writes. The client asked what
    /// became of it until the deadline, and no node could tell. [`Client::settle`](crate::Client::settle) asks again.
    #[error("the outcome of the write is unknown: {message} (the name of the write is {write})")]
    CommitUnknown {
        /// What to pass to [`Client::settle`](crate::Client::settle).
        write: Unsettled,
        /// Why the client could not find out.
        message: String,
    },
    /// The write may have been done, but if not, it never will be. Its session has ended, and its record is gone. Read
    /// the keys to find out.
    #[error("the outcome of the write is unknown: its session has ended")]
    SessionExpired,
    /// The write may have been done, but if not, it never will be. The cluster has discarded its record. Read the keys
    /// to find out.
    #[error("the outcome of the write is unknown: its record is gone")]
    AlreadyAcknowledged,
    /// This version of the client does not understand the response.
    #[error("{address} sent an unexpected response: {message}")]
    Unexpected {
        /// The address of the node.
        address: String,
        /// What is unexpected.
        message: String,
    },
}

impl Error {
    /// Returns true if the failed write may have been done or may still be.
    #[must_use]
    pub fn outcome_unknown(&self) -> bool {
        matches!(
            self,
            Error::OutcomeUnknown { .. }
                | Error::CommitUnknown { .. }
                | Error::SessionExpired
                | Error::AlreadyAcknowledged
        )
    }

    /// Returns true if the cluster was unable to serve the call, so that the same call may succeed later.
    #[must_use]
    pub fn unavailable(&self) -> bool {
        matches!(
            self,
            Error::Busy { .. }
                | Error::Locked { .. }
                | Error::LockedBy { .. }
                | Error::RowLocked { .. }
                | Error::NoLeader
                | Error::NotLeader { .. }
                | Error::Unavailable { .. }
                | Error::DeadlineExceeded
                | Error::DiskReserve { .. }
                | Error::TooStale
        )
    }

    /// Returns the error for a call that failed as a whole, outside a `Batch` stream.
    pub(crate) fn from_status(status: &tonic::Status, address: &str) -> Self {
        match status_detail(status, "kvcluster.v1.ErrorDetail") {
            Some(detail) => Self::from_detail(detail, address),
            None if status.code() == tonic::Code::Unimplemented => Error::NeedsUpgrade {
                message: "a node runs a version that does not know this call: upgrade all members first"
                    .to_owned(),
            },
            None => Error::Unavailable { address: address.to_owned(), message: status_message(status) },
        }
    }

    pub(crate) fn from_detail(detail: ErrorDetail, address: &str) -> Self {
        let ErrorDetail { message, kind, denied, spans_ranges, locked, locked_by, row_locked } = detail;
        if denied.is_some() {
            return Error::Denied { message };
        }
        if let Some(spans) = spans_ranges {
            return Error::SpansRanges { boundary: spans.boundary };
        }
        if let Some(locked) = locked {
            return Error::Locked { key: locked.key, range: locked.range, readable_at: locked.readable_at };
        }
        if let Some(lock) = row_locked {
            return Error::RowLocked { mode: lock.mode(), key: lock.key };
        }
        if let Some(owner) = locked_by {
            return Error::LockedBy { owner: Owner { record: owner.record, opened: owner.opened } };
        }
        match kind {
            Some(Kind::NotLeader(other)) => {
                Error::NotLeader { leader: other.leader_node, address: other.leader_address }
            }
            Some(Kind::NoLeader(_)) => Error::NoLeader,
            Some(Kind::Busy(busy)) => {
                Error::Busy { retry_after: Duration::from_millis(busy.retry_after_millis) }
            }
            Some(Kind::Invalid(_) | Kind::GivenUp(_)) => Error::Invalid { message },
            Some(Kind::NeedsUpgrade(_)) => Error::NeedsUpgrade { message },
            Some(Kind::TooLarge(large)) => {
                Error::TooLarge { what: large.what, size: large.size, limit: large.limit }
            }
            Some(Kind::TooOld(old)) => Error::TooOld { oldest: old.oldest },
            Some(Kind::InTheFuture(future)) => Error::InTheFuture { latest: future.latest },
            Some(Kind::TooStale(_)) => Error::TooStale,
            Some(Kind::DiskReserve(reserve)) => Error::DiskReserve { nodes: reserve.nodes },
            Some(Kind::SessionExpired(_)) => Error::SessionExpired,
            Some(Kind::AlreadyAcknowledged(_)) => Error::AlreadyAcknowledged,
            Some(Kind::DeadlineExceeded(_)) => Error::DeadlineExceeded,
            Some(Kind::OutcomeUnknown(_)) => Error::OutcomeUnknown { message },
            Some(Kind::WrongCluster(_)) => Error::Unavailable { address: address.to_owned(), message },
            None => Error::Unexpected { address: address.to_owned(), message },
        }
    }
}

/// Returns the typed detail of a failed call, if it has one. `T` is the protobuf message to look for, and `name` its
/// full name, such as `kvcluster.v1.ErrorDetail`.
#[must_use]
pub fn status_detail<T: Message + Default>(status: &tonic::Status, name: &str) -> Option<T> {
    let details = tonic_types::Status::decode(status.details()).ok()?.details;
    let named = |url: &str| url.rsplit('/').next() == Some(name);
    details.iter().find(|any| named(&any.type_url)).and_then(|any| T::decode(any.value.as_slice()).ok())
}

/// Returns the message of a failed call, followed by the messages of its causes.
#[must_use]
pub fn status_message(status: &tonic::Status) -> String {
    let mut text = status.message().to_owned();
    let mut source = std::error::Error::source(status);
    while let Some(error) = source {
        let reason = error.to_string();
        if !text.contains(&reason) {
            text = format!("{text}: {reason}");
        }
        source = error.source();
    }
    // The verdict on a certificate comes after the handshake, and HTTP/2 passes it on only as text.
    if ["UnknownCA", "DecryptError", "Certificate", "BadCertificate"]
        .iter()
        .any(|alert| text.contains(&format!("fatal alert: {alert}")))
    {
        text.push_str(" (the node refuses this client's certificate: check its authority and its dates)");
    }
    text
}
