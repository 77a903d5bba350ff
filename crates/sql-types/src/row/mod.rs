//! Rows as they are stored: a format byte, and then the columns, each tagged with its id.
//!
//! This is a stored format. The format byte is `01`. A column is its id as a varint, which has 7 bits in each byte with
//! the lowest first, and a *cell*. A cell is the varint 0 for NULL, or else the varint n + 1 and these n bytes:
//!
//! | value | bytes |
//! |---|---|
//! | integer of any width | its two's complement, big-endian, in as few bytes as possible; none for 0 |
//! | boolean | the integer 0 or 1 |
//! | date, time, timestamp | the integer that counts its days or microseconds |
//! | interval | three cells of integers: months, days and microseconds |
//! | float of either width | the 8 bytes of a double, big-endian, without the zeros at the end |
//! | enum | the float that gives its place in the order |
//! | numeric | the scale as a varint, then the digits without the point as a two's complement, big-endian |
//! | numeric NaN, ∞, -∞ | the varint 65535, 65534 or 65533 |
//! | string, bytea, uuid | its bytes |
//! | json, jsonb | its text |
//! | array | the first subscript as the cell of an integer, then a cell for each element |
//! | record | a cell for each field; it is never stored, and cannot be read |
//!
//! A row that is too large for the store is stored as a [`Stub`].

mod stub;

use std::sync::Arc;

use bytes::Bytes;

use crate::datetime::{Date, Interval, Time, Timestamp};
use crate::json::Json;
use crate::{Array, Error, Names, Numeric, Oid, Result, Scalar, Type, Value};
pub use stub::{Pointer, Stub};

const FORMAT: u8 = 1;

/// Returns a row. NULLs are stored too, because a missing column is one that was added later.
pub fn encode<'a>(columns: impl IntoIterator<Item = (u16, &'a Value)>) -> Vec<u8> {
    let mut row = Vec::with_capacity(64);
    row.push(FORMAT);
    for (id, value) in columns {
        write_varint(id.into(), &mut row);
        write_cell(value, &mut row);
    }
    row
}

/// Calls `visit` with the id and the encoded value of each column, in the order in which they were written.
pub fn columns<'a>(row: &'a [u8], mut visit: impl FnMut(u16, Cell<'a>) -> Result<()>) -> Result<()> {
    let mut rest = row.strip_prefix(&[FORMAT]).ok_or_else(damaged)?;
    while !rest.is_empty() {
        let id = read_varint(&mut rest).and_then(|id| id.try_into().ok()).ok_or_else(damaged)?;
        visit(id, Cell::read(&mut rest).ok_or_else(damaged)?)?;
    }
    Ok(())
}

fn damaged() -> Error {
    Error::corrupt("a row")
}

/// The value of one column, not yet decoded.
#[derive(Clone, Copy, Debug)]
pub struct Cell<'a>(Option<&'a [u8]>);

impl<'a> Cell<'a> {
    fn read(bytes: &mut &'a [u8]) -> Option<Self> {
        match read_varint(bytes)? {
            0 => Some(Self(None)),
            length => Some(Self(Some(bytes.split_off(..length - 1)?))),
        }
    }

    /// Decodes the value.
    pub fn decode(self, ty: Type, names: &dyn Names) -> Result<Value> {
        self.0.map_or(Ok(Value::Null), |bytes| read_value(bytes, ty, names).ok_or_else(damaged))
    }
}

fn write_cell(value: &Value, out: &mut Vec<u8>) {
    // Most lengths take one byte, so that is left free, and a longer one moves the contents.
    let start = out.len();
    out.push(0);
    match value {
        Value::Null => return,
        Value::Bool(value) => write_integer((*value).into(), out),
        Value::Date(Date(days)) => write_integer((*days).into(), out),
        Value::Int(number) | Value::Time(Time(number)) | Value::Timestamp(Timestamp(number)) => {
            write_integer(*number, out);
        }
        Value::Interval(Interval { months, days, micros }) => {
            for part in [(*months).into(), (*days).into(), *micros] {
                write_cell(&Value::Int(part), out);
            }
        }
        Value::Float(number) => write_float(*number, out),
        Value::Enum(label) => write_float(label.order, out),
        Value::Numeric(number) => number.write_cell(out),
        Value::Text(text) | Value::Bpchar(text) => out.extend_from_slice(text.as_bytes()),
        Value::Bytea(bytes) => out.extend_from_slice(bytes),
        Value::Uuid(bytes) => out.extend_from_slice(bytes),
        Value::Jsonb(json) => out.extend_from_slice(json.text().as_bytes()),
        Value::Array(array) => {
            write_cell(&Value::Int(array.shape().1.into()), out);
            array.elements.iter().for_each(|element| write_cell(element, out));
        }
        Value::Record(fields) => fields.iter().for_each(|field| write_cell(&field.value, out)),
    }
    match out.len() - start {
        length @ ..0x80 => out[start] = length as u8,
        length => {
            let mut varint = Vec::new();
            write_varint(length, &mut varint);
            out.splice(start..=start, varint);
        }
    }
}

