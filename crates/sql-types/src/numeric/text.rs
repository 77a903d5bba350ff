//! Numbers as text.

use std::fmt;

use bigdecimal::num_bigint::{BigInt, Sign};

use super::{Kind, MAX_INTEGER_DIGITS, MAX_SCALE, Numeric, overflow};
use crate::Result;
use crate::text::{invalid, is_digits, split_radix, split_sign, trim};

impl Numeric {
    /// Reads a number, such as `-1.50`, `1e3`, `1_000`, `0xff`, `NaN` or `Infinity`.
    pub fn parse(text: &str) -> Result<Self> {
        let trimmed = trim(text);
        let (negative, unsigned) = split_sign(trimmed);
        if trimmed.eq_ignore_ascii_case("nan") {
            return Ok(Self::NAN);
        }
        if unsigned.eq_ignore_ascii_case("inf") || unsigned.eq_ignore_ascii_case("infinity") {
            return Ok(Self::infinity(negative));
        }
        let parts = Parts::split(unsigned).ok_or_else(|| invalid("numeric", text))?;
        let number = parts.value()?;
        Ok(if negative { number.neg() } else { number })
    }
}

/// A number without its sign. The digits may have underscores between them.
struct Parts<'a> {
    radix: u32,
    integer: &'a str,
    fraction: &'a str,
    exponent: i64,
}

impl<'a> Parts<'a> {
    fn split(text: &'a str) -> Option<Self> {
        let (radix, text) = split_radix(text);
        if radix != 10 {
            return is_digits(text, radix).then_some(Self {
                radix,
                integer: text,
                fraction: "",
                exponent: 0,
            });
        }
        let (mantissa, exponent) = text.split_once(['e', 'E']).unwrap_or((text, "0"));
        let (integer, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
        let (negative, exponent) = split_sign(exponent);
        let is_valid = [integer, fraction].iter().all(|part| part.is_empty() || is_digits(part, 10))
            && integer.len() + fraction.len() > 0
            && is_digits(exponent, 10);
        let exponent =
            digits(exponent, 10).fold(0, |sum, digit| (sum * 10 + i64::from(digit)).min(i32::MAX.into()));
        let exponent = if negative { -exponent } else { exponent };
        is_valid.then_some(Self { radix, integer, fraction, exponent })
    }

    fn value(&self) -> Result<Numeric> {
        let Self { radix, integer, fraction, exponent } = *self;
        let scale = digits(fraction, radix).count() as i64 - exponent;
        let all = digits(integer, radix).chain(digits(fraction, radix));
        let all: Vec<u8> = all.skip_while(|&digit| digit == 0).collect();
        if scale > MAX_SCALE || exponent > i64::from(i32::MAX / 2) {
            return Err(overflow());
        }
        if all.is_empty() {
            return Ok(Numeric::zero(scale));
        }
        // The conversion takes quadratic time, so what is clearly too long is refused before it.
        if (all.len() as f64 * f64::from(radix).log10()) as i64 - scale > MAX_INTEGER_DIGITS + 2 {
            return Err(overflow());
        }
        let digits = BigInt::from_radix_be(Sign::Plus, &all, radix);
        Numeric::new(digits.ok_or_else(overflow)?, scale).checked()
    }
}

fn digits(text: &str, radix: u32) -> impl Iterator<Item = u8> {
    text.chars().filter_map(move |digit| Some(digit.to_digit(radix)? as u8))
}

impl fmt::Display for Numeric {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (digits, scale) = match &self.0 {
            Kind::NaN => return f.write_str("NaN"),
            Kind::Infinity => return f.write_str("Infinity"),
            Kind::NegativeInfinity => return f.write_str("-Infinity"),
            Kind::Finite(number) => number.as_bigint_and_scale(),
        };
        let (digits, scale) = (digits.magnitude().to_string(), scale as usize);
        let sign = if self.is_negative() { "-" } else { "" };
        match digits.split_at(digits.len().saturating_sub(scale)) {
            (integer, "") => write!(f, "{sign}{integer}"),
            ("", fraction) => write!(f, "{sign}0.{fraction:0>scale$}"),
            (integer, fraction) => write!(f, "{sign}{integer}.{fraction}"),
        }
    }
}
