//! The rate at which data are copied to members that lack them. Clients wait for writes of the log, so the rate falls
//! when these take longer than usual: the copies then use too much of the disk or the processors.

use std::time::Duration;

/// The highest rate at which transfers begin if there are clients, in bytes per second. How much they notice is only
/// known afterwards.
const FIRST: u64 = 32 << 20;
/// The lowest rate, so that every transfer makes progress.
const LOWEST: u64 = 8 << 20;
/// While there are clients, copies that nobody waits for get at most `1 / OPTIONAL_PART` of the rate.
const OPTIONAL_PART: u64 = 4;
/// But they may be this many times as fast as clients write. Otherwise a node could fill up faster than its ranges leave.
const PER_WRITTEN_BYTE: u64 = 2;
/// The highest rate, which is no limit in practice.
const HIGHEST: u64 = 4 << 30;
/// The log is slow if its writes take this many times as long as usual.
const SLOW: u32 = 2;
/// Differences below this are noise.
const NOISE: Duration = Duration::from_micros(500);
/// The usual duration grows by `1 / DRIFT` in each period, so that a single fast period does not count forever.
const DRIFT: u32 = 1_000;

/// After this many periods without clients, there is hardly a limit.
const QUIET: u32 = 3;

/// What clients did in the last period.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Load {
    /// Nothing.
    Idle,
    /// They sent requests, but the log was not written.
    Reads,
    /// The log was written.
    Writes {
        /// The average duration of a write.
        took: Duration,
        /// How fast the log grew.
        bytes_per_second: u64,
    },
}

/// How much a copy may cost the clients.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Urgency {
    /// The range has all its copies, and only moves to a better place.
    Optional,
    /// The range lacks this copy, or a node is being emptied.
    Needed,
    /// The log has outgrown the last transfer, so this one must be faster.
    Overdue,
}

/// The rate of transfers, adapted to the writes of the log.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Pace {
    rate: u64,
    /// How long a write of the log usually takes.
    usual: Option<Duration>,
    /// The number of periods since clients did something.
    quiet: u32,
    /// How fast clients wrote in the last period, in bytes per second.
    written: u64,
    /// The highest rate that is allowed, whatever clients do.
    limit: u64,
}

impl Pace {
    /// Begins with the default rate, or with `limit` if that is lower.
    pub(crate) fn new(limit: Option<u64>) -> Self {
        Self { rate: FIRST, usual: None, quiet: 0, written: 0, limit: limit.unwrap_or(u64::MAX) }
    }

    /// Returns the rate in bytes per second.
    pub(crate) fn rate(&self) -> u64 {
        self.rate.min(self.limit)
    }

    /// Returns the rate for copies that clients must not slow down.
    pub(crate) fn overdue_rate(&self) -> u64 {
        HIGHEST.min(self.limit)
    }

    /// Returns the rate for copies that nobody waits for. While there are clients, it stays below `gentle` unless they write
    /// more than that. The log alone is no guide here: clients notice bursts that hardly change its average.
    pub(crate) fn optional_rate(&self, gentle: u64) -> u64 {
        if self.quiet >= QUIET {
            return self.rate();
        }
        let keeping_up = self.written.saturating_mul(PER_WRITTEN_BYTE);
        (self.rate / OPTIONAL_PART).min(gentle).max(keeping_up).min(self.rate())
    }

