//! The deadlines of all ranges. They move with every heartbeat, so they are tracked lazily: each range waits in one
//! slot, and moves to a later one if the slot comes up before the deadline.

use std::collections::BTreeMap;
use std::time::Duration;

use raft::{RangeId, Time};
use storage::LookupMap;

/// The resolution of deadlines. All ranges that fall due in the same slot are served together.
pub const SLOT: Duration = Duration::from_millis(10);

/// Ranges by the slot of their deadline.
#[derive(Debug, Default)]
pub(super) struct Deadlines {
    slots: BTreeMap<u64, Vec<RangeId>>,
    /// The slot in which each range waits.
    waits_in: LookupMap<RangeId, u64>,
}

fn nanos() -> u64 {
    u64::try_from(SLOT.as_nanos()).unwrap_or(u64::MAX)
}

impl Deadlines {
    /// Schedules a range. If its deadline moved later, this is noticed when the earlier slot comes up.
    pub(super) fn schedule(&mut self, range: RangeId, deadline: Time) {
        let slot = deadline.as_nanos().div_ceil(nanos());
        if self.waits_in.get(range).is_none_or(|waits_in| slot < *waits_in) {
            self.waits_in.insert(range, slot);
            self.slots.entry(slot).or_default().push(range);
        }
    }

    /// Returns the ranges whose slot has come. The caller must schedule each of them again.
    pub(super) fn due(&mut self, now: Time) -> Vec<RangeId> {
        let mut due = Vec::new();
        while let Some(entry) =
            self.slots.first_entry().filter(|entry| *entry.key() <= now.as_nanos() / nanos())
        {
            let (slot, ranges) = entry.remove_entry();
            for range in ranges {
                // Skips ranges that have moved to an earlier slot.
                if self.waits_in.get(range) == Some(&slot) {
                    self.waits_in.remove(range);
                    due.push(range);
                }
            }
        }
        due
    }

    /// Returns the time of the next slot.
    pub(super) fn next(&self) -> Option<Time> {
        self.slots.first_key_value().map(|(slot, _)| Time::from_nanos(slot.saturating_mul(nanos())))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(millis: u64) -> Time {
        Time::ZERO + Duration::from_millis(millis)
    }

    #[test]
    fn ranges_in_one_slot_fall_due_together() {
        let mut deadlines = Deadlines::default();
        deadlines.schedule(RangeId(1), at(101));
        deadlines.schedule(RangeId(2), at(109));
        deadlines.schedule(RangeId(3), at(111));
        assert_eq!(deadlines.next(), Some(at(110)));
        assert!(deadlines.due(at(109)).is_empty());
        assert_eq!(deadlines.due(at(110)), [RangeId(1), RangeId(2)]);
        assert_eq!(deadlines.next(), Some(at(120)));
    }

    #[test]
    fn earlier_deadlines_apply_at_once_and_later_ones_lazily() {
        let mut deadlines = Deadlines::default();
        deadlines.schedule(RangeId(1), at(500));
        deadlines.schedule(RangeId(1), at(100));
        deadlines.schedule(RangeId(1), at(900));
        assert_eq!(deadlines.due(at(100)), [RangeId(1)]);
        deadlines.schedule(RangeId(1), at(900));
        assert!(deadlines.due(at(899)).is_empty());
        assert_eq!(deadlines.due(at(900)), [RangeId(1)]);
        assert_eq!(deadlines.next(), None);
    }
}
