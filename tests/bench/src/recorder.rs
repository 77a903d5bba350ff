//! Records the results of operations.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use hdrhistogram::Histogram;

use crate::link::Failure;
use crate::workload::{Answer, Operation};

/// Returns an empty histogram for latencies in microseconds, with three significant digits. Latencies above about
/// two minutes are capped.
#[must_use]
pub fn latencies() -> Histogram<u64> {
    Histogram::new_with_bounds(1, 120_000_000, 3)
        .unwrap_or_else(|_| unreachable!("constant bounds are valid"))
}

/// Records the operations that end between [`Recorder::open`] and [`Recorder::close`].
#[derive(Debug)]
pub struct Recorder {
    open: bool,
    /// Latencies of successful operations, including writes whose condition did not hold.
    pub latencies: Histogram<u64>,
    /// Failed operations by kind.
    pub failures: BTreeMap<Failure, u64>,
    /// Writes whose condition did not hold.
    pub conditions_failed: u64,
    /// Reads that found fewer rows than exist.
    pub missing: u64,
    last_write: Instant,
    longest_gap: Duration,
}

impl Default for Recorder {
    fn default() -> Self {
        Recorder {
            open: false,
            latencies: latencies(),
            failures: BTreeMap::new(),
            conditions_failed: 0,
            missing: 0,
            last_write: Instant::now(),
            longest_gap: Duration::ZERO,
        }
    }
}

impl Recorder {
    /// Starts recording.
    pub fn open(&mut self, now: Instant) {
        self.open = true;
        self.last_write = now;
    }

    /// Stops recording.
    pub fn close(&mut self, now: Instant) {
        self.wrote(now);
        self.open = false;
    }

    /// Returns the longest time without a successful write, including the time before the first and after the last one.
    #[must_use]
    pub fn longest_gap(&self) -> Duration {
        self.longest_gap
    }

    /// Records an operation that was scheduled to start at `intended` and ended at `now`.
    pub fn record(
        &mut self,
        expected: Expected,
        answer: Result<Answer, Failure>,
        intended: Instant,
        now: Instant,
    ) {
        if !self.open {
            return;
        }
        match answer {
            Ok(answer) => {
                let micros = now.saturating_duration_since(intended).as_micros();
                self.latencies.saturating_record(u64::try_from(micros).unwrap_or(u64::MAX).max(1));
                match answer {
                    Answer::Written(_) => self.wrote(now),
                    Answer::Other(_) | Answer::Conflict => self.conditions_failed += 1,
                    Answer::Rows(rows) if rows < expected.0 => self.missing += 1,
                    Answer::Rows(_) | Answer::Balance(_) | Answer::Alive(_) => {}
                }
            }
            Err(kind) => *self.failures.entry(kind).or_default() += 1,
        }
    }

    fn wrote(&mut self, now: Instant) {
        self.longest_gap = self.longest_gap.max(now.saturating_duration_since(self.last_write));
        self.last_write = now;
    }
}

/// The minimum number of rows that a read has to find.
#[derive(Clone, Copy, Debug)]
pub struct Expected(usize);

impl Expected {
    /// Returns the expectation for an operation on a key space in which every key exists.
    #[must_use]
    pub fn of(operation: &Operation) -> Self {
        Expected(match operation {
            Operation::Get(_) | Operation::GetTimestamp(_) | Operation::Balance(..) => 1,
            Operation::Scan(_, limit) => *limit as usize,
            Operation::Put(..)
            | Operation::PutMany(_)
            | Operation::Cas(..)
            | Operation::Commit(_)
            | Operation::KeepAlive(..) => 0,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ANY: Expected = Expected(0);

    #[test]
    fn only_operations_that_end_while_open_are_recorded() {
        let start = Instant::now();
        let mut recorder = Recorder::default();
        let at = |millis| start + Duration::from_millis(millis);
        recorder.record(ANY, Ok(Answer::Written(1)), start, at(1));
        recorder.open(at(10));
        recorder.record(ANY, Ok(Answer::Written(2)), at(9), at(14));
        recorder.record(ANY, Ok(Answer::Other(2)), at(9), at(15));
        recorder.record(ANY, Err("busy"), at(9), at(16));
        recorder.record(Expected(1), Ok(Answer::Rows(0)), at(9), at(16));
        recorder.close(at(20));
        recorder.record(ANY, Ok(Answer::Written(3)), at(9), at(30));
        assert_eq!(recorder.latencies.len(), 3);
        assert_eq!(recorder.latencies.min(), 5000);
        assert_eq!((recorder.conditions_failed, recorder.missing, recorder.failures["busy"]), (1, 1, 1));
    }

    #[test]
    fn longest_gap_ignores_failures_and_includes_both_ends() {
        let start = Instant::now();
        let at = |millis| start + Duration::from_millis(millis);
        let mut recorder = Recorder::default();
        recorder.open(start);
        recorder.record(ANY, Ok(Answer::Written(1)), start, at(100));
        recorder.record(ANY, Err("unavailable"), start, at(900));
        recorder.record(ANY, Ok(Answer::Rows(1)), start, at(1000));
        recorder.record(ANY, Ok(Answer::Written(2)), start, at(1300));
        recorder.close(at(1400));
        assert_eq!(recorder.longest_gap(), Duration::from_millis(1200));
        recorder.open(at(2000));
        recorder.close(at(5000));
        assert_eq!(recorder.longest_gap(), Duration::from_secs(3));
    }

    #[test]
    fn percentiles_match_the_recorded_latencies() {
        let mut latencies = latencies();
        for micros in 1..=1000 {
            latencies.saturating_record(micros * 100);
        }
        let close = |quantile, expected: f64| {
            (latencies.value_at_quantile(quantile) as f64 / expected - 1.0).abs() < 0.002
        };
        assert!(close(0.5, 50_000.0) && close(0.99, 99_000.0) && close(0.999, 99_900.0));
    }
}
