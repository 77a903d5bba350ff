//! Arithmetic among intervals.

use sql_types::datetime::{DAY, HOUR, Interval, MINUTE};
use sql_types::{Error, Result, Value, bail, error};

use crate::library::slots::{FLOAT8, INT4, INTERVAL};
use crate::{Call, Function};

pub(in crate::library) const FUNCTIONS: &[Function] = &[
    Function::scalar("-", &[INTERVAL], INTERVAL, |_, a| negate(a[0].as_interval()?).map(Value::Interval)),
    Function::scalar("+", &[INTERVAL, INTERVAL], INTERVAL, |_, a| {
        add(a[0].as_interval()?, a[1].as_interval()?, 1).map(Value::Interval)
    }),
    Function::scalar("-", &[INTERVAL, INTERVAL], INTERVAL, |_, a| {
        add(a[0].as_interval()?, a[1].as_interval()?, -1).map(Value::Interval)
    }),
    Function::scalar("*", &[INTERVAL, FLOAT8], INTERVAL, |_, a| {
        multiply(a[0].as_interval()?, a[1].as_float()?).map(Value::Interval)
    }),
    Function::scalar("*", &[FLOAT8, INTERVAL], INTERVAL, |_, a| {
        multiply(a[1].as_interval()?, a[0].as_float()?).map(Value::Interval)
    }),
    Function::scalar("/", &[INTERVAL, FLOAT8], INTERVAL, |_, a| {
        divide(a[0].as_interval()?, a[1].as_float()?).map(Value::Interval)
    }),
    Function::scalar("justify_hours", &[INTERVAL], INTERVAL, |_, a| justify(&a[0], justify_hours)),
    Function::scalar("justify_days", &[INTERVAL], INTERVAL, |_, a| justify(&a[0], justify_days)),
    Function::scalar("justify_interval", &[INTERVAL], INTERVAL, |_, a| justify(&a[0], justify_all)),
    Function::scalar("make_interval", &[], INTERVAL, make),
    Function::scalar("make_interval", &[INT4; 1], INTERVAL, make),
    Function::scalar("make_interval", &[INT4; 2], INTERVAL, make),
    Function::scalar("make_interval", &[INT4; 3], INTERVAL, make),
    Function::scalar("make_interval", &[INT4; 4], INTERVAL, make),
    Function::scalar("make_interval", &[INT4; 5], INTERVAL, make),
    Function::scalar("make_interval", &[INT4; 6], INTERVAL, make),
    Function::scalar("make_interval", &[INT4, INT4, INT4, INT4, INT4, INT4, FLOAT8], INTERVAL, make),
];

/// Months, days and microseconds.
type Parts = (i128, i128, i128);

pub(super) fn out_of_range() -> Error {
    error!(DATETIME_FIELD_OVERFLOW, "interval out of range")
}

pub(super) fn infinity(negative: bool) -> Interval {
    if negative { Interval::NEG_INFINITY } else { Interval::INFINITY }
}

pub(super) fn negate(interval: Interval) -> Result<Interval> {
    add(Interval::default(), interval, -1)
}

/// Adds `right` if the sign is 1, and subtracts it if that is -1.
fn add(left: Interval, right: Interval, sign: i128) -> Result<Interval> {
    if !right.is_finite() {
        let sum = infinity(right.span() * sign < 0);
        return if left.is_finite() || left == sum { Ok(sum) } else { Err(out_of_range()) };
    }
    if !left.is_finite() {
        return Ok(left);
    }
    let (left, right) = (left.parts(), right.parts());
    Interval::finite(left.0 + sign * right.0, left.1 + sign * right.1, left.2 + sign * right.2)
}

fn multiply(interval: Interval, factor: f64) -> Result<Interval> {
    match interval.span().signum() as f64 * factor {
        sign if sign.is_nan() || (sign == 0.0 && !interval.is_finite()) => Err(out_of_range()),
        sign if sign.is_infinite() || !interval.is_finite() => Ok(infinity(sign < 0.0)),
        _ => scale(interval, |part| part * factor),
    }
}

fn divide(interval: Interval, divisor: f64) -> Result<Interval> {
    match divisor {
        0.0 => bail!(DIVISION_BY_ZERO, "division by zero"),
        _ if divisor.is_nan() || (divisor.is_infinite() && !interval.is_finite()) => Err(out_of_range()),
        _ if !interval.is_finite() => Ok(infinity((interval.span() < 0) != (divisor < 0.0))),
        _ => scale(interval, |part| part / divisor),
    }
}

/// Scales each part. Fractions of months and days spill downward, and are rounded so that a third of 3 is exact.
fn scale(interval: Interval, scale: impl Fn(f64) -> f64) -> Result<Interval> {
    let round = |number: f64| (number * 1e6).round_ties_even() / 1e6;
    let (months, days) = (scale(interval.months.into()), scale(interval.days.into()));
    if !months.is_finite() || !days.is_finite() {
        return Err(out_of_range());
    }
    let spilled_days = round(months.fract() * 30.0);
    let seconds = round((days.fract() + spilled_days - spilled_days.trunc()) * 86_400.0);
    let micros = scale(interval.micros as f64) + seconds % 86_400.0 * 1e6;
    let days = days.trunc() + spilled_days.trunc() + (seconds / 86_400.0).trunc();
    Interval::finite(months as i128, days as i128, micros.round_ties_even() as i128)
}

fn justify(value: &Value, rule: fn(Parts) -> Parts) -> Result<Value> {
    let interval = value.as_interval()?;
    if !interval.is_finite() {
        return Ok(value.clone());
    }
    let (months, days, micros) = rule(interval.parts());
    Interval::finite(months, days, micros).map(Value::Interval)
}

fn justify_hours((months, days, micros): Parts) -> Parts {
    let total = days * i128::from(DAY) + micros;
    (months, total / i128::from(DAY), total % i128::from(DAY))
}

fn justify_days((months, days, micros): Parts) -> Parts {
    (((months * 30) + days) / 30, ((months * 30) + days) % 30, micros)
}

fn justify_all((months, days, micros): Parts) -> Parts {
    justify_days(justify_hours((0, months * 30 + days, micros)))
}

/// Takes years, months, weeks, days, hours, minutes and seconds.
fn make(_: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let part = |index| arguments.get(index).map_or(Ok(0), Value::as_int).map(i128::from);
    let micros = arguments.get(6).map_or(Ok(0.0), Value::as_float)? * 1e6;
    if micros.is_nan() || micros.abs() > 1e19 {
        return Err(out_of_range());
    }
    let micros =
        part(4)? * i128::from(HOUR) + part(5)? * i128::from(MINUTE) + micros.round_ties_even() as i128;
    Interval::finite(part(0)? * 12 + part(1)?, part(2)? * 7 + part(3)?, micros).map(Value::Interval)
}
