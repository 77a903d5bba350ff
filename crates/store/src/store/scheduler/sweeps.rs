//! Lets one range at a time remove its garbage or find its size, in steps.
//!
//! Steps are taken at a slow pace of their own. Work that must keep up with writers is also paid for by them: each
//! applied change buys a part of a step, which is taken at once. So no load can outrun it.
//!
//! Removals should be spread as evenly as the changes, because a long row of them makes RocksDB rewrite much of a level.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use raft::{RangeId, Time};

use crate::replica::{Pause, Settings, SweepPriority};

/// The pause after a step. Its duration includes the work that was done alongside, so that removal slows down when the
/// disk is slow or the node is busy.
const PAUSE: Pause = Pause { multiple: 4, longest: Duration::from_secs(4) };
/// What each applied change adds to the balance.
const FEE: isize = 20;
/// The price of a version that is examined for garbage. A change pays for four, so sweeps keep up once a quarter of what
/// they examine is garbage. A sweep is needed at a fifth, so under a steady load there are hardly any breaks.
const GARBAGE_PRICE: isize = FEE / 4;
/// The price of a version that is scanned for a split. A change pays for ten, so the range grows by a tenth meanwhile.
const SPLIT_PRICE: isize = FEE / 10;
/// A paid step is this many times as large as another. Every step begins by reading a block of each young table,
/// which is a quarter of the work of a small one. Small steps delay requests less, so light loads keep them.
const PAID_SIZE: usize = 4;
/// The maximum number of steps that are paid for in advance.
const MAX_PAID_STEPS: isize = 256;
/// A row of paid steps counts for at most this many small ones. Heartbeats wait for it.
const STEPS_IN_A_ROW: usize = 16;
/// One in so many unpaid steps goes to the lowest priority, which a steady load would otherwise starve.
const FAIR_PART: u32 = 4;

/// A step of a sweep or a scan.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Step {
    pub(super) range: RangeId,
    /// How many versions it examines.
    pub(super) versions: usize,
    /// What writers have paid for it.
    paid: isize,
}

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
    /// How many more unpaid steps the last paid one replaces.
    replaced: usize,
    /// The work of the current row of paid steps, in small ones.
    row: usize,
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
        let most = self.highest().and_then(|priority| price(priority, paid_versions(settings))).unwrap_or(0);
        let fees = isize::try_from(effort).unwrap_or(isize::MAX).saturating_mul(FEE);
        self.balance = self.balance.saturating_add(fees).min(most.saturating_mul(MAX_PAID_STEPS));
    }

    /// Begins a step if one is paid for and a range has to keep up with writers. `None` ends a row of them.
    pub(super) fn begin_paid_step(&mut self, settings: &Settings) -> Option<Step> {
        let row = std::mem::take(&mut self.row);
        if row + PAID_SIZE > STEPS_IN_A_ROW {
            return None;
        }
        let (priority, versions) = (self.highest()?, paid_versions(settings));
        let price = price(priority, versions).filter(|price| *price <= self.balance)?;
        (self.balance, self.replaced, self.row) = (self.balance - price, PAID_SIZE, row + PAID_SIZE);
        Some(Step { range: self.next(priority)?, versions, paid: price })
    }

    /// Begins a step if one is due after its pause. Paid and unpaid steps replace each other, so that the pace is the
    /// higher of the two, and not their sum.
    pub(super) fn begin_step(&mut self, now: Time, settings: &Settings) -> Option<Step> {
        self.pause(now, settings.sweep_pause);
        let highest = self.highest().filter(|_| self.due <= now)?;
        self.stepped = Some(now);
        self.unpaid = (self.unpaid + 1) % FAIR_PART;
        let priority = if self.unpaid == 0 { *self.waiting.keys().next()? } else { highest };
        let versions = settings.sweep_versions;
        if let Some(price) = price(priority, versions).filter(|_| priority == highest) {
            if self.replaced > 0 {
                self.replaced -= 1;
                return None;
            }
            self.balance = self.balance.saturating_sub(price).max(-price);
        }
        Some(Step { range: self.next(priority)?, versions, paid: 0 })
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

    /// Notes that a range has taken its last step. A paid one is charged for what it `examined`, rounded up to small
    /// steps. Otherwise small ranges would cost too much.
    pub(super) fn finish(&mut self, Step { range, versions, paid }: Step, examined: usize) {
        if paid > 0 {
            self.replaced = examined.div_ceil(versions / PAID_SIZE).clamp(1, PAID_SIZE);
            let unused = PAID_SIZE - self.replaced;
            self.balance += paid / PAID_SIZE as isize * unused.cast_signed();
            self.row -= unused;
        }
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
            self.due = now + least.max(PAUSE.after(now.since(stepped)));
        }
    }
}

fn paid_versions(settings: &Settings) -> usize {
    settings.sweep_versions.max(1).saturating_mul(PAID_SIZE)
}

