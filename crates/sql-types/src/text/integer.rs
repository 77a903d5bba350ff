//! Integers as text.

use super::{invalid, is_space, trim};
use crate::{Error, Oid, Result, Scalar, error};

/// Reads an integer of one of the three widths, such as `-12`, `1_000` or `0xff`.
pub(super) fn parse(text: &str, scalar: Scalar) -> Result<i64> {
    let limit: u64 = match scalar {
        Scalar::Int2 => 1 << 15,
        Scalar::Int4 => 1 << 31,
        _ => 1 << 63,
    };
    let (negative, unsigned) = split_sign(text.trim_start_matches(is_space));
    let (radix, rest) = split_radix(unsigned);
    let (digits, rest) =
        rest.split_at(rest.find(|c: char| !c.is_digit(radix) && c != '_').unwrap_or(rest.len()));
    let mut magnitude = 0_u64;
    for digit in digits.chars().filter_map(|digit| digit.to_digit(radix)) {
        // Too many digits are reported even if something that is no digit follows them.
        if magnitude > limit / u64::from(radix) {
            return Err(out_of_range(text, scalar));
        }
        magnitude = magnitude * u64::from(radix) + u64::from(digit);
    }
    if !is_digits(digits, radix) || !trim(rest).is_empty() {
        return Err(invalid(scalar.sql_name(), text));
    }
    match negative {
        true if magnitude <= limit => Ok((magnitude as i64).wrapping_neg()),
        false if magnitude < limit => Ok(magnitude as i64),
        _ => Err(out_of_range(text, scalar)),
    }
}

/// Reads an oid as C does: `0x` begins a hexadecimal number, `0` an octal one, and a negative one wraps around.
pub(super) fn parse_oid(text: &str) -> Result<Oid> {
    let (negative, unsigned) = split_sign(trim(text));
    let (radix, digits) = match unsigned.strip_prefix("0x").or_else(|| unsigned.strip_prefix("0X")) {
        Some(digits) => (16, digits),
        None if unsigned.starts_with('0') => (8, unsigned),
        None => (10, unsigned),
    };
    if digits.is_empty() || !digits.chars().all(|digit| digit.is_digit(radix)) {
        return Err(invalid("oid", text));
    }
    match Oid::from_str_radix(digits, radix) {
        Ok(oid) if !negative => Ok(oid),
        Ok(oid) if oid <= 1 << 31 => Ok(oid.wrapping_neg()),
        _ => Err(out_of_range(text, Scalar::Oid)),
    }
}

fn out_of_range(text: &str, scalar: Scalar) -> Error {
    error!(NUMERIC_VALUE_OUT_OF_RANGE, "value \"{text}\" is out of range for type {}", scalar.sql_name())
}

/// Returns whether a number is negative, and what follows its sign.
pub(crate) fn split_sign(text: &str) -> (bool, &str) {
    (text.starts_with('-'), text.strip_prefix(['+', '-']).unwrap_or(text))
}

/// Returns the radix of a number, and what follows its prefix and the underscore that may come after that.
pub(crate) fn split_radix(text: &str) -> (u32, &str) {
    let (radix, rest) = match text.split_at_checked(2) {
        Some(("0x" | "0X", rest)) => (16, rest),
        Some(("0o" | "0O", rest)) => (8, rest),
        Some(("0b" | "0B", rest)) => (2, rest),
        _ => return (10, text),
    };
    (radix, rest.strip_prefix('_').unwrap_or(rest))
}

/// Returns whether a text consists of digits, with single underscores between them.
pub(crate) fn is_digits(text: &str, radix: u32) -> bool {
    text.split('_').all(|group| !group.is_empty() && group.chars().all(|digit| digit.is_digit(radix)))
}
