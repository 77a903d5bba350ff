//! Values in the binary format of PostgreSQL's protocol.

use bytes::Bytes;

use crate::datetime::{Date, Interval, Time, Timestamp};
use crate::network::Network;
use crate::{Array, Context, Error, Numeric, Result, Scalar, Type, Value, bail, error, text};

/// The first byte of a `jsonb`.
const JSONB_VERSION: u8 = 1;

/// The part of a value that is yet to be read.
pub(crate) struct Reader<'a>(&'a [u8]);

impl<'a> Reader<'a> {
    pub(crate) fn take<const N: usize>(&mut self) -> Result<[u8; N]> {
        let Some((first, rest)) = self.0.split_first_chunk() else {
            bail!(PROTOCOL_VIOLATION, "insufficient data left in message");
        };
        self.0 = rest;
        Ok(*first)
    }

    fn i32(&mut self) -> Result<i32> {
        self.take().map(i32::from_be_bytes)
    }

    fn i64(&mut self) -> Result<i64> {
        self.take().map(i64::from_be_bytes)
    }

    fn rest(&mut self) -> &'a [u8] {
        std::mem::take(&mut self.0)
    }
}

/// Reads a value, and ignores the modifier of its type.
pub fn parse(bytes: &[u8], ty: Type, context: Context<'_>) -> Result<Value> {
    let mut reader = Reader(bytes);
    let value = match ty.element() {
        Some(element) => parse_array(&mut reader, element, context)?,
        None => parse_scalar(&mut reader, ty, context)?,
    };
    if !reader.0.is_empty() {
        bail!(INVALID_BINARY_REPRESENTATION, "incorrect binary data format");
    }
    Ok(value)
}

fn parse_scalar(reader: &mut Reader<'_>, ty: Type, context: Context<'_>) -> Result<Value> {
    Ok(match ty.scalar {
        Scalar::Bool => Value::Bool(reader.take()? != [0]),
        Scalar::Int2 => Value::Int(i16::from_be_bytes(reader.take()?).into()),
        Scalar::Int4 => Value::Int(reader.i32()?.into()),
        Scalar::Int8 => Value::Int(reader.i64()?),
        Scalar::Oid | Scalar::RegClass | Scalar::RegType | Scalar::RegNamespace | Scalar::RegProc => {
            Value::Int(u32::from_be_bytes(reader.take()?).into())
        }
        Scalar::Float4 => Value::Float(f32::from_be_bytes(reader.take()?).into()),
        Scalar::Float8 => Value::Float(f64::from_be_bytes(reader.take()?)),
        Scalar::Numeric => Value::Numeric(Numeric::read_binary(reader)?),
        Scalar::Char => Value::from_char(u8::from_be_bytes(reader.take()?)),
        Scalar::Bytea => Value::Bytea(Bytes::copy_from_slice(reader.rest())),
        Scalar::Inet | Scalar::Cidr => Network::read_binary(reader, ty.scalar)?.value(),
        Scalar::Uuid => Value::Uuid(reader.take()?),
        Scalar::Date => Value::Date(Date(reader.i32()?).checked()?),
        Scalar::Time => Value::Time(Time(reader.i64()?).checked()?),
        Scalar::Timestamp | Scalar::TimestampTz => Value::Timestamp(Timestamp(reader.i64()?).checked()?),
        Scalar::Interval => Value::Interval(
            Interval { micros: reader.i64()?, days: reader.i32()?, months: reader.i32()? }.checked()?,
        ),
        Scalar::Jsonb => match reader.take()? {
            [JSONB_VERSION] => text::parse(text::from_bytes(reader.rest())?, ty, context)?,
            [version] => bail!(INTERNAL_ERROR, "unsupported jsonb version number {version}"),
        },
        Scalar::Name if reader.0.len() > text::MAX_NAME_BYTES => bail!(NAME_TOO_LONG, "identifier too long"),
        Scalar::Record => return Err(text::record_input()),
        _ => text::parse(text::from_bytes(reader.rest())?, ty, context)?,
    })
}

