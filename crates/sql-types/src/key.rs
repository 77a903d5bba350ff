//! Values as parts of keys. The bytes sort as the values do, equal values have equal bytes, and no encoding is a
//! prefix of another.
//!
//! This is a stored format. NULL is `00` if it comes first and `ff` if it comes last, and no other value begins with
//! either. A descending value has the complement of the bytes below. Numbers of several bytes are big-endian.
//!
//! | value | bytes |
//! |---|---|
//! | negative integer | `10` - n, then the last n bytes of its two's complement, as few as possible |
//! | integer from 0 to 223 | `10` + the integer |
//! | larger integer | `ef` + n, then its n bytes, as few as possible |
//! | boolean | the integer 0 or 1 |
//! | date, time, timestamp | the integer that counts its days or microseconds |
//! | interval | two integers: the whole days of its span, and the remaining microseconds |
//! | float | `01`, then the 8 bytes of a double: complemented if it is negative, and otherwise with the sign bit set |
//! | enum | the float that gives its place in the order |
//! | numeric | see [`Numeric::write_key`] |
//! | string, bytea | `01`, the bytes with `00` as `01 01` and `01` as `01 02`, then `00`; `char(n)` loses its padding |
//! | uuid | `01`, then its 16 bytes |
//! | jsonb | `01`, then see [`Json::write_key`] |
//! | array | `01`, the elements with NULL last, `00`, then the first subscript as an integer |
//! | record | `01`, the fields with NULL last, then `00`; it is never stored, and cannot be read |

use std::sync::Arc;

use crate::datetime::{Date, Interval, Time, Timestamp};
use crate::json::Json;
use crate::row::{from_integer, from_order, from_string};
use crate::{Error, Names, Numeric, Result, Scalar, Type, Value};

const NULL_FIRST: u8 = 0x00;
const NULL_LAST: u8 = 0xff;
/// Precedes the values that could otherwise begin with the byte of a NULL.
const PRESENT: u8 = 0x01;
/// Ends a string, an array or a record.
const END: u8 = 0x00;
/// Precedes an `END` or an `ESCAPE` in a string.
const ESCAPE: u8 = 0x01;

/// The integer 0.
const ZERO: u8 = 0x10;
/// The largest integer that takes one byte.
const LARGEST_SMALL: u8 = 0xef;

const SIGN_BIT: u64 = 1 << 63;
/// The NaN that stands for all of them.
const NAN_BITS: u64 = 0x7ff8 << 48;
const MICROS_PER_DAY: i128 = 86_400_000_000;

/// The order of one column of an index or of a sort.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, serde::Serialize, serde::Deserialize)]
pub struct Direction {
    /// Whether larger values come first.
    pub descending: bool,
    /// Whether NULL comes before all values.
    pub nulls_first: bool,
}

impl Direction {
    fn null(self) -> u8 {
        if self.nulls_first { NULL_FIRST } else { NULL_LAST }
    }
}

/// Appends a value. Integers of all widths share one encoding.
pub fn write(value: &Value, direction: Direction, out: &mut Vec<u8>) {
    if value.is_null() {
        return out.push(direction.null());
    }
    let start = out.len();
    write_ascending(value, out);
    if direction.descending {
        complement(&mut out[start..]);
    }
}

/// Reads a value from the front of `bytes`. It equals the value that was written, but need not be identical.
pub fn read(bytes: &mut &[u8], ty: Type, direction: Direction, names: &dyn Names) -> Result<Value> {
    let value = if let Some(rest) = bytes.strip_prefix(&[direction.null()]) {
        *bytes = rest;
        Some(Value::Null)
    } else if direction.descending {
        let ascending: Vec<u8> = bytes.iter().map(|byte| !byte).collect();
        let mut rest = ascending.as_slice();
        let value = read_ascending(&mut rest, ty, names);
        *bytes = &bytes[bytes.len() - rest.len()..];
        value
    } else {
        read_ascending(bytes, ty, names)
    };
    value.ok_or_else(|| Error::corrupt("a key"))
}

pub(crate) fn complement(bytes: &mut [u8]) {
    bytes.iter_mut().for_each(|byte| *byte = !*byte);
}

fn write_ascending(value: &Value, out: &mut Vec<u8>) {
    match value {
        Value::Null => out.push(NULL_LAST),
        Value::Bool(value) => write_integer((*value).into(), out),
        Value::Date(Date(days)) => write_integer((*days).into(), out),
        Value::Int(number) | Value::Time(Time(number)) | Value::Timestamp(Timestamp(number)) => {
            write_integer(*number, out);
        }
        Value::Interval(interval) => {
            write_integer(interval.span().div_euclid(MICROS_PER_DAY) as i64, out);
            write_integer(interval.span().rem_euclid(MICROS_PER_DAY) as i64, out);
        }
        Value::Float(number) => write_float(*number, out),
        Value::Enum(label) => write_float(label.order, out),
        Value::Numeric(number) => number.write_key(out),
        Value::Text(text) => write_string(text.as_bytes(), out),
        Value::Bpchar(text) => write_string(text.trim_end_matches(' ').as_bytes(), out),
        Value::Bytea(bytes) => write_string(bytes, out),
        Value::Uuid(bytes) => {
            out.push(PRESENT);
            out.extend_from_slice(bytes);
        }
        Value::Jsonb(json) => {
            out.push(PRESENT);
            json.write_key(out);
        }
        Value::Array(array) => {
            write_list(&array.elements, out);
            write_integer(array.shape().1.into(), out);
        }
        Value::Record(fields) => write_list(fields.iter().map(|field| &field.value), out),
    }
}

