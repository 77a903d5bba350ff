//! `extract`, whose result is a `numeric`, and `date_part`, whose result is a float.

use bigdecimal::BigDecimal;
use sql_types::datetime::calendar::{Civil, JULIAN_EPOCH};
use sql_types::datetime::{DAY, Date, HOUR, Interval, MINUTE, SECOND, TimeZone, Timestamp, Unit};
use sql_types::{Error, Numeric, Result, Scalar, Value, error};

use super::{to_local, zone_of};
use crate::library::slots::{DATE, FLOAT8, INTERVAL, NUMERIC, TEXT, TIME, TIMESTAMP, TIMESTAMPTZ};
use crate::{Call, Function};

pub(in crate::library) const FUNCTIONS: &[Function] = &[
    Function::scalar("extract", &[TEXT, DATE], NUMERIC, extract),
    Function::scalar("extract", &[TEXT, TIME], NUMERIC, extract),
    Function::scalar("extract", &[TEXT, TIMESTAMP], NUMERIC, extract),
    Function::scalar("extract", &[TEXT, TIMESTAMPTZ], NUMERIC, extract).stable(),
    Function::scalar("extract", &[TEXT, INTERVAL], NUMERIC, extract),
    Function::scalar("date_part", &[TEXT, DATE], FLOAT8, extract),
    Function::scalar("date_part", &[TEXT, TIME], FLOAT8, extract),
    Function::scalar("date_part", &[TEXT, TIMESTAMP], FLOAT8, extract),
    Function::scalar("date_part", &[TEXT, TIMESTAMPTZ], FLOAT8, extract).stable(),
    Function::scalar("date_part", &[TEXT, INTERVAL], FLOAT8, extract),
];

#[derive(Clone, Copy, PartialEq, Eq)]
enum Field {
    Unit(Unit),
    Epoch,
    Weekday,
    IsoWeekday,
    DayOfYear,
    IsoYear,
    Julian,
    Offset,
    OffsetHour,
    OffsetMinute,
}

impl Field {
    fn named(name: &str) -> Option<Self> {
        Some(match name.get(..10).unwrap_or(name) {
            "epoch" => Self::Epoch,
            "dow" => Self::Weekday,
            "isodow" => Self::IsoWeekday,
            "doy" => Self::DayOfYear,
            "isoyear" => Self::IsoYear,
            "julian" | "j" | "jd" => Self::Julian,
            "timezone" => Self::Offset,
            "timezone_h" => Self::OffsetHour,
            "timezone_m" => Self::OffsetMinute,
            "mm" => Self::Unit(Unit::Minute),
            _ => Self::Unit(Unit::named(name)?),
        })
    }
}

/// The value of a field.
enum Part {
    Whole(i64),
    /// Digits with a number of decimal places, and the float that PostgreSQL's order of operations gives.
    Fraction(i128, i64, f64),
    /// A Julian day, and the microseconds into it.
    Day(i64, i64),
    /// An infinity, which is negative or not.
    Infinite(bool),
    /// A field of an infinite value that goes round instead of growing.
    Undefined,
}

/// Returns the error for a unit that the second argument lacks, or that does not exist at all.
pub(super) fn bad_unit(call: Call<'_>, name: &str, exists: bool) -> Error {
    let ty = call.arguments[1].base().describe(call.environment.context().names);
    if exists {
        error!(FEATURE_NOT_SUPPORTED, "unit \"{name}\" not supported for type {ty}")
    } else {
        error!(INVALID_PARAMETER_VALUE, "unit \"{name}\" not recognized for type {ty}")
    }
}

fn extract(call: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let (name, is_float) =
        (arguments[0].as_text()?.to_ascii_lowercase(), call.result.scalar == Scalar::Float8);
    let field = Field::named(&name).ok_or_else(|| bad_unit(call, &name, false))?;
    let part = match &arguments[1] {
        Value::Date(date) if is_float => of_timestamp(field, date.midnight()?, None),
        Value::Date(date) => of_date(field, *date),
        Value::Time(time) if field == Field::Epoch => Some(seconds(time.0.into())),
        Value::Time(time) => of_clock(field, time.0),
        Value::Interval(interval) => of_interval(field, *interval),
        value => of_timestamp(field, value.as_timestamp()?, zone_of(call, 1, None)?.as_ref()),
    };
    let decimal = |digits: i128, places| Value::Numeric(BigDecimal::new(digits.into(), places).into());
    Ok(match (part.ok_or_else(|| bad_unit(call, &name, true))?, is_float) {
        (Part::Undefined, _) => Value::Null,
        (Part::Whole(number), true) => Value::Float(number as f64),
        (Part::Whole(number), false) => Value::Numeric(number.into()),
        (Part::Fraction(_, _, float), true) => Value::Float(float),
        (Part::Fraction(digits, places, _), false) => decimal(digits, places),
        (Part::Day(day, micros), true) => {
            Value::Float(day as f64 + ((micros / SECOND) as f64 + (micros % SECOND) as f64 / 1e6) / 86_400.0)
        }
        (Part::Day(day, micros), false) => {
            Value::Numeric(Numeric::from(micros).div(&DAY.into())?.add(&day.into())?)
        }
        (Part::Infinite(negative), true) => {
            Value::Float(if negative { f64::NEG_INFINITY } else { f64::INFINITY })
        }
        (Part::Infinite(negative), false) => {
            Value::Numeric(if negative { Numeric::NEG_INFINITY } else { Numeric::INFINITY })
        }
    })
}

