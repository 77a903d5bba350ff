//! Distinct types for ids, indexes and times, so that one cannot be passed for another.

use std::fmt;
use std::time::Duration;

macro_rules! number {
    ($(#[$doc:meta])* $name:ident, $prefix:literal) => {
        $(#[$doc])*
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Hash)]
        pub struct $name(pub u64);

        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, concat!($prefix, "{}"), self.0)
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, "{}", self.0)
            }
        }
    };
}

number!(
    /// A term, which has at most one leader (dissertation §3.3).
    Term,
    "t"
);
number!(
    /// An index in the log. The first entry has index 1; 0 means "before the first entry".
    LogIndex,
    "i"
);
number!(
    /// A node, which stands for exactly one disk. Ids are allocated through the group's log and never reused.
    NodeId,
    "n"
);
number!(
    /// A replica of a range. Ids are allocated by the range's configuration and never reused.
    ReplicaId,
    "r"
);
number!(
    /// A range, which is one Raft group.
    RangeId,
    "g"
);
number!(
    /// A round of heartbeats, numbered by the leader within its term and echoed in the acks (dissertation
    /// §6.4).
    Round,
    "h"
);
number!(
    /// A campaign, numbered within one boot and echoed in the vote replies.
    CampaignId,
    "c"
);
number!(
    /// A request for a read index, numbered by the follower that sends it.
    ReadId,
    "q"
);
number!(
    /// A snapshot. The id is assigned by its sender and unique only to that sender.
    SnapshotId,
    "s"
);
number!(
    /// The sequence number of a [`LogWrite`](crate::LogWrite). Writes complete in this order.
    WriteSeq,
    "w"
);

/// The limit for numbers from other nodes: they have to be lower, so that adding one never overflows.
pub(crate) const MAX_NUMBER: u64 = 1 << 62;

impl Term {
    /// Returns the next term.
    #[must_use]
    pub fn next(self) -> Term {
        Term(self.0 + 1)
    }
}

impl LogIndex {
    /// The index before the first entry.
    pub const ZERO: LogIndex = LogIndex(0);

    /// Returns the next index.
    #[must_use]
    pub fn next(self) -> LogIndex {
        LogIndex(self.0 + 1)
    }

    /// Returns the previous index, or 0 for 0.
    #[must_use]
    pub fn prev(self) -> LogIndex {
        LogIndex(self.0.saturating_sub(1))
    }
}

/// The position of an entry: its index and its term. Positions are ordered by term first, which is the order
/// of "at least as up to date" (dissertation §3.6.1).
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Hash)]
pub struct LogPosition {
    /// The term of the entry.
    pub term: Term,
    /// The index of the entry.
    pub index: LogIndex,
}

impl LogPosition {
    /// Returns the position of the entry at `index` with this `term`.
    #[must_use]
    pub fn new(index: LogIndex, term: Term) -> Self {
        Self { term, index }
    }
}

impl fmt::Debug for LogPosition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}{:?}", self.index, self.term)
    }
}

impl fmt::Display for LogPosition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "index {} of term {}", self.index, self.term)
    }
}

/// A reading of the node's monotonic clock, counted from an arbitrary start and passed in by the caller. The
/// clock has to keep running during suspend, and time services must not slew it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Hash)]
pub struct Time(u64);

impl Time {
    /// The start of the clock.
    pub const ZERO: Time = Time(0);

    /// Creates a reading from nanoseconds.
    #[must_use]
    pub fn from_nanos(nanos: u64) -> Self {
        Time(nanos)
    }

    /// Returns the reading in nanoseconds.
    #[must_use]
    pub fn as_nanos(self) -> u64 {
        self.0
    }

    /// Returns the time elapsed since `earlier`, or zero if `earlier` is later than `self`.
    #[must_use]
    pub fn since(self, earlier: Time) -> Duration {
        Duration::from_nanos(self.0.saturating_sub(earlier.0))
    }
}

impl std::ops::Add<Duration> for Time {
    type Output = Time;

    fn add(self, rest: Duration) -> Time {
        Time(self.0.saturating_add(u64::try_from(rest.as_nanos()).unwrap_or(u64::MAX)))
    }
}

impl fmt::Debug for Time {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{:06}ms", self.0 / 1_000_000, self.0 % 1_000_000)
    }
}
