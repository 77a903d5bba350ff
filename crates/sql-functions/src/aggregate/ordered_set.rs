//! What the aggregates with `WITHIN GROUP` make of the array of their sorted values.

use sql_types::{Result, Type, Value, bail};

use crate::Slot::{AnyArray, AnyElement, Is};
use crate::{Call, Function, Slot};

const FLOAT8: Slot = Is(Type::FLOAT8);

pub(super) const MODE: Function = Function::scalar("array_mode", &[AnyArray], AnyElement, mode);
pub(super) const DISCRETE: Function =
    Function::scalar("array_percentile_disc", &[AnyArray, FLOAT8], AnyElement, discrete);
pub(super) const CONTINUOUS: Function =
    Function::scalar("array_percentile_cont", &[Is(Type::FLOAT8.array()), FLOAT8], FLOAT8, continuous);

fn values(array: &Value) -> Result<Vec<&Value>> {
    Ok(array.as_array()?.elements.iter().filter(|value| !value.is_null()).collect())
}

fn fraction(value: &Value) -> Result<f64> {
    let fraction = value.as_float()?;
    if !(0.0..=1.0).contains(&fraction) {
        bail!(NUMERIC_VALUE_OUT_OF_RANGE, "percentile value {fraction} is not between 0 and 1");
    }
    Ok(fraction)
}

/// Of several values that are equally frequent, the first one wins.
fn mode(_: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let values = values(&arguments[0])?;
    let longest = values.chunk_by(|a, b| a == b).rev().max_by_key(|run| run.len());
    Ok(longest.map_or(Value::Null, |run| run[0].clone()))
}

fn discrete(_: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let values = values(&arguments[0])?;
    let number = (fraction(&arguments[1])? * values.len() as f64).ceil() as usize;
    Ok(values.get(number.saturating_sub(1)).map_or(Value::Null, |value| (*value).clone()))
}

fn continuous(_: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let values = values(&arguments[0])?;
    let place = fraction(&arguments[1])? * values.len().saturating_sub(1) as f64;
    let (Some(low), Some(high)) = (values.get(place as usize), values.get(place.ceil() as usize)) else {
        return Ok(Value::Null);
    };
    let (low, high) = (low.as_float()?, high.as_float()?);
    Ok(Value::Float(if place.fract() == 0.0 { low } else { low + place.fract() * (high - low) }))
}
