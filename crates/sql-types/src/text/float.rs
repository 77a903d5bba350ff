//! Floats as text.

use super::{append, invalid, split_radix, split_sign, trim};
use crate::{Error, Result, Scalar, bail};

/// Reads a `real` or a `double precision`.
pub(super) fn parse(text: &str, scalar: Scalar) -> Result<f64> {
    let trimmed = trim(text);
    let Some(number) = nearest(trimmed, scalar) else {
        return Err(match split_radix(split_sign(trimmed).1) {
            (16, digits) if !digits.is_empty() => Error::unsupported("a hexadecimal floating-point number"),
            _ => invalid(scalar.sql_name(), text),
        });
    };
    if number == 0.0 || number.is_infinite() {
        let mut mantissa = trimmed.chars().take_while(|c| !matches!(c, 'e' | 'E'));
        if mantissa.any(|c| matches!(c, '1'..='9')) {
            bail!(NUMERIC_VALUE_OUT_OF_RANGE, "\"{trimmed}\" is out of range for type {}", scalar.sql_name());
        }
    }
    Ok(number)
}

fn nearest(text: &str, scalar: Scalar) -> Option<f64> {
    if scalar == Scalar::Float4 { text.parse::<f32>().ok().map(f64::from) } else { text.parse().ok() }
}

/// Appends a float. With any `extra_digits` it has the fewest digits that identify it, and otherwise it is rounded.
pub(super) fn write(number: f64, scalar: Scalar, extra_digits: i32, out: &mut String) {
    if number.is_nan() {
        return out.push_str("NaN");
    }
    if number.is_sign_negative() {
        out.push('-');
    }
    let sure_digits = if scalar == Scalar::Float4 { f32::DIGITS } else { f64::DIGITS } as i32;
    match number.abs() {
        0.0 => out.push('0'),
        f64::INFINITY => out.push_str("Infinity"),
        number if extra_digits > 0 => Decimal::shortest(number, scalar).write(sure_digits, out),
        number => {
            let digits = (sure_digits + extra_digits).max(1);
            Decimal::parse(&format!("{number:.*e}", digits as usize - 1)).write(digits, out);
        }
    }
}

/// A positive number: `digits`, which does not end with a zero, times ten to the power of `exponent`.
#[derive(Clone, Copy)]
struct Decimal {
    digits: u64,
    exponent: i32,
}

impl Decimal {
    /// Reads what Rust or `ryu` wrote.
    fn parse(text: &str) -> Self {
        let (mantissa, exponent) = text.split_once('e').unwrap_or((text, "0"));
        let fraction = mantissa.split_once('.').map_or(0, |(_, fraction)| fraction.len() as i32);
        let digits = mantissa.chars().filter_map(|digit| digit.to_digit(10));
        let mut digits = digits.fold(0, |sum, digit| sum * 10 + u64::from(digit));
        let mut exponent = exponent.parse().unwrap_or(0) - fraction;
        while digits != 0 && digits.is_multiple_of(10) {
            digits /= 10;
            exponent += 1;
        }
        Self { digits, exponent }
    }

    fn shortest(number: f64, scalar: Scalar) -> Self {
        let mut buffer = ryu::Buffer::new();
        let shortest = Self::parse(match scalar {
            Scalar::Float4 => buffer.format_finite(number as f32),
            _ => buffer.format_finite(number),
        });
        if !shortest.is_halfway(scalar) {
            return shortest;
        }
        // PostgreSQL avoids a text that identifies the number only if its reader rounds halves to even.
        (0..17)
            .map(|precision| format!("{number:.precision$e}"))
            .filter(|text| nearest(text, scalar) == Some(number))
            .map(|text| Self::parse(&text))
            .find(|longer| !longer.is_halfway(scalar))
            .unwrap_or(shortest)
    }

    /// Returns whether it is an integer exactly between two floats, which means that it needs one bit more than they have.
    fn is_halfway(self, scalar: Scalar) -> bool {
        let mantissa_bits =
            if scalar == Scalar::Float4 { f32::MANTISSA_DIGITS } else { f64::MANTISSA_DIGITS };
        let odd_digits = self.digits.unbounded_shr(self.digits.trailing_zeros());
        let odd_part = || 5_u64.checked_pow(self.exponent.try_into().ok()?)?.checked_mul(odd_digits);
        odd_part().and_then(u64::checked_ilog2) == Some(mantissa_bits)
    }

    /// Appends the number, with an exponent if it is tiny or has more than `plain_digits` before the point.
    fn write(self, plain_digits: i32, out: &mut String) {
        let digits = self.digits.to_string();
        let magnitude = self.exponent + digits.len() as i32 - 1;
        if !(-4..plain_digits).contains(&magnitude) {
            let (first, rest) = digits.split_at(1);
            let point = if rest.is_empty() { "" } else { "." };
            append(format_args!("{first}{point}{rest}e{magnitude:+03}"), out);
        } else if self.exponent >= 0 {
            append(format_args!("{digits:0<0$}", magnitude as usize + 1), out);
        } else if magnitude < 0 {
            append(format_args!("0.{digits:0>0$}", -self.exponent as usize), out);
        } else {
            let (integer, fraction) = digits.split_at(magnitude as usize + 1);
            append(format_args!("{integer}.{fraction}"), out);
        }
    }
}