fn read_ascending(bytes: &mut &[u8], ty: Type, names: &dyn Names) -> Option<Value> {
    if let Some(element) = ty.element() {
        return read_array(bytes, element, names);
    }
    match ty.scalar {
        Scalar::Interval => read_interval(bytes).map(Value::Interval),
        Scalar::Float4 | Scalar::Float8 => read_float(bytes).map(Value::Float),
        Scalar::Enum(oid) => from_order(read_float(bytes)?, oid, names),
        Scalar::Numeric => Numeric::read_key(bytes).ok().map(Value::Numeric),
        Scalar::Uuid => read_fixed(bytes).map(Value::Uuid),
        Scalar::Jsonb => {
            skip(bytes, PRESENT)?;
            Some(Value::Jsonb(Arc::new(Json::read_key(bytes).ok()?)))
        }
        scalar if bytes.first() == Some(&PRESENT) => from_string(&read_string(bytes)?, scalar),
        scalar => from_integer(read_integer(bytes, 0)?, scalar),
    }
}

fn skip(bytes: &mut &[u8], byte: u8) -> Option<()> {
    *bytes = bytes.strip_prefix(&[byte])?;
    Some(())
}

fn read_fixed<const N: usize>(bytes: &mut &[u8]) -> Option<[u8; N]> {
    skip(bytes, PRESENT)?;
    bytes.split_off(..N)?.try_into().ok()
}

pub(crate) fn write_integer(number: i64, out: &mut Vec<u8>) {
    let (first, length) = if number < 0 {
        let length = (8 - number.leading_ones() as u8 / 8).max(1);
        (ZERO - length, length)
    } else if number <= i64::from(LARGEST_SMALL - ZERO) {
        (ZERO + number as u8, 0)
    } else {
        let length = 8 - number.leading_zeros() as u8 / 8;
        (LARGEST_SMALL + length, length)
    };
    out.push(first);
    out.extend_from_slice(&number.to_be_bytes()[usize::from(8 - length)..]);
}

/// Reads an integer whose bytes were combined with `mask` by an exclusive or.
pub(crate) fn read_integer(bytes: &mut &[u8], mask: u8) -> Option<i64> {
    let (start, length) = match bytes.split_off_first()? ^ mask {
        first @ ..ZERO => (-1, ZERO - first),
        first @ ZERO..=LARGEST_SMALL => (i64::from(first - ZERO), 0),
        first => (0, first - LARGEST_SMALL),
    };
    let digits = bytes.split_off(..usize::from(length)).filter(|_| length <= 8)?;
    Some(digits.iter().fold(start, |number, byte| number << 8 | i64::from(byte ^ mask)))
}

fn read_interval(bytes: &mut &[u8]) -> Option<Interval> {
    let mut rest = i128::from(read_integer(bytes, 0)?) * MICROS_PER_DAY + i128::from(read_integer(bytes, 0)?);
    let mut take = |unit: i128| {
        let count = (rest / unit).clamp(i32::MIN.into(), i32::MAX.into());
        rest -= count * unit;
        count as i32
    };
    let (months, days) = (take(30 * MICROS_PER_DAY), take(MICROS_PER_DAY));
    Some(Interval { months, days, micros: rest.try_into().ok()? })
}

fn write_float(number: f64, out: &mut Vec<u8>) {
    let bits = match number {
        _ if number.is_nan() => NAN_BITS | SIGN_BIT,
        _ if number < 0.0 => !number.to_bits(),
        // This also makes 0 of -0.
        _ => number.to_bits() | SIGN_BIT,
    };
    out.push(PRESENT);
    out.extend_from_slice(&bits.to_be_bytes());
}

fn read_float(bytes: &mut &[u8]) -> Option<f64> {
    let bits = u64::from_be_bytes(read_fixed(bytes)?);
    Some(f64::from_bits(if bits & SIGN_BIT == 0 { !bits } else { bits ^ SIGN_BIT }))
}

fn write_string(string: &[u8], out: &mut Vec<u8>) {
    out.reserve(string.len() + 2);
    out.push(PRESENT);
    for &byte in string {
        match byte {
            END | ESCAPE => out.extend([ESCAPE, byte + 1]),
            _ => out.push(byte),
        }
    }
    out.push(END);
}

fn read_string(bytes: &mut &[u8]) -> Option<Vec<u8>> {
    skip(bytes, PRESENT)?;
    let mut string = Vec::with_capacity(bytes.len());
    loop {
        match *bytes.split_off_first()? {
            END => return Some(string),
            ESCAPE => string.push(bytes.split_off_first()?.checked_sub(1).filter(|&byte| byte <= ESCAPE)?),
            byte => string.push(byte),
        }
    }
}

fn write_list<'a>(values: impl IntoIterator<Item = &'a Value>, out: &mut Vec<u8>) {
    out.push(PRESENT);
    values.into_iter().for_each(|value| write_ascending(value, out));
    out.push(END);
}

fn read_array(bytes: &mut &[u8], element: Type, names: &dyn Names) -> Option<Value> {
    skip(bytes, PRESENT)?;
    let mut elements = Vec::new();
    while skip(bytes, END).is_none() {
        elements.push(read(bytes, element, Direction::default(), names).ok()?);
    }
    let lower_bound = read_integer(bytes, 0)?.try_into().ok()?;
    Value::try_array_from(lower_bound, elements.into_iter().map(Ok)).ok()
}
