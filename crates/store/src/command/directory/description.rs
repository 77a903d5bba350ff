//! What the leader of a range says about it.

use keys::Bounds;
use raft::{LogIndex, NodeId, RangeId, ReplicaId, Term};

/// A range, as its leader has described it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Description {
    /// The range.
    pub range: RangeId,
    /// The epoch of its descriptor.
    pub epoch: u64,
    /// Its keys.
    pub bounds: Bounds,
    /// The term of the leader.
    pub term: Term,
    /// The leader.
    pub leader: NodeId,
    /// The index of its committed configuration.
    pub members_at: LogIndex,
    /// The members of that configuration.
    pub seats: Vec<Seat>,
    /// Whether its learners have their copies. Only a range whose rule has readers says so.
    pub are_learners_fed: bool,
    /// The id that its next replica gets.
    pub next_replica: ReplicaId,
    /// Whether a command has cut it at its start.
    pub is_pinned: bool,
    /// Whether it has been small and quiet for a while.
    pub may_merge: bool,
    /// About the size of its versions, before compression.
    pub bytes: u64,
    /// Roughly how much space a copy takes on a disk. This depends on the leader's engine.
    pub stored_bytes: u64,
    /// About how many requests it gets per second.
    pub load: u64,
}

/// A member of a range.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Seat {
    /// The node.
    pub node: NodeId,
    /// Its replica. A node that returns to a range gets a new one.
    pub replica: ReplicaId,
    /// Whether it votes.
    pub is_voter: bool,
}

impl Description {
    /// Returns the seat of a node.
    #[must_use]
    pub fn seat(&self, node: NodeId) -> Option<Seat> {
        self.seats.iter().copied().find(|seat| seat.node == node)
    }

    /// Returns the voters, or else the learners.
    pub(crate) fn nodes(&self, are_voters: bool) -> impl Iterator<Item = NodeId> {
        self.seats.iter().filter(move |seat| seat.is_voter == are_voters).map(|seat| seat.node)
    }

    /// Orders the descriptions of one range. A leader writes none before it has applied all entries of earlier terms.
    pub(crate) fn age(&self) -> (Term, u64, LogIndex) {
        (self.term, self.epoch, self.members_at)
    }

    /// Returns more than its encoded size, in bytes.
    pub(crate) fn size(&self) -> usize {
        110 + self.bounds.start.len() + self.bounds.end.len() + 20 * self.seats.len()
    }
}

#[cfg(test)]
impl Description {
    /// Returns a range whose only member and leader is node 1.
    pub(crate) fn example(range: u64, epoch: u64, start: &'static str, end: &'static str) -> Self {
        Self {
            range: RangeId(range),
            epoch,
            bounds: Bounds { start: start.into(), end: end.into() },
            term: Term(1),
            leader: NodeId(1),
            members_at: LogIndex(1),
            seats: vec![Seat { node: NodeId(1), replica: ReplicaId(4), is_voter: true }],
            are_learners_fed: false,
            next_replica: ReplicaId(5),
            is_pinned: false,
            may_merge: false,
            bytes: 0,
            stored_bytes: 0,
            load: 0,
        }
    }
}
