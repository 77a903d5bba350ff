//! Decides when a range is swept. A sweep reads all of the range, so it only pays off if there is much to remove.
//! Compactions drop overwritten versions for far less, so sweeps leave those to them while they keep up.

use std::collections::VecDeque;
use std::ops::AddAssign;
use std::time::Duration;

use keys::Timestamp;
use raft::Time;

use super::Pause;
use crate::range::gc::Sweep;

/// A sweep is needed once one part in so many of the range is expected to be garbage.
const GARBAGE_PART: usize = 5;
/// The least time between two sweeps that are not needed.
const PAUSE: Pause = Pause { multiple: 10, longest: Duration::from_secs(3_600) };
/// A sweep that removes less than one part in so many of the range was not worth it.
const WORTHWHILE_PART: usize = 64;
/// The changes of one retention time are counted in this many periods.
const PERIODS: u32 = 32;
/// If compactions have dropped garbage of a range, more are expected for this long.
const COMPACTION_PERIOD: Duration = Duration::from_secs(300);

/// Why a range asks for the steps of a sweep or of a scan of its size. The highest goes first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum SweepPriority {
    /// Nothing waits for it.
    Leisurely,
    /// The range has much garbage.
    Garbage,
    /// A split waits for it.
    Split,
}

/// How a step of a sweep has ended.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum SweepProgress {
    GoesOn,
    /// Nothing more is due. Holds the [effort](crate::range::effort) of the step.
    Ended(usize),
}

/// An amount of changes to user keys.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Changes {
    /// In the unit of [`effort`](crate::range::effort), as are all amounts here.
    pub(super) effort: usize,
    /// How many are deletes, which always leave garbage.
    pub(super) deletes: usize,
}

impl AddAssign for Changes {
    fn add_assign(&mut self, other: Self) {
        self.effort += other.effort;
        self.deletes += other.deletes;
    }
}

/// The changes that were applied during some time.
#[derive(Debug)]
struct Period {
    begun: Time,
    newest: Timestamp,
    changes: Changes,
}

/// What a sweep has done.
#[derive(Clone, Copy, Debug, Default)]
struct Tally {
    /// The changes that the threshold passed between the start of the sweep before it and its own.
    changes: Changes,
    examined: usize,
    removed: usize,
}

/// A sweep in progress.
#[derive(Debug)]
struct Running {
    /// Where the next step starts.
    from: Vec<u8>,
    /// The threshold of its first step.
    threshold: Timestamp,
    begun: Time,
    is_needed: bool,
    tally: Tally,
}

/// The garbage that a replica expects, and its progress in removing it.
#[derive(Debug, Default)]
pub(super) struct Sweeping {
    /// The changes above the flushed threshold, oldest first. What they have replaced can still be read.
    young: VecDeque<Period>,
    /// The changes that the flushed threshold has passed since the last sweep began, less what compactions have dropped.
    passed: Changes,
    /// When a compaction last dropped garbage, if that is recent.
    compacted: Option<Time>,
    running: Option<Running>,
    last: Tally,
    /// Garbage below this threshold has been removed.
    done: Timestamp,
    /// When the last sweep ended, and the pause that its duration calls for.
    ended: Option<(Time, Duration)>,
}

impl Sweeping {
    /// Counts changes up to the timestamp `newest`.
    pub(super) fn applied(&mut self, now: Time, newest: Timestamp, changes: Changes, retention: Duration) {
        // A hold can keep the threshold back for any time.
        let is_full = self.young.len() >= 2 * PERIODS as usize;
        match self.young.back_mut().filter(|last| is_full || now.since(last.begun) < retention / PERIODS) {
            Some(last) => {
                last.newest = newest;
                last.changes += changes;
            }
            None => self.young.push_back(Period { begun: now, newest, changes }),
        }
    }

    /// Counts the versions that compactions have dropped below `threshold`, even if there are none.
    pub(super) fn dropped(&mut self, now: Time, threshold: Timestamp, versions: usize) {
        if versions > 0 {
            self.pass(threshold);
            self.passed.effort = self.passed.effort.saturating_sub(versions);
            self.compacted = Some(now);
        }
        self.compacted.take_if(|compacted| now.since(*compacted) > COMPACTION_PERIOD);
    }

    fn pass(&mut self, threshold: Timestamp) {
        while let Some(period) = self.young.pop_front_if(|period| period.newest <= threshold) {
            self.passed += period.changes;
        }
    }

    /// Returns whether more compactions are to be expected. They end with the writes.
    fn is_being_compacted(&self) -> bool {
        self.compacted.is_some() && !self.young.is_empty()
    }

