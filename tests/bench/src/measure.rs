//! The reported figures of a run.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::Serialize;

use crate::link::{BUSY, Protocol};
use crate::load::{NOT_SENT, Outcome};
use crate::process::Usage;

/// The figures of a run.
#[derive(Clone, Debug, Serialize)]
pub struct Measured {
    /// Protocol of the run.
    pub protocol: Protocol,
    /// Successful operations per second.
    pub operations_per_second: f64,
    /// Median latency.
    pub p50_micros: u64,
    /// 99th percentile of the latency.
    pub p99_micros: u64,
    /// 99.9th percentile of the latency.
    pub p999_micros: u64,
    /// Highest latency.
    pub max_micros: u64,
    /// Successful operations.
    pub operations: u64,
    /// Failed operations by kind.
    pub failures: BTreeMap<String, u64>,
    /// Writes whose condition did not hold.
    pub conditions_failed: u64,
    /// Reads that found fewer rows than exist.
    pub missing: u64,
    /// Longest time without a successful write. In a run without writes, this is the whole run.
    pub longest_gap_millis: u64,
    /// CPU time of the load generator per operation.
    pub client_cpu_micros: f64,
    /// CPU time of each server per operation, that of the leader first.
    pub server_cpu_micros: Vec<f64>,
    /// Bytes that all servers together wrote to storage per operation.
    pub written_bytes: f64,
    /// Resident memory of the largest server at the end.
    pub rss_bytes: u64,
    /// The part of `rss_bytes` that is not backed by files.
    pub rss_anon_bytes: u64,
}

impl Measured {
    /// Summarizes `outcome`. `leader` is the index of the leading server.
    #[must_use]
    pub fn of(protocol: Protocol, outcome: &Outcome, leader: usize) -> Self {
        let recorder = &outcome.recorder;
        let operations = recorder.latencies.len();
        let per_operation = |amount: u64| amount as f64 / operations.max(1) as f64;
        let (generator, servers) =
            outcome.usage.split_last().map_or((Usage::default(), &[][..]), |(last, rest)| (*last, rest));
        let mut server_cpu_micros: Vec<f64> =
            servers.iter().map(|usage| per_operation(usage.cpu_micros)).collect();
        if leader < server_cpu_micros.len() {
            server_cpu_micros[..=leader].rotate_right(1);
        }
        let largest = servers.iter().max_by_key(|usage| usage.rss_bytes).copied().unwrap_or_default();
        Measured {
            protocol,
            operations_per_second: outcome.rate(),
            p50_micros: recorder.latencies.value_at_quantile(0.5),
            p99_micros: recorder.latencies.value_at_quantile(0.99),
            p999_micros: recorder.latencies.value_at_quantile(0.999),
            max_micros: recorder.latencies.max(),
            operations,
            failures: recorder.failures.iter().map(|(kind, count)| ((*kind).to_owned(), *count)).collect(),
            conditions_failed: recorder.conditions_failed,
            missing: recorder.missing,
            longest_gap_millis: millis(recorder.longest_gap()),
            client_cpu_micros: per_operation(generator.cpu_micros),
            server_cpu_micros,
            written_bytes: per_operation(servers.iter().map(|usage| usage.written_bytes).sum()),
            rss_bytes: largest.rss_bytes,
            rss_anon_bytes: largest.rss_anon_bytes,
        }
    }

    /// Returns the number of errors: failed operations and incomplete reads.
    #[must_use]
    pub fn errors(&self) -> u64 {
        self.failures.values().sum::<u64>() + self.missing
    }

    /// Describes what happened to all operations that were due.
    #[must_use]
    pub fn breakdown(&self) -> String {
        let mut others = self.failures.clone();
        let mut take = |kind: &str| others.remove(kind).unwrap_or(0);
        let (not_sent, busy) = (take(NOT_SENT), take(BUSY));
        let sent = self.operations + busy + others.values().sum::<u64>();
        let mut line = format!(
            "{} offered, {sent} sent, {} answered in time, {busy} refused as busy",
            sent + not_sent,
            self.operations,
        );
        for (kind, count) in others {
            line += &format!(", {count} x {kind}");
        }
        line
    }