fn seconds(micros: i128) -> Part {
    Part::Fraction(micros, 6, micros as f64 / 1e6)
}

fn of_clock(field: Field, micros: i64) -> Option<Part> {
    let (whole, fraction) = ((micros / SECOND % 60) as f64, (micros % SECOND) as f64);
    Some(match field {
        Field::Unit(Unit::Microsecond) => Part::Whole(micros % MINUTE),
        Field::Unit(Unit::Millisecond) => {
            Part::Fraction((micros % MINUTE).into(), 3, whole * 1e3 + fraction / 1e3)
        }
        Field::Unit(Unit::Second) => Part::Fraction((micros % MINUTE).into(), 6, whole + fraction / 1e6),
        Field::Unit(Unit::Minute) => Part::Whole(micros / MINUTE % 60),
        Field::Unit(Unit::Hour) => Part::Whole(micros / HOUR),
        _ => return None,
    })
}

/// Returns the number of the century or the millennium of a year. Like years, they skip from -1 to 1.
pub(super) fn era_count(civil: Civil, years: i64) -> i64 {
    (civil.year_of_era() + years - 1) / years * if civil.year > 0 { 1 } else { -1 }
}

fn of_date(field: Field, date: Date) -> Option<Part> {
    let civil = Civil::of(date.0);
    let skip_zero = |year: i64| if year > 0 { year } else { year - 1 };
    let (number, grows) = match field {
        Field::Unit(Unit::Day) => (civil.day, false),
        Field::Unit(Unit::Week) => (civil.iso_week().1, false),
        Field::Unit(Unit::Month) => (civil.month, false),
        Field::Unit(Unit::Quarter) => ((civil.month + 2) / 3, false),
        Field::Weekday => (civil.weekday() % 7, false),
        Field::IsoWeekday => (civil.weekday(), false),
        Field::DayOfYear => (civil.day_of_year(), false),
        Field::Unit(Unit::Year) => (skip_zero(civil.year), true),
        Field::Unit(Unit::Decade) => (civil.year.div_euclid(10), true),
        Field::Unit(Unit::Century) => (era_count(civil, 100), true),
        Field::Unit(Unit::Millennium) => (era_count(civil, 1000), true),
        Field::IsoYear => (skip_zero(civil.iso_week().0), true),
        Field::Julian => (i64::from(date.0) + JULIAN_EPOCH, true),
        Field::Epoch => (i64::from(date.0) * (DAY / SECOND) - Timestamp::UNIX_EPOCH.0 / SECOND, true),
        _ => return None,
    };
    Some(match (date.is_finite(), grows) {
        (true, _) => Part::Whole(number),
        (false, true) => Part::Infinite(date.0 < 0),
        (false, false) => Part::Undefined,
    })
}

fn of_timestamp(field: Field, timestamp: Timestamp, zone: Option<&TimeZone>) -> Option<Part> {
    if !timestamp.is_finite() {
        return of_date(field, timestamp.date()).or(Some(Part::Undefined));
    }
    let (local, offset) = (to_local(timestamp, zone), zone.map(|zone| timestamp.offset(zone)));
    match field {
        Field::Epoch => Some(seconds(i128::from(timestamp.0) - i128::from(Timestamp::UNIX_EPOCH.0))),
        Field::Julian => Some(Part::Day(i64::from(local.date().0) + JULIAN_EPOCH, local.time().0)),
        Field::Offset => offset.map(Part::Whole),
        Field::OffsetHour => offset.map(|offset| Part::Whole(offset / 3600)),
        Field::OffsetMinute => offset.map(|offset| Part::Whole(offset / 60 % 60)),
        _ => of_clock(field, local.time().0).or_else(|| of_date(field, local.date())),
    }
}

fn of_interval(field: Field, interval: Interval) -> Option<Part> {
    let (years, months, days) =
        (i64::from(interval.months / 12), i64::from(interval.months % 12), i64::from(interval.days));
    let (part, grows) = match field {
        Field::Unit(Unit::Day) => (Part::Whole(days), true),
        Field::Unit(Unit::Week) => (Part::Whole(days / 7), false),
        Field::Unit(Unit::Month) => (Part::Whole(months), false),
        Field::Unit(Unit::Quarter) => {
            (Part::Whole(months / 3 + if interval.months < 0 { -1 } else { 1 }), false)
        }
        Field::Unit(Unit::Year) => (Part::Whole(years), true),
        Field::Unit(Unit::Decade) => (Part::Whole(years / 10), true),
        Field::Unit(Unit::Century) => (Part::Whole(years / 100), true),
        Field::Unit(Unit::Millennium) => (Part::Whole(years / 1000), true),
        Field::Epoch => {
            // Here a year has 365.25 days.
            let seconds = [years * 31_557_600, months * 30 * 86_400, days * 86_400];
            let float = seconds.iter().fold(interval.micros as f64 / 1e6, |sum, part| sum + *part as f64);
            let exact =
                i128::from(seconds.iter().sum::<i64>()) * i128::from(SECOND) + i128::from(interval.micros);
            (Part::Fraction(exact, 6, float), true)
        }
        _ => (of_clock(field, interval.micros)?, field == Field::Unit(Unit::Hour)),
    };
    Some(match (interval.is_finite(), grows) {
        (true, _) => part,
        (false, true) => Part::Infinite(days < 0),
        (false, false) => Part::Undefined,
    })
}
