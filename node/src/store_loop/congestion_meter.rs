//! Measures how far the compactions and flushes of the data engine are behind.

use std::time::Duration;

use super::Databases;
use super::handle::engine_among;
use crate::rocks::Gauge;

/// The interval between two readings. A flush takes at least as long.
const PERIOD: Duration = Duration::from_millis(10);
/// Writes are held back for flushes for at most this many election timeouts in a row.
const LONGEST_HOLD: u32 = 5;

/// What the store needs to know in order to throttle writers.
pub(super) struct Reading {
    pub(super) congestion_percent: u32,
    pub(super) are_flushes_behind: bool,
}

/// The engine, and when it was last asked.
pub(super) struct CongestionMeter {
    engine: Option<Gauge>,
    read_at: Duration,
    /// Since when the flushes have been behind, if they are.
    behind_since: Option<Duration>,
    longest_hold: Duration,
}

impl CongestionMeter {
    pub(super) fn new(databases: &Databases, election_timeout: Duration) -> Self {
        let (engine, longest_hold) = (engine_among(databases).cloned(), election_timeout * LONGEST_HOLD);
        Self { engine, read_at: Duration::ZERO, behind_since: None, longest_hold }
    }

    /// Returns a reading, if one is due.
    pub(super) fn read(&mut self, now: Duration) -> Option<Reading> {
        let engine = self.engine.as_ref().filter(|_| now >= self.read_at + PERIOD)?;
        let (congestion_percent, are_behind) = (engine.congestion_percent(), engine.are_flushes_behind());
        self.read_at = now;
        Some(Reading { congestion_percent, are_flushes_behind: self.holds_writes(now, are_behind) })
    }

    /// Returns whether writes should wait for the flushes. If those take too long, they may have failed. Only writes
    /// reveal that, so that the node steps down or exits.
    fn holds_writes(&mut self, now: Duration, are_flushes_behind: bool) -> bool {
        self.behind_since = are_flushes_behind.then(|| self.behind_since.unwrap_or(now));
        self.behind_since.is_some_and(|since| now < since + self.longest_hold)
    }

    /// Returns how soon the loop has to read again even if nothing arrives. RocksDB does not report the end of a flush.
    pub(super) fn patience(&self) -> Option<Duration> {
        self.behind_since.map(|_| PERIOD)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn writes_do_not_wait_for_flushes_that_seem_stuck() {
        let mut meter = CongestionMeter::new(&Databases::default(), Duration::from_secs(4));
        let readings = [(0, false), (5, true), (24, true), (25, true), (26, false), (27, true)];
        let held =
            readings.map(|(second, are_behind)| meter.holds_writes(Duration::from_secs(second), are_behind));
        assert_eq!(held, [false, true, true, false, false, true]);
    }
}
