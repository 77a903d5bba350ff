//! Values as text.

mod bytes;
mod composite;
mod float;
mod integer;
mod quote;

use std::fmt::{Display, Write};
use std::sync::Arc;

pub(crate) use composite::record_input;
pub use composite::several_dimensions;
pub(crate) use integer::{is_digits, split_radix, split_sign};
pub use quote::{quote_identifier, quote_literal};

use crate::datetime::{Date, Interval, Time, Timestamp};
use crate::json::{self, Json};
use crate::network::Network;
use crate::{Context, Error, Numeric, Oid, Result, Scalar, Type, Value, bail, error};

/// The length to which a `name` is cut.
pub(crate) const MAX_NAME_BYTES: usize = 63;

/// Reads a value, and ignores the modifier of its type.
pub fn parse(text: &str, ty: Type, context: Context<'_>) -> Result<Value> {
    if ty.is_array {
        return composite::parse_array(text, Type::of(ty.scalar), context);
    }
    Ok(match ty.scalar {
        Scalar::Bool => Value::Bool(parse_bool(text)?),
        Scalar::Int2 | Scalar::Int4 | Scalar::Int8 => Value::Int(integer::parse(text, ty.scalar)?),
        Scalar::Float4 | Scalar::Float8 => Value::Float(float::parse(text, ty.scalar)?),
        Scalar::Numeric => Value::Numeric(Numeric::parse(text)?),
        Scalar::Text | Scalar::Varchar | Scalar::Unknown => Value::text(text),
        Scalar::Bpchar => Value::Bpchar(text.into()),
        Scalar::Name => Value::text(&text[..text.floor_char_boundary(MAX_NAME_BYTES)]),
        Scalar::Char => Value::from_char(bytes::parse_char(text)),
        Scalar::Bytea => Value::Bytea(bytes::parse_bytea(text)?.into()),
        Scalar::Inet | Scalar::Cidr => Network::parse(text, ty.scalar)?.value(),
        Scalar::Uuid => Value::Uuid(
            bytes::parse_uuid(text).ok_or_else(|| invalid("uuid", text).in_routine("string_to_uuid"))?,
        ),
        Scalar::Date => Value::Date(Date::parse(text, context)?),
        Scalar::Time => Value::Time(Time::parse(text, context)?),
        Scalar::Timestamp => Value::Timestamp(Timestamp::parse(text, context)?),
        Scalar::TimestampTz => Value::Timestamp(Timestamp::parse_zoned(text, context)?),
        Scalar::Interval => Value::Interval(Interval::parse(text, context)?),
        Scalar::Json => json::validate(text).map(|()| Value::text(text))?,
        Scalar::Jsonb => Value::Jsonb(Arc::new(Json::parse(text)?)),
        Scalar::Enum(oid) => parse_enum(text, oid, context)?,
        Scalar::Oid => Value::Int(integer::parse_oid(text)?.into()),
        Scalar::RegClass | Scalar::RegType | Scalar::RegNamespace | Scalar::RegProc => {
            Value::Int(parse_object(text, ty.scalar, context)?.into())
        }
        Scalar::Int2Vector => composite::parse_vector(text, Type::INT2, context)?,
        Scalar::OidVector => composite::parse_vector(text, Type::OID, context)?,
        Scalar::Record => return Err(record_input()),
        Scalar::Void => Value::text(""),
    })
}

fn parse_bool(text: &str) -> Result<bool> {
    let word = trim(text);
    // Any start of a word will do, except that "o" could be "on" or "off".
    let starts = |full: &&str| {
        word.len() > usize::from(full.starts_with('o'))
            && full.get(..word.len()).is_some_and(|start| start.eq_ignore_ascii_case(word))
    };
    match (["true", "yes", "on", "1"].iter().any(starts), ["false", "no", "off", "0"].iter().any(starts)) {
        (false, false) => Err(invalid("boolean", text)),
        (value, _) => Ok(value),
    }
}

fn parse_enum(text: &str, oid: Oid, context: Context<'_>) -> Result<Value> {
    let Some(label) = context.names.labels(oid).iter().find(|label| label.name == text) else {
        let name = Type::of(Scalar::Enum(oid)).describe(context.names);
        bail!(INVALID_TEXT_REPRESENTATION, "invalid input value for enum {name}: \"{text}\"");
    };
    context.names.enum_value(oid, label)
}

