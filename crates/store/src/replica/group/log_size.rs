//! The size of the log, and how far it may be cut.

use std::collections::VecDeque;

use raft::LogIndex;

use crate::replica::Compaction;

/// The number of marks within the tail.
const MARKS: u64 = 16;

/// The size of the applied part of a log, with marks at regular distances.
#[derive(Clone, Debug)]
pub(in crate::replica) struct LogSize {
    policy: Compaction,
    /// The index after which the log begins.
    begins_after: LogIndex,
    /// The last mark at or before `begins_after`, and the number of bytes up to it.
    base: (LogIndex, u64),
    /// The last applied entry, and the number of bytes up to it.
    last: (LogIndex, u64),
    marks: VecDeque<(LogIndex, u64)>,
}

impl LogSize {
    pub(in crate::replica) fn new(policy: Compaction, base: LogIndex) -> Self {
        Self { policy, begins_after: base, base: (base, 0), last: (base, 0), marks: VecDeque::new() }
    }

    /// Changes the limits.
    pub(in crate::replica) fn set_policy(&mut self, policy: Compaction) {
        self.policy = policy;
        self.mark();
    }

    /// Adds the next applied entry.
    pub(in crate::replica) fn add(&mut self, index: LogIndex, bytes: usize) {
        self.last = (index, self.last.1 + bytes as u64);
        self.mark();
    }

    /// Marks the last entry if it is far enough from the previous mark.
    fn mark(&mut self) {
        let mark = self.marks.back().copied().unwrap_or(self.base);
        let (entries, bytes) = (self.last.0.0 - mark.0.0, self.last.1 - mark.1);
        let Compaction { tail_bytes, tail_entries, .. } = self.policy;
        let is_far = entries >= tail_entries.div_ceil(MARKS) || bytes >= (tail_bytes as u64).div_ceil(MARKS);
        if is_far && entries > 0 {
            self.marks.push_back(self.last);
        }
    }

    /// Returns the index up to which the log may be cut. Only entries that are durable in the data engine are cut, the
    /// tail is kept, and a small log is not cut at all.
    pub(in crate::replica) fn cut(&self, flushed: impl FnOnce() -> LogIndex) -> Option<LogIndex> {
        let Compaction { bytes, entries, .. } = self.policy;
        let large = self.last.1 - self.base.1 >= bytes as u64 || self.last.0.0 - self.base.0.0 >= entries;
        if !large {
            return None;
        }
        let limit = flushed().min(self.tail());
        self.marks.iter().rev().find(|(index, _)| *index <= limit).map(|(index, _)| *index)
    }

    /// Returns the index after which the tail begins. The tail is never cut.
    pub(in crate::replica) fn tail(&self) -> LogIndex {
        let Compaction { tail_bytes, tail_entries, .. } = self.policy;
        let outside = |(index, until): &(LogIndex, u64)| {
            self.last.1 - until > tail_bytes as u64 || self.last.0.0 - index.0 > tail_entries
        };
        // The first mark after which the log is small enough to be a tail.
        let first = self.marks.partition_point(outside);
        self.marks.get(first).or(self.marks.back()).map_or(self.begins_after, |(index, _)| *index)
    }

    /// Returns the size of the applied entries after `index` in bytes, or slightly more.
    pub(in crate::replica) fn bytes_after(&self, index: LogIndex) -> u64 {
        let behind = self.marks.partition_point(|(mark, _)| *mark <= index);
        let before = behind.checked_sub(1).and_then(|last| self.marks.get(last)).unwrap_or(&self.base);
        self.last.1 - before.1
    }

    /// Notes that the log now begins after `base`. Returns whether this is a change.
    pub(in crate::replica) fn was_cut(&mut self, base: LogIndex) -> bool {
        while let Some(mark) = self.marks.pop_front_if(|(index, _)| *index <= base) {
            self.base = mark;
        }
        base > std::mem::replace(&mut self.begins_after, base)
    }

    /// Returns the index after which the log begins.
    pub(in crate::replica) fn begins_after(&self) -> LogIndex {
        self.begins_after
    }

    /// Returns the total size of all entries so far. The difference of two such values is the growth of the log in
    /// between.
    pub(in crate::replica) fn total_bytes(&self) -> u64 {
        self.last.1
    }

    /// Returns the number of applied entries in the log, and their size in bytes.
    pub(in crate::replica) fn size(&self) -> (u64, u64) {
        (self.last.0.0 - self.base.0.0, self.last.1 - self.base.1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const POLICY: Compaction =
        Compaction { bytes: 6_400, entries: 1_000, tail_bytes: 1_600, tail_entries: 320 };

    fn log(entries: u64, bytes: usize) -> LogSize {
        let mut log = LogSize::new(POLICY, LogIndex(10));
        for index in 0..entries {
            log.add(LogIndex(11 + index), bytes);
        }
        log
    }

    #[test]
    fn a_small_log_is_not_cut() {
        assert_eq!(log(63, 100).cut(|| panic!("not asked")), None);
    }

    #[test]
    fn a_log_of_many_bytes_keeps_a_tail() {
        // The last entry is 74, and the tail has 16 entries.
        assert_eq!(log(64, 100).cut(|| LogIndex(74)), Some(LogIndex(58)));
    }

    #[test]
    fn a_log_of_many_entries_keeps_a_tail() {
        assert_eq!(log(1_000, 1).cut(|| LogIndex(1_010)), Some(LogIndex(690)));
    }

    #[test]
    fn only_flushed_entries_are_cut() {
        assert_eq!(log(64, 100).cut(|| LogIndex(30)), Some(LogIndex(30)));
        assert_eq!(log(64, 100).cut(|| LogIndex(10)), None);
    }

    #[test]
    fn cut_entries_no_longer_count() {
        let mut log = log(64, 100);
        assert!(log.was_cut(LogIndex(58)));
        assert!(!log.was_cut(LogIndex(58)));
        assert_eq!(log.size(), (16, 1_600));
        assert_eq!(log.cut(|| LogIndex(74)), None);
    }
}
