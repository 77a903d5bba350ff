//! Moves dates and times by intervals, and finds the intervals between them.

use sql_types::datetime::calendar::Civil;
use sql_types::datetime::{DAY, Date, Interval, Time, TimeZone, Timestamp};
use sql_types::{Result, Value, bail};

use super::intervals::{infinity, negate, out_of_range};
use super::{from_local, local_now, to_local, zone_of};
use crate::library::slots::{BOOL, DATE, INT4, INTERVAL, TEXT, TIME, TIMESTAMP, TIMESTAMPTZ};
use crate::{Body, Call, Function, Rows, Slot};

pub(in crate::library) const FUNCTIONS: &[Function] = &[
    Function::scalar("+", &[DATE, INT4], DATE, |_, a| add_days(a[0].as_date()?, a[1].as_int()?)),
    Function::scalar("+", &[INT4, DATE], DATE, |_, a| add_days(a[1].as_date()?, a[0].as_int()?)),
    Function::scalar("-", &[DATE, INT4], DATE, |_, a| add_days(a[0].as_date()?, -a[1].as_int()?)),
    Function::scalar("-", &[DATE, DATE], INT4, days_between),
    Function::scalar("+", &[DATE, TIME], TIMESTAMP, |_, a| combine(&a[0], &a[1])),
    Function::scalar("+", &[TIME, DATE], TIMESTAMP, |_, a| combine(&a[1], &a[0])),
    Function::scalar("+", &[DATE, INTERVAL], TIMESTAMP, plus),
    Function::scalar("+", &[TIME, INTERVAL], TIME, plus),
    Function::scalar("+", &[TIMESTAMP, INTERVAL], TIMESTAMP, plus),
    Function::scalar("+", &[TIMESTAMPTZ, INTERVAL], TIMESTAMPTZ, plus).stable(),
    Function::scalar("+", &[INTERVAL, DATE], TIMESTAMP, commuted_plus),
    Function::scalar("+", &[INTERVAL, TIME], TIME, commuted_plus),
    Function::scalar("+", &[INTERVAL, TIMESTAMP], TIMESTAMP, commuted_plus),
    Function::scalar("+", &[INTERVAL, TIMESTAMPTZ], TIMESTAMPTZ, commuted_plus).stable(),
    Function::scalar("-", &[DATE, INTERVAL], TIMESTAMP, minus),
    Function::scalar("-", &[TIME, INTERVAL], TIME, minus),
    Function::scalar("-", &[TIMESTAMP, INTERVAL], TIMESTAMP, minus),
    Function::scalar("-", &[TIMESTAMPTZ, INTERVAL], TIMESTAMPTZ, minus).stable(),
    Function::scalar("date_add", &[TIMESTAMPTZ, INTERVAL], TIMESTAMPTZ, plus).stable(),
    Function::scalar("date_add", &[TIMESTAMPTZ, INTERVAL, TEXT], TIMESTAMPTZ, plus),
    Function::scalar("date_subtract", &[TIMESTAMPTZ, INTERVAL], TIMESTAMPTZ, minus).stable(),
    Function::scalar("date_subtract", &[TIMESTAMPTZ, INTERVAL, TEXT], TIMESTAMPTZ, minus),
    Function::scalar("-", &[TIME, TIME], INTERVAL, time_between),
    Function::scalar("-", &[TIMESTAMP, TIMESTAMP], INTERVAL, difference),
    Function::scalar("-", &[TIMESTAMPTZ, TIMESTAMPTZ], INTERVAL, difference),
    Function::scalar("age", &[TIMESTAMP, TIMESTAMP], INTERVAL, age),
    Function::scalar("age", &[TIMESTAMPTZ, TIMESTAMPTZ], INTERVAL, age),
    Function::scalar("age", &[TIMESTAMP], INTERVAL, age_today).stable(),
    Function::scalar("age", &[TIMESTAMPTZ], INTERVAL, age_today).stable(),
    overlaps(&[TIME, TIME, TIME, TIME]),
    overlaps(&[TIME, TIME, TIME, INTERVAL]),
    overlaps(&[TIME, INTERVAL, TIME, TIME]),
    overlaps(&[TIME, INTERVAL, TIME, INTERVAL]),
    overlaps(&[TIMESTAMP, TIMESTAMP, TIMESTAMP, TIMESTAMP]),
    overlaps(&[TIMESTAMP, TIMESTAMP, TIMESTAMP, INTERVAL]),
    overlaps(&[TIMESTAMP, INTERVAL, TIMESTAMP, TIMESTAMP]),
    overlaps(&[TIMESTAMP, INTERVAL, TIMESTAMP, INTERVAL]),
    overlaps(&[TIMESTAMPTZ, TIMESTAMPTZ, TIMESTAMPTZ, TIMESTAMPTZ]),
    overlaps(&[TIMESTAMPTZ, TIMESTAMPTZ, TIMESTAMPTZ, INTERVAL]).stable(),
    overlaps(&[TIMESTAMPTZ, INTERVAL, TIMESTAMPTZ, TIMESTAMPTZ]).stable(),
    overlaps(&[TIMESTAMPTZ, INTERVAL, TIMESTAMPTZ, INTERVAL]).stable(),
    Function::new("generate_series", &[TIMESTAMP, TIMESTAMP, INTERVAL], TIMESTAMP, Body::Set(series)),
    Function::new("generate_series", &[TIMESTAMPTZ, TIMESTAMPTZ, INTERVAL], TIMESTAMPTZ, Body::Set(series))
        .stable(),
    Function::new(
        "generate_series",
        &[TIMESTAMPTZ, TIMESTAMPTZ, INTERVAL, TEXT],
        TIMESTAMPTZ,
        Body::Set(series),
    ),
];

