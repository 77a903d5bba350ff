//! The Gregorian calendar, for more years than `jiff` has. Days count from 2000-01-01.

/// The days of 400 years, after which the calendar repeats.
pub(super) const CYCLE: i64 = 146_097;

/// The Julian day number of 2000-01-01.
pub const JULIAN_EPOCH: i64 = 2_451_545;

/// The names of the months.
pub const MONTHS: [&str; 12] = [
    "January",
    "February",
    "March",
    "April",
    "May",
    "June",
    "July",
    "August",
    "September",
    "October",
    "November",
    "December",
];

/// The names of the days of the week.
pub const WEEKDAYS: [&str; 7] =
    ["Sunday", "Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday"];

/// A day as people write it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Civil {
    /// The year, where 0 is 1 BC.
    pub year: i64,
    /// The month, from 1.
    pub month: i64,
    /// The day of the month, from 1.
    pub day: i64,
}

impl Civil {
    /// Returns the day with this number.
    #[must_use]
    pub fn of(days: impl Into<i64>) -> Self {
        // Years that begin in March have their leap day at the end.
        let days = days.into() - 60;
        let (cycle, days) = (days.div_euclid(CYCLE), days.rem_euclid(CYCLE));
        let year = (days - days / 1460 + days / 36_524 - days / 146_096) / 365;
        let days = days - (365 * year + year / 4 - year / 100);
        let month = (5 * days + 2) / 153;
        let day = days - (153 * month + 2) / 5 + 1;
        Self { year: 2000 + cycle * 400 + year + i64::from(month >= 10), month: (month + 2) % 12 + 1, day }
    }

    /// Returns the first of January.
    #[must_use]
    pub fn new_year(year: i64) -> Self {
        Self { year, month: 1, day: 1 }
    }

    /// Returns the number of this day.
    #[must_use]
    pub fn days(self) -> i64 {
        let year = self.year - 2000 - i64::from(self.month <= 2);
        let (cycle, year) = (year.div_euclid(400), year.rem_euclid(400));
        let month = (self.month + 9) % 12;
        cycle * CYCLE + year * 365 + year / 4 - year / 100 + (153 * month + 2) / 5 + self.day - 1 + 60
    }

    /// Returns the number of days in this month.
    #[must_use]
    pub fn month_length(self) -> i64 {
        match self.month {
            2 => 28 + i64::from(self.year % 4 == 0 && (self.year % 100 != 0 || self.year % 400 == 0)),
            4 | 6 | 9 | 11 => 30,
            _ => 31,
        }
    }

    /// Returns whether the month and the day exist.
    #[must_use]
    pub fn is_valid(self) -> bool {
        (1..=12).contains(&self.month) && (1..=self.month_length()).contains(&self.day)
    }

    /// Returns the year without its era: 1 for both 1 BC and 1 AD.
    #[must_use]
    pub fn year_of_era(self) -> i64 {
        if self.year > 0 { self.year } else { 1 - self.year }
    }

    /// Returns the day of the year, from 1.
    #[must_use]
    pub fn day_of_year(self) -> i64 {
        self.days() - Self::new_year(self.year).days() + 1
    }

    /// Returns the day of the week, from 1 for Monday to 7 for Sunday.
    #[must_use]
    pub fn weekday(self) -> i64 {
        (self.days() + 5).rem_euclid(7) + 1
    }

    /// Returns the year and the week of ISO 8601, in which a week belongs to the year of its Thursday.
    #[must_use]
    pub fn iso_week(self) -> (i64, i64) {
        let thursday = Self::of(self.days() + 4 - self.weekday());
        (thursday.year, (thursday.day_of_year() - 1) / 7 + 1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn days_agree_with_jiff() {
        let epoch = jiff::civil::date(2000, 1, 1);
        for days in (-2_451_545..2_900_000).step_by(97) {
            let date = epoch.checked_add(jiff::Span::new().days(days)).unwrap();
            let civil =
                Civil { year: date.year().into(), month: date.month().into(), day: date.day().into() };
            assert_eq!((Civil::of(days), civil.days()), (civil, days));
            let week = date.iso_week_date();
            assert_eq!(civil.iso_week(), (week.year().into(), week.week().into()));
        }
    }
}
