//! The result of a load. kv-load prints it as its last line, and tests read it from there.

use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::check::Violation;
use super::history::{Done, Outcome};

/// The result of a load.
#[derive(Clone, Default, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Report {
    /// Acknowledged writes.
    pub written: u64,
    /// Answered reads.
    pub read: u64,
    /// Writes that failed after all retries and were not executed.
    pub failed: u64,
    /// Writes with an unknown outcome.
    pub unknown: u64,
    /// Reads and scans without an answer after all retries.
    pub unread: u64,
    /// Complete scans while the clients were writing.
    pub scans: u64,
    /// Highest number of pages of one of these scans.
    pub most_pages: u64,
    /// Checked answers, including the final read of all keys.
    pub checked: u64,
    /// Median latency of acknowledged writes.
    pub write_p50_millis: u64,
    /// 99th percentile of the latency of acknowledged writes.
    pub write_p99_millis: u64,
    /// Highest latency of an acknowledged write.
    pub write_most_millis: u64,
    /// Longest time without a successful write.
    pub longest_gap_millis: u64,
    /// The violation that the check found, if any.
    pub violation: Option<String>,
}

impl Report {
    /// Summarizes a history without checking it.
    #[must_use]
    pub fn of(history: &[Done]) -> Self {
        let mut report = Self::default();
        let (mut latencies, mut ends) = (Vec::new(), vec![Duration::ZERO]);
        for done in history {
            let count = match (done.is_write(), &done.outcome) {
                (true, Outcome::Answered { .. }) => {
                    latencies.push(done.latency());
                    ends.push(done.returned);
                    &mut report.written
                }
                (true, Outcome::Failed) => &mut report.failed,
                (true, Outcome::Unknown) => &mut report.unknown,
                (false, Outcome::Answered { .. }) => &mut report.read,
                (false, _) => &mut report.unread,
            };
            *count += 1;
        }
        ends.extend(history.iter().map(|done| done.returned).max());
        ends.sort_unstable();
        latencies.sort_unstable();
        let gaps = ends.windows(2).map(|pair| pair[1] - pair[0]);
        report.longest_gap_millis = millis(gaps.max());
        report.write_p50_millis = millis(latencies.get(latencies.len() / 2).copied());
        report.write_p99_millis = millis(latencies.get(latencies.len() * 99 / 100).copied());
        report.write_most_millis = millis(latencies.last().copied());
        report
    }

    /// Adds the result of checking the history, which must include the final read of all keys.
    #[must_use]
    pub fn checked(mut self, result: Result<usize, Violation>) -> Self {
        match result {
            Ok(checked) => self.checked = checked as u64,
            Err(violation) => self.violation = Some(Violation::to_string(&violation)),
        }
        self
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.violation {
            None => writeln!(
                f,
                "{} acknowledged writes, none lost; {} answers checked, linearizable",
                self.written, self.checked
            )?,
            Some(violation) => writeln!(f, "WRONG: {violation}")?,
        }
        writeln!(
            f,
            "write latency: p50 {} ms, p99 {} ms, maximum {} ms; longest time without a write: {} ms",
            self.write_p50_millis, self.write_p99_millis, self.write_most_millis, self.longest_gap_millis
        )?;
        write!(f, "failed writes: {}, writes with an unknown outcome: {}", self.failed, self.unknown)
    }
}

fn millis(time: Option<Duration>) -> u64 {
    time.map_or(0, |time| u64::try_from(time.as_millis()).unwrap_or(u64::MAX))
}

#[cfg(test)]
mod tests {
    use super::super::history::Request;
    use super::*;

    #[test]
    fn gaps_and_latencies_only_count_acknowledged_writes() {
        let done = |invoked, returned, outcome| Done {
            key: "key".to_owned(),
            request: Request::Put(format!("{invoked}")),
            invoked: Duration::from_millis(invoked),
            returned: Duration::from_millis(returned),
            outcome,
        };
        let answered = |timestamp| Outcome::Answered { timestamp, found: None };
        let history = [
            done(0, 10, answered(1)),
            done(10, 40, answered(2)),
            done(40, 300, Outcome::Unknown),
            done(300, 400, Outcome::Failed),
        ];
        let expected = Report {
            written: 2,
            failed: 1,
            unknown: 1,
            write_p50_millis: 30,
            write_p99_millis: 30,
            write_most_millis: 30,
            longest_gap_millis: 360,
            ..Report::default()
        };
        assert_eq!(Report::of(&history), expected);
    }
}
