//! Reads of the log for followers that are behind. As long as no write depends on them, they leave clients most of the
//! disk and the processors.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use raft::{LogRead, NodeId, RangeId, ReadPurpose, Time};

use super::Store;
use super::deadlines::SLOT;
use crate::allowance::Allowance;
use crate::engine::Engine;
use crate::log_store::LogReader;
use crate::pace::{Load, Pace};
use crate::replica::Now;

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
pub(super) struct CatchingUp {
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
    /// Whether reads were done or waited since the last call of [`Store::adapt_pace`].
    is_used: bool,
}

impl CatchingUp {
    pub(super) fn new(now: Time, limit: Option<u64>) -> Self {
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
    pub(super) fn due(&self) -> Option<Time> {
        (!self.waiting.is_empty()).then(|| self.checked + SLOT)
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
    fn next(&mut self) -> Option<(RangeId, LogRead, bool)> {
        let is_owed = self.owed > 0;
        if !is_owed && self.allowance.left() == 0 {
            return None;
        }
        let (range, read) = self.waiting.pop_front()?;
        Some((range, read, is_owed))
    }

    fn spend(&mut self, bytes: u64, is_owed: bool) {
        if is_owed {
            self.owed = self.owed.saturating_sub_unsigned(bytes);
        } else {
            self.allowance.spend(bytes);
        }
    }
}

impl<L: LogReader, E: Engine> Store<L, E> {
    /// Adapts the rate at which followers catch up to what clients did since the last call. Call this about ten times a
    /// second.
    pub fn adapt_pace(&mut self, load: Load) {
        let catching_up = &mut self.catching_up;
        catching_up.pace.adapt(load, std::mem::take(&mut catching_up.is_used));
        catching_up.allowance.set_rate(catching_up.pace.rate());
    }

    /// Reads as much of the log for followers that are behind as the pace allows, and everything that has become urgent.
    pub(super) fn read_for_followers(&mut self, now: Now) {
        let mut reads = std::mem::take(&mut self.gathered.patient_reads);
        let room = MOST_WAITING.saturating_sub(self.catching_up.waiting.len());
        for (range, read) in reads.split_off(room.min(reads.len())) {
            self.read_log(now, range, read);
        }
        let catching_up = &mut self.catching_up;
        if reads.is_empty() && catching_up.behind.is_empty() {
            return;
        }
        catching_up.add(now.time, reads);
        catching_up.refill(now.time, self.gathered.applied_bytes);
        catching_up.is_used |= !catching_up.waiting.is_empty();
        while let Some((range, read, is_owed)) = self.catching_up.next() {
            let bytes = self.read_log(now, range, read);
            self.catching_up.spend(bytes, is_owed);
        }
        if self.catching_up.checked + SLOT <= now.time {
            self.catching_up.checked = now.time;
            self.read_urgent(now);
        }
    }

    /// Does the reads that writes have come to depend on, and forgets the nodes that have caught up.
    fn read_urgent(&mut self, now: Now) {
        let waiting = std::mem::take(&mut self.catching_up.waiting);
        for (range, read) in waiting {
            let urgent =
                self.visit(now, range, |replica, _, _| replica.is_urgent(now.time, &read)).unwrap_or(true);
            if urgent {
                self.read_log(now, range, read);
            } else {
                self.catching_up.waiting.push_back((range, read));
            }
        }
        let CatchingUp { waiting, behind, owed, .. } = &mut self.catching_up;
        let waits = |node| waiting.iter().any(|(_, read)| read.purpose == ReadPurpose::Send(node));
        behind.retain(|node, last| now.time.since(*last) < BEHIND || waits(*node));
        if behind.is_empty() {
            *owed = 0;
        }
    }

    /// Returns how many bytes were read.
    fn read_log(&mut self, now: Now, range: RangeId, read: LogRead) -> u64 {
        let done = self.with(now, range, |replica, host, _| replica.read_log(host, read));
        match done.unwrap_or(Ok(0)) {
            Ok(bytes) => bytes as u64,
            Err(fault) => {
                self.fail(Err(fault));
                0
            }
        }
    }
}
