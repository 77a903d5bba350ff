//! `bytea`, `uuid` and `"char"` as text.

use super::append;
use crate::{Result, bail, error};

/// Reads `\x` and hexadecimal digits, or else bytes with `\\` and octal escapes.
pub(super) fn parse_bytea(text: &str) -> Result<Vec<u8>> {
    if let Some(digits) = text.strip_prefix("\\x") {
        return parse_hex(digits);
    }
    let mut bytes = Vec::with_capacity(text.len());
    let mut rest = text.as_bytes();
    while let Some(&byte) = rest.split_off_first() {
        if byte != b'\\' {
            bytes.push(byte);
        } else if let Some(after) = rest.strip_prefix(b"\\") {
            bytes.push(byte);
            rest = after;
        } else if let Some(byte) = rest.split_off(..3).and_then(octal).and_then(|byte| byte.try_into().ok()) {
            bytes.push(byte);
        } else {
            bail!(INVALID_TEXT_REPRESENTATION, "invalid input syntax for type bytea");
        }
    }
    Ok(bytes)
}

fn octal(digits: &[u8]) -> Option<u32> {
    digits.iter().try_fold(0, |sum, &digit| Some(sum * 8 + char::from(digit).to_digit(8)?))
}

fn parse_hex(text: &str) -> Result<Vec<u8>> {
    let value = |digit: char| {
        digit
            .to_digit(16)
            .ok_or_else(|| error!(INVALID_PARAMETER_VALUE, "invalid hexadecimal digit: \"{digit}\""))
    };
    let mut bytes = Vec::with_capacity(text.len() / 2);
    let mut digits = text.chars();
    while let Some(high) = digits.find(|c| !matches!(c, ' ' | '\n' | '\t' | '\r')) {
        let high = value(high)?;
        let Some(low) = digits.next() else {
            bail!(INVALID_PARAMETER_VALUE, "invalid hexadecimal data: odd number of digits");
        };
        bytes.push((high << 4 | value(low)?) as u8);
    }
    Ok(bytes)
}

pub(super) fn write_bytea(bytes: &[u8], out: &mut String) {
    out.reserve(2 + 2 * bytes.len());
    out.push_str("\\x");
    write_hex(bytes, out);
}

fn write_hex(bytes: &[u8], out: &mut String) {
    const DIGITS: &[u8; 16] = b"0123456789abcdef";
    for &byte in bytes {
        out.push(DIGITS[usize::from(byte >> 4)].into());
        out.push(DIGITS[usize::from(byte & 15)].into());
    }
}

/// Reads 32 digits, which may be in braces and have a hyphen after any group of four.
pub(super) fn parse_uuid(text: &str) -> Option<[u8; 16]> {
    let mut rest = text.strip_prefix('{').map_or(Some(text), |rest| rest.strip_suffix('}'))?;
    let mut number = 0_u128;
    for position in 0..32 {
        if position > 0 && position % 4 == 0 {
            rest = rest.strip_prefix('-').unwrap_or(rest);
        }
        let mut digits = rest.chars();
        number = number << 4 | u128::from(digits.next()?.to_digit(16)?);
        rest = digits.as_str();
    }
    rest.is_empty().then(|| number.to_be_bytes())
}

pub(super) fn write_uuid(uuid: &[u8; 16], out: &mut String) {
    write_hex(&uuid[..4], out);
    for group in [4..6, 6..8, 8..10, 10..16] {
        out.push('-');
        write_hex(&uuid[group], out);
    }
}

/// Reads an octal escape, or else the first byte.
pub(super) fn parse_char(text: &str) -> u8 {
    let escape = text.strip_prefix('\\').filter(|digits| digits.len() == 3);
    match escape.and_then(|digits| octal(digits.as_bytes())) {
        Some(byte) => byte as u8,
        None => text.bytes().next().unwrap_or(0),
    }
}

pub(super) fn write_char(byte: u8, out: &mut String) {
    match byte {
        0 => {}
        1..0x80 => out.push(byte.into()),
        _ => append(format_args!("\\{byte:03o}"), out),
    }
}