    /// Returns a one-line summary for people.
    #[must_use]
    pub fn line(&self) -> String {
        let mut line = format!(
            "{:9.0} op/s  p50 {:>7} p99 {:>7} p99.9 {:>7} ms  CPU us/op client {:.1}, servers {}",
            self.operations_per_second,
            as_millis(self.p50_micros),
            as_millis(self.p99_micros),
            as_millis(self.p999_micros),
            self.client_cpu_micros,
            self.server_cpu_micros.iter().map(|micros| format!("{micros:.1}")).collect::<Vec<_>>().join("+"),
        );
        line += &list_failures(&self.failures);
        if self.missing > 0 {
            line += &format!("  {} incomplete reads", self.missing);
        }
        if self.conditions_failed > 0 {
            line += &format!("  {} conditions failed", self.conditions_failed);
        }
        line
    }
}

/// Formats microseconds as milliseconds with two decimal places.
#[must_use]
pub fn as_millis(micros: u64) -> String {
    format!("{:.2}", micros as f64 / 1000.0)
}

/// Returns a duration in whole milliseconds.
#[must_use]
pub fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

/// Median, minimum and maximum of several figures.
#[derive(Clone, Copy, PartialEq, Debug, Serialize)]
pub struct Spread {
    /// Median.
    pub median: f64,
    /// Minimum.
    pub least: f64,
    /// Maximum.
    pub most: f64,
}

impl Spread {
    /// Computes the spread of `figures`, or returns zeros if there are none.
    #[must_use]
    pub fn of(figures: impl IntoIterator<Item = f64>) -> Self {
        let mut sorted: Vec<f64> = figures.into_iter().collect();
        sorted.sort_by(f64::total_cmp);
        let at = |index: usize| sorted.get(index).copied().unwrap_or(0.0);
        let last = sorted.len().saturating_sub(1);
        // For an even number of figures, the median is the mean of the two in the middle.
        Spread { median: f64::midpoint(at(last / 2), at(last.div_ceil(2))), least: at(0), most: at(last) }
    }
}

/// Returns the failures by kind, for the end of a line.
pub(crate) fn list_failures(failures: &BTreeMap<impl std::fmt::Display, u64>) -> String {
    failures.iter().map(|(kind, count)| format!("  {count} x {kind}")).collect()
}

#[cfg(test)]
mod tests {
    use std::time::Instant;

    use super::*;
    use crate::recorder::{Expected, Recorder};
    use crate::workload::{Answer, Operation};

    #[test]
    fn costs_are_per_operation_and_start_with_the_leader() {
        let start = Instant::now();
        let mut recorder = Recorder::default();
        recorder.open(start);
        let expected = Expected::of(&Operation::PutMany(Vec::new()));
        for millis in 1..=10 {
            recorder.record(expected, Ok(Answer::Written(1)), start, start + Duration::from_millis(millis));
        }
        recorder.record(expected, Err(BUSY), start, start);
        recorder.record(expected, Err(NOT_SENT), start, start);
        recorder.record(expected, Err("unavailable"), start, start);
        let usage =
            |cpu_micros| Usage { cpu_micros, written_bytes: 100, rss_bytes: cpu_micros, ..Usage::default() };
        let outcome = Outcome {
            elapsed: Duration::from_secs(2),
            recorder,
            usage: vec![usage(10), usage(20), usage(90), usage(50)],
        };
        let measured = Measured::of(Protocol::Unary, &outcome, 2);
        assert_eq!(measured.server_cpu_micros, [9.0, 1.0, 2.0]);
        assert_eq!((measured.client_cpu_micros, measured.written_bytes), (5.0, 30.0));
        assert_eq!((measured.operations_per_second, measured.errors(), measured.rss_bytes), (5.0, 3, 90));
        assert_eq!(
            measured.breakdown(),
            "13 offered, 12 sent, 10 answered in time, 1 refused as busy, 1 x unavailable"
        );
    }

    #[test]
    fn spread_has_median_minimum_and_maximum() {
        assert_eq!(Spread::of([3.0, 1.0, 2.0]), Spread { median: 2.0, least: 1.0, most: 3.0 });
        assert_eq!(Spread::of([4.0, 1.0]), Spread { median: 2.5, least: 1.0, most: 4.0 });
        assert_eq!(Spread::of([]), Spread { median: 0.0, least: 0.0, most: 0.0 });
    }
}
