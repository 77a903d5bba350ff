//! Functions on dates and times. This file has the present time, time zones, and values made from their fields.

pub(super) mod arithmetic;
pub(super) mod extract;
pub(super) mod from_text;
pub(super) mod intervals;
mod template;
pub(super) mod to_text;
pub(super) mod truncate;

use sql_types::datetime::calendar::Civil;
use sql_types::datetime::{DAY, Date, HOUR, MINUTE, SECOND, Time, TimeZone, Timestamp, zone};
use sql_types::{Result, Scalar, Value, bail};

use super::slots::{BOOL, DATE, FLOAT8, INT4, INTERVAL, TEXT, TIME, TIMESTAMP, TIMESTAMPTZ};
use crate::{Call, Function};

pub(super) const FUNCTIONS: &[Function] = &[
    Function::scalar("now", &[], TIMESTAMPTZ, now).stable(),
    Function::scalar("transaction_timestamp", &[], TIMESTAMPTZ, now).stable(),
    Function::scalar("statement_timestamp", &[], TIMESTAMPTZ, |call, _| {
        Ok(Value::Timestamp(call.environment.statement_time()))
    })
    .stable(),
    Function::scalar("clock_timestamp", &[], TIMESTAMPTZ, |call, _| {
        Ok(Value::Timestamp(call.environment.clock_time()))
    })
    .volatile(),
    Function::scalar("current_date", &[], DATE, |call, _| Ok(Value::Date(local_now(call).date()))).stable(),
    Function::scalar("localtime", &[], TIME, |call, _| Ok(Value::Time(local_now(call).time()))).stable(),
    Function::scalar("localtimestamp", &[], TIMESTAMP, |call, _| Ok(Value::Timestamp(local_now(call))))
        .stable(),
    Function::scalar("timezone", &[TEXT, TIMESTAMPTZ], TIMESTAMP, at_time_zone),
    Function::scalar("timezone", &[TEXT, TIMESTAMP], TIMESTAMPTZ, at_time_zone),
    Function::scalar("timezone", &[INTERVAL, TIMESTAMPTZ], TIMESTAMP, at_time_zone),
    Function::scalar("timezone", &[INTERVAL, TIMESTAMP], TIMESTAMPTZ, at_time_zone),
    Function::scalar("timezone", &[TIMESTAMPTZ], TIMESTAMP, at_time_zone).stable(),
    Function::scalar("timezone", &[TIMESTAMP], TIMESTAMPTZ, at_time_zone).stable(),
    Function::scalar("isfinite", &[DATE], BOOL, |_, a| Ok(Value::Bool(a[0].as_date()?.is_finite()))),
    Function::scalar("isfinite", &[TIMESTAMP], BOOL, |_, a| {
        Ok(Value::Bool(a[0].as_timestamp()?.is_finite()))
    }),
    Function::scalar("isfinite", &[TIMESTAMPTZ], BOOL, |_, a| {
        Ok(Value::Bool(a[0].as_timestamp()?.is_finite()))
    }),
    Function::scalar("isfinite", &[INTERVAL], BOOL, |_, a| Ok(Value::Bool(a[0].as_interval()?.is_finite()))),
    Function::scalar("make_date", &[INT4; 3], DATE, |_, a| make_date(a).map(Value::Date)),
    Function::scalar("make_time", &[INT4, INT4, FLOAT8], TIME, |_, a| make_time(a).map(Value::Time)),
    Function::scalar("make_timestamp", &[INT4, INT4, INT4, INT4, INT4, FLOAT8], TIMESTAMP, make_timestamp),
    Function::scalar(
        "make_timestamptz",
        &[INT4, INT4, INT4, INT4, INT4, FLOAT8],
        TIMESTAMPTZ,
        make_timestamp,
    )
    .stable(),
    Function::scalar(
        "make_timestamptz",
        &[INT4, INT4, INT4, INT4, INT4, FLOAT8, TEXT],
        TIMESTAMPTZ,
        make_timestamp,
    )
    .stable(),
    Function::scalar("to_timestamp", &[FLOAT8], TIMESTAMPTZ, from_unix_seconds),
];

/// Returns the zone in which an argument has its fields: the one that another argument names, or that of the session.
/// Only a `timestamptz` has one.
fn zone_of(call: Call<'_>, argument: usize, name: Option<&Value>) -> Result<Option<TimeZone>> {
    let session = call.environment.context().time_zone;
    match name {
        Some(name) => zone::find(name.as_text()?, session).map(Some),
        None => Ok((call.arguments[argument].scalar == Scalar::TimestampTz).then(|| session.clone())),
    }
}

