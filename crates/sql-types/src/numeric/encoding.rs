//! Numbers in keys, in rows and in the binary format of the protocol.

use bigdecimal::BigDecimal;
use bigdecimal::num_bigint::{BigInt, Sign};

use super::{Kind, MAX_INTEGER_DIGITS, MAX_SCALE, Numeric};
use crate::binary::Reader;
use crate::{Error, Result, bail, key};

/// The first byte in a key.
mod class {
    pub const NEGATIVE_INFINITY: u8 = 1;
    pub const NEGATIVE: u8 = 2;
    pub const ZERO: u8 = 3;
    pub const POSITIVE: u8 = 4;
    pub const INFINITY: u8 = 5;
    pub const NAN: u8 = 6;
}

/// What a row has in place of the scale, for the values that have none.
mod special {
    pub const NAN: u16 = 0xffff;
    pub const INFINITY: u16 = 0xfffe;
    pub const NEGATIVE_INFINITY: u16 = 0xfffd;
}

/// The field `sign` of the binary format.
mod sign {
    pub const POSITIVE: u16 = 0;
    pub const NEGATIVE: u16 = 0x4000;
    pub const NAN: u16 = 0xc000;
    pub const INFINITY: u16 = 0xd000;
    pub const NEGATIVE_INFINITY: u16 = 0xf000;
}

impl Numeric {
    /// Appends bytes that sort as the number does, and are no prefix of those of another.
    ///
    /// They begin with a class, from 1 to 6: -∞, negative, zero, positive, ∞ or NaN. For a positive number there follow
    /// the exponent of its first digit in base 100, as an integer of a key, and its digits without zeros at the end.
    /// Each digit is doubled, and 1 is added to all but the last. A negative number has the complement of these bytes.
    pub fn write_key(&self, out: &mut Vec<u8>) {
        let number = match &self.0 {
            Kind::NegativeInfinity => return out.push(class::NEGATIVE_INFINITY),
            Kind::Infinity => return out.push(class::INFINITY),
            Kind::NaN => return out.push(class::NAN),
            Kind::Finite(_) if self.is_zero() => return out.push(class::ZERO),
            Kind::Finite(number) => number,
        };
        out.push(if self.is_negative() { class::NEGATIVE } else { class::POSITIVE });
        let start = out.len();
        let (exponent, digits) = groups(number, 2);
        key::write_integer(exponent, out);
        let last = digits.len() - 1;
        out.extend(digits.iter().enumerate().map(|(at, &digit)| 2 * digit as u8 + u8::from(at != last)));
        if self.is_negative() {
            key::complement(&mut out[start..]);
        }
    }

    /// Reads what [`Numeric::write_key`] wrote from the front of `bytes`. The number has the least possible scale.
    pub fn read_key(bytes: &mut &[u8]) -> Result<Self> {
        Self::try_read_key(bytes).ok_or_else(|| Error::corrupt("a number in a key"))
    }

    fn try_read_key(bytes: &mut &[u8]) -> Option<Self> {
        let (sign, mask) = match *bytes.split_off_first()? {
            class::NEGATIVE_INFINITY => return Some(Self::NEG_INFINITY),
            class::NEGATIVE => (Sign::Minus, 0xff),
            class::ZERO => return Some(Self::zero(0)),
            class::POSITIVE => (Sign::Plus, 0),
            class::INFINITY => return Some(Self::INFINITY),
            class::NAN => return Some(Self::NAN),
            _ => return None,
        };
        let exponent = i64::from(i32::try_from(key::read_integer(bytes, mask)?).ok()?);
        let last = bytes.iter().position(|byte| (byte ^ mask) & 1 == 0)?;
        let digits: Vec<u8> = bytes.split_off(..=last)?.iter().map(|byte| (byte ^ mask) >> 1).collect();
        let scale = 2 * (last as i64 - exponent);
        if scale > MAX_SCALE + 1 || 2 * exponent >= MAX_INTEGER_DIGITS {
            return None;
        }
        Some(Self::new(BigInt::from_radix_be(sign, &digits, 100)?, scale).trim_scale())
    }

