//! Dates, times and intervals, counted as in PostgreSQL's binary format.

pub mod calendar;
mod input;
mod interval_input;
mod output;
mod token;
mod unit;
pub mod zone;

pub use jiff::tz::TimeZone;
pub use unit::Unit;
pub use zone::time_zone;

use crate::{Result, bail, error};

/// The microseconds of a second.
pub const SECOND: i64 = 1_000_000;
/// The microseconds of a minute.
pub const MINUTE: i64 = 60 * SECOND;
/// The microseconds of an hour.
pub const HOUR: i64 = 60 * MINUTE;
/// The microseconds of a day.
pub const DAY: i64 = 24 * HOUR;

/// Days since 2000-01-01. The smallest and the largest number are the infinities.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Date(pub i32);

/// Microseconds since midnight, up to 24:00:00.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Time(pub i64);

/// Microseconds since 2000-01-01 00:00:00. The smallest and the largest number are the infinities.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, serde::Serialize, serde::Deserialize)]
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

impl Date {
    /// `infinity`.
    pub const INFINITY: Self = Self(i32::MAX);
    /// `-infinity`.
    pub const NEG_INFINITY: Self = Self(i32::MIN);

    /// Returns the finite date for a number of days: from 4714-11-24 BC to the end of the year 5,874,897.
    pub fn finite(days: i64) -> Result<Self> {
        i32::try_from(days)
            .ok()
            .filter(|days| (-2_451_545..2_145_031_949).contains(days))
            .map(Self)
            .ok_or_else(|| error!(DATETIME_FIELD_OVERFLOW, "date out of range"))
    }

    /// Returns whether this is none of the infinities.
    #[must_use]
    pub fn is_finite(self) -> bool {
        self != Self::INFINITY && self != Self::NEG_INFINITY
    }

    /// Checks the range of a number from a client.
    pub fn checked(self) -> Result<Self> {
        if self.is_finite() { Self::finite(self.0.into()) } else { Ok(self) }
    }

    /// Returns the start of the day.
    pub fn midnight(self) -> Result<Timestamp> {
        match self {
            Self::INFINITY => Ok(Timestamp::INFINITY),
            Self::NEG_INFINITY => Ok(Timestamp::NEG_INFINITY),
            _ => Timestamp::finite(i128::from(self.0) * i128::from(DAY))
                .map_err(|_| error!(DATETIME_FIELD_OVERFLOW, "date out of range for timestamp")),
        }
    }
}

impl Time {
    /// Checks the range of a number from a client.
    pub fn checked(self) -> Result<Self> {
        if !(0..=DAY).contains(&self.0) {
            bail!(DATETIME_FIELD_OVERFLOW, "time out of range");
        }
        Ok(self)
    }
}

impl Timestamp {
    /// `infinity`.
    pub const INFINITY: Self = Self(i64::MAX);
    /// `-infinity`.
    pub const NEG_INFINITY: Self = Self(i64::MIN);
    /// 1970-01-01 00:00:00.
    pub const UNIX_EPOCH: Self = Self(-10_957 * DAY);

    /// Returns the finite timestamp for a number of microseconds: from 4714-11-24 BC to the end of the year 294,276.
    pub fn finite(micros: i128) -> Result<Self> {
        i64::try_from(micros)
            .ok()
            .filter(|micros| (-2_451_545 * DAY..106_751_983 * DAY).contains(micros))
            .map(Self)
            .ok_or_else(|| error!(DATETIME_FIELD_OVERFLOW, "timestamp out of range"))
    }

    /// Converts microseconds since 1970.
    #[must_use]
    pub fn from_unix_micros(micros: i64) -> Self {
        Self(micros.saturating_add(Self::UNIX_EPOCH.0))
    }

    /// Returns whether this is none of the infinities.
    #[must_use]
    pub fn is_finite(self) -> bool {
        self != Self::INFINITY && self != Self::NEG_INFINITY
    }

    /// Checks the range of a number from a client.
    pub fn checked(self) -> Result<Self> {
        if self.is_finite() { Self::finite(self.0.into()) } else { Ok(self) }
    }

    /// Returns the day.
    #[must_use]
    pub fn date(self) -> Date {
        match self {
            Self::INFINITY => Date::INFINITY,
            Self::NEG_INFINITY => Date::NEG_INFINITY,
            _ => Date(self.0.div_euclid(DAY) as i32),
        }
    }

    /// Returns the time of day of a finite timestamp.
    #[must_use]
    pub fn time(self) -> Time {
        Time(self.0.rem_euclid(DAY))
    }
}

impl Interval {
    /// `infinity`.
    pub const INFINITY: Self = Self { months: i32::MAX, days: i32::MAX, micros: i64::MAX };
    /// `-infinity`.
    pub const NEG_INFINITY: Self = Self { months: i32::MIN, days: i32::MIN, micros: i64::MIN };

    /// Returns a finite interval, if its parts fit.
    pub fn finite(months: i128, days: i128, micros: i128) -> Result<Self> {
        match (months.try_into(), days.try_into(), micros.try_into()) {
            (Ok(months), Ok(days), Ok(micros)) if (Self { months, days, micros }).is_finite() => {
                Ok(Self { months, days, micros })
            }
            _ => bail!(DATETIME_FIELD_OVERFLOW, "interval out of range"),
        }
    }

    /// Returns the months, the days and the microseconds, wide enough to compute with.
    #[must_use]
    pub fn parts(self) -> (i128, i128, i128) {
        (self.months.into(), self.days.into(), self.micros.into())
    }

    /// Returns whether this is none of the infinities.
    #[must_use]
    pub fn is_finite(self) -> bool {
        self != Self::INFINITY && self != Self::NEG_INFINITY
    }

    /// Checks the range of numbers from a client. All of them are intervals.
    pub fn checked(self) -> Result<Self> {
        Ok(self)
    }

    /// Returns the microseconds by which intervals are compared: a month has 30 days, and a day 24 hours.
    #[must_use]
    pub fn span(self) -> i128 {
        let (months, days, micros) = self.parts();
        (months * 30 + days) * i128::from(DAY) + micros
    }
}

/// The smallest field that an interval type has: `Minute` for `interval day to minute`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[expect(missing_docs, reason = "the names are those of SQL")]
pub enum LastField {
    Year,
    Month,
    Day,
    Hour,
    Minute,
    Second,
}

impl LastField {
    /// Reads the modifier of an interval type, whose upper half has a bit for each field.
    #[must_use]
    pub fn of(modifier: i32) -> Self {
        [
            (12, Self::Second),
            (11, Self::Minute),
            (10, Self::Hour),
            (3, Self::Day),
            (1, Self::Month),
            (2, Self::Year),
        ]
        .into_iter()
        .find(|(bit, _)| (modifier >> 16) & (1 << bit) != 0)
        .map_or(Self::Second, |(_, field)| field)
    }
}