fn parse_array(reader: &mut Reader<'_>, element: Type, context: Context<'_>) -> Result<Value> {
    let (dimensions, flags, oid) = (reader.i32()?, reader.i32()?, reader.i32()? as u32);
    if dimensions < 0 {
        bail!(INVALID_BINARY_REPRESENTATION, "invalid number of dimensions: {dimensions}");
    }
    if !matches!(flags, 0 | 1) {
        bail!(INVALID_BINARY_REPRESENTATION, "invalid array flags");
    }
    // Clients cannot be expected to know the oids of enums, so only those of built-in types are compared.
    if oid != element.oid() && !matches!(element.scalar, Scalar::Enum(_)) {
        let (name, expected) = (element.describe(context.names), element.oid());
        bail!(
            DATATYPE_MISMATCH,
            "binary data has array element type {oid} instead of expected {expected} ({name})"
        );
    }
    let (length, lower_bound) = match dimensions {
        0 => (0, 1),
        1 => (reader.i32()?, reader.i32()?),
        _ => return Err(text::several_dimensions()),
    };
    if length < 0 {
        bail!(PROGRAM_LIMIT_EXCEEDED, "array size exceeds the maximum allowed");
    }
    let next = |_| match reader.i32()? {
        -1 => Ok(Value::Null),
        length => {
            let bytes = usize::try_from(length).ok().and_then(|length| reader.0.split_off(..length));
            let missing = || error!(INVALID_BINARY_REPRESENTATION, "insufficient data left in message");
            parse(bytes.ok_or_else(missing)?, element, context)
        }
    };
    Value::try_array_from(lower_bound, (0..length).map(next))
}

/// Appends a value that is not NULL, without its length.
pub fn write(value: &Value, ty: Type, context: Context<'_>, out: &mut Vec<u8>) -> Result<()> {
    match (value, ty.scalar) {
        (Value::Null, _) => {}
        (Value::Bool(value), _) => out.push((*value).into()),
        (Value::Int(number), Scalar::Int2) => out.extend((*number as i16).to_be_bytes()),
        (Value::Int(number), Scalar::Int8) => out.extend(number.to_be_bytes()),
        (Value::Int(number), _) => out.extend((*number as i32).to_be_bytes()),
        (Value::Float(number), Scalar::Float4) => out.extend((*number as f32).to_be_bytes()),
        (Value::Float(number), _) => out.extend(number.to_be_bytes()),
        (Value::Numeric(number), _) => number.write_binary(out),
        (Value::Text(_), Scalar::Char) => out.push(value.as_char()?),
        (Value::Text(text) | Value::Bpchar(text), _) => out.extend_from_slice(text.as_bytes()),
        (Value::Bytea(_), Scalar::Inet | Scalar::Cidr) => Network::of(value)?.write_binary(ty.scalar, out),
        (Value::Bytea(bytes), _) => out.extend_from_slice(bytes),
        (Value::Uuid(bytes), _) => out.extend_from_slice(bytes),
        (Value::Date(Date(days)), _) => out.extend(days.to_be_bytes()),
        (Value::Time(Time(micros)) | Value::Timestamp(Timestamp(micros)), _) => {
            out.extend(micros.to_be_bytes())
        }
        (Value::Interval(Interval { months, days, micros }), _) => {
            out.extend(micros.to_be_bytes());
            out.extend(days.to_be_bytes());
            out.extend(months.to_be_bytes());
        }
        (Value::Jsonb(json), _) => {
            out.push(JSONB_VERSION);
            out.extend_from_slice(json.text().as_bytes());
        }
        (Value::Enum(label), _) => out.extend_from_slice(label.name.as_bytes()),
        (Value::Array(array), _) => write_array(array, ty, context, out)?,
        (Value::Record(fields), _) => {
            out.extend((fields.len() as i32).to_be_bytes());
            for field in fields.iter() {
                out.extend(field.ty.oid().to_be_bytes());
                write_with_length(&field.value, field.ty, context, out)?;
            }
        }
    }
    Ok(())
}

fn write_array(array: &Array, ty: Type, context: Context<'_>, out: &mut Vec<u8>) -> Result<()> {
    let element = ty.element().ok_or_else(|| Error::internal("an array has the type of a scalar"))?;
    // A vector has one dimension even if it is empty, and always starts at 0.
    let dimensions = i32::from(!ty.is_array || !array.elements.is_empty());
    let has_nulls = array.may_have_nulls();
    out.extend([dimensions, has_nulls.into(), element.oid() as i32].map(i32::to_be_bytes).as_flattened());
    if dimensions == 1 {
        let lower_bound = if ty.is_array { array.lower_bound } else { 0 };
        out.extend([array.elements.len() as i32, lower_bound].map(i32::to_be_bytes).as_flattened());
    }
    array.elements.iter().try_for_each(|value| write_with_length(value, element, context, out))
}

fn write_with_length(value: &Value, ty: Type, context: Context<'_>, out: &mut Vec<u8>) -> Result<()> {
    out.extend((-1_i32).to_be_bytes());
    if !value.is_null() {
        let start = out.len();
        write(value, ty, context, out)?;
        let length = out.len() - start;
        Value::check_size(length)?;
        out[start - 4..start].copy_from_slice(&(length as i32).to_be_bytes());
    }
    Ok(())
}