fn parse_object(text: &str, kind: Scalar, context: Context<'_>) -> Result<Oid> {
    match text {
        "-" => Ok(0),
        _ if !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit()) => integer::parse_oid(text),
        _ => context.names.oid_of(kind, text),
    }
}

/// Appends the text of a value that is not NULL.
pub fn write(value: &Value, ty: Type, context: Context<'_>, out: &mut String) -> Result<()> {
    use Scalar::{RegClass, RegNamespace, RegProc, RegType};
    match (value, ty.scalar) {
        (Value::Null, _) => {}
        (Value::Bool(value), _) => out.push(if *value { 't' } else { 'f' }),
        (Value::Int(0), RegClass | RegType | RegNamespace | RegProc) => out.push('-'),
        (Value::Int(oid), kind @ (RegClass | RegType | RegNamespace | RegProc)) => {
            out.push_str(&context.names.name_of(kind, *oid as Oid).unwrap_or_else(|| oid.to_string()));
        }
        (Value::Int(number), _) => append(number, out),
        (Value::Float(number), scalar) => float::write(*number, scalar, context.extra_float_digits, out),
        (Value::Numeric(number), _) => append(number, out),
        (Value::Text(_), Scalar::Char) => bytes::write_char(value.as_char()?, out),
        (Value::Text(text) | Value::Bpchar(text), _) => out.push_str(text),
        (Value::Bytea(_), Scalar::Inet | Scalar::Cidr) => out.push_str(&Network::of(value)?.text(ty.scalar)),
        (Value::Bytea(bytes), _) => bytes::write_bytea(bytes, out),
        (Value::Uuid(uuid), _) => bytes::write_uuid(uuid, out),
        (Value::Date(date), _) => date.write(out),
        (Value::Time(time), _) => time.write(out),
        (Value::Timestamp(timestamp), Scalar::TimestampTz) => timestamp.write_zoned(context.time_zone, out),
        (Value::Timestamp(timestamp), _) => timestamp.write(out),
        (Value::Interval(interval), _) if context.has_iso_intervals => interval.write_iso(out),
        (Value::Interval(interval), _) => interval.write(out),
        (Value::Jsonb(json), _) => json.write(out),
        (Value::Enum(label), _) => out.push_str(&label.name),
        (Value::Array(array), scalar) if ty.is_array => {
            composite::write_array(array, Type::of(scalar), context, out)?;
        }
        (Value::Array(vector), _) => composite::write_vector(vector, out)?,
        (Value::Record(fields), _) => composite::write_record(fields, context, out)?,
    }
    Ok(())
}

/// Returns the text of a value that is not NULL.
pub fn format(value: &Value, ty: Type, context: Context<'_>) -> Result<String> {
    let mut out = String::new();
    write(value, ty, context, &mut out)?;
    Ok(out)
}

/// Checks that bytes from a client are UTF-8 without NUL.
pub fn from_bytes(bytes: &[u8]) -> Result<&str> {
    let bad = match str::from_utf8(bytes) {
        Ok(text) if !text.contains('\0') => return Ok(text),
        Ok(_) => &[0][..],
        Err(error) => &bytes[error.valid_up_to()..],
    };
    let length = match bad.first().map(|first| first.leading_ones()) {
        Some(length @ 2..=4) => length as usize,
        _ => 1,
    };
    let shown: Vec<_> = bad.iter().take(length).map(|byte| format!("{byte:#04x}")).collect();
    bail!(CHARACTER_NOT_IN_REPERTOIRE, "invalid byte sequence for encoding \"UTF8\": {}", shown.join(" "))
}

fn append(value: impl Display, out: &mut String) {
    // Writing to a string cannot fail.
    let _ = write!(out, "{value}");
}

/// Returns whether C counts a character as a space, as PostgreSQL does.
fn is_space(character: char) -> bool {
    matches!(character, ' ' | '\t'..='\r')
}

pub(crate) fn trim(text: &str) -> &str {
    text.trim_matches(is_space)
}

pub(crate) fn invalid(type_name: &str, text: &str) -> Error {
    error!(INVALID_TEXT_REPRESENTATION, "invalid input syntax for type {type_name}: \"{text}\"")
}
