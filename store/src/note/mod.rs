//! What the nodes of a split cluster tell each other outside of Raft. Notes may be lost, duplicated and delayed.

mod codec;

pub(crate) use codec::{decode, encode};

use bytes::Bytes;
use raft::{Boot, LogIndex, LogPosition, RangeId};

use crate::effects::SessionUse;
use crate::timestamp::Timestamp;
use crate::transaction::Message;

/// A message from one store to another.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Note {
    /// Sent to every member at the interval of heartbeats. It stands in for the heartbeats of resting ranges.
    Alive(Alive),
    /// Asks the leader of the system range for timestamps.
    Question(Question),
    /// The answer to a question.
    Grant(Grant),
    /// Tells the leader of the system range which sessions have written.
    SessionsUsed(Vec<SessionUse>),
    /// The leader of a range stops sending heartbeats.
    Rest {
        /// The range.
        range: RangeId,
        /// The end of its log.
        last: LogPosition,
    },
    /// Asks where a range comes from whose replica on the sender is not born yet.
    AskOrigin {
        /// The range.
        range: RangeId,
    },
    /// The answer to that.
    Origin {
        /// The range.
        range: RangeId,
        /// The range that it was split from.
        parent: RangeId,
        /// The key of that split.
        start: Bytes,
    },
    /// A message for the leader of a range.
    Transaction(Box<Message>),
}

/// The state of the sender.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Alive {
    /// How many user ranges it leads.
    pub leads: u32,
    /// Whether it is fit to lead more: it is not stopping, has disk space, and reaches the clock.
    pub may_lead: bool,
    /// Whether all of its replicas are caught up.
    pub is_caught_up: bool,
    /// How much of its processor time it has used lately, in percent.
    pub cpu_percent: u32,
    /// From the leader of the system range: whether the load is too high for one node to lead all ranges.
    pub is_loaded: bool,
    /// From the leader of the system range: the boot of the receiver that it has accepted.
    pub accepts: Option<Boot>,
}

/// Identifies a question.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct QuestionId {
    /// The boot that asks.
    pub boot: Boot,
    /// Counts its questions.
    pub number: u64,
}

/// A question to the clock.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Question {
    /// Its id, which the grant repeats.
    pub id: QuestionId,
    /// How many timestamps are needed.
    pub timestamps: u32,
    /// How many ids for new ranges are needed.
    pub ranges: u32,
}

/// As many consecutive timestamps and range ids as a question asked for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Grant {
    /// The question.
    pub id: QuestionId,
    /// The first timestamp.
    pub timestamp: Timestamp,
    /// The first range id.
    pub range: RangeId,
    /// The receiver must apply the system range up to here before it uses the grant.
    pub applied: LogIndex,
}

impl Note {
    /// Returns about how many bytes the note takes in memory.
    #[must_use]
    pub fn size(&self) -> usize {
        size_of::<Self>()
            + match self {
                Note::SessionsUsed(uses) => size_of_val(&uses[..]),
                Note::Origin { start, .. } => start.len(),
                Note::Transaction(message) => {
                    size_of::<Message>() + message.from.len() + message.to.len() + message.step.size()
                }
                _ => 0,
            }
    }
}
