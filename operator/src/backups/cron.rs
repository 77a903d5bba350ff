//! Reads the times of a CronJob as Kubernetes does, to tell whether and how often they come. Kubernetes itself accepts
//! a date such as February 30, and then never starts a Job.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use k8s_openapi::jiff::ToSpan;
use k8s_openapi::jiff::civil::{Date, date};

const MACROS: [(&str, &str); 7] = [
    ("@yearly", "0 0 1 1 *"),
    ("@annually", "0 0 1 1 *"),
    ("@monthly", "0 0 1 * *"),
    ("@weekly", "0 0 * * 0"),
    ("@daily", "0 0 * * *"),
    ("@midnight", "0 0 * * *"),
    ("@hourly", "0 * * * *"),
];
const MONTHS: [&str; 12] =
    ["jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"];
const WEEKDAYS: [&str; 7] = ["sun", "mon", "tue", "wed", "thu", "fri", "sat"];
/// The days that are tried. They begin with a leap year and reach the next one.
const DAYS: usize = 5 * 366;

/// The values of one of the five fields.
#[derive(Default)]
struct Field {
    values: BTreeSet<i64>,
    /// Whether it has a `*` or a `?` without a step.
    is_any: bool,
}

impl Field {
    /// `names` stand for the first values of `range`.
    fn parse(text: &str, range: RangeInclusive<i64>, names: &[&str]) -> Option<Self> {
        let value = |word: &str| {
            let named = range.clone().zip(names).find(|(_, name)| name.eq_ignore_ascii_case(word));
            named.map(|(value, _)| value).or_else(|| word.parse().ok()).filter(|value| range.contains(value))
        };
        let mut field = Self::default();
        for item in text.split(',').filter(|item| !item.is_empty()) {
            let (span, step) = match item.split_once('/') {
                Some((span, step)) => (span, Some(step.parse().ok().filter(|step: &usize| *step > 0)?)),
                None => (item, None),
            };
            let is_any = matches!(span, "*" | "?");
            let values = match span.split_once('-') {
                _ if is_any => range.clone(),
                Some((first, last)) => value(first)?..=value(last)?,
                None if step.is_some() => value(span)?..=*range.end(),
                None => value(span)?..=value(span)?,
            };
            if values.is_empty() {
                return None;
            }
            field.is_any |= is_any && step.is_none_or(|step| step == 1);
            field.values.extend(values.step_by(step.unwrap_or(1)));
        }
        Some(field)
    }

    fn has(&self, value: i8) -> bool {
        self.values.contains(&value.into())
    }
}

/// Returns the longest time between two runs in seconds, or else what is wrong with `times`.
pub(super) fn longest_pause(times: &str) -> Result<i64, String> {
    let times = times.trim();
    if let Some(interval) = times.strip_prefix("@every ") {
        let interval = interval.parse::<kube::core::Duration>().ok().filter(|of| !of.is_negative());
        let seconds = interval.and_then(|of| std::time::Duration::from(of).as_secs().try_into().ok());
        return seconds
            .filter(|seconds| *seconds > 0)
            .ok_or_else(|| "needs a duration such as 6h".to_owned());
    }
    let times = MACROS.iter().find(|(name, _)| *name == times).map_or(times, |(_, fields)| fields);
    let [minutes, hours, days, months, weekdays] = Vec::from_iter(times.split_whitespace())[..] else {
        return Err("needs five fields: minute, hour, day, month and weekday".to_owned());
    };
    let field = |what: &str, text, range: RangeInclusive<i64>, names: &[&str]| {
        let wrong = format!("has an invalid {what}: use values from {} to {}", range.start(), range.end());
        Field::parse(text, range, names).ok_or(wrong)
    };
    let (minutes, hours) = (field("minute", minutes, 0..=59, &[])?, field("hour", hours, 0..=23, &[])?);
    let (days, months) = (field("day", days, 1..=31, &[])?, field("month", months, 1..=12, &MONTHS)?);
    let weekdays = field("weekday", weekdays, 0..=6, &WEEKDAYS)?;
    let is_due = |date: &Date| {
        let (day, weekday) = (days.has(date.day()), weekdays.has(date.weekday().to_sunday_zero_offset()));
        // As in every cron, either of the two is enough if both are restricted.
        months.has(date.month())
            && if days.is_any || weekdays.is_any { day && weekday } else { day || weekday }
    };
    let dates = (0..).zip(date(2024, 1, 1).series(1.day()).take(DAYS));
    let due: Vec<i64> = dates.filter(|(_, date)| is_due(date)).map(|(day, _)| day).collect();
    let of_hour = |hour: &i64| Vec::from_iter(minutes.values.iter().map(|minute| hour * 60 + minute));
    let of_day: Vec<i64> = hours.values.iter().flat_map(of_hour).collect();
    let widest = |points: &[i64]| points.windows(2).map(|pair| pair[1] - pair[0]).max();
    let (Some(days), Some(first), Some(last)) = (widest(&due), of_day.first(), of_day.last()) else {
        return Err("names a time that never comes".to_owned());
    };
    Ok(60 * (days * 24 * 60 - (last - first)).max(widest(&of_day).unwrap_or(0)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_longest_pause_follows_the_grammar_of_kubernetes() {
        for (times, hours) in [
            ("30 * * * *", 1),
            ("@hourly", 1),
            ("@every 1h60m", 2),
            (" 0\t*/5 ? * ? ", 5),
            ("0 1,23 * * *", 22),
            ("0 9-17 * * MON-fri", 64),
            ("0 4/8 * * *", 8),
            ("@weekly", 7 * 24),
            ("@monthly", 31 * 24),
            ("0 0 30 * 0", 7 * 24),
            ("0 0 29 feb *", 1_461 * 24),
        ] {
            assert_eq!(longest_pause(times), Ok(hours * 3_600), "{times}");
        }
    }

    #[test]
    fn times_that_never_come_are_refused() {
        for (times, cause) in [
            ("0 0 30 2 *", "never comes"),
            ("0 0 31 2-6/2,nov ?", "never comes"),
            (", * * * *", "never comes"),
            ("0 24 * * *", "invalid hour"),
            ("0 0 * * 7", "invalid weekday"),
            ("0 0 9-3 * *", "invalid day"),
            ("*/0 * * * *", "invalid minute"),
            ("@every 0s", "a duration"),
            ("@reboot", "five fields"),
        ] {
            assert!(longest_pause(times).unwrap_err().contains(cause), "{times}");
        }
    }
}
