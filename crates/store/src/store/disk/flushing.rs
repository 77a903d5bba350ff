//! Decides when to flush the data engine. The log can only be compacted, and garbage only be collected, up to what is
//! flushed.

use std::time::Duration;

use raft::Time;

use crate::range::gc::LEAST_RETENTION;
use crate::replica::Settings;

/// Anything that was applied is flushed within one part in so many of the retention time. Garbage stays that much longer,
/// because it is only removed below the flushed threshold.
const RETENTION_PART: u32 = 8;

/// What has been applied since the last flush began.
#[derive(Debug)]
pub(super) struct Flushing {
    entries: usize,
    bytes: usize,
    /// When the last flush began.
    begun: Time,
    under_way: bool,
    is_urgent: bool,
}

impl Flushing {
    pub(super) fn new(now: Time) -> Self {
        Self { entries: 0, bytes: 0, begun: now, under_way: false, is_urgent: false }
    }

    pub(super) fn applied(&mut self, entries: usize, bytes: usize) {
        self.entries += entries;
        self.bytes += bytes;
    }

    /// Makes the next flush begin as soon as possible.
    pub(super) fn hurry(&mut self) {
        self.is_urgent = true;
    }

    /// Returns whether a flush should begin: either because enough was applied, or because anything was applied and
    /// the last flush is long ago. The latter lets deletions free space even when nothing else is written.
    /// `is_short` means that the disk is short of space.
    pub(super) fn is_due(&mut self, now: Time, settings: &Settings, is_short: bool) -> bool {
        let much = self.bytes >= settings.flush_bytes || self.entries >= settings.flush_entries;
        let late = self.bytes > 0 && now.since(self.begun) >= longest(settings, is_short);
        if self.under_way || !much && !late && !self.is_urgent {
            return false;
        }
        *self = Self { under_way: true, ..Self::new(now) };
        true
    }

    pub(super) fn done(&mut self) {
        self.under_way = false;
    }
}

fn longest(settings: &Settings, is_short: bool) -> Duration {
    let retention = if is_short { LEAST_RETENTION } else { settings.retention.max(LEAST_RETENTION) };
    retention / RETENTION_PART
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
        assert!(!flushing.is_due(at(1), &settings, false));
        flushing.applied(0, 1);
        assert!(flushing.is_due(at(1), &settings, false));
        flushing.applied(10, 0);
        assert!(!flushing.is_due(at(1), &settings, false), "a flush is still running");
        flushing.done();
        assert!(flushing.is_due(at(1), &settings, false));
    }

    #[test]
    fn small_backlogs_are_flushed_after_a_part_of_the_retention_time() {
        let settings = Settings::default();
        let mut flushing = Flushing::new(at(1_000));
        assert!(!flushing.is_due(at(9_000), &settings, true), "an idle node writes nothing");
        flushing.applied(1, 1);
        assert!(flushing.is_due(at(1_075), &settings, false));
        flushing.done();
        flushing.applied(1, 1);
        assert!(!flushing.is_due(at(1_149), &settings, false));
        assert!(flushing.is_due(at(1_083), &settings, true), "space is short");
    }
}
