//! The recent changes of a range. Versions are stored by key, so this is the only quick way to find them by time.

use std::collections::VecDeque;

use keys::Timestamp;

use super::{AppliedChange, RangeState};

/// Lists every version above a floor, in memory.
#[derive(Debug)]
pub(crate) struct RecentChanges {
    floor: Timestamp,
    /// Ordered by version, and then by key.
    changes: VecDeque<RecentChange>,
    bytes: usize,
}

/// A version without its value.
#[derive(PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct RecentChange {
    pub(super) version: Timestamp,
    pub(super) key: Box<[u8]>,
    /// The length of the value; `None` for a delete.
    pub(super) value_bytes: Option<u32>,
}

impl RecentChange {
    /// Returns its memory, including the unused capacity that the list may have for it.
    fn size(&self) -> usize {
        2 * size_of::<Self>() + self.key.len()
    }
}

impl RecentChanges {
    /// Returns an empty list for a replica that has not seen how `state` came about.
    pub(crate) fn after(state: &RangeState) -> Self {
        Self { floor: state.applied().last_write, changes: VecDeque::new(), bytes: 0 }
    }

    /// Returns the changes above a timestamp, or `None` if some of them may be missing.
    pub(super) fn above(&self, after: Timestamp) -> Option<impl Iterator<Item = &RecentChange>> {
        let first = self.changes.partition_point(|change| change.version <= after);
        (after >= self.floor).then(|| self.changes.range(first..))
    }

    /// Adds changes that were applied.
    pub(crate) fn add(&mut self, applied: &[AppliedChange]) {
        let (floor, old) = (self.floor, self.changes.len());
        let mut is_sorted = true;
        for AppliedChange { key, value, version, .. } in applied.iter().filter(|of| of.version > floor) {
            let value_bytes = value.as_ref().map(|value| u32::try_from(value.len()).unwrap_or(u32::MAX));
            let change = RecentChange { version: *version, key: key[..].into(), value_bytes };
            is_sorted &= self.changes.back().is_none_or(|last| *last < change);
            self.bytes += change.size();
            self.changes.push_back(change);
        }
        // The changes of a lock have the timestamp of its commit, which other keys may have passed.
        if !is_sorted && let Some(lowest) = self.changes.range(old..).min() {
            let newer = self.changes.range(..old).rev().take_while(|change| *change > lowest).count();
            let mut tail: Vec<_> = self.changes.drain(old - newer..).collect();
            tail.sort();
            self.changes.extend(tail);
        }
    }

    /// Drops the oldest changes until the others fit into `bytes`.
    pub(crate) fn limit(&mut self, bytes: usize) {
        while self.bytes > bytes
            && let Some(oldest) = self.changes.pop_front()
        {
            self.bytes -= oldest.size();
            self.floor = oldest.version;
        }
        if self.changes.capacity() > 4 * self.changes.len() {
            self.changes.shrink_to(2 * self.changes.len());
        }
    }

    /// Returns the list for the keys from `key` on, and keeps that for the others.
    pub(crate) fn split_off(&mut self, key: &[u8]) -> Self {
        let (lower, upper): (_, VecDeque<_>) = self.changes.drain(..).partition(|change| *change.key < *key);
        let bytes = upper.iter().map(RecentChange::size).sum();
        (self.changes, self.bytes) = (lower, self.bytes - bytes);
        Self { floor: self.floor, changes: upper, bytes }
    }
}
