//! Dates and times as text, in the `DateStyle` ISO and the `IntervalStyle` postgres or iso_8601.

use std::fmt::Write;

use super::calendar::Civil;
use super::{Date, HOUR, Interval, MINUTE, SECOND, Time, TimeZone, Timestamp};

impl Date {
    /// Appends the text.
    pub fn write(self, out: &mut String) {
        self.write_with(out, |_| {});
    }

    /// Appends the day, whatever `rest` appends, and the era.
    fn write_with(self, out: &mut String, rest: impl FnOnce(&mut String)) {
        if !self.is_finite() {
            return write_infinity(self.0 < 0, out);
        }
        let civil = Civil::of(self.0);
        let _ = write!(out, "{:04}-{:02}-{:02}", civil.year_of_era(), civil.month, civil.day);
        rest(out);
        if civil.year <= 0 {
            out.push_str(" BC");
        }
    }
}

impl Time {
    /// Appends the text.
    pub fn write(self, out: &mut String) {
        write_clock(self.0, out);
    }
}

impl Timestamp {
    /// Appends the text of a `timestamp`.
    pub fn write(self, out: &mut String) {
        self.date().write_with(out, |out| {
            out.push(' ');
            self.time().write(out);
        });
    }

    /// Appends the text of a `timestamptz`.
    pub fn write_zoned(self, zone: &TimeZone, out: &mut String) {
        let local = self.to_local(zone);
        local.date().write_with(out, |out| {
            out.push(' ');
            local.time().write(out);
            write_offset((local.0 - self.0) / SECOND, out);
        });
    }

    /// Appends the text that JSON has: with a `T`, and with the minutes of the offset if there is a zone.
    pub fn write_iso(self, zone: Option<&TimeZone>, out: &mut String) {
        let local = zone.map_or(self, |zone| self.to_local(zone));
        local.date().write_with(out, |out| {
            out.push('T');
            local.time().write(out);
            if zone.is_some() {
                let offset = (local.0 - self.0) / SECOND;
                write_offset(offset, out);
                if offset % 3600 == 0 {
                    out.push_str(":00");
                }
            }
        });
    }
}

impl Interval {
    /// Appends the text.
    pub fn write(self, out: &mut String) {
        if !self.is_finite() {
            return write_infinity(self.days < 0, out);
        }
        // A positive part shows its sign if it follows a negative one.
        let (mut space, mut plus) = ("", "");
        for (count, unit) in [(self.months / 12, "year"), (self.months % 12, "mon"), (self.days, "day")] {
            if count != 0 {
                let (sign, plural) = (if count > 0 { plus } else { "" }, if count == 1 { "" } else { "s" });
                let _ = write!(out, "{space}{sign}{count} {unit}{plural}");
                (space, plus) = (" ", if count < 0 { "+" } else { "" });
            }
        }
        if self.micros != 0 || space.is_empty() {
            out.extend([space, if self.micros < 0 { "-" } else { plus }]);
            write_clock(self.micros, out);
        }
    }

    /// Appends the text as in ISO 8601, such as `P1Y2DT3.5S`.
    pub fn write_iso(self, out: &mut String) {
        if !self.is_finite() {
            return write_infinity(self.days < 0, out);
        }
        let write_parts = |parts: &[(i64, char)], out: &mut String| {
            for (count, unit) in parts.iter().filter(|(count, _)| *count != 0) {
                let _ = write!(out, "{count}{unit}");
            }
        };
        let (months, is_zero) = (i64::from(self.months), self == Self::default());
        out.push('P');
        write_parts(&[(months / 12, 'Y'), (months % 12, 'M'), (self.days.into(), 'D')], out);
        out.extend((self.micros != 0 || is_zero).then_some('T'));
        write_parts(&[(self.micros / HOUR, 'H'), (self.micros / MINUTE % 60, 'M')], out);
        let rest = self.micros % MINUTE;
        if rest != 0 || is_zero {
            let _ = write!(out, "{}{}", if rest < 0 { "-" } else { "" }, rest.abs() / SECOND);
            write_fraction(rest.abs() % SECOND, out);
            out.push('S');
        }
    }
}

fn write_infinity(negative: bool, out: &mut String) {
    out.push_str(if negative { "-infinity" } else { "infinity" });
}

/// Appends hours, minutes and seconds, without their sign.
fn write_clock(micros: i64, out: &mut String) {
    let [hours, minutes, seconds, fraction] =
        [micros / HOUR, micros / MINUTE % 60, micros / SECOND % 60, micros % SECOND].map(i64::abs);
    let _ = write!(out, "{hours:02}:{minutes:02}:{seconds:02}");
    write_fraction(fraction, out);
}

/// Appends the microseconds of a second, without zeros at the end.
fn write_fraction(fraction: i64, out: &mut String) {
    if fraction != 0 {
        let _ = write!(out, ".{fraction:06}");
        out.truncate(out.trim_end_matches('0').len());
    }
}

/// Appends an offset in seconds, without the minutes and seconds that are zero.
pub(super) fn write_offset(offset: i64, out: &mut String) {
    let seconds = offset.abs();
    let _ = write!(out, "{}{:02}", if offset < 0 { '-' } else { '+' }, seconds / 3600);
    if seconds % 3600 != 0 {
        let _ = write!(out, ":{:02}", seconds / 60 % 60);
    }
    if seconds % 60 != 0 {
        let _ = write!(out, ":{:02}", seconds % 60);
    }
}
