//! What the leaders of ranges tell each other about a transaction. Messages may be lost, duplicated and delayed.

use bytes::Bytes;
use keys::Timestamp;

use super::Priority;
use crate::command::intent::Verdict;
use crate::command::request::{RequestError, Write};

/// A message between two ranges. It is addressed by keys, so that it finds its way after a split.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Message {
    /// The id of the transaction, or the version at which the owner of intents was opened.
    pub transaction: Timestamp,
    /// The anchor or the record of the owner, or the first key of a range with a lock.
    pub from: Bytes,
    /// The other of the two.
    pub to: Bytes,
    /// The content.
    pub step: TxnStep,
}

/// A step of the protocol.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum TxnStep {
    /// Asks a range to lock its part of the write.
    Prepare(Priority, Write),
    /// The answer to that.
    Vote(Vote),
    /// The vote is late because the part waits for another transaction. This is a hint, and is only sent once.
    Blocked,
    /// Asks the anchor what became of the transaction. The answer is `Undecided` or `Resolve`.
    Inquire {
        /// An older transaction needs the keys, so this one is aborted unless it is committed.
        aborts: bool,
    },
    /// The transaction will not commit at or below this timestamp, which is not zero.
    Undecided(Timestamp),
    /// The transaction is committed at this timestamp, or else aborted.
    Resolve(Option<Timestamp>),
    /// The committed transaction has no lock left from the sender's key up to this end.
    Resolved(Bytes),
    /// Asks for a linearizable read of an owner's record.
    ReadRecord,
    /// The answer to that.
    Verdict(Verdict),
}

/// What one range, or several together, say about their part of a write.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Vote {
    /// The conditions hold, and the keys are locked.
    Ready {
        /// How many existing keys a commit deletes.
        deleted: u64,
    },
    /// A condition does not hold. A conflict is for good; for any other failure, the keys are locked.
    Failed(Failure),
    /// The part is refused. Only the errors that [`Vote::refusing`] accepts are sent.
    Refused(RequestError),
}

/// A condition that does not hold.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Failure {
    /// Its index, from 0.
    pub index: u32,
    /// The version that was found; [`Timestamp::ZERO`] for a missing value.
    pub version: Timestamp,
    /// What was found.
    pub found: Found,
}

/// Why a condition does not hold.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Found {
    /// Its key has this value.
    Value(Option<Bytes>),
    /// This key has changed since it was read.
    Conflict(Bytes),
}

impl Failure {
    pub(crate) fn is_conflict(&self) -> bool {
        matches!(self.found, Found::Conflict(_))
    }
}

impl Vote {
    /// Returns the vote for an error, unless the error passes by itself. The coordinator then repeats its message.
    #[must_use]
    pub fn refusing(error: RequestError) -> Option<Self> {
        use RequestError::{DiskReserve, InTheFuture, LockedBy, RowLocked, SpansRanges, TooLarge, TooOld};
        matches!(
            error,
            TooLarge { .. }
                | TooOld { .. }
                | InTheFuture { .. }
                | DiskReserve { .. }
                | SpansRanges { .. }
                | LockedBy { .. }
                | RowLocked { .. }
        )
        .then_some(Vote::Refused(error))
    }

    /// Returns whether the other votes no longer matter.
    pub(crate) fn is_final(&self) -> bool {
        match self {
            Vote::Ready { .. } => false,
            Vote::Failed(failure) => failure.is_conflict(),
            Vote::Refused(_) => true,
        }
    }

    /// Combines two votes.
    pub(crate) fn and(self, other: Vote) -> Vote {
        match (self, other) {
            (Vote::Ready { deleted }, Vote::Ready { deleted: more }) => {
                Vote::Ready { deleted: deleted.saturating_add(more) }
            }
            (Vote::Failed(one), Vote::Failed(other)) => {
                // After a conflict, votes are missing, and one of them may have an earlier failure.
                Vote::Failed(std::cmp::min_by_key(one, other, |of| (!of.is_conflict(), of.index)))
            }
            (vote @ Vote::Refused(_), _) | (vote, Vote::Ready { .. }) | (_, vote) => vote,
        }
    }
}

impl TxnStep {
    /// The bytes of keys and values in it.
    pub(crate) fn size(&self) -> usize {
        match self {
            TxnStep::Prepare(_, write) => write.size(),
            TxnStep::Vote(Vote::Failed(Failure {
                found: Found::Value(Some(bytes)) | Found::Conflict(bytes),
                ..
            }))
            | TxnStep::Resolved(bytes) => bytes.len(),
            _ => 0,
        }
    }
}
