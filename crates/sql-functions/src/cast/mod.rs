//! Casts between types.

mod datetime;
mod json;
pub(crate) mod number;
mod rules;

use rules::Method;
pub(crate) use rules::is_implicit;
pub use rules::{coercion, is_relabel, volatility};
use sql_types::datetime::Interval;
use sql_types::network::Network;
use sql_types::{Context, Result, Scalar, Type, Value, bail, text};

/// Where a cast is allowed. Each allows more than the one before.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Coercion {
    /// In any expression.
    Implicit,
    /// When a value is stored in a column.
    Assignment,
    /// With `CAST` or `::`.
    Explicit,
}

/// Converts a value, and applies the modifier of `to`. Only an explicit cast cuts a string that is too long.
pub fn cast(value: &Value, from: Type, to: Type, coercion: Coercion, context: Context<'_>) -> Result<Value> {
    if value.is_null() || is_relabel(from, to) {
        return Ok(value.clone());
    }
    let value = match rules::method(from, to) {
        Some(Method::Same) => value.clone(),
        Some(Method::Direct(_)) => convert(value, from.base(), to.base(), context)?,
        Some(Method::Elements(from, to)) => {
            return map_elements(value, |element| cast(element, from, to, coercion, context));
        }
        // The fields of the type say what the number in `interval '1' year` counts.
        Some(Method::Text(_)) if from == Type::UNKNOWN && to.base() == Type::INTERVAL && to.modifier >= 0 => {
            Value::Interval(Interval::parse_with_modifier(value.as_text()?, to.modifier)?)
        }
        Some(Method::Text(_)) => convert_as_text(value, from, to, context)?,
        None => {
            let (from, to) = (from.base().describe(context.names), to.base().describe(context.names));
            bail!(CANNOT_COERCE, "cannot cast type {from} to {to}")
        }
    };
    apply_modifier(value, to, coercion, context)
}

fn map_elements(array: &Value, map: impl Fn(&Value) -> Result<Value>) -> Result<Value> {
    let array = array.as_array()?;
    Value::try_array_from(array.lower_bound, array.elements.iter().map(map))
}

fn convert_as_text(value: &Value, from: Type, to: Type, context: Context<'_>) -> Result<Value> {
    match value {
        Value::Text(text) if from.scalar != Scalar::Char => text::parse(text, to, context),
        _ => {
            let text = text::format(value, from, context)?;
            Value::check_size(text.len())?;
            text::parse(&text, to, context)
        }
    }
}

/// Converts between two types that have a rule of their own.
fn convert(value: &Value, from: Type, to: Type, context: Context<'_>) -> Result<Value> {
    match (value, from.scalar, to.scalar) {
        (_, Scalar::Json | Scalar::Jsonb, _) => json::convert(value, from, to, context),
        _ if matches!(from.category(), 'D' | 'T') => datetime::convert(value, from, to, context),
        (_, Scalar::Cidr, Scalar::Inet) => Ok(value.clone()),
        (_, Scalar::Inet, Scalar::Cidr) => Ok(Network::of(value)?.masked().value()),
        (_, Scalar::Inet | Scalar::Cidr, _) => {
            text::parse(&Network::of(value)?.text(Scalar::Cidr), to, context)
        }
        (Value::Bool(value), _, Scalar::Int4) => Ok(Value::Int((*value).into())),
        (Value::Bool(value), ..) => text::parse(if *value { "true" } else { "false" }, to, context),
        (Value::Text(_), Scalar::Char, Scalar::Int4) => Ok(Value::Int(value.as_char()?.cast_signed().into())),
        (Value::Text(name), _, Scalar::RegClass) => {
            Ok(Value::Int(context.names.oid_of(to.scalar, name)?.into()))
        }
        (Value::Bpchar(text), ..) if to != Type::CHAR => text::parse(text.trim_end_matches(' '), to, context),
        (Value::Text(_) | Value::Bpchar(_), ..) => convert_as_text(value, from, to, context),
        _ => number::convert(value, from, to, context),
    }
}

fn apply_modifier(value: Value, to: Type, coercion: Coercion, context: Context<'_>) -> Result<Value> {
    if to.modifier < 0 || value.is_null() {
        Ok(value)
    } else if let Some(element) = to.element() {
        map_elements(&value, |value| apply_modifier(value.clone(), element, coercion, context))
    } else if let Some((precision, scale)) = to.precision_and_scale() {
        value.as_numeric()?.fit(precision, scale).map(Value::Numeric)
    } else if let Some(length) = to.max_length() {
        fit_string(value, length, to, coercion, context)
    } else {
        datetime::convert(&value, to.base(), to, context)
    }
}

/// Cuts a string to `length` characters, and pads a `char(n)` to as many.
fn fit_string(
    value: Value,
    length: usize,
    to: Type,
    coercion: Coercion,
    context: Context<'_>,
) -> Result<Value> {
    let text = value.as_text()?;
    if let Some((end, _)) = text.char_indices().nth(length) {
        if coercion != Coercion::Explicit && text[end..].bytes().any(|byte| byte != b' ') {
            bail!(STRING_DATA_RIGHT_TRUNCATION, "value too long for type {}", to.describe(context.names));
        }
        return text::parse(&text[..end], to, context);
    }
    match length - text.chars().count() {
        missing @ 1.. if to.scalar == Scalar::Bpchar => {
            Value::check_size(text.len() + missing)?;
            Ok(Value::Bpchar([text, &" ".repeat(missing)].concat().into()))
        }
        _ => Ok(value),
    }
}
