//! Counters of a node's threads, for metrics.

use std::array;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// A number that several threads update or read.
#[derive(Debug, Default)]
pub struct Counter(AtomicU64);

impl Counter {
    /// Returns the value.
    #[must_use]
    pub fn get(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }

    pub(super) fn add(&self, count: usize) {
        self.0.fetch_add(count as u64, Ordering::Relaxed);
    }

    pub(super) fn add_nanos(&self, nanos: u64) {
        self.0.fetch_add(nanos, Ordering::Relaxed);
    }

    pub(super) fn set(&self, value: usize) {
        self.0.store(value as u64, Ordering::Relaxed);
    }
}

/// A histogram of durations. Each bucket is twice as wide as the one before it.
#[derive(Debug, Default)]
pub struct Times {
    classes: [Counter; CLASSES],
    nanos: Counter,
}

const CLASSES: usize = 19;
/// The first bucket ends at 2^16 ns, or 65 us, the last but one at 8.6 s, and the last one is unbounded.
const FIRST_BITS: u32 = 16;

impl Times {
    /// Adds a duration.
    pub fn add(&self, time: Duration) {
        let nanos = u64::try_from(time.as_nanos()).unwrap_or(u64::MAX);
        let bits = (u64::BITS - nanos.saturating_sub(1).leading_zeros()).saturating_sub(FIRST_BITS);
        self.classes[(bits as usize).min(CLASSES - 1)].add(1);
        self.nanos.add_nanos(nanos);
    }

    /// Returns the upper bound of each bucket in seconds, and the number of durations in it.
    #[must_use]
    pub fn classes(&self) -> [(f64, u64); CLASSES] {
        array::from_fn(|class| {
            let end = if class + 1 == CLASSES {
                f64::INFINITY
            } else {
                (1_u64 << (FIRST_BITS as usize + class)) as f64 / 1e9
            };
            (end, self.classes[class].get())
        })
    }

    /// Returns the sum of all durations, in nanoseconds.
    #[must_use]
    pub fn nanos(&self) -> u64 {
        self.nanos.get()
    }
}

/// All counters. Those that are marked as a gauge also decrease.
#[derive(Debug, Default)]
pub struct Counters {
    /// Iterations of the store loop.
    pub turns: Counter,
    /// Steps that several threads shared.
    pub shared_steps: Counter,
    /// Client requests that the store received.
    pub requests: Counter,
    /// Client requests that were refused because too many were waiting.
    pub refused_requests: Counter,
    /// Keys and scans that were read ahead of the store loop.
    pub prefetches: Counter,
    /// Envelopes that the store received from peers.
    pub envelopes_received: Counter,
    /// Envelopes that were handed to the transport.
    pub envelopes_sent: Counter,
    /// Log batches that the store created.
    pub log_batches: Counter,
    /// Synced writes to the log.
    pub log_syncs: Counter,
    /// The size of the entries in these writes.
    pub log_bytes: Counter,
    /// The durations of these writes.
    pub log_sync_times: Times,
    /// Flushes of the data engine.
    pub flushes: Counter,
    /// The time that they took, in nanoseconds.
    pub flush_nanos: Counter,
    /// Gauge: client requests that wait for the store.
    pub foreground_depth: Counter,
    /// Gauge: their size in bytes.
    pub foreground_bytes: Counter,
    /// Gauge: client writes in progress, from admission to the response.
    pub writes_under_way: Counter,
    /// Gauge: the current limit on client writes in progress.
    pub writes_limit: Counter,
    /// Gauge: envelopes and calls that wait for the store.
    pub system_depth: Counter,
    /// Gauge: their size in bytes.
    pub system_bytes: Counter,
    /// Gauge: snapshot calls that wait for the store.
    pub elastic_depth: Counter,
    /// Gauge: log batches that wait for the log writer.
    pub log_depth: Counter,
    /// Gauge: the size of the records in the segments of the log.
    pub log_segment_bytes: Counter,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_duration_is_in_the_first_bucket_that_can_hold_it() {
        let times = Times::default();
        let first = Duration::from_nanos(1 << 16);
        let one = Duration::from_nanos(1);
        for time in [Duration::ZERO, first, first + one, 2 * first, Duration::from_secs(9), Duration::MAX] {
            times.add(time);
        }
        let classes = times.classes();
        assert_eq!((classes[0], classes[1]), ((65_536e-9, 2), (131_072e-9, 2)));
        assert_eq!(classes[CLASSES - 1], (f64::INFINITY, 2));
        assert!(classes[CLASSES - 2].0 > 8.0 && classes.is_sorted());
    }
}