    /// Appends the number as a cell of a row.
    pub(crate) fn write_cell(&self, out: &mut Vec<u8>) {
        let (scale, digits) = match &self.0 {
            Kind::NaN => (special::NAN, Vec::new()),
            Kind::Infinity => (special::INFINITY, Vec::new()),
            Kind::NegativeInfinity => (special::NEGATIVE_INFINITY, Vec::new()),
            Kind::Finite(number) => {
                (self.scale() as u16, number.as_bigint_and_scale().0.to_signed_bytes_be())
            }
        };
        crate::row::write_varint(scale.into(), out);
        out.extend(digits);
    }

    /// Reads a whole cell of a row.
    pub(crate) fn read_cell(mut cell: &[u8]) -> Option<Self> {
        match u16::try_from(crate::row::read_varint(&mut cell)?).ok()? {
            special::NAN => Some(Self::NAN),
            special::INFINITY => Some(Self::INFINITY),
            special::NEGATIVE_INFINITY => Some(Self::NEG_INFINITY),
            scale if i64::from(scale) > MAX_SCALE => None,
            scale => Self::new(BigInt::from_signed_bytes_be(cell), scale.into()).checked().ok(),
        }
    }

    /// Appends the number in the binary format of the protocol.
    pub(crate) fn write_binary(&self, out: &mut Vec<u8>) {
        let sign = match self.0 {
            Kind::NaN => sign::NAN,
            Kind::Infinity => sign::INFINITY,
            Kind::NegativeInfinity => sign::NEGATIVE_INFINITY,
            Kind::Finite(_) if self.is_negative() => sign::NEGATIVE,
            Kind::Finite(_) => sign::POSITIVE,
        };
        let number = self.as_decimal().filter(|_| !self.is_zero());
        let (weight, digits) = number.map(|number| groups(number, 4)).unwrap_or_default();
        // PostgreSQL reads the scale of an infinity from bits that belong to its sign.
        let scale =
            if matches!(self.0, Kind::Infinity | Kind::NegativeInfinity) { 32 } else { self.scale() as u16 };
        let header = [digits.len() as u16, weight as u16, sign, scale];
        out.extend(header.iter().chain(&digits).flat_map(|field| field.to_be_bytes()));
    }

    /// Reads a number in the binary format of the protocol.
    pub(crate) fn read_binary(reader: &mut Reader<'_>) -> Result<Self> {
        let mut field = || reader.take().map(u16::from_be_bytes);
        let (count, weight, sign, scale) = (field()?, field()? as i16, field()?, i64::from(field()?));
        if scale > MAX_SCALE {
            bail!(INVALID_BINARY_REPRESENTATION, "invalid scale in external \"numeric\" value");
        }
        let mut digits = BigInt::ZERO;
        for _ in 0..count {
            match field()? {
                digit @ ..10_000 => digits = digits * 10_000_u32 + digit,
                _ => bail!(INVALID_BINARY_REPRESENTATION, "invalid digit in external \"numeric\" value"),
            }
        }
        let digits = match sign {
            sign::POSITIVE => digits,
            sign::NEGATIVE => -digits,
            sign::NAN => return Ok(Self::NAN),
            sign::INFINITY => return Ok(Self::INFINITY),
            sign::NEGATIVE_INFINITY => return Ok(Self::NEG_INFINITY),
            _ => bail!(INVALID_BINARY_REPRESENTATION, "invalid sign in external \"numeric\" value"),
        };
        Ok(Self::new(digits, 4 * (i64::from(count) - 1 - i64::from(weight))).trunc(scale))
    }
}

/// Splits a number that is not zero into groups of `width` digits, counted from the point. Returns the position of the
/// first group, and the groups without zeros at either end.
fn groups(number: &BigDecimal, width: usize) -> (i64, Vec<u16>) {
    let (digits, scale) = number.as_bigint_and_scale();
    let mut digits = digits.magnitude().to_radix_be(10);
    let fraction_groups = (scale as usize).div_ceil(width);
    digits.resize(digits.len() + fraction_groups * width - scale as usize, 0);
    let value = |group: &[u8]| group.iter().fold(0, |sum, &digit| sum * 10 + u16::from(digit));
    let mut groups: Vec<u16> = digits.rchunks(width).rev().map(value).collect();
    let position = groups.len() as i64 - 1 - fraction_groups as i64;
    while groups.pop_if(|group| *group == 0).is_some() {}
    (position, groups)
}
