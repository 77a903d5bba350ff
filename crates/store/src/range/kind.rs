//! The kinds of ranges, and what follows from them.
//!
//! A kind is only ever read by an exhaustive `match`, so the compiler lists every decision that a new kind needs. A
//! question that several places ask is a method here.

use raft::RangeId;
use storage::FIRST_RANGE;

/// The purpose of a range.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RangeKind {
    /// The first range before the first split. It holds all keys, and what concerns the whole cluster.
    Unsplit,
    /// The first range after the first split. It has no keys, only what concerns the whole cluster.
    System,
    /// A range that a split created. It holds a span of user keys.
    User,
}

impl RangeKind {
    /// Returns the kind that a range begins with, which follows from its id. The store goes by it where there may be no
    /// replica yet, so a new kind needs ids of its own here.
    #[must_use]
    pub fn initial(range: RangeId) -> Self {
        if range == FIRST_RANGE { Self::Unsplit } else { Self::User }
    }

    /// Returns whether the range holds user keys.
    #[must_use]
    pub fn has_keys(self) -> bool {
        match self {
            Self::Unsplit | Self::User => true,
            Self::System => false,
        }
    }

    /// Returns whether the range decides on the members, sessions, holds, policy and version of the cluster. The other
    /// ranges look these up in the system range.
    #[must_use]
    pub fn holds_cluster_state(self) -> bool {
        match self {
            Self::Unsplit | Self::System => true,
            Self::User => false,
        }
    }

    /// Returns whether the leader of the range is the timestamp oracle of other ranges.
    #[must_use]
    pub fn is_oracle(self) -> bool {
        match self {
            Self::System => true,
            Self::Unsplit | Self::User => false,
        }
    }

    /// Returns whether the range gets its timestamps from the oracle, instead of making its own.
    #[must_use]
    pub fn uses_oracle(self) -> bool {
        match self {
            Self::User => true,
            Self::Unsplit | Self::System => false,
        }
    }

    /// Returns whether the directory describes the range, and the balancer chooses its replicas. The other ranges have
    /// a replica on every node.
    #[must_use]
    pub fn is_placed(self) -> bool {
        match self {
            Self::User => true,
            Self::Unsplit | Self::System => false,
        }
    }

    /// Returns whether the range stops its heartbeats while it is idle, and relies on the liveness of nodes instead.
    #[must_use]
    pub fn may_quiesce(self) -> bool {
        match self {
            Self::User => true,
            Self::Unsplit | Self::System => false,
        }
    }
}
