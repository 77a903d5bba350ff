//! Lets one range at a time remove its garbage or find its size, in steps.
//!
//! Steps are taken at a slow pace of their own. Work that must keep up with writers is also paid for by them: each
//! applied change buys a part of a step, which is taken at once. So no load can outrun it.
//!
//! Removals should be spread as evenly as the changes, because a long row of them makes RocksDB rewrite much of a level.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use raft::{RangeId, Time};

use crate::replica::{Settings, SweepPriority};

/// The pause after a step, as a multiple of its duration. The duration includes the work that was done alongside, so
/// that removal slows down when the disk is slow or the node is busy.
const PAUSE: u32 = 4;
/// What each applied change adds to the balance.
const FEE: isize = 20;
/// The price of a version that is examined for garbage. A change pays for four, so sweeps keep up once a quarter of what
/// they examine is garbage. A sweep is needed at a fifth, so under a steady load there are hardly any breaks.
const GARBAGE_PRICE: isize = FEE / 4;
/// The price of a version that is scanned for a split. A change pays for ten, so the range grows by a tenth meanwhile.
const SPLIT_PRICE: isize = FEE / 10;
/// The maximum number of steps that are paid for in advance.
const MAX_PAID_STEPS: isize = 1024;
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
    /// What writers have paid for steps that are still to come. Negative after a step that they have not paid for.
    balance: isize,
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

    /// Notes that changes with this [effort](crate::range::effort) were applied. Nothing is saved up while no range is
    /// urgent, because the next sweep would then begin with a burst.
    pub(super) fn pay(&mut self, effort: usize, settings: &Settings) {
        let most = self.highest().and_then(|priority| price(priority, settings)).unwrap_or(0);
        let fees = isize::try_from(effort).unwrap_or(isize::MAX).saturating_mul(FEE);
        self.balance = self.balance.saturating_add(fees).min(most.saturating_mul(MAX_PAID_STEPS));
    }

    /// Begins a step if one is paid for and a range has to keep up with writers. Returns that range.
    pub(super) fn begin_paid_step(&mut self, settings: &Settings) -> Option<RangeId> {
        let priority = self.highest()?;
        self.balance -= price(priority, settings).filter(|price| *price <= self.balance)?;
        self.next(priority)
    }

    /// Begins a step if one is due after its pause, and returns its range. It replaces the next paid one, so that the
    /// pace is the higher of the two, and not their sum.
    pub(super) fn begin_step(&mut self, now: Time, settings: &Settings) -> Option<RangeId> {
        self.pause(now, settings.sweep_pause);
        let highest = self.highest().filter(|_| self.due <= now)?;
        self.stepped = Some(now);
        self.unpaid = (self.unpaid + 1) % FAIR_PART;
        let priority = if self.unpaid == 0 { *self.waiting.keys().next()? } else { highest };
        if let Some(price) = price(priority, settings).filter(|_| priority == highest) {
            self.balance = self.balance.saturating_sub(price).max(-price);
        }
        self.next(priority)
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

/// Returns the price of a step, or `None` if writers do not pay for this priority.
fn price(priority: SweepPriority, settings: &Settings) -> Option<isize> {
    let each = match priority {
        SweepPriority::Leisurely => return None,
        SweepPriority::Garbage => GARBAGE_PRICE,
        SweepPriority::Split => SPLIT_PRICE,
    };
    Some(isize::try_from(settings.sweep_versions.max(1)).unwrap_or(isize::MAX).saturating_mul(each))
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

    /// Returns how many steps follow changes with this effort.
    fn paid_steps(sweeps: &mut Sweeps, effort: usize, settings: &Settings) -> usize {
        sweeps.pay(effort, settings);
        std::iter::from_fn(|| sweeps.begin_paid_step(settings)).count()
    }

    #[test]
    fn writers_only_pay_for_work_that_has_to_keep_up_with_them() {
        let (mut sweeps, settings) = (leisurely(&[2, 4]), Settings::default());
        assert_eq!(paid_steps(&mut sweeps, settings.sweep_versions, &settings), 0);
        sweeps.add(RangeId(4), SweepPriority::Garbage);
        assert_eq!(paid_steps(&mut sweeps, 0, &settings), 0, "earlier changes have paid nothing");
        assert_eq!(paid_steps(&mut sweeps, settings.sweep_versions, &settings), 4);
        assert_eq!(paid_steps(&mut sweeps, usize::MAX, &settings), MAX_PAID_STEPS as usize);
        sweeps.add(RangeId(2), SweepPriority::Split);
        assert_eq!(paid_steps(&mut sweeps, settings.sweep_versions, &settings), 10);
    }

    #[test]
    fn unpaid_steps_replace_one_paid_step() {
        let settings = Settings { sweep_pause: Duration::ZERO, ..Settings::default() };
        let mut sweeps = Sweeps::default();
        sweeps.add(RangeId(4), SweepPriority::Garbage);
        for unpaid in [1, 100] {
            (0..unpaid).for_each(|_| assert_eq!(sweeps.begin_step(Time::ZERO, &settings), Some(RangeId(4))));
            assert_eq!(paid_steps(&mut sweeps, settings.sweep_versions, &settings), 3);
        }
    }

    #[test]
    fn urgent_ranges_do_not_starve_the_others() {
        let settings = Settings { sweep_pause: Duration::ZERO, ..Settings::default() };
        let mut sweeps = leisurely(&[2]);
        sweeps.add(RangeId(4), SweepPriority::Garbage);
        let steps = [(); 8].map(|()| sweeps.begin_step(Time::ZERO, &settings).unwrap().0);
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
