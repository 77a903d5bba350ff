//! How active a range is, and when its periodic maintenance is due.

use raft::Time;

use crate::replica::Settings;

/// How many quiescent ranges of a node are maintained in each interval.
const MAINTAINED: usize = 100;
/// A range is busy for this many intervals of maintenance after a write.
const BUSY: u32 = 60;

/// The activity of a replica.
#[derive(Debug)]
pub(in crate::replica) struct Quiescence {
    is_quiescent: bool,
    /// When the range last had something to do.
    active_at: Time,
    /// When a write was last applied.
    written_at: Option<Time>,
    maintenance_due: Time,
}

impl Quiescence {
    pub(in crate::replica) fn new(is_quiescent: bool, now: Time, settings: &Settings) -> Self {
        Self {
            is_quiescent,
            active_at: now,
            written_at: None,
            maintenance_due: now + settings.maintenance_interval,
        }
    }

    /// Returns whether the core gets no ticks, because the range is idle.
    pub(in crate::replica) fn is_quiescent(&self) -> bool {
        self.is_quiescent
    }

    pub(super) fn quiesce(&mut self) {
        self.is_quiescent = true;
    }

    /// Notes that there is something to do. Returns whether the range was quiescent.
    pub(in crate::replica) fn wake(&mut self, now: Time, settings: &Settings) -> bool {
        self.active_at = now;
        if self.is_quiescent {
            self.maintenance_due = self.maintenance_due.min(now + settings.maintenance_interval);
        }
        std::mem::take(&mut self.is_quiescent)
    }

    /// Notes that a write was applied.
    pub(in crate::replica) fn wrote(&mut self, now: Time) {
        self.written_at = Some(now);
    }

    /// Returns whether the range has had nothing to do for an election timeout.
    pub(super) fn is_idle(&self, now: Time, settings: &Settings) -> bool {
        now.since(self.active_at) >= settings.raft.election_timeout
    }

    /// Returns whether the range has had writes lately.
    pub(in crate::replica) fn is_busy(&self, now: Time, settings: &Settings) -> bool {
        self.written_at.is_some_and(|at| now.since(at) < BUSY * settings.maintenance_interval)
    }

    pub(in crate::replica) fn maintenance_due(&self) -> Time {
        self.maintenance_due
    }

    /// Schedules the next maintenance. The total work for quiescent ranges does not depend on how many `ranges` the
    /// node has.
    pub(in crate::replica) fn schedule_maintenance(&mut self, now: Time, ranges: usize, settings: &Settings) {
        let turns = if self.is_quiescent { ranges.div_ceil(MAINTAINED).max(1) } else { 1 };
        self.maintenance_due =
            now + settings.maintenance_interval.saturating_mul(u32::try_from(turns).unwrap_or(u32::MAX));
    }
}
