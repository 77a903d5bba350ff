//! Rounds timestamps and intervals down: `date_trunc` and `date_bin`.

use sql_types::datetime::calendar::Civil;
use sql_types::datetime::{HOUR, Interval, MINUTE, SECOND, TimeZone, Timestamp, Unit};
use sql_types::{Result, Value, bail};

use super::extract::bad_unit;
use super::intervals::out_of_range;
use super::{from_local, to_local, zone_of};
use crate::library::slots::{INTERVAL, TEXT, TIMESTAMP, TIMESTAMPTZ};
use crate::{Call, Function};

pub(in crate::library) const FUNCTIONS: &[Function] = &[
    Function::scalar("date_trunc", &[TEXT, TIMESTAMP], TIMESTAMP, truncate),
    Function::scalar("date_trunc", &[TEXT, TIMESTAMPTZ], TIMESTAMPTZ, truncate).stable(),
    Function::scalar("date_trunc", &[TEXT, TIMESTAMPTZ, TEXT], TIMESTAMPTZ, truncate),
    Function::scalar("date_trunc", &[TEXT, INTERVAL], INTERVAL, truncate),
    Function::scalar("date_bin", &[INTERVAL, TIMESTAMP, TIMESTAMP], TIMESTAMP, bin),
    Function::scalar("date_bin", &[INTERVAL, TIMESTAMPTZ, TIMESTAMPTZ], TIMESTAMPTZ, bin),
];

enum Length {
    Micros(i64),
    Day,
    Week,
    Months(i32),
}

fn length(unit: Unit) -> Length {
    match unit {
        Unit::Microsecond => Length::Micros(1),
        Unit::Millisecond => Length::Micros(1000),
        Unit::Second => Length::Micros(SECOND),
        Unit::Minute => Length::Micros(MINUTE),
        Unit::Hour => Length::Micros(HOUR),
        Unit::Day => Length::Day,
        Unit::Week => Length::Week,
        Unit::Month => Length::Months(1),
        Unit::Quarter => Length::Months(3),
        Unit::Year => Length::Months(12),
        Unit::Decade => Length::Months(120),
        Unit::Century => Length::Months(1200),
        Unit::Millennium => Length::Months(12_000),
    }
}

fn truncate(call: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let name = arguments[0].as_text()?.to_ascii_lowercase();
    let unit = Unit::named(&name).ok_or_else(|| bad_unit(call, &name, name.starts_with("timezone")))?;
    let Value::Interval(interval) = arguments[1] else {
        let zone = zone_of(call, 1, arguments.get(2))?;
        return truncate_timestamp(arguments[1].as_timestamp()?, unit, zone.as_ref()).map(Value::Timestamp);
    };
    Ok(Value::Interval(match length(unit) {
        Length::Week => return Err(bad_unit(call, &name, true)),
        _ if !interval.is_finite() => interval,
        Length::Micros(step) => Interval { micros: interval.micros / step * step, ..interval },
        Length::Day => Interval { micros: 0, ..interval },
        Length::Months(step) => Interval { months: interval.months / step * step, days: 0, micros: 0 },
    }))
}

fn truncate_timestamp(timestamp: Timestamp, unit: Unit, zone: Option<&TimeZone>) -> Result<Timestamp> {
    if !timestamp.is_finite() {
        return Ok(timestamp);
    }
    let local = to_local(timestamp, zone);
    let civil = Civil::of(local.date().0);
    let days = match length(unit) {
        // The offset stays, so an hour that occurs twice is not confused with its twin.
        Length::Micros(step) => return Timestamp::finite((timestamp.0 - local.0.rem_euclid(step)).into()),
        Length::Day => civil.days(),
        Length::Week => civil.days() - civil.weekday() + 1,
        Length::Months(step) => {
            // Centuries and millennia begin with a year that ends in 1.
            let first_year = i64::from(unit >= Unit::Century);
            let months = (civil.year - first_year) * 12 + civil.month - 1;
            let months = months - months.rem_euclid(step.into());
            Civil { year: months.div_euclid(12) + first_year, month: months.rem_euclid(12) + 1, day: 1 }
                .days()
        }
    };
    from_local(days, 0, zone)
}

fn bin(_: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let (stride, timestamp, origin) =
        (arguments[0].as_interval()?, arguments[1].as_timestamp()?, arguments[2].as_timestamp()?);
    if !timestamp.is_finite() {
        return Ok(Value::Timestamp(timestamp));
    }
    if !origin.is_finite() || !stride.is_finite() {
        bail!(DATETIME_FIELD_OVERFLOW, "the origin and the stride must be finite");
    }
    if stride.months != 0 {
        bail!(FEATURE_NOT_SUPPORTED, "timestamps cannot be binned into intervals containing months or years");
    }
    let stride = i64::try_from(stride.span()).map_err(|_| out_of_range())?;
    if stride <= 0 {
        bail!(DATETIME_FIELD_OVERFLOW, "stride must be greater than zero");
    }
    let past_start = timestamp.0.checked_sub(origin.0).ok_or_else(out_of_range)?.rem_euclid(stride);
    Timestamp::finite(i128::from(timestamp.0) - i128::from(past_start)).map(Value::Timestamp)
}