fn read_value(mut bytes: &[u8], ty: Type, names: &dyn Names) -> Option<Value> {
    use Scalar::{Bpchar, Bytea, Char, Name, Text, Unknown, Varchar};
    if let Some(element) = ty.element() {
        let lower_bound = read_integer_cell(&mut bytes)?;
        let elements = std::iter::from_fn(|| {
            (!bytes.is_empty()).then(|| Cell::read(&mut bytes).ok_or_else(damaged)?.decode(element, names))
        });
        let elements = elements.collect::<Result<_>>().ok()?;
        return Some(Value::Array(Arc::new(Array::new(lower_bound, elements))));
    }
    match ty.scalar {
        Text | Varchar | Bpchar | Name | Char | Scalar::Json | Unknown | Bytea => {
            from_string(bytes, ty.scalar)
        }
        Scalar::Float4 | Scalar::Float8 => read_float(bytes).map(Value::Float),
        Scalar::Enum(oid) => from_order(read_float(bytes)?, oid, names),
        Scalar::Numeric => Numeric::read_cell(bytes).map(Value::Numeric),
        Scalar::Inet | Scalar::Cidr => from_string(bytes, ty.scalar),
        Scalar::Uuid => bytes.try_into().ok().map(Value::Uuid),
        Scalar::Jsonb => Some(Value::Jsonb(Arc::new(Json::parse(str::from_utf8(bytes).ok()?).ok()?))),
        Scalar::Interval => {
            let (months, days) = (read_integer_cell(&mut bytes)?, read_integer_cell(&mut bytes)?);
            let micros = read_integer_cell(&mut bytes)?;
            bytes.is_empty().then_some(Value::Interval(Interval { months, days, micros }))
        }
        scalar => from_integer(read_integer(bytes)?, scalar),
    }
}

/// Returns the value of a type that is stored as an integer.
pub(crate) fn from_integer(number: i64, scalar: Scalar) -> Option<Value> {
    use Scalar::{Int2, Int4, Int8, Oid, RegClass, RegNamespace, RegProc, RegType};
    match scalar {
        Int2 | Int4 | Int8 | Oid | RegClass | RegType | RegNamespace | RegProc => Some(Value::Int(number)),
        Scalar::Bool if matches!(number, 0 | 1) => Some(Value::Bool(number == 1)),
        Scalar::Date => Date(number.try_into().ok()?).checked().ok().map(Value::Date),
        Scalar::Time => Time(number).checked().ok().map(Value::Time),
        Scalar::Timestamp | Scalar::TimestampTz => Timestamp(number).checked().ok().map(Value::Timestamp),
        _ => None,
    }
}

/// Returns the value of a type that is stored as a string of bytes.
pub(crate) fn from_string(bytes: &[u8], scalar: Scalar) -> Option<Value> {
    use Scalar::{Char, Json, Name, Text, Unknown, Varchar};
    match scalar {
        Text | Varchar | Name | Char | Json | Unknown => str::from_utf8(bytes).ok().map(Value::text),
        Scalar::Bpchar => Some(Value::Bpchar(str::from_utf8(bytes).ok()?.into())),
        Scalar::Bytea | Scalar::Inet | Scalar::Cidr => Some(Value::Bytea(Bytes::copy_from_slice(bytes))),
        _ => None,
    }
}

/// Returns the value of an enum that has this place in the order.
pub(crate) fn from_order(order: f64, ty: Oid, names: &dyn Names) -> Option<Value> {
    let labels = names.labels(ty);
    let position = labels.partition_point(|label| label.order < order);
    labels.get(position).filter(|label| label.order == order).cloned().map(Value::Enum)
}

pub(crate) fn write_varint(mut number: usize, out: &mut Vec<u8>) {
    while number >= 0x80 {
        out.push(number as u8 | 0x80);
        number >>= 7;
    }
    out.push(number as u8);
}

/// Reads a varint of up to 35 bits.
pub(crate) fn read_varint(bytes: &mut &[u8]) -> Option<usize> {
    let mut number = 0;
    for shift in [0, 7, 14, 21, 28] {
        let byte = *bytes.split_off_first()?;
        number |= usize::from(byte & 0x7f) << shift;
        if byte < 0x80 {
            return Some(number);
        }
    }
    None
}

fn write_integer(number: i64, out: &mut Vec<u8>) {
    if number != 0 {
        // One of the leading bits has to stay, as the sign.
        let spare_bits = number.leading_zeros().max(number.leading_ones()) - 1;
        out.extend_from_slice(&number.to_be_bytes()[spare_bits as usize / 8..]);
    }
}

fn read_integer(bytes: &[u8]) -> Option<i64> {
    let sign = -i64::from(bytes.first().is_some_and(|&first| first >= 0x80));
    (bytes.len() <= 8).then(|| bytes.iter().fold(sign, |number, &byte| number << 8 | i64::from(byte)))
}

fn read_integer_cell<T: TryFrom<i64>>(bytes: &mut &[u8]) -> Option<T> {
    read_integer(Cell::read(bytes)?.0?)?.try_into().ok()
}

fn write_float(number: f64, out: &mut Vec<u8>) {
    let length = 8 - number.to_bits().trailing_zeros() as usize / 8;
    out.extend_from_slice(&number.to_be_bytes()[..length]);
}

fn read_float(bytes: &[u8]) -> Option<f64> {
    let mut all = [0; 8];
    all.get_mut(..bytes.len())?.copy_from_slice(bytes);
    Some(f64::from_be_bytes(all))
}