fn add_days(date: Date, days: i64) -> Result<Value> {
    Ok(Value::Date(if date.is_finite() { Date::finite(i64::from(date.0) + days)? } else { date }))
}

fn days_between(_: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let (left, right) = (arguments[0].as_date()?, arguments[1].as_date()?);
    if !left.is_finite() || !right.is_finite() {
        bail!(DATETIME_FIELD_OVERFLOW, "cannot subtract infinite dates");
    }
    Ok(Value::Int(i64::from(left.0) - i64::from(right.0)))
}

fn combine(date: &Value, time: &Value) -> Result<Value> {
    shift(date, Interval { micros: time.as_time()?.0, ..Interval::default() }, None)
}

fn plus(call: Call<'_>, arguments: &[Value]) -> Result<Value> {
    shift(&arguments[0], arguments[1].as_interval()?, zone_of(call, 0, arguments.get(2))?.as_ref())
}

fn commuted_plus(call: Call<'_>, arguments: &[Value]) -> Result<Value> {
    shift(&arguments[1], arguments[0].as_interval()?, zone_of(call, 1, None)?.as_ref())
}

fn minus(call: Call<'_>, arguments: &[Value]) -> Result<Value> {
    shift(&arguments[0], negate(arguments[1].as_interval()?)?, zone_of(call, 0, arguments.get(2))?.as_ref())
}

/// Adds an interval to a date, a time or a timestamp.
fn shift(value: &Value, by: Interval, zone: Option<&TimeZone>) -> Result<Value> {
    match value {
        Value::Time(_) if !by.is_finite() => {
            bail!(DATETIME_FIELD_OVERFLOW, "cannot add infinite interval to time")
        }
        Value::Time(time) => Ok(Value::Time(Time((time.0 + by.micros % DAY).rem_euclid(DAY)))),
        Value::Date(date) => advance(date.midnight()?, by, None).map(Value::Timestamp),
        _ => advance(value.as_timestamp()?, by, zone).map(Value::Timestamp),
    }
}

/// Adds the months and then the days to the local time, and the rest to the instant.
fn advance(mut timestamp: Timestamp, by: Interval, zone: Option<&TimeZone>) -> Result<Timestamp> {
    if !by.is_finite() {
        let end = if by == Interval::INFINITY { Timestamp::INFINITY } else { Timestamp::NEG_INFINITY };
        if !timestamp.is_finite() && timestamp != end {
            bail!(DATETIME_FIELD_OVERFLOW, "timestamp out of range");
        }
        return Ok(end);
    }
    if !timestamp.is_finite() {
        return Ok(timestamp);
    }
    if by.months != 0 {
        let local = to_local(timestamp, zone);
        timestamp =
            from_local(add_months(Civil::of(local.date().0), by.months.into()).days(), local.time().0, zone)?;
    }
    if by.days != 0 {
        let local = to_local(timestamp, zone);
        timestamp = from_local(i64::from(local.date().0) + i64::from(by.days), local.time().0, zone)?;
    }
    Timestamp::finite(i128::from(timestamp.0) + i128::from(by.micros))
}

/// A day that the new month lacks becomes its last.
fn add_months(civil: Civil, months: i64) -> Civil {
    let months = civil.year * 12 + civil.month - 1 + months;
    let first = Civil { year: months.div_euclid(12), month: months.rem_euclid(12) + 1, day: 1 };
    Civil { day: civil.day.min(first.month_length()), ..first }
}

