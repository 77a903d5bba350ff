//! Lets one range at a time remove its garbage or find its size, in steps.
//!
//! Steps are taken at a slow pace of their own. Work that must keep up with writers is also paid for by them: each
//! applied change buys a part of a step, which is taken at once. So no load can outrun it.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use raft::{RangeId, Time};

use crate::replica::{Settings, SweepPriority};

/// The pause after a step, as a multiple of its duration. The duration includes the work that was done alongside, so
/// that removal slows down when the disk is slow or the node is busy.
const PAUSE: u32 = 4;
/// How many versions each applied change pays for. A sweep reads about five for each one that it removes. And a range
/// that is scanned for its split grows by a tenth meanwhile.
const VERSIONS_PER_CHANGE: usize = 10;
/// The maximum number of steps that are paid for in advance.
const MAX_PAID_STEPS: usize = 1024;
/// The maximum number of paid steps in a row. Heartbeats wait for them.
pub(super) const STEPS_IN_A_ROW: usize = 16;
/// One in so many unpaid steps goes to the lowest priority, which a steady load would otherwise starve.
const FAIR_PART: u32 = 4;

/// The ranges that may have garbage, or whose size is being scanned.
#[derive(Debug, Default)]
pub(super) struct Sweeps {
    waiting: BTreeMap<SweepPriority, BTreeSet<RangeId>>,
    /// For each priority, the first waiting range from here on takes the next step.
    turns: BTreeMap<SweepPriority, RangeId>,
    /// The versions that are paid for, and have not been examined yet.
    paid: usize,
    /// Counts the unpaid steps, up to [`FAIR_PART`].
    unpaid: u32,
    /// When the next step may start without being paid for.
    due: Time,
    /// When the last such step started. `None` once its duration is known.
    stepped: Option<Time>,
}

impl Sweeps {
    /// Returns when the next call is due. After a step it is due at once, so that its time marks the end of the step.
    pub(super) fn due(&self) -> Option<Time> {
        self.stepped.or((!self.waiting.is_empty()).then_some(self.due))
    }

    pub(super) fn add(&mut self, range: RangeId, priority: SweepPriority) {
        self.waiting.entry(priority).or_default().insert(range);
    }

    /// Notes that changes with this [effort](crate::range::effort) were applied.
    pub(super) fn pay(&mut self, effort: usize, settings: &Settings) {
        let most = MAX_PAID_STEPS.saturating_mul(settings.sweep_versions);
        self.paid = self.paid.saturating_add(effort.saturating_mul(VERSIONS_PER_CHANGE)).min(most);
    }

    /// Begins a step if one is paid for and a range has to keep up with writers. Returns that range.
    pub(super) fn begin_paid_step(&mut self, settings: &Settings) -> Option<RangeId> {
        let left = self.paid.checked_sub(settings.sweep_versions.max(1))?;
        let priority = self.highest().filter(|priority| *priority > SweepPriority::Leisurely)?;
        self.paid = left;
        self.next(priority)
    }

    /// Begins a step if one is due after a pause of at least `least_pause`, and returns its range.
    pub(super) fn begin_step(&mut self, now: Time, least_pause: Duration) -> Option<RangeId> {
        self.pause(now, least_pause);
        let highest = self.highest().filter(|_| self.due <= now)?;
        self.stepped = Some(now);
        self.unpaid = (self.unpaid + 1) % FAIR_PART;
        self.next(if self.unpaid == 0 { *self.waiting.keys().next()? } else { highest })
    }

    fn highest(&self) -> Option<SweepPriority> {
        self.waiting.keys().next_back().copied()
    }

    /// Returns the range of this priority that takes the next step.
    fn next(&mut self, priority: SweepPriority) -> Option<RangeId> {
        let ranges = self.waiting.get(&priority)?;
        let turn = self.turns.entry(priority).or_default();
        *turn = *ranges.range(*turn..).next().or(ranges.first())?;
        Some(*turn)
    }

    /// Notes that a range has taken its last step.
    pub(super) fn finish(&mut self, range: RangeId) {
        self.waiting.retain(|_, ranges| {
            ranges.remove(&range);
            !ranges.is_empty()
        });
        for turn in self.turns.values_mut().filter(|turn| **turn == range) {
            *turn = RangeId(range.0.saturating_add(1));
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

    fn leisurely(ranges: &[u64]) -> Sweeps {
        let mut sweeps = Sweeps::default();
        ranges.iter().for_each(|range| sweeps.add(RangeId(*range), SweepPriority::Leisurely));
        sweeps
    }

    #[test]
    fn an_urgent_range_interrupts_the_turn_of_another() {
        let mut sweeps = leisurely(&[2, 4, 6, 8, 9]);
        sweeps.turns.insert(SweepPriority::Leisurely, RangeId(3));
        assert_eq!(sweeps.next(SweepPriority::Leisurely), Some(RangeId(4)));
        sweeps.add(RangeId(8), SweepPriority::Garbage);
        sweeps.add(RangeId(9), SweepPriority::Split);
        let next = || sweeps.next(sweeps.highest()?).inspect(|range| sweeps.finish(*range));
        assert_eq!(std::iter::from_fn(next).collect::<Vec<_>>(), [9, 8, 4, 6, 2].map(RangeId));
    }

    #[test]
    fn writers_only_pay_for_work_that_has_to_keep_up_with_them() {
        let (mut sweeps, settings) = (leisurely(&[2, 4]), Settings::default());
        let steps = |sweeps: &mut Sweeps| std::iter::from_fn(|| sweeps.begin_paid_step(&settings)).count();
        sweeps.pay(settings.sweep_versions, &settings);
        assert_eq!(steps(&mut sweeps), 0);
        sweeps.add(RangeId(4), SweepPriority::Garbage);
        assert_eq!(steps(&mut sweeps), VERSIONS_PER_CHANGE);
        sweeps.pay(usize::MAX, &settings);
        assert_eq!(steps(&mut sweeps), MAX_PAID_STEPS);
    }

    #[test]
    fn urgent_ranges_do_not_starve_the_others() {
        let mut sweeps = leisurely(&[2]);
        sweeps.add(RangeId(4), SweepPriority::Garbage);
        let steps = [(); 8].map(|()| sweeps.begin_step(Time::ZERO, Duration::ZERO).unwrap().0);
        assert_eq!(steps, [4, 4, 4, 2, 4, 4, 4, 2]);
    }

    #[test]
    fn slow_steps_are_followed_by_long_pauses() {
        let at = |millis| Time::ZERO + Duration::from_millis(millis);
        for (over, next) in [(101, 111), (130, 250)] {
            let mut sweeps = Sweeps { stepped: Some(at(100)), ..leisurely(&[1]) };
            assert_eq!(sweeps.due(), Some(at(100)), "the end of the step must be noticed at once");
            sweeps.pause(at(over), Duration::from_millis(10));
            assert_eq!(sweeps.due(), Some(at(next)));
        }
    }
}
