//! `to_char` for timestamps and intervals.

use sql_types::datetime::calendar::{Civil, JULIAN_EPOCH, MONTHS, WEEKDAYS};
use sql_types::datetime::{HOUR, Interval, MINUTE, SECOND};
use sql_types::{Error, Result, Value};

use super::extract::era_count;
use super::template::{Case, Item, Keyword, Template};
use super::{to_local, zone_of};
use crate::library::results::{push, text};
use crate::library::slots::{INTERVAL, TEXT, TIMESTAMP, TIMESTAMPTZ};
use crate::{Call, Function};

pub(in crate::library) const FUNCTIONS: &[Function] = &[
    Function::scalar("to_char", &[TIMESTAMP, TEXT], TEXT, of_timestamp).stable(),
    Function::scalar("to_char", &[TIMESTAMPTZ, TEXT], TEXT, of_timestamp).stable(),
    Function::scalar("to_char", &[INTERVAL, TEXT], TEXT, of_interval).stable(),
];

const ROMAN: [&str; 12] = ["I", "II", "III", "IV", "V", "VI", "VII", "VIII", "IX", "X", "XI", "XII"];

/// Fills in a template with what `field` has for each keyword.
fn fill(template: &Value, is_finite: bool, field: impl Fn(Keyword) -> Option<String>) -> Result<Value> {
    let (template, mut out) = (template.as_text()?, String::new());
    if template.is_empty() || !is_finite {
        return Ok(Value::Null);
    }
    for item in Template::new(template) {
        match item {
            Item::Separator(c) | Item::Literal(c) => out.push(c),
            Item::Keyword(keyword) => {
                let refusal =
                    || Error::unsupported(format!("\"{}\" in to_char for this value", keyword.name));
                push(&mut out, &field(keyword).ok_or_else(refusal)?)?;
            }
        }
    }
    text(out)
}

fn of_timestamp(call: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let (timestamp, zone) = (arguments[0].as_timestamp()?, zone_of(call, 0, None)?);
    let local = to_local(timestamp, zone.as_ref());
    let offset = zone.as_ref().map_or(0, |zone| timestamp.offset(zone));
    let (sign, hours, minutes) =
        (if offset < 0 { '-' } else { '+' }, offset.abs() / 3600, offset.abs() / 60 % 60);
    fill(&arguments[1], timestamp.is_finite(), |keyword| match keyword.name {
        "TZ" => {
            let abbreviation = zone.as_ref().map(|zone| timestamp.abbreviation(zone)).unwrap_or_default();
            Some(if keyword.case == Case::Lower { abbreviation.to_ascii_lowercase() } else { abbreviation })
        }
        "TZH" => Some(format!("{sign}{hours:02}")),
        "TZM" => Some(format!("{minutes:02}")),
        "OF" => {
            let hours = number(Keyword { ordinal: None, ..keyword }, hours, 2);
            Some(if offset % 3600 == 0 {
                format!("{sign}{hours}")
            } else {
                format!("{sign}{hours}:{minutes:02}")
            })
        }
        _ => clock_field(keyword, local.time().0).or_else(|| date_field(keyword, Civil::of(local.date().0))),
    })
}

fn of_interval(_: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let interval = arguments[0].as_interval()?;
    let Interval { months, days, micros } = interval;
    fill(&arguments[1], interval.is_finite(), |keyword| match keyword.name {
        "YYYY" if months >= 0 => Some(number(keyword, (months / 12).into(), 4)),
        "YY" if months >= 0 => Some(number(keyword, (months / 12 % 100).into(), 2)),
        "MM" if months >= 0 => Some(number(keyword, (months % 12).into(), 2)),
        "DD" => Some(number(keyword, days.into(), 2)),
        _ => clock_field(keyword, micros),
    })
}

