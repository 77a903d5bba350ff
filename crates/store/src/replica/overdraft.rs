//! The part of the disk reserve that writes may use if they store a little in order to free more, as dropping a table does.
//!
//! A node cannot tell whether such a write keeps its promise. So it counts what it has let in as a leader, and forgives
//! only as much as its own disk, which holds all of that, has not lost.

use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

use raft::Time;

use crate::mutant::{Mutant, planted};
use crate::range::gc::LEAST_RETENTION;

/// The overdraft is this fraction (1/8) of the reserve.
const RESERVE_PART: u64 = 8;
/// A write may take this fraction (1/4) of what is left. So large writes are refused first, and leave room for the small
/// ones that clean up after them.
const WRITE_PART: u64 = 4;

/// The overdrafts of all leaders may end up on one disk. In a larger cluster, each is smaller, so that together they are as
/// large as those of this many members.
const WHOLE_OVERDRAFTS: usize = 3;

/// The overdraft of one node, which all ranges that it leads share.
#[derive(Debug)]
pub(crate) struct Overdraft {
    limit_bytes: u64,
    used_bytes: AtomicU64,
    /// Whether a review has found it used since the last shortage ended.
    is_open: bool,
    /// The free space before its first use, or the most that a review has found since.
    most_free_bytes: u64,
    review_due: Time,
}

impl Overdraft {
    pub(crate) fn new(reserve_bytes: u64, free_bytes: u64) -> Self {
        Self {
            limit_bytes: reserve_bytes / RESERVE_PART,
            used_bytes: AtomicU64::new(0),
            is_open: false,
            most_free_bytes: free_bytes,
            review_due: Time::ZERO,
        }
    }

    /// Takes space for a write, and returns whether there was enough. `leaders` is how many nodes may lead ranges.
    pub(crate) fn take(&self, bytes: usize, leaders: usize) -> bool {
        let bytes = (bytes as u64).saturating_mul(leaders.div_ceil(WHOLE_OVERDRAFTS) as u64);
        let add = |used: u64| (bytes <= (self.limit_bytes - used) / WRITE_PART).then(|| used + bytes);
        self.used_bytes.try_update(Relaxed, Relaxed, add).is_ok() || planted(Mutant::OverdraftUnlimited)
    }

    /// Forgives what the disk has not lost, at intervals that let writes reach the disk. Once no node `is_short` of space,
    /// it forgives everything.
    pub(crate) fn review(&mut self, now: Time, free_bytes: u64, is_short: impl FnOnce() -> bool) {
        let used_bytes = self.used_bytes.get_mut();
        self.is_open = (self.is_open || *used_bytes > 0) && is_short();
        if !self.is_open {
            (*used_bytes, self.most_free_bytes) = (0, free_bytes);
        } else if now >= self.review_due {
            self.most_free_bytes = self.most_free_bytes.max(free_bytes);
            let lost_bytes = self.most_free_bytes - free_bytes;
            *used_bytes = if planted(Mutant::OverdraftIgnoresLoss) { 0 } else { lost_bytes.min(*used_bytes) };
        } else {
            return;
        }
        self.review_due = now + LEAST_RETENTION;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_members_of_a_large_cluster_get_less_each() {
        let accepted = |leaders| {
            let overdraft = Overdraft::new(800_000, 0);
            (0..).take_while(|_| overdraft.take(100, leaders)).count()
        };
        assert_eq!([1, 3, 30].map(accepted), [997, 997, 97]);
    }
}
