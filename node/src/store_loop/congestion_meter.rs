//! Measures how far the compactions and flushes of the data engine are behind.

use std::time::Duration;

use super::Databases;
use super::handle::engine_among;
use storage_rocks::Gauge;

/// The interval between two readings. A flush takes at least as long.
const PERIOD: Duration = Duration::from_millis(10);
/// Writes are held back for flushes for at most this many election timeouts in a row.
const LONGEST_HOLD: u32 = 5;
/// If the memtables have more bytes than this, that time grows with them.
const HOLD_BYTES: u64 = 300 << 20;

/// What the store needs to know in order to throttle writers.
pub(super) struct Reading {
    pub(super) congestion_percent: u32,
    pub(super) are_flushes_behind: bool,
}

/// The engine, and when it was last asked.
pub(super) struct CongestionMeter {
    engine: Option<Gauge>,
    read_at: Duration,
    /// While the flushes are behind: until when writes wait for them.
    held_until: Option<Duration>,
    longest_hold: Duration,
}

impl CongestionMeter {
    pub(super) fn new(databases: &Databases, election_timeout: Duration) -> Self {
        let (engine, longest_hold) = (engine_among(databases).cloned(), election_timeout * LONGEST_HOLD);
        Self { engine, read_at: Duration::ZERO, held_until: None, longest_hold }
    }

    /// Returns a reading, if one is due.
    pub(super) fn read(&mut self, now: Duration) -> Option<Reading> {
        let engine = self.engine.as_ref().filter(|_| now >= self.read_at + PERIOD)?;
        let congestion_percent = engine.congestion_percent();
        let behind_bytes = engine.are_flushes_behind().then(|| engine.memtable_bytes());
        self.read_at = now;
        Some(Reading { congestion_percent, are_flushes_behind: self.holds_writes(now, behind_bytes) })
    }

    /// Returns whether writes should wait for the flushes. If those take too long, they may have failed. Only writes
    /// reveal that, so that the node steps down or exits. `behind_bytes` is the size of the memtables, if they are behind.
    fn holds_writes(&mut self, now: Duration, behind_bytes: Option<u64>) -> bool {
        let longest =
            |bytes: u64| self.longest_hold.mul_f64(bytes.max(HOLD_BYTES) as f64 / HOLD_BYTES as f64);
        self.held_until = behind_bytes.map(|bytes| self.held_until.unwrap_or(now + longest(bytes)));
        self.held_until.is_some_and(|until| now < until)
    }

    /// Returns how soon the loop has to read again even if nothing arrives. RocksDB does not report the end of a flush.
    pub(super) fn timeout(&self) -> Option<Duration> {
        self.held_until.map(|_| PERIOD)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn writes_do_not_wait_for_flushes_that_seem_stuck() {
        let mut meter = CongestionMeter::new(&Databases::default(), Duration::from_secs(4));
        let readings = [(0, false), (5, true), (24, true), (25, true), (26, false), (27, true)];
        let held = readings.map(|(second, are_behind)| {
            meter.holds_writes(Duration::from_secs(second), are_behind.then_some(1))
        });
        assert_eq!(held, [false, true, true, false, false, true]);
    }

    #[test]
    fn larger_memtables_may_take_longer_to_flush() {
        let mut meter = CongestionMeter::new(&Databases::default(), Duration::from_secs(4));
        let held =
            [0, 39, 40].map(|second| meter.holds_writes(Duration::from_secs(second), Some(2 * HOLD_BYTES)));
        assert_eq!(held, [true, true, false]);
    }
}
