//! Values as they are kept in scratch space. Unlike a [row](crate::row), a packed value can be read without its type, and
//! comes back identical. Scratch files do not outlive the program, so this is no stored format.

use std::sync::Arc;

use bytes::{Buf, BufMut, Bytes};

use crate::datetime::{Date, Interval, Time, Timestamp};
use crate::json::Json;
use crate::key::{read_integer, write_integer};
use crate::{Array, Error, Field, Label, Numeric, Result, Scalar, Type, Value};

/// The first byte of a packed value.
mod tag {
    pub const NULL: u8 = 0;
    pub const BOOL: u8 = 1;
    pub const INT: u8 = 2;
    pub const FLOAT: u8 = 3;
    pub const NUMERIC: u8 = 4;
    pub const TEXT: u8 = 5;
    pub const BPCHAR: u8 = 6;
    pub const BYTEA: u8 = 7;
    pub const UUID: u8 = 8;
    pub const DATE: u8 = 9;
    pub const TIME: u8 = 10;
    pub const TIMESTAMP: u8 = 11;
    pub const INTERVAL: u8 = 12;
    pub const JSONB: u8 = 13;
    pub const ENUM: u8 = 14;
    pub const ARRAY: u8 = 15;
    pub const RECORD: u8 = 16;
}

/// Appends values.
pub fn write_all<'a>(values: impl IntoIterator<Item = &'a Value>, out: &mut Vec<u8>) {
    values.into_iter().for_each(|value| write(value, out));
}

/// Reads values up to the end.
pub fn read_all(mut bytes: &[u8]) -> Result<Vec<Value>> {
    std::iter::from_fn(|| (!bytes.is_empty()).then(|| read(&mut bytes))).collect()
}

/// Appends a value.
pub fn write(value: &Value, out: &mut Vec<u8>) {
    let mut integers = |tag: u8, numbers: &[i64]| {
        out.push(tag);
        numbers.iter().for_each(|number| write_integer(*number, out));
    };
    match value {
        Value::Null => integers(tag::NULL, &[]),
        Value::Bool(value) => integers(tag::BOOL, &[(*value).into()]),
        Value::Int(number) => integers(tag::INT, &[*number]),
        Value::Float(number) => integers(tag::FLOAT, &[number.to_bits().cast_signed()]),
        Value::Date(Date(days)) => integers(tag::DATE, &[(*days).into()]),
        Value::Time(Time(micros)) => integers(tag::TIME, &[*micros]),
        Value::Timestamp(Timestamp(micros)) => integers(tag::TIMESTAMP, &[*micros]),
        Value::Interval(Interval { months, days, micros }) => {
            integers(tag::INTERVAL, &[(*months).into(), (*days).into(), *micros]);
        }
        Value::Numeric(number) => {
            let mut cell = Vec::new();
            number.write_cell(&mut cell);
            write_string(tag::NUMERIC, &cell, out);
        }
        Value::Text(text) => write_string(tag::TEXT, text.as_bytes(), out),
        Value::Bpchar(text) => write_string(tag::BPCHAR, text.as_bytes(), out),
        Value::Bytea(bytes) => write_string(tag::BYTEA, bytes, out),
        Value::Uuid(bytes) => write_string(tag::UUID, bytes, out),
        Value::Jsonb(json) => write_string(tag::JSONB, json.text().as_bytes(), out),
        Value::Enum(label) => {
            write_string(tag::ENUM, label.name.as_bytes(), out);
            out.put_f64(label.order);
        }
        Value::Array(array) => {
            integers(
                tag::ARRAY,
                &[array.lower_bound.into(), array.had_nulls.into(), array.elements.len() as i64],
            );
            write_all(&array.elements, out);
        }
        Value::Record(fields) => {
            integers(tag::RECORD, &[fields.len() as i64]);
            for Field { name, ty, value } in fields.iter() {
                write_string(ty.is_array.into(), name.as_bytes(), out);
                write_integer(Type::of(ty.scalar).oid().into(), out);
                write_integer(ty.modifier.into(), out);
                write(value, out);
            }
        }
    }
}

fn write_string(tag: u8, bytes: &[u8], out: &mut Vec<u8>) {
    out.push(tag);
    write_integer(bytes.len() as i64, out);
    out.extend_from_slice(bytes);
}

/// Reads a value from the front of `bytes`.
pub fn read(bytes: &mut &[u8]) -> Result<Value> {
    read_value(bytes).ok_or_else(|| Error::internal("a value in scratch space cannot be read"))
}

fn read_value(bytes: &mut &[u8]) -> Option<Value> {
    Some(match *bytes.split_off_first()? {
        tag::NULL => Value::Null,
        tag::BOOL => Value::Bool(integer::<u8>(bytes)? == 1),
        tag::INT => Value::Int(integer(bytes)?),
        tag::FLOAT => Value::Float(f64::from_bits(integer::<i64>(bytes)?.cast_unsigned())),
        tag::DATE => Value::Date(Date(integer(bytes)?)),
        tag::TIME => Value::Time(Time(integer(bytes)?)),
        tag::TIMESTAMP => Value::Timestamp(Timestamp(integer(bytes)?)),
        tag::INTERVAL => Value::Interval(Interval {
            months: integer(bytes)?,
            days: integer(bytes)?,
            micros: integer(bytes)?,
        }),
        tag::NUMERIC => Value::Numeric(Numeric::read_cell(string(bytes)?)?),
        tag::TEXT => Value::text(text(bytes)?),
        tag::BPCHAR => Value::Bpchar(text(bytes)?.into()),
        tag::BYTEA => Value::Bytea(Bytes::copy_from_slice(string(bytes)?)),
        tag::UUID => Value::Uuid(string(bytes)?.try_into().ok()?),
        tag::JSONB => Value::Jsonb(Arc::new(Json::parse(text(bytes)?).ok()?)),
        tag::ENUM => {
            Value::Enum(Arc::new(Label { name: text(bytes)?.to_owned(), order: bytes.try_get_f64().ok()? }))
        }
        tag::ARRAY => {
            let (lower_bound, had_nulls) = (integer(bytes)?, integer::<u8>(bytes)? == 1);
            let elements = (0..integer::<usize>(bytes)?).map(|_| read_value(bytes)).collect::<Option<_>>()?;
            Value::Array(Arc::new(Array { lower_bound, elements, had_nulls }))
        }
        tag::RECORD => {
            Value::Record((0..integer::<usize>(bytes)?).map(|_| field(bytes)).collect::<Option<_>>()?)
        }
        _ => return None,
    })
}

fn field(bytes: &mut &[u8]) -> Option<Field> {
    let (is_array, name, oid) = (*bytes.split_off_first()? == 1, text(bytes)?.into(), integer(bytes)?);
    let scalar = Type::with_oid(oid).map_or(Scalar::Enum(oid), |ty| ty.scalar);
    Some(Field { name, ty: Type { scalar, is_array, modifier: integer(bytes)? }, value: read_value(bytes)? })
}

fn integer<T: TryFrom<i64>>(bytes: &mut &[u8]) -> Option<T> {
    read_integer(bytes, 0)?.try_into().ok()
}

fn string<'a>(bytes: &mut &'a [u8]) -> Option<&'a [u8]> {
    let length: usize = integer(bytes)?;
    bytes.split_off(..length)
}

fn text<'a>(bytes: &mut &'a [u8]) -> Option<&'a str> {
    str::from_utf8(string(bytes)?).ok()
}
