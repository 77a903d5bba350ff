//! Checks that the values of a sequence differ, rise in real time, and follow the latest `setval`.
//!
//! Each `setval` of a run goes to another multiple of [`SERIES`], so a value tells which call it follows.

use std::collections::BTreeSet;
use std::ops::Range;
use std::time::Duration;

use super::client::Response;
use super::workload::{SET_TICKET, TICKET};

/// No run draws this many values.
pub const SERIES: i64 = 1_000_000;

/// What the clients of a run have done with the sequence.
#[derive(Default)]
pub struct Tickets {
    draws: Vec<Draw>,
    setvals: Vec<Setval>,
}

/// A value of `nextval`.
#[derive(Debug)]
struct Draw {
    value: i64,
    /// The position of the first value of its statement among all draws.
    statement: usize,
    /// From the request to the response.
    time: Range<Duration>,
}

#[derive(Debug)]
struct Setval {
    series: i64,
    time: Range<Duration>,
    has_succeeded: bool,
}

impl Tickets {
    /// Notes a statement that has ended.
    pub fn note(&mut self, statement: &str, response: &Response, time: Range<Duration>) {
        if statement.starts_with(TICKET) {
            let statement = self.draws.len();
            let draw = |value| Draw { value, statement, time: time.clone() };
            self.draws.extend(response.numbers().into_iter().map(draw));
        } else if let Some(arguments) = statement.strip_prefix(SET_TICKET) {
            let value: i64 = arguments.split([',', ')']).next().unwrap().parse().unwrap();
            let has_succeeded = matches!(response, Response::Done(_));
            self.setvals.push(Setval { series: value / SERIES, time, has_succeeded });
        }
    }

    pub fn check(&self) -> Result<(), String> {
        let mut seen = BTreeSet::new();
        for (at, later) in self.draws.iter().enumerate() {
            if !seen.insert(later.value) {
                return Err(format!("nextval has returned {} twice", later.value));
            }
            let series = later.value / SERIES;
            let is_higher = |earlier: &&Draw| {
                let precedes = earlier.time.end < later.time.start || earlier.statement == later.statement;
                precedes && earlier.value / SERIES == series && earlier.value > later.value
            };
            if let Some(earlier) = self.draws[..at].iter().find(is_higher) {
                return Err(format!("{later:?} has a lower value than {earlier:?}"));
            }
            if let Some(setval) = self.setval_between(series, later.time.start) {
                return Err(format!("{later:?} ignores {setval:?}"));
            }
        }
        Ok(())
    }

    /// Returns a `setval` that has succeeded before `until`, and began after the response to the one that began a series.
    fn setval_between(&self, series: i64, until: Duration) -> Option<&Setval> {
        // A gateway that has died has given no response.
        let own = self.setvals.iter().find(|setval| setval.series == series);
        let since = if series == 0 { Duration::ZERO } else { own?.time.end };
        let is_between = |other: &&Setval| since <= other.time.start && other.time.end <= until;
        self.setvals.iter().filter(|other| other.has_succeeded && other.series != series).find(is_between)
    }
}