/// Returns the price of a step, or `None` if writers do not pay for this priority.
fn price(priority: SweepPriority, versions: usize) -> Option<isize> {
    let each = match priority {
        SweepPriority::Leisurely => return None,
        SweepPriority::Garbage => GARBAGE_PRICE,
        SweepPriority::Split => SPLIT_PRICE,
    };
    Some(isize::try_from(versions).unwrap_or(isize::MAX).saturating_mul(each))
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
        let finish = |sweeps: &mut Sweeps, range| sweeps.finish(Step { range, versions: 0, paid: 0 }, 0);
        let next = || sweeps.next(sweeps.highest()?).inspect(|range| finish(&mut sweeps, *range));
        assert_eq!(std::iter::from_fn(next).collect::<Vec<_>>(), [9, 8, 4, 6, 2].map(RangeId));
    }

    /// Returns the steps that follow changes with this effort.
    fn paid_steps(sweeps: &mut Sweeps, effort: usize, settings: &Settings) -> Vec<Step> {
        sweeps.pay(effort, settings);
        let row = || std::iter::from_fn(|| sweeps.begin_paid_step(settings)).collect::<Vec<_>>();
        std::iter::repeat_with(row).take_while(|steps| !steps.is_empty()).flatten().collect()
    }

    #[test]
    fn writers_only_pay_for_work_that_has_to_keep_up_with_them() {
        let (mut sweeps, settings) = (leisurely(&[2, 4]), Settings::default());
        let step = paid_versions(&settings);
        assert_eq!(paid_steps(&mut sweeps, step, &settings).len(), 0);
        sweeps.add(RangeId(4), SweepPriority::Garbage);
        assert_eq!(paid_steps(&mut sweeps, 0, &settings).len(), 0, "earlier changes have paid nothing");
        assert_eq!(paid_steps(&mut sweeps, step, &settings).len(), 4);
        assert_eq!(paid_steps(&mut sweeps, usize::MAX, &settings).len(), MAX_PAID_STEPS as usize);
        sweeps.add(RangeId(2), SweepPriority::Split);
        assert_eq!(paid_steps(&mut sweeps, step, &settings).len(), 10);
    }

    /// Returns the versions of the unpaid and of the paid steps in 1,000 pauses, with these changes in each.
    fn examined(changes: usize) -> (usize, usize) {
        let settings = Settings { sweep_versions: 400, sweep_pause: Duration::ZERO, ..Settings::default() };
        let (mut sweeps, mut unpaid, mut paid) = (Sweeps::default(), 0, 0);
        sweeps.add(RangeId(4), SweepPriority::Garbage);
        for _ in 0..1_000 {
            unpaid += sweeps.begin_step(Time::ZERO, &settings).map_or(0, |step| step.versions);
            paid +=
                paid_steps(&mut sweeps, changes, &settings).iter().map(|step| step.versions).sum::<usize>();
        }
        (unpaid, paid)
    }

    #[test]
    fn the_pace_is_the_higher_of_the_paid_and_the_unpaid_one() {
        for changes in [0, 50, 100, 101, 130, 400, 2_000] {
            let ((unpaid, paid), wanted) = (examined(changes), 1_000 * (4 * changes).max(400));
            assert!((unpaid + paid).abs_diff(wanted) <= 1_600, "{changes}: {unpaid} and {paid}");
        }
    }

    #[test]
    fn steps_are_small_under_a_light_load_and_large_under_a_heavy_one() {
        assert_eq!(examined(90), (400_000, 0));
        let (unpaid, paid) = examined(150);
        assert!(unpaid < paid / 100, "{unpaid} and {paid}");
    }

    #[test]
    fn writers_owe_at_most_one_unpaid_step() {
        let settings = Settings { sweep_pause: Duration::ZERO, ..Settings::default() };
        let mut sweeps = Sweeps::default();
        sweeps.add(RangeId(4), SweepPriority::Garbage);
        (0..100).for_each(|_| assert!(sweeps.begin_step(Time::ZERO, &settings).is_some()));
        assert_eq!(paid_steps(&mut sweeps, paid_versions(&settings), &settings).len(), 3);
    }

    /// Returns how many ranges with this many versions each row finishes, if 40 small steps of 100 are paid for.
    fn finished(versions: usize) -> [usize; 4] {
        let (mut sweeps, settings) =
            (Sweeps::default(), Settings { sweep_versions: 100, ..Settings::default() });
        (0..100).for_each(|range| sweeps.add(RangeId(range), SweepPriority::Garbage));
        sweeps.pay(1_000, &settings);
        let mut next = || sweeps.begin_paid_step(&settings).inspect(|step| sweeps.finish(*step, versions));
        [(); 4].map(|()| std::iter::from_fn(&mut next).count())
    }

    #[test]
    fn the_last_step_of_a_range_counts_for_what_it_examines() {
        // The rest is not enough to begin a large step.
        assert_eq!([0, 100].map(finished), [[13, 13, 11, 0]; 2]);
        assert_eq!(finished(101), [7, 7, 5, 0]);
        assert_eq!([400, 999].map(finished), [[4, 4, 2, 0]; 2]);
    }

    #[test]
    fn urgent_ranges_do_not_starve_the_others() {
        let settings = Settings { sweep_pause: Duration::ZERO, ..Settings::default() };
        let mut sweeps = leisurely(&[2]);
        sweeps.add(RangeId(4), SweepPriority::Garbage);
        let steps = [(); 8].map(|()| sweeps.begin_step(Time::ZERO, &settings).unwrap().range.0);
        assert_eq!(steps, [4, 4, 4, 2, 4, 4, 4, 2]);

        let beside_writers = |_| {
            assert!(!paid_steps(&mut sweeps, paid_versions(&settings), &settings).is_empty());
            sweeps.begin_step(Time::ZERO, &settings).map(|step| step.range.0)
        };
        assert_eq!((0..8).filter_map(beside_writers).collect::<Vec<_>>(), [2, 2]);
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