fn to_local(timestamp: Timestamp, zone: Option<&TimeZone>) -> Timestamp {
    zone.map_or(timestamp, |zone| timestamp.to_local(zone))
}

/// Returns the timestamp for a day and a time in a zone.
fn from_local(days: i64, micros: i64, zone: Option<&TimeZone>) -> Result<Timestamp> {
    let micros = i128::from(days) * i128::from(DAY) + i128::from(micros);
    zone.map_or_else(|| Timestamp::finite(micros), |zone| Timestamp::of_local(micros, zone))
}

fn now(call: Call<'_>, _: &[Value]) -> Result<Value> {
    Ok(Value::Timestamp(call.environment.context().now))
}

fn local_now(call: Call<'_>) -> Timestamp {
    let context = call.environment.context();
    context.now.to_local(context.time_zone)
}

fn at_time_zone(call: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let (timestamp, session) =
        (arguments[arguments.len() - 1].as_timestamp()?, call.environment.context().time_zone);
    let zone = match &arguments[0] {
        _ if !timestamp.is_finite() => TimeZone::UTC,
        Value::Text(name) => zone::find(name, session)?,
        Value::Interval(offset) if offset.months == 0 && offset.days == 0 => {
            zone::fixed(offset.micros / SECOND)?
        }
        Value::Interval(_) => {
            bail!(INVALID_PARAMETER_VALUE, "interval time zone must not include months or days")
        }
        _ => session.clone(),
    };
    let is_local = call.result.scalar == Scalar::Timestamp;
    if is_local { timestamp.to_local(&zone).checked() } else { timestamp.to_instant(&zone) }
        .map(Value::Timestamp)
}

fn make_date(arguments: &[Value]) -> Result<Date> {
    let (year, month, day) = (arguments[0].as_int()?, arguments[1].as_int()?, arguments[2].as_int()?);
    let civil = Civil { year: year + i64::from(year < 0), month, day };
    if year == 0 || !civil.is_valid() {
        bail!(DATETIME_FIELD_OVERFLOW, "date field value out of range: {year}-{month:02}-{day:02}");
    }
    Date::finite(civil.days())
}

fn make_time(arguments: &[Value]) -> Result<Time> {
    let (hour, minute, second) = (arguments[0].as_int()?, arguments[1].as_int()?, arguments[2].as_float()?);
    let micros = (second * 1e6).round_ties_even();
    if !(0..=24).contains(&hour) || !(0..60).contains(&minute) || !(0.0..=60e6).contains(&micros) {
        bail!(DATETIME_FIELD_OVERFLOW, "time field value out of range: {hour}:{minute:02}:{second:02}");
    }
    Time(hour * HOUR + minute * MINUTE + micros as i64).checked()
}

fn make_timestamp(call: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let (date, time, context) =
        (make_date(arguments)?, make_time(&arguments[3..])?, call.environment.context());
    let zone = match arguments.get(6).map(Value::as_text).transpose()? {
        // Here an offset counts eastward, as it does in a literal.
        Some(offset) if offset.starts_with(['+', '-']) => {
            let midnight = Timestamp::parse_zoned(&format!("2000-01-01 00:00{offset}"), context);
            let Ok(midnight) = midnight else {
                bail!(INVALID_PARAMETER_VALUE, "time zone \"{offset}\" not recognized")
            };
            Some(zone::fixed(-midnight.0 / SECOND)?)
        }
        Some(name) if name.starts_with(|c: char| c.is_ascii_digit()) => {
            bail!(INVALID_PARAMETER_VALUE, "invalid input syntax for type numeric time zone: \"{name}\"")
        }
        Some(name) => Some(zone::find(name, context.time_zone)?),
        None => (call.result.scalar == Scalar::TimestampTz).then(|| context.time_zone.clone()),
    };
    from_local(date.0.into(), time.0, zone.as_ref()).map(Value::Timestamp)
}

fn from_unix_seconds(_: Call<'_>, arguments: &[Value]) -> Result<Value> {
    Ok(Value::Timestamp(match arguments[0].as_float()? {
        f64::INFINITY => Timestamp::INFINITY,
        f64::NEG_INFINITY => Timestamp::NEG_INFINITY,
        seconds if seconds.is_nan() => bail!(DATETIME_FIELD_OVERFLOW, "timestamp cannot be NaN"),
        seconds => {
            let seconds = seconds + (Timestamp::UNIX_EPOCH.0 / SECOND) as f64;
            Timestamp::finite((seconds * 1e6).round_ties_even() as i128)?
        }
    }))
}