    /// Adapts the rate to what clients did in the last period. `is_used` says whether there were transfers.
    pub(crate) fn adapt(&mut self, load: Load, is_used: bool) {
        self.quiet = if load == Load::Idle { self.quiet.saturating_add(1) } else { 0 };
        self.written = 0;
        let is_slow = match load {
            Load::Idle if self.quiet < QUIET => return,
            Load::Idle => {
                self.rate = (self.rate * 2).min(HIGHEST);
                return;
            }
            Load::Reads => false,
            Load::Writes { took, bytes_per_second } => {
                self.written = bytes_per_second;
                let usual = self.usual.map_or(took, |usual| (usual + usual / DRIFT).min(took));
                self.usual = Some(usual);
                took > usual * SLOW + NOISE
            }
        };
        let rate = if is_slow { self.rate / 4 * 3 } else { self.rate + self.rate / 10 };
        // A low rate outlasts a pause, or each of many small ranges would be copied at the first rate.
        self.rate = rate.clamp(LOWEST, if is_used { HIGHEST } else { FIRST });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const GENTLE: u64 = 4 << 20;

    fn millis(millis: u64) -> Load {
        Load::Writes { took: Duration::from_millis(millis), bytes_per_second: 1_000 }
    }

    #[test]
    fn optional_copies_are_gentle_only_while_there_are_clients() {
        let mut pace = Pace::new(None);
        for load in [millis(2), Load::Reads] {
            (0..100).for_each(|_| pace.adapt(load, true));
            assert_eq!((pace.rate(), pace.optional_rate(GENTLE)), (HIGHEST, GENTLE));
        }
        (0..QUIET).for_each(|_| pace.adapt(Load::Idle, true));
        assert_eq!(pace.optional_rate(GENTLE), HIGHEST);
    }

    #[test]
    fn optional_copies_outrun_the_writes_of_clients_within_the_limit() {
        let writes = Load::Writes { took: Duration::from_millis(2), bytes_per_second: 10 << 20 };
        for (limit, expected) in [(None, 20 << 20), (Some(7), 7)] {
            let mut pace = Pace::new(limit);
            pace.adapt(writes, true);
            assert_eq!(pace.optional_rate(GENTLE), expected);
        }
    }

    #[test]
    fn without_clients_there_is_soon_no_limit() {
        let mut pace = Pace::new(None);
        (0..10).for_each(|_| pace.adapt(Load::Idle, false));
        assert_eq!(pace.rate(), HIGHEST);
        let limited = Pace { limit: 7, ..pace };
        assert_eq!(limited.rate(), 7);
    }

    #[test]
    fn a_log_that_takes_longer_than_a_period_is_not_idle() {
        let mut pace = Pace::new(None);
        pace.adapt(millis(2), true);
        for _ in 0..100 {
            pace.adapt(Load::Idle, true);
            pace.adapt(Load::Idle, true);
            pace.adapt(millis(300), true);
        }
        assert_eq!(pace.rate(), LOWEST);
    }

    #[test]
    fn slow_writes_of_the_log_slow_snapshots_down() {
        let mut pace = Pace::new(None);
        for _ in 0..10 {
            pace.adapt(millis(2), true);
        }
        assert!(pace.rate() > 2 * FIRST);
        pace.adapt(millis(4), true);
        let fast = pace.rate();
        for _ in 0..4 {
            pace.adapt(millis(5), true);
        }
        assert!(pace.rate() < fast / 2, "{} after {fast}", pace.rate());
        for _ in 0..100 {
            pace.adapt(millis(50), true);
        }
        assert_eq!((pace.rate(), pace.optional_rate(GENTLE)), (LOWEST, 2 << 20));
        for _ in 0..10 {
            pace.adapt(millis(2), true);
        }
        assert!(pace.rate() > 2 * LOWEST);
    }

    #[test]
    fn a_pause_between_two_ranges_does_not_reset_the_rate() {
        let mut pace = Pace::new(None);
        pace.adapt(millis(2), false);
        (0..20).for_each(|_| pace.adapt(millis(50), true));
        pace.adapt(millis(2), false);
        assert_eq!(pace.rate(), LOWEST + LOWEST / 10);
        (0..40).for_each(|_| pace.adapt(millis(2), false));
        assert_eq!(pace.rate(), FIRST);
    }

    #[test]
    fn a_slower_disk_becomes_usual() {
        let mut pace = Pace::new(None);
        pace.adapt(millis(2), true);
        for _ in 0..2_000 {
            pace.adapt(millis(8), true);
        }
        assert!(pace.rate() > FIRST, "{}", pace.rate());
    }

    #[test]
    fn transfers_begin_slowly_if_there_are_clients() {
        let mut pace = Pace::new(None);
        (0..10).for_each(|_| pace.adapt(Load::Idle, false));
        pace.adapt(millis(2), false);
        assert_eq!(pace.rate(), FIRST);
    }
}