    /// Returns how urgently the range should be swept, if `threshold` has risen since the last sweep.
    pub(super) fn priority(&self, threshold: Timestamp) -> Option<SweepPriority> {
        let mut passed = self.passed;
        for period in self.young.iter().take_while(|period| period.newest <= threshold) {
            passed += period.changes;
        }
        let is_needed = self.is_needed(passed) || self.running.as_ref().is_some_and(|sweep| sweep.is_needed);
        (threshold > self.done).then_some(if is_needed {
            SweepPriority::Garbage
        } else {
            SweepPriority::Leisurely
        })
    }

    /// Returns whether much garbage is to be expected. Puts of new keys leave none, so this goes by what the last sweep
    /// found for each change. Since that may be outdated, as many changes as the range has versions always count.
    fn is_needed(&self, Changes { effort, deletes }: Changes) -> bool {
        let Tally { changes, examined, removed } = self.last;
        let (passed, kept) = (effort as u128, examined.saturating_sub(removed) as u128);
        let garbage = (passed * removed as u128).checked_div(changes.effort as u128).unwrap_or(passed);
        let garbage = if self.is_being_compacted() { 0 } else { garbage.min(passed) } + deletes as u128;
        effort + deletes > 0 && (garbage * GARBAGE_PART as u128 >= kept + garbage || passed >= kept)
    }

    /// Returns whether a sweep that is not needed may begin. After one that found little, it takes a delete or a whole
    /// retention time. Beside compactions, it takes a delete.
    fn has_paused(&self, now: Time, retention: Duration) -> bool {
        if self.is_being_compacted() && self.passed.deletes == 0 {
            return false;
        }
        let Some((ended, pause)) = self.ended else { return true };
        let is_promising =
            self.last.removed >= self.last.examined / WORTHWHILE_PART || self.passed.deletes > 0;
        now.since(ended) >= if is_promising { pause } else { pause.max(retention) }
    }

    pub(super) fn is_running(&self) -> bool {
        self.running.is_some()
    }

    /// Returns where the running sweep goes on.
    pub(super) fn next_step(&self) -> Option<Vec<u8>> {
        self.running.as_ref().map(|sweep| sweep.from.clone())
    }

    /// Begins a sweep at `from` if one is due. While space `is_short`, it always is.
    pub(super) fn begin(
        &mut self,
        now: Time,
        threshold: Timestamp,
        from: &[u8],
        retention: Duration,
        is_short: bool,
    ) {
        self.pass(threshold);
        let is_needed = self.is_needed(self.passed);
        if threshold > self.done && (is_needed || is_short || self.has_paused(now, retention)) {
            let tally = Tally { changes: std::mem::take(&mut self.passed), ..Tally::default() };
            self.running = Some(Running { from: from.to_vec(), threshold, begun: now, is_needed, tally });
        }
    }

    /// Notes a step of the running sweep. Returns whether there are more.
    pub(super) fn stepped(&mut self, now: Time, step: &mut Sweep) -> bool {
        let Some(mut sweep) = self.running.take() else { return false };
        sweep.tally.examined += step.effort;
        sweep.tally.removed += step.removed;
        match step.next.take() {
            Some(from) => self.running = Some(Running { from, ..sweep }),
            None => {
                (self.last, self.done) = (sweep.tally, sweep.threshold);
                self.ended = Some((now, PAUSE.after(now.since(sweep.begun))));
            }
        }
        self.running.is_some()
    }
}

#[cfg(test)]
mod tests {
    use storage::engine::Batch;

    use super::*;

    const RETENTION: Duration = Duration::from_secs(600);
    const VERSIONS: usize = 10_000;

    fn at(seconds: u64) -> Time {
        Time::ZERO + Duration::from_secs(seconds)
    }

    /// Returns the state after 1,000 changes, and a sweep of one second that removed this many versions.
    fn swept(removed: usize) -> Sweeping {
        let mut sweeping = Sweeping::default();
        sweeping.applied(at(0), Timestamp(1), Changes { effort: 1_000, deletes: 0 }, RETENTION);
        assert_eq!(sweeping.priority(Timestamp(1)), Some(SweepPriority::Garbage));
        sweeping.begin(at(0), Timestamp(1), b"", RETENTION, false);
        let effort = VERSIONS + removed;
        let mut step = Sweep { batch: Batch::default(), sizes: Vec::new(), next: None, effort, removed };
        assert!(!sweeping.stepped(at(1), &mut step));
        assert_eq!(sweeping.priority(Timestamp(1)), None);
        sweeping
    }

