//! Reads of the log for followers that are behind. As long as no write depends on them, they leave clients most of the
//! disk and the processors.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use raft::{LogRead, NodeId, RangeId, ReadPurpose, Time};

use super::deadlines::SLOT;
use crate::snapshot::allowance::Allowance;
use crate::snapshot::pace::{Load, Pace};

/// For each byte that is applied, this many may be read for each follower that is behind, whatever the pace. Otherwise, it
/// would never catch up with clients that write faster than that.
const PER_APPLIED_BYTE: usize = 2;
/// The most bytes that can be owed to followers.
const MOST_OWED: i64 = 16 << 20;
/// A follower is behind for this long after its last read.
const BEHIND: Duration = Duration::from_secs(1);

/// The most reads that wait. With more ranges than this, the log of each is short.
const MOST_WAITING: usize = 256;

/// The waiting reads, and how many bytes may be read.
#[derive(Debug)]
pub(crate) struct CatchUp {
    /// At most one per follower of each range.
    waiting: VecDeque<(RangeId, LogRead)>,
    /// The nodes that are behind, and the time of their last read.
    behind: BTreeMap<NodeId, Time>,
    pace: Pace,
    allowance: Allowance,
    /// The bytes that followers may get beyond the allowance, because clients write. Negative after a read that was larger
    /// than what was left.
    owed: i64,
    /// When the allowance was last refilled.
    refilled: Time,
    /// When the waiting reads were last checked for some that have become urgent.
    checked: Time,
    /// Whether reads were done or waited since the last call of [`CatchUp::adapt`].
    is_used: bool,
}

impl CatchUp {
    pub(crate) fn new(now: Time, limit: Option<u64>) -> Self {
        let pace = Pace::new(limit);
        Self {
            waiting: VecDeque::new(),
            behind: BTreeMap::new(),
            pace,
            allowance: Allowance::new(pace.rate()),
            owed: 0,
            refilled: now,
            checked: now,
            is_used: false,
        }
    }

    /// Returns when there may be something to do.
    pub(crate) fn due(&self) -> Option<Time> {
        (!self.waiting.is_empty()).then(|| self.checked + SLOT)
    }

    pub(super) fn adapt(&mut self, load: Load) {
        self.pace.adapt(load, std::mem::take(&mut self.is_used));
        self.allowance.set_rate(self.pace.rate());
    }

    /// Returns how many more reads may wait.
    pub(super) fn room(&self) -> usize {
        MOST_WAITING.saturating_sub(self.waiting.len())
    }

    /// Queues new reads, and adds to what may be read. Returns whether any follower is behind.
    pub(super) fn update(&mut self, now: Time, reads: Vec<(RangeId, LogRead)>, applied_bytes: usize) -> bool {
        if reads.is_empty() && self.behind.is_empty() {
            return false;
        }
        self.add(now, reads);
        self.refill(now, applied_bytes);
        self.is_used |= !self.waiting.is_empty();
        true
    }

    fn add(&mut self, now: Time, reads: Vec<(RangeId, LogRead)>) {
        for (range, read) in reads {
            // One that an earlier term left behind would be ignored.
            self.waiting.retain(|(of, other)| (*of, other.purpose) != (range, read.purpose));
            self.waiting.push_back((range, read));
            if let ReadPurpose::Send(node) = read.purpose {
                self.behind.insert(node, now);
            }
        }
    }

    fn refill(&mut self, now: Time, applied_bytes: usize) {
        self.allowance.refill(now.since(self.refilled));
        self.refilled = self.refilled.max(now);
        let owed = PER_APPLIED_BYTE * self.behind.len() * applied_bytes;
        self.owed = self.owed.saturating_add_unsigned(owed as u64).min(MOST_OWED);
    }

    /// Returns the next read that is allowed, and whether it is one that clients' writes allow.
    pub(super) fn next(&mut self) -> Option<(RangeId, LogRead, bool)> {
        let is_owed = self.owed > 0;
        if !is_owed && self.allowance.left() == 0 {
            return None;
        }
        let (range, read) = self.waiting.pop_front()?;
        Some((range, read, is_owed))
    }

    pub(super) fn spend(&mut self, bytes: u64, is_owed: bool) {
        if is_owed {
            self.owed = self.owed.saturating_sub_unsigned(bytes);
        } else {
            self.allowance.spend(bytes);
        }
    }

    /// Hands out all waiting reads if it is time to check them for urgent ones. [`CatchUp::end_check`] must follow.
    pub(super) fn begin_check(&mut self, now: Time) -> Option<VecDeque<(RangeId, LogRead)>> {
        (self.checked + SLOT <= now).then(|| {
            self.checked = now;
            std::mem::take(&mut self.waiting)
        })
    }

    /// Takes back the reads that can still wait, and forgets the nodes that have caught up.
    pub(super) fn end_check(&mut self, now: Time, waiting: VecDeque<(RangeId, LogRead)>) {
        let waits = |node| waiting.iter().any(|(_, read)| read.purpose == ReadPurpose::Send(node));
        self.behind.retain(|node, last| now.since(*last) < BEHIND || waits(*node));
        if self.behind.is_empty() {
            self.owed = 0;
        }
        self.waiting = waiting;
    }
}
