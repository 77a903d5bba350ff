//! Dates, times and intervals, counted as in PostgreSQL's binary format.

pub use jiff::tz::TimeZone;

/// Days since 2000-01-01. The smallest and the largest number are the infinities.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Date(pub i32);

/// Microseconds since midnight, up to 24:00:00.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Time(pub i64);

/// Microseconds since 2000-01-01 00:00:00. The smallest and the largest number are the infinities.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Timestamp(pub i64);

/// A duration in three parts, because months and days differ in length.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Interval {
    /// The months.
    pub months: i32,
    /// The days.
    pub days: i32,
    /// The microseconds.
    pub micros: i64,
}

impl Interval {
    /// Returns the microseconds by which intervals are compared: a month has 30 days, and a day 24 hours.
    #[must_use]
    pub fn span(self) -> i128 {
        (i128::from(self.months) * 30 + i128::from(self.days)) * 86_400_000_000 + i128::from(self.micros)
    }
}

/// Returns the zone for a value of the setting `TimeZone`, and its name as `SHOW` spells it.
pub fn time_zone(_name: &str) -> crate::Result<(TimeZone, String)> {
    todo!()
}
