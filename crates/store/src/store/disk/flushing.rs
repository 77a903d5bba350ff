//! Decides when to flush the data engine. The log can only be compacted, and garbage only be collected, up to what is
//! flushed.

use std::time::Duration;

use raft::Time;

use crate::range::gc::LEAST_RETENTION;
use crate::replica::Settings;

/// What was applied is usually flushed within one part in so many of the retention time. Garbage stays that much longer,
/// because it is only removed below the flushed threshold.
const RETENTION_PART: u32 = 8;
/// The approximate size of a removal in memory and in the next flush.
const REMOVAL_BYTES: usize = 64;
/// A flush counts as a sweep's if its removals take this many times the bytes of everything else.
const MOSTLY: usize = 8;
/// How long such a flush waits for the end of the sweep.
const SWEEP_PERIOD: Duration = Duration::from_secs(60);
/// A sweep counts as over when it has removed nothing for this long.
const SWEEP_SILENCE: Duration = Duration::from_secs(1);

/// What has been applied since the last flush began.
#[derive(Debug)]
pub(super) struct Flushing {
    entries: usize,
    bytes: usize,
    /// The size of the removals of sweeps, and when the last one was made.
    removal_bytes: usize,
    swept: Time,
    /// When the last flush began.
    begun: Time,
    under_way: bool,
    is_urgent: bool,
}

impl Flushing {
    pub(super) fn new(now: Time) -> Self {
        Self {
            entries: 0,
            bytes: 0,
            removal_bytes: 0,
            swept: now,
            begun: now,
            under_way: false,
            is_urgent: false,
        }
    }

    pub(super) fn applied(&mut self, entries: usize, bytes: usize) {
        self.entries += entries;
        self.bytes += bytes;
    }

    pub(super) fn swept(&mut self, now: Time, removals: usize) {
        if removals > 0 {
            self.removal_bytes += removals * REMOVAL_BYTES;
            self.swept = now;
        }
    }

    /// Returns when the last flush began.
    pub(super) fn begun(&self) -> Time {
        self.begun
    }

    /// Makes the next flush begin as soon as possible.
    pub(super) fn hurry(&mut self) {
        self.is_urgent = true;
    }

    /// Like [`Flushing::hurry`], but does nothing while a flush is running.
    pub(super) fn hurry_unless_under_way(&mut self) {
        self.is_urgent |= !self.under_way;
    }

    /// Returns whether a flush should begin: either because enough was applied, or because anything was applied and
    /// the last flush is long ago. The latter lets deletions free space even when nothing else is written.
    /// `scale` multiplies what counts as enough, and `is_short` means that the disk is short of space.
    pub(super) fn is_due(&mut self, now: Time, settings: &Settings, scale: f64, is_short: bool) -> bool {
        let bytes = self.bytes + self.removal_bytes;
        let reaches = |amount: usize, limit: usize| amount as f64 >= limit as f64 * scale;
        let much = reaches(bytes, settings.flush_bytes) || reaches(self.entries, settings.flush_entries);
        let late = bytes > 0 && now.since(self.begun) >= self.longest(now, settings, is_short);
        if self.under_way || !much && !late && !self.is_urgent {
            return false;
        }
        *self = Self { under_way: true, ..Self::new(now) };
        true
    }

    pub(super) fn done(&mut self) {
        self.under_way = false;
    }

    /// Returns the longest time between two flushes. RocksDB merges a table with some thousand removals in a row at once,
    /// and rewrites much of the next level. So with a short retention, a sweep is not flushed every few seconds.
    fn longest(&self, now: Time, settings: &Settings, is_short: bool) -> Duration {
        if is_short {
            return LEAST_RETENTION / RETENTION_PART;
        }
        let usual = settings.retention.max(LEAST_RETENTION) / RETENTION_PART;
        let is_sweeping = self.removal_bytes > MOSTLY * self.bytes && now.since(self.swept) < SWEEP_SILENCE;
        if is_sweeping { usual.max(SWEEP_PERIOD) } else { usual }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(seconds: u64) -> Time {
        Time::ZERO + Duration::from_secs(seconds)
    }

    #[test]
    fn a_large_backlog_starts_one_flush_at_a_time() {
        let settings = Settings { flush_bytes: 100, flush_entries: 10, ..Settings::default() };
        let mut flushing = Flushing::new(at(0));
        flushing.applied(9, 99);
        assert!(!flushing.is_due(at(1), &settings, 1.0, false));
        flushing.applied(0, 1);
        assert!(flushing.is_due(at(1), &settings, 1.0, false));
        flushing.applied(10, 0);
        assert!(!flushing.is_due(at(1), &settings, 1.0, false), "a flush is still running");
        flushing.done();
        assert!(flushing.is_due(at(1), &settings, 1.0, false));
    }

    #[test]
    fn a_full_memtable_is_flushed_once() {
        let (settings, mut flushing) = (Settings::default(), Flushing::new(at(0)));
        flushing.hurry_unless_under_way();
        assert!(flushing.is_due(at(1), &settings, 1.0, false));
        // The engine wants a flush until this one has begun.
        flushing.hurry_unless_under_way();
        flushing.done();
        assert!(!flushing.is_due(at(1), &settings, 1.0, false));
    }

    #[test]
    fn larger_memtables_are_flushed_less_often() {
        let settings = Settings { flush_bytes: 100, flush_entries: 10, ..Settings::default() };
        for (entries, bytes) in [(1, 0), (0, 1)] {
            let mut flushing = Flushing::new(at(0));
            flushing.applied(24, 249);
            assert!(!flushing.is_due(at(1), &settings, 2.5, false));
            flushing.applied(entries, bytes);
            assert!(flushing.is_due(at(1), &settings, 2.5, false));
        }
    }

    #[test]
    fn small_backlogs_are_flushed_after_a_part_of_the_retention_time() {
        let settings = Settings::default();
        let mut flushing = Flushing::new(at(1_000));
        assert!(!flushing.is_due(at(9_000), &settings, 1.0, true), "an idle node writes nothing");
        flushing.applied(1, 1);
        assert!(flushing.is_due(at(1_075), &settings, 1.0, false));
        flushing.done();
        flushing.applied(1, 1);
        assert!(!flushing.is_due(at(1_149), &settings, 1.0, false));
        assert!(flushing.is_due(at(1_083), &settings, 1.0, true), "space is short");
    }

    /// Returns after how many seconds a flush is due, if `(removals, applied bytes)` come in each of the first `seconds`.
    fn due_after(seconds: u64, (removals, bytes): (usize, usize), is_short: bool) -> Option<u64> {
        let settings = Settings { retention: Duration::from_secs(80), ..Settings::default() };
        let mut flushing = Flushing::new(at(0));
        (1..1_000).find(|second| {
            if *second <= seconds {
                flushing.swept(at(*second), removals);
                flushing.applied(0, bytes);
            }
            flushing.is_due(at(*second), &settings, 1.0, is_short)
        })
    }

    #[test]
    fn the_removals_of_a_sweep_are_flushed_together() {
        assert_eq!(due_after(3, (100, 0), false), Some(10), "a short sweep");
        assert_eq!(due_after(30, (100, 100), false), Some(31), "right after a longer one");
        assert_eq!(due_after(999, (100, 100), false), Some(60), "within a minute");
        assert_eq!(due_after(999, (32_768, 0), false), Some(20), "when the memtable is full");
        assert_eq!(due_after(999, (100, 6_400), false), Some(10), "writers go first");
        assert_eq!(due_after(999, (100, 0), true), Some(8), "space is short");
    }
}
