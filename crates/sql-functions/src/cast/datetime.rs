//! Casts among dates, times and intervals, and the rounding that their modifiers ask for.

use sql_types::datetime::{DAY, HOUR, Interval, LastField, MINUTE, Time, Timestamp};
use sql_types::{Context, Error, Result, Scalar, Type, Value, bail};

pub(super) fn convert(value: &Value, from: Type, to: Type, context: Context<'_>) -> Result<Value> {
    let zone = context.time_zone;
    let local = || match (value, from.scalar) {
        (Value::Date(date), _) => date.midnight(),
        (_, Scalar::TimestampTz) => Ok(value.as_timestamp()?.to_local(zone)),
        _ => value.as_timestamp(),
    };
    let converted = match (value, to.scalar) {
        _ if from.scalar == to.scalar => value.clone(),
        (Value::Time(time), Scalar::Interval) => {
            Value::Interval(Interval { micros: time.0, ..Interval::default() })
        }
        (Value::Interval(interval), Scalar::Time) if interval.is_finite() => {
            Value::Time(Time(interval.micros.rem_euclid(DAY)))
        }
        (Value::Interval(_), Scalar::Time) => {
            bail!(DATETIME_FIELD_OVERFLOW, "cannot convert infinite interval to time")
        }
        (Value::Timestamp(timestamp), Scalar::Time) if !timestamp.is_finite() => Value::Null,
        (_, Scalar::Time) => Value::Time(local()?.time()),
        (_, Scalar::Date) => Value::Date(local()?.date()),
        (_, Scalar::Timestamp) => Value::Timestamp(local()?.checked()?),
        (_, Scalar::TimestampTz) => Value::Timestamp(local()?.to_instant(zone)?),
        _ => return Err(Error::internal("a cast is not between dates and times")),
    };
    apply_modifier(converted, to.modifier)
}

fn apply_modifier(value: Value, modifier: i32) -> Result<Value> {
    Ok(match value {
        _ if modifier < 0 => value,
        Value::Time(time) => Value::Time(Time(round(time.0, modifier) as i64)),
        Value::Timestamp(timestamp) if timestamp.is_finite() => {
            Value::Timestamp(Timestamp(round(timestamp.0, modifier) as i64))
        }
        Value::Interval(interval) if interval.is_finite() => {
            let (months, days, micros) = interval.parts();
            Value::Interval(match LastField::of(modifier) {
                LastField::Year => Interval::finite(months - months % 12, 0, 0),
                LastField::Month => Interval::finite(months, 0, 0),
                LastField::Day => Interval::finite(months, days, 0),
                LastField::Hour => Interval::finite(months, days, micros - micros % i128::from(HOUR)),
                LastField::Minute => Interval::finite(months, days, micros - micros % i128::from(MINUTE)),
                LastField::Second => {
                    Interval::finite(months, days, round(interval.micros, modifier & 0xffff))
                }
            }?)
        }
        _ => value,
    })
}

/// Rounds microseconds to a number of decimal places of a second, a half away from zero.
fn round(micros: i64, places: i32) -> i128 {
    let (micros, step) = (i128::from(micros), 10_i128.pow(6_u32.saturating_sub(places.unsigned_abs())));
    (micros + micros.signum() * (step / 2)) / step * step
}
