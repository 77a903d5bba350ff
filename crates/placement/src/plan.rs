//! The output of a plan.

use raft::{NodeId, RangeId};

use crate::RuleStatus;

/// What to do next, and what is left after that.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Plan {
    /// At most one for each range, the most urgent first.
    pub moves: Vec<Move>,
    /// The ranges with fewer live voters than they should have.
    pub short_of_copies: usize,
    /// The ranges without a live majority.
    pub unavailable: usize,
    /// The ranges that have to move, now or later.
    pub moving: usize,
    /// The ranges that would have to move for a repair or a drain, but that no node can take.
    pub blocked: usize,
    /// About how many bytes have to be copied until the cluster is at rest.
    pub bytes_to_copy: u64,
    /// How far each rule is followed, in the order of the input.
    pub rules: Vec<RuleStatus>,
}

/// The next step of one range.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Move {
    /// The range.
    pub range: RangeId,
    /// What it should do.
    pub step: MoveStep,
    /// Why.
    pub reason: Reason,
}

/// A single change.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum MoveStep {
    /// Add a learner on this node.
    Add(NodeId),
    /// Make this learner a voter, once it has caught up.
    Promote(NodeId),
    /// Remove the replica on this node.
    Remove(NodeId),
    /// Take over the keys of the next range, which has the same members.
    Merge(RangeId),
}

/// Why a range moves, in the order of urgency.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Reason {
    /// It has too few copies, or one on a node that is dead or gone.
    Repair,
    /// It has a copy on a node that is being emptied.
    Drain,
    /// It has more copies than it should.
    Surplus,
    /// Its copies are not in the regions of its rule.
    Rule,
    /// Too many of its copies share a zone or a host.
    Spread,
    /// Some disks are much fuller than others.
    Space,
    /// Some nodes get many more requests than others.
    Load,
    /// It is small, and joins its neighbour.
    Merge,
}

impl Reason {
    /// Returns whether somebody waits for such a move.
    pub(crate) fn is_urgent(self) -> bool {
        self <= Self::Drain
    }
}