fn number(keyword: Keyword, number: i64, width: usize) -> String {
    let width = if keyword.unpadded { 0 } else { width };
    let suffix = match (number.abs() / 10 % 10, number.abs() % 10) {
        (1, _) | (_, 0 | 4..) => "th",
        (_, 1) => "st",
        (_, 2) => "nd",
        _ => "rd",
    };
    format!("{number:0width$}{}", keyword.ordinal.map(|case| case.apply(suffix)).unwrap_or_default())
}

fn clock_field(keyword: Keyword, micros: i64) -> Option<String> {
    let hours = micros / HOUR;
    // The sign of a negative interval does not count toward the width.
    let two_digits = |value: i64| number(keyword, value, 2 + usize::from(value < 0));
    let fraction = |digits: u32| {
        number(
            Keyword { unpadded: false, ..keyword },
            micros % SECOND / 10_i64.pow(6 - digits),
            digits as usize,
        )
    };
    Some(match keyword.name {
        "HH24" => two_digits(hours),
        "HH12" | "HH" => {
            number(keyword, if hours % 12 == 0 { 12 } else { hours % 12 }, 2 + usize::from(hours < 0))
        }
        "MI" => two_digits(micros / MINUTE % 60),
        "SS" => two_digits(micros / SECOND % 60),
        "SSSS" | "SSSSS" => number(keyword, micros / SECOND, 0),
        "MS" => fraction(3),
        "US" => fraction(6),
        "AM" | "PM" => keyword.case.apply(if hours % 24 >= 12 { "pm" } else { "am" }),
        "A.M." | "P.M." => keyword.case.apply(if hours % 24 >= 12 { "p.m." } else { "a.m." }),
        "FX" => String::new(),
        name => fraction(name.strip_prefix("FF")?.parse().ok()?),
    })
}

fn date_field(keyword: Keyword, civil: Civil) -> Option<String> {
    let name = |name: &str, width: usize| {
        let width = if keyword.unpadded || keyword.translated { 0 } else { width };
        format!("{:width$}", keyword.case.apply(name))
    };
    let number = |value, width| number(keyword, value, width);
    let (month, weekday) = ((civil.month - 1) as usize, (civil.weekday() % 7) as usize);
    let (year, (iso_year, week)) = (civil.year_of_era(), civil.iso_week());
    let iso_year = Civil::new_year(iso_year).year_of_era();
    let digits = keyword.name.len();
    Some(match keyword.name {
        "YYYY" => number(year, 4),
        "IYYY" => number(iso_year, 4),
        "YYY" | "YY" | "Y" => number(year % 10_i64.pow(digits as u32), digits),
        "IYY" | "IY" | "I" => number(iso_year % 10_i64.pow(digits as u32), digits),
        "Y,YYY" => format!(
            "{},{}",
            year / 1000,
            self::number(Keyword { unpadded: false, ..keyword }, year % 1000, 3)
        ),
        "CC" => number(era_count(civil, 100), 2 + usize::from(civil.year <= 0)),
        "AD" | "BC" => name(if civil.year > 0 { "ad" } else { "bc" }, 0),
        "A.D." | "B.C." => name(if civil.year > 0 { "a.d." } else { "b.c." }, 0),
        "Q" => number((civil.month + 2) / 3, 0),
        "MM" => number(civil.month, 2),
        "MONTH" => name(MONTHS[month], 9),
        "MON" => name(&MONTHS[month][..3], 0),
        "RM" => name(ROMAN[month], 4),
        "WW" => number((civil.day_of_year() + 6) / 7, 2),
        "W" => number((civil.day + 6) / 7, 0),
        "IW" => number(week, 2),
        "DDD" => number(civil.day_of_year(), 3),
        "IDDD" => number((week - 1) * 7 + civil.weekday(), 3),
        "DD" => number(civil.day, 2),
        "D" => number(civil.weekday() % 7 + 1, 0),
        "ID" => number(civil.weekday(), 0),
        "DAY" => name(WEEKDAYS[weekday], 9),
        "DY" => name(&WEEKDAYS[weekday][..3], 0),
        "J" => number(civil.days() + JULIAN_EPOCH, 0),
        _ => return None,
    })
}