    /// Returns how many changes it takes until a sweep is needed.
    fn changes_until_needed(mut sweeping: Sweeping) -> usize {
        let is_leisurely = |timestamp: &u64| {
            sweeping.applied(at(1), Timestamp(*timestamp), Changes { effort: 1, deletes: 0 }, RETENTION);
            sweeping.priority(Timestamp(*timestamp)) == Some(SweepPriority::Leisurely)
        };
        (2..).take_while(is_leisurely).count() + 1
    }

    #[test]
    fn overwrites_need_a_sweep_sooner_than_new_keys() {
        assert_eq!(changes_until_needed(swept(1_000)), VERSIONS / 4);
        assert_eq!(changes_until_needed(swept(0)), VERSIONS);
    }

    #[test]
    fn changes_only_count_once_the_threshold_has_passed_them() {
        let mut sweeping = swept(1_000);
        sweeping.applied(at(1), Timestamp(9), Changes { effort: VERSIONS, deletes: 0 }, RETENTION);
        assert_eq!(sweeping.priority(Timestamp(8)), Some(SweepPriority::Leisurely));
        assert_eq!(sweeping.priority(Timestamp(9)), Some(SweepPriority::Garbage));
    }

    #[test]
    fn a_sweep_that_found_nothing_is_not_repeated_soon_without_a_delete() {
        let pause =
            |sweeping: &Sweeping| (0..).find(|seconds| sweeping.has_paused(at(1 + seconds), RETENTION));
        assert_eq!(pause(&swept(1_000)), Some(10));
        let mut sweeping = swept(0);
        assert_eq!(pause(&sweeping), Some(600));
        sweeping.applied(at(1), Timestamp(2), Changes { effort: 1, deletes: 1 }, RETENTION);
        sweeping.begin(at(1), Timestamp(2), b"", RETENTION, false);
        assert_eq!(pause(&sweeping), Some(10));
    }

    #[test]
    fn a_sweep_below_the_changes_does_not_use_them_up() {
        let mut sweeping = swept(0);
        sweeping.applied(at(1), Timestamp(9), Changes { effort: VERSIONS, deletes: VERSIONS }, RETENTION);
        assert_eq!(sweeping.priority(Timestamp(9)), Some(SweepPriority::Garbage));
        sweeping.begin(at(2), Timestamp(5), b"", RETENTION, false);
        assert!(!sweeping.is_running());
        sweeping.begin(at(3), Timestamp(9), b"", RETENTION, false);
        assert!(sweeping.is_running());
    }

    #[test]
    fn a_hold_does_not_make_the_periods_grow() {
        let mut sweeping = Sweeping::default();
        for second in 0..10_000 {
            sweeping.applied(at(second), Timestamp(second), Changes { effort: 1, deletes: 0 }, RETENTION);
        }
        assert_eq!(sweeping.young.len(), 2 * PERIODS as usize);
        sweeping.begin(at(10_000), Timestamp::MAX, b"", RETENTION, false);
        assert_eq!(sweeping.running.unwrap().tally.changes.effort, 10_000);
    }

    /// Returns the state after a sweep, and these changes, of which a compaction has dropped 1,000. More are on their way.
    fn compacted(effort: usize, deletes: usize) -> Sweeping {
        let mut sweeping = swept(1_000);
        sweeping.applied(at(1), Timestamp(2), Changes { effort, deletes }, RETENTION);
        sweeping.applied(at(99), Timestamp(9), Changes { effort: 1, deletes: 0 }, RETENTION);
        sweeping.dropped(at(100), Timestamp(2), 1_000);
        sweeping
    }

    #[test]
    fn beside_compactions_a_sweep_takes_many_deletes_or_as_much_garbage_as_data() {
        let is_needed = |effort, deletes| {
            compacted(effort, deletes).priority(Timestamp(2)) == Some(SweepPriority::Garbage)
        };
        assert_eq!([999, 1_000].map(|more| is_needed(VERSIONS + more, 0)), [false, true]);
        assert_eq!([2_499, 2_500].map(|deletes| is_needed(2_500, deletes)), [false, true]);
    }

    #[test]
    fn beside_compactions_only_deletes_are_swept_at_leisure() {
        assert_eq!(
            [0, 1].map(|deletes| compacted(1_000, deletes).has_paused(at(100), RETENTION)),
            [false, true]
        );
    }

    #[test]
    fn sweeps_take_over_when_the_compactions_or_the_writes_end() {
        let has_paused = |seconds, threshold| {
            let mut sweeping = compacted(1_000, 0);
            sweeping.dropped(at(seconds), Timestamp(2), 0);
            sweeping.pass(Timestamp(threshold));
            sweeping.has_paused(at(seconds), RETENTION)
        };
        assert_eq!([has_paused(400, 2), has_paused(401, 2), has_paused(101, 9)], [false, true, true]);
    }
}
