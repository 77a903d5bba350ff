//! Measures what clients do, which decides how fast data are copied to members that lack them.

use std::time::Duration;

use store::snapshot::pace::Load;

use super::counters::Counters;

/// The interval between two readings, in nanoseconds.
const PERIOD: u64 = 100_000_000;

/// The counters at the last reading.
pub(super) struct LoadMeter {
    read_at: u64,
    requests: u64,
    log_writes: u64,
    log_nanos: u64,
    log_bytes: u64,
}

impl LoadMeter {
    pub(super) fn new(counters: &Counters) -> Self {
        Self::at(0, counters)
    }

    fn at(now: u64, counters: &Counters) -> Self {
        let (requests, log_writes) = (counters.requests.get(), counters.log_syncs.get());
        let (log_nanos, log_bytes) = (counters.log_sync_times.nanos(), counters.log_bytes.get());
        Self { read_at: now, requests, log_writes, log_nanos, log_bytes }
    }

    /// Returns what clients have done since the last reading, if it is time for another. `now` is in nanoseconds.
    pub(super) fn read(&mut self, now: u64, counters: &Counters) -> Option<Load> {
        if now.saturating_sub(self.read_at) < PERIOD {
            return None;
        }
        let before = std::mem::replace(self, Self::at(now, counters));
        // Without requests, the log is only written for followers and timers, and nobody waits for that.
        if self.requests == before.requests {
            return Some(Load::Idle);
        }
        let (writes, nanos) = (self.log_writes - before.log_writes, self.log_nanos - before.log_nanos);
        let average = nanos.checked_div(writes).map(Duration::from_nanos);
        let period = Duration::from_nanos(now - before.read_at);
        let bytes_per_second = ((self.log_bytes - before.log_bytes) as f64 / period.as_secs_f64()) as u64;
        Some(average.map_or(Load::Reads, |took| Load::Writes { took, bytes_per_second }))
    }
}
