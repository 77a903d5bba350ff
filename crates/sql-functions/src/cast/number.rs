//! Casts from and to numbers, and the ranges of their types.

use sql_types::{Context, Error, NoNames, Numeric, Result, Scalar, Type, Value, bail, error, text};

use super::rules::is_oid;

pub(super) fn convert(value: &Value, from: Type, to: Type, context: Context<'_>) -> Result<Value> {
    match (value, to.scalar) {
        (Value::Int(number), _) => convert_integer(*number, from, to),
        (Value::Float(number), Scalar::Float4) => {
            float(*number as f32 as f64, number.is_infinite(), *number == 0.0)
        }
        (Value::Float(number), Scalar::Numeric) if from == Type::FLOAT4 => {
            Ok(Value::Numeric(Numeric::from_f32(*number as f32)))
        }
        (Value::Float(number), Scalar::Numeric) => Ok(Value::Numeric(Numeric::from_f64(*number))),
        (Value::Float(number), _) if number.is_nan() => Err(out_of_range(to)),
        (Value::Float(number), _) => integer(number.round_ties_even() as i128, to),
        (Value::Numeric(number), Scalar::Float4 | Scalar::Float8) => {
            text::parse(&number.to_string(), to, context)
        }
        (Value::Numeric(number), _) if !number.is_finite() => {
            let what = if number.is_nan() { "NaN" } else { "infinity" };
            bail!(FEATURE_NOT_SUPPORTED, "cannot convert {what} to {}", to.describe(&NoNames))
        }
        (Value::Numeric(number), _) => integer(number.to_i64().ok_or_else(|| out_of_range(to))?.into(), to),
        (Value::Bytea(bytes), _) if bytes.len() <= to.length() as usize => {
            Ok(wrap(bytes.iter().fold(0, |sum, &byte| sum << 8 | i64::from(byte)), to))
        }
        (Value::Bytea(_), _) => Err(out_of_range(to)),
        _ => Err(Error::internal("a cast has no implementation")),
    }
}

fn convert_integer(number: i64, from: Type, to: Type) -> Result<Value> {
    Ok(match to.scalar {
        Scalar::Float4 => Value::Float((number as f32).into()),
        Scalar::Float8 => Value::Float(number as f64),
        Scalar::Numeric => Value::Numeric(number.into()),
        Scalar::Bool => Value::Bool(number != 0),
        Scalar::Char => Value::from_char(i8::try_from(number).map_err(|_| out_of_range(to))?.cast_unsigned()),
        Scalar::Bytea => Value::Bytea(number.to_be_bytes()[8 - from.length() as usize..].to_vec().into()),
        // An oid and an `integer` are the same 32 bits.
        Scalar::Int4 if is_oid(from.scalar) => wrap(number, to),
        oid if is_oid(oid) && from == Type::INT8 && u32::try_from(number).is_err() => {
            bail!(NUMERIC_VALUE_OUT_OF_RANGE, "OID out of range")
        }
        oid if is_oid(oid) => Value::Int((number as u32).into()),
        _ => integer(number.into(), to)?,
    })
}

/// Returns an integer of a type, if it fits.
pub(crate) fn integer(number: i128, ty: Type) -> Result<Value> {
    match wrap(number as i64, ty) {
        Value::Int(wrapped) if i128::from(wrapped) == number => Ok(Value::Int(wrapped)),
        _ => Err(out_of_range(ty)),
    }
}

/// Returns as many of the lowest bits of an integer as its type has.
pub(crate) fn wrap(number: i64, ty: Type) -> Value {
    Value::Int(match ty.scalar {
        Scalar::Int2 => (number as i16).into(),
        Scalar::Int4 => (number as i32).into(),
        _ => number,
    })
}

/// Returns the result of an operation on floats. It may only be infinite or zero if the operands explain that.
pub(crate) fn float(result: f64, may_be_infinite: bool, may_be_zero: bool) -> Result<Value> {
    if result.is_infinite() && !may_be_infinite {
        bail!(NUMERIC_VALUE_OUT_OF_RANGE, "value out of range: overflow");
    }
    if result == 0.0 && !may_be_zero {
        bail!(NUMERIC_VALUE_OUT_OF_RANGE, "value out of range: underflow");
    }
    Ok(Value::Float(result))
}

fn out_of_range(ty: Type) -> Error {
    error!(NUMERIC_VALUE_OUT_OF_RANGE, "{} out of range", ty.describe(&NoNames))
}
