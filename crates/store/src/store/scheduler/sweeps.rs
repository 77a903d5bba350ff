//! Lets one range at a time remove its garbage or find its size, in steps with pauses between them.

use std::collections::BTreeSet;
use std::time::Duration;

use raft::{RangeId, Time};

/// The pause after a step, as a multiple of its duration. The duration includes the work that was done alongside, so
/// that removal slows down when the disk is slow or the node is busy.
const PAUSE: u32 = 4;

/// The ranges that may have garbage, or whose size is being scanned.
#[derive(Debug, Default)]
pub(super) struct Sweeps {
    waiting: BTreeSet<RangeId>,
    /// Those that go first, because a split waits for them.
    urgent: BTreeSet<RangeId>,
    /// Otherwise, the first waiting range from here on takes the next step.
    turn: RangeId,
    /// When the next step may start.
    due: Time,
    /// When the last step started. `None` once its duration is known.
    stepped: Option<Time>,
}

impl Sweeps {
    /// Returns when the next call is due. After a step it is due at once, so that its time marks the end of the step.
    pub(super) fn due(&self) -> Option<Time> {
        self.stepped.or((!self.waiting.is_empty()).then_some(self.due))
    }

    pub(super) fn add(&mut self, ranges: Vec<RangeId>) {
        self.waiting.extend(ranges);
    }

    /// Lets waiting ranges go first.
    pub(super) fn hurry(&mut self, ranges: Vec<RangeId>) {
        self.urgent.extend(ranges.into_iter().filter(|range| self.waiting.contains(range)));
    }

    /// Begins a step if one is due after a pause of at least `least_pause`, and returns its range.
    pub(super) fn begin_step(&mut self, now: Time, least_pause: Duration) -> Option<RangeId> {
        self.pause(now, least_pause);
        let range = (self.due <= now).then(|| self.next()).flatten()?;
        self.stepped = Some(now);
        Some(range)
    }

    /// Returns the range that takes the next step.
    fn next(&mut self) -> Option<RangeId> {
        if self.urgent.is_empty() {
            self.turn = *self.waiting.range(self.turn..).next().or(self.waiting.first())?;
        }
        Some(self.urgent.first().copied().unwrap_or(self.turn))
    }

    /// Notes that a range has taken its last step.
    pub(super) fn finish(&mut self, range: RangeId) {
        self.waiting.remove(&range);
        if !self.urgent.remove(&range) {
            self.turn = RangeId(range.0.saturating_add(1));
        }
    }

    /// Notes the end of a step, and schedules the next one after a pause of at least `least`.
    fn pause(&mut self, now: Time, least: Duration) {
        if let Some(stepped) = self.stepped.take() {
            self.due = now + least.max(PAUSE * now.since(stepped));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_urgent_range_interrupts_the_turn_of_another() {
        let mut sweeps =
            Sweeps { waiting: [2, 4, 6, 8].map(RangeId).into(), turn: RangeId(3), ..Sweeps::default() };
        assert_eq!(sweeps.next(), Some(RangeId(4)));
        sweeps.hurry(vec![RangeId(1), RangeId(8)]);
        let order = std::iter::from_fn(|| sweeps.next().inspect(|range| sweeps.finish(*range)));
        assert_eq!(order.collect::<Vec<_>>(), [8, 4, 6, 2].map(RangeId));
    }

    #[test]
    fn slow_steps_are_followed_by_long_pauses() {
        let at = |millis| Time::ZERO + Duration::from_millis(millis);
        for (over, next) in [(101, 111), (130, 250)] {
            let mut sweeps =
                Sweeps { waiting: [RangeId(1)].into(), stepped: Some(at(100)), ..Sweeps::default() };
            assert_eq!(sweeps.due(), Some(at(100)), "the end of the step must be noticed at once");
            sweeps.pause(at(over), Duration::from_millis(10));
            assert_eq!(sweeps.due(), Some(at(next)));
        }
    }
}
