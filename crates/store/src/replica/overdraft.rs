//! The part of the disk reserve that writes may use if they store a little in order to free more, as dropping a table does.
//!
//! A node cannot tell whether such a write keeps its promise. So it counts what it has let in as a leader, and forgives
//! only as much as its own disk, which holds all of that, has not lost.

use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

use raft::Time;

use crate::canary::{Canary, planted};
use crate::range::gc::LEAST_RETENTION;

/// The overdraft is this fraction (1/8) of the reserve.
const RESERVE_PART: u64 = 8;
/// A write may take this fraction (1/4) of what is left. So large writes are refused first, and leave room for the small
/// ones that clean up after them.
const WRITE_PART: u64 = 4;

/// The overdraft of one node, which all ranges that it leads share.
#[derive(Debug)]
pub(crate) struct Overdraft {
    limit_bytes: u64,
    used_bytes: AtomicU64,
    /// It is there from the first use until the shortage ends.
    shortage: Option<Shortage>,
}

#[derive(Debug)]
struct Shortage {
    /// The most free space that a review has found.
    most_free_bytes: u64,
    review_due: Time,
}

impl Overdraft {
    pub(crate) fn new(reserve_bytes: u64) -> Self {
        Self { limit_bytes: reserve_bytes / RESERVE_PART, used_bytes: AtomicU64::new(0), shortage: None }
    }

    /// Takes space for a write, and returns whether there was enough.
    pub(crate) fn take(&self, bytes: u64) -> bool {
        let add = |used: u64| (bytes <= (self.limit_bytes - used) / WRITE_PART).then(|| used + bytes);
        self.used_bytes.try_update(Relaxed, Relaxed, add).is_ok() || planted(Canary::OverdraftUnlimited)
    }

    /// Returns whether it has been used since the last shortage ended.
    pub(crate) fn is_in_use(&self) -> bool {
        self.shortage.is_some() || self.used_bytes.load(Relaxed) > 0
    }

    /// Forgives what the disk has not lost. Reviews are far enough apart for writes to reach the disk in between.
    pub(crate) fn review(&mut self, now: Time, free_bytes: u64) {
        let review_due = now + LEAST_RETENTION;
        let shortage = self.shortage.get_or_insert(Shortage { most_free_bytes: free_bytes, review_due });
        if now >= shortage.review_due {
            *shortage = Shortage { most_free_bytes: shortage.most_free_bytes.max(free_bytes), review_due };
            let lost = shortage.most_free_bytes - free_bytes;
            self.used_bytes.fetch_min(if planted(Canary::OverdraftIgnoresLoss) { 0 } else { lost }, Relaxed);
        }
    }

    /// Makes it whole again, once no node is low on space.
    pub(crate) fn end_shortage(&mut self) {
        (self.used_bytes, self.shortage) = Default::default();
    }
}
