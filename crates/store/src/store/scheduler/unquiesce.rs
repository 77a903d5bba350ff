//! Unquiesces ranges a few at a time. If thousands woke together, their heartbeats would make the nodes so slow that they
//! took each other for dead, which would unquiesce all ranges again. A request unquiesces its range at once.

use std::collections::{BTreeMap, BTreeSet};

use raft::{RangeId, Time};

/// How many ranges of a queue are unquiesced before the node waits for them.
const AT_ONCE: usize = 256;

/// Why a range is unquiesced. Each cause has its own queue.
#[derive(Clone, Copy, Debug)]
pub(super) enum Cause {
    /// It has no live leader.
    Leaderless,
    /// This node leads it, and a follower is back. It may stay awake for as long as that one lags, which must not delay
    /// elections.
    MemberReturned,
}

/// The ranges that have to be unquiesced.
#[derive(Debug, Default)]
pub(super) struct Queue {
    /// By id, so that parents come before their children.
    waiting: BTreeSet<RangeId>,
    /// Those that are awake, and since when.
    woken: BTreeMap<RangeId, Time>,
}

impl Queue {
    pub(super) fn push(&mut self, range: RangeId) {
        self.waiting.insert(range);
    }

    /// Returns how many ranges may be unquiesced now. The earlier ones count for as long as they are `busy`.
    pub(super) fn room(&mut self, busy: impl Fn(RangeId, Time) -> bool) -> usize {
        if self.waiting.is_empty() {
            return 0;
        }
        self.woken.retain(|range, since| busy(*range, *since));
        AT_ONCE.saturating_sub(self.woken.len())
    }

    pub(super) fn pop(&mut self) -> Option<RangeId> {
        self.waiting.pop_first()
    }

    pub(super) fn woken(&mut self, range: RangeId, now: Time) {
        self.woken.insert(range, now);
    }
}