fn time_between(_: Call<'_>, arguments: &[Value]) -> Result<Value> {
    Ok(Value::Interval(Interval {
        micros: arguments[0].as_time()?.0 - arguments[1].as_time()?.0,
        ..Interval::default()
    }))
}

/// Returns the interval between two timestamps, which `finite` computes unless one of them is infinite.
fn between(
    arguments: &[Value],
    finite: impl FnOnce(Timestamp, Timestamp) -> Result<Interval>,
) -> Result<Value> {
    match (arguments[0].as_timestamp()?, arguments[1].as_timestamp()?) {
        (left, right) if left.is_finite() && right.is_finite() => finite(left, right).map(Value::Interval),
        (left, right) if left == right => Err(out_of_range()),
        (left, right) => Ok(Value::Interval(infinity(left < right))),
    }
}

fn difference(_: Call<'_>, arguments: &[Value]) -> Result<Value> {
    between(arguments, |left, right| {
        let micros = left.0.checked_sub(right.0).ok_or_else(out_of_range)?;
        Interval::finite(0, (micros / DAY).into(), (micros % DAY).into())
    })
}

/// Subtracts field by field. Days are borrowed from the month of the earlier timestamp.
fn age(call: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let zone = zone_of(call, 0, None)?;
    between(arguments, |left, right| {
        let (late, early) =
            (to_local(left.max(right), zone.as_ref()), to_local(left.min(right), zone.as_ref()));
        let (to, from) = (Civil::of(late.date().0), Civil::of(early.date().0));
        let micros = late.time().0 - early.time().0;
        let days = to.day - from.day + micros.div_euclid(DAY);
        let months =
            (to.year - from.year) * 12 + to.month - from.month + days.div_euclid(from.month_length()).min(0);
        let days = if days < 0 { days.rem_euclid(from.month_length()) } else { days };
        let age = Interval::finite(months.into(), days.into(), micros.rem_euclid(DAY).into())?;
        if left < right { negate(age) } else { Ok(age) }
    })
}

fn age_today(call: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let midnight = from_local(local_now(call).date().0.into(), 0, zone_of(call, 0, None)?.as_ref())?;
    age(call, &[Value::Timestamp(midnight), arguments[0].clone()])
}

const fn overlaps(parameters: &'static [Slot]) -> Function {
    Function::scalar("overlaps", parameters, BOOL, periods_overlap).called_on_null()
}

fn periods_overlap(call: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let zone = zone_of(call, 0, None)?;
    // NULL sorts last, so a period with one unknown end starts at the other.
    let period = |start: &Value, end: &Value| -> Result<(Value, Value)> {
        let end = match end {
            Value::Interval(_) if start.is_null() => Value::Null,
            Value::Interval(length) => shift(start, *length, zone.as_ref())?,
            _ => end.clone(),
        };
        Ok((start.min(&end).clone(), start.max(&end).clone()))
    };
    let (one, other) = (period(&arguments[0], &arguments[1])?, period(&arguments[2], &arguments[3])?);
    let (first, second) = if one.0 <= other.0 { (one, other) } else { (other, one) };
    Ok(match () {
        () if second.0.is_null() || first.1.is_null() => Value::Null,
        () if first.0 < second.0 && second.0 < first.1 => Value::Bool(true),
        () if second.1.is_null() => Value::Null,
        () => Value::Bool(first.0 == second.0),
    })
}

fn series(call: Call<'_>, arguments: &[Value]) -> Result<Rows> {
    let (start, end, step) =
        (arguments[0].as_timestamp()?, arguments[1].as_timestamp()?, arguments[2].as_interval()?);
    let zone = zone_of(call, 0, arguments.get(3))?;
    if step.span() == 0 {
        bail!(INVALID_PARAMETER_VALUE, "step size cannot equal zero");
    }
    if !step.is_finite() {
        bail!(INVALID_PARAMETER_VALUE, "step size cannot be infinite");
    }
    let all = std::iter::successors(Some(Ok(start)), move |last: &Result<Timestamp>| {
        last.as_ref().ok().map(|last| advance(*last, step, zone.as_ref()))
    });
    let is_past = move |at: &Timestamp| if step.span() > 0 { *at > end } else { *at < end };
    Ok(Box::new(all.take_while(move |at| !at.as_ref().is_ok_and(is_past)).map(|at| at.map(Value::Timestamp))))
}
