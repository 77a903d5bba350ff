//! Functions on text. Positions count characters from 1, and only ASCII letters have a case.

pub(super) mod format;
pub(super) mod numbers;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use sql_types::{Result, Value, bail, error};

use super::results::{collect, count, push, rows, text};
use super::slots::{BOOL, BPCHAR, INT4, INT8, TEXT, TEXT_ARRAY};
use crate::{Body, Call, Function};

pub(super) const FUNCTIONS: &[Function] = &[
    Function::scalar("length", &[TEXT], INT4, length),
    Function::scalar("length", &[BPCHAR], INT4, length),
    Function::scalar("char_length", &[TEXT], INT4, length),
    Function::scalar("char_length", &[BPCHAR], INT4, length),
    Function::scalar("character_length", &[TEXT], INT4, length),
    Function::scalar("character_length", &[BPCHAR], INT4, length),
    Function::scalar("octet_length", &[TEXT], INT4, |_, a| count(a[0].as_text()?.len())),
    Function::scalar("octet_length", &[BPCHAR], INT4, |_, a| count(a[0].as_text()?.len())),
    Function::scalar("bit_length", &[TEXT], INT4, |_, a| count(a[0].as_text()?.len() * 8)),
    Function::scalar("lower", &[TEXT], TEXT, |_, a| text(a[0].as_text()?.to_ascii_lowercase())),
    Function::scalar("casefold", &[TEXT], TEXT, |_, a| text(a[0].as_text()?.to_ascii_lowercase())),
    Function::scalar("upper", &[TEXT], TEXT, |_, a| text(a[0].as_text()?.to_ascii_uppercase())),
    Function::scalar("initcap", &[TEXT], TEXT, initcap),
    Function::scalar("substring", &[TEXT, INT4], TEXT, substring),
    Function::scalar("substring", &[TEXT, INT4, INT4], TEXT, substring),
    Function::scalar("substr", &[TEXT, INT4], TEXT, substring),
    Function::scalar("substr", &[TEXT, INT4, INT4], TEXT, substring),
    Function::scalar("left", &[TEXT, INT4], TEXT, left),
    Function::scalar("right", &[TEXT, INT4], TEXT, right),
    Function::scalar("overlay", &[TEXT, TEXT, INT4], TEXT, overlay),
    Function::scalar("overlay", &[TEXT, TEXT, INT4, INT4], TEXT, overlay),
    Function::scalar("position", &[TEXT, TEXT], INT4, position),
    Function::scalar("strpos", &[TEXT, TEXT], INT4, position),
    Function::scalar("starts_with", &[TEXT, TEXT], BOOL, starts_with),
    Function::scalar("^@", &[TEXT, TEXT], BOOL, starts_with),
    Function::scalar("btrim", &[TEXT], TEXT, trim::<true, true>),
    Function::scalar("btrim", &[TEXT, TEXT], TEXT, trim::<true, true>),
    Function::scalar("ltrim", &[TEXT], TEXT, trim::<true, false>),
    Function::scalar("ltrim", &[TEXT, TEXT], TEXT, trim::<true, false>),
    Function::scalar("rtrim", &[TEXT], TEXT, trim::<false, true>),
    Function::scalar("rtrim", &[TEXT, TEXT], TEXT, trim::<false, true>),
    Function::scalar("lpad", &[TEXT, INT4], TEXT, pad::<true>),
    Function::scalar("lpad", &[TEXT, INT4, TEXT], TEXT, pad::<true>),
    Function::scalar("rpad", &[TEXT, INT4], TEXT, pad::<false>),
    Function::scalar("rpad", &[TEXT, INT4, TEXT], TEXT, pad::<false>),
    Function::scalar("replace", &[TEXT, TEXT, TEXT], TEXT, replace),
    Function::scalar("translate", &[TEXT, TEXT, TEXT], TEXT, translate),
    Function::scalar("repeat", &[TEXT, INT4], TEXT, repeat),
    Function::scalar("reverse", &[TEXT], TEXT, |_, a| {
        text(a[0].as_text()?.chars().rev().collect::<String>())
    }),
    Function::scalar("split_part", &[TEXT, TEXT, INT4], TEXT, split_part),
    Function::scalar("string_to_array", &[TEXT, TEXT], TEXT_ARRAY, string_to_array).called_on_null(),
    Function::scalar("string_to_array", &[TEXT, TEXT, TEXT], TEXT_ARRAY, string_to_array).called_on_null(),
    Function::new("string_to_table", &[TEXT, TEXT], TEXT, Body::Set(|call, a| rows(call, split(a)?)))
        .called_on_null(),
    Function::new("string_to_table", &[TEXT, TEXT, TEXT], TEXT, Body::Set(|call, a| rows(call, split(a)?)))
        .called_on_null(),
    Function::scalar("ascii", &[TEXT], INT4, |_, a| {
        count(a[0].as_text()?.chars().next().map_or(0, |c| c as usize))
    }),
    Function::scalar("chr", &[INT4], TEXT, chr),
    Function::scalar("to_hex", &[INT4], TEXT, |_, a| text(format!("{:x}", a[0].as_int()? as i32))),
    Function::scalar("to_hex", &[INT8], TEXT, |_, a| text(format!("{:x}", a[0].as_int()?))),
    Function::scalar("to_oct", &[INT4], TEXT, |_, a| text(format!("{:o}", a[0].as_int()? as i32))),
    Function::scalar("to_oct", &[INT8], TEXT, |_, a| text(format!("{:o}", a[0].as_int()?))),
    Function::scalar("to_bin", &[INT4], TEXT, |_, a| text(format!("{:b}", a[0].as_int()? as i32))),
    Function::scalar("to_bin", &[INT8], TEXT, |_, a| text(format!("{:b}", a[0].as_int()?))),
];

fn length(_: Call<'_>, arguments: &[Value]) -> Result<Value> {
    count(match &arguments[0] {
        Value::Bpchar(padded) => padded.trim_end_matches(' ').chars().count(),
        value => value.as_text()?.chars().count(),
    })
}

fn initcap(_: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let mut in_word = false;
    let cased = arguments[0].as_text()?.chars().map(|c| {
        let cased = if in_word { c.to_ascii_lowercase() } else { c.to_ascii_uppercase() };
        in_word = c.is_ascii_alphanumeric();
        cased
    });
    text(cased.collect::<String>())
}

/// Splits a string after a number of characters, or at its end.
fn split_at(string: &str, characters: usize) -> (&str, &str) {
    string.split_at(string.char_indices().nth(characters).map_or(string.len(), |(offset, _)| offset))
}

fn at_least_zero(number: i64) -> usize {
    usize::try_from(number).unwrap_or(0)
}

/// Returns the offsets from 0 that the start and the length of a `substring` select. They can lie past the end.
pub(super) fn substring_range(start: &Value, length: Option<&Value>) -> Result<Range<usize>> {
    let start = start.as_int()? - 1;
    let end = match length.map(Value::as_int).transpose()? {
        Some(..0) => bail!(SUBSTRING_ERROR, "negative substring length not allowed"),
        Some(length) => at_least_zero(start + length),
        None => usize::MAX,
    };
    Ok(at_least_zero(start)..end)
}

/// Returns the offset up to which `overlay` keeps its first argument, and the one from which it does so again.
pub(super) fn overlay_range(arguments: &[Value], inserted: usize) -> Result<(usize, usize)> {
    let start = arguments[2].as_int()?;
    let end = start + arguments.get(3).map_or(Ok(inserted as i64), Value::as_int)?;
    if start <= 0 {
        bail!(SUBSTRING_ERROR, "negative substring length not allowed");
    }
    if end > i32::MAX.into() {
        bail!(NUMERIC_VALUE_OUT_OF_RANGE, "integer out of range");
    }
    Ok((at_least_zero(start - 1), at_least_zero(end - 1)))
}

fn substring(_: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let range = substring_range(&arguments[1], arguments.get(2))?;
    text(split_at(split_at(arguments[0].as_text()?, range.start).1, range.len()).0)
}

fn left(_: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let (string, wanted) = (arguments[0].as_text()?, arguments[1].as_int()?);
    let kept = if wanted < 0 { string.chars().count() as i64 + wanted } else { wanted };
    text(split_at(string, at_least_zero(kept)).0)
}

fn right(_: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let (string, wanted) = (arguments[0].as_text()?, arguments[1].as_int()?);
    let skipped = if wanted < 0 { -wanted } else { string.chars().count() as i64 - wanted };
    text(split_at(string, at_least_zero(skipped)).1)
}

fn overlay(_: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let (string, inserted) = (arguments[0].as_text()?, arguments[1].as_text()?);
    let (start, end) = overlay_range(arguments, inserted.chars().count())?;
    text([split_at(string, start).0, inserted, split_at(string, end).1].concat())
}

fn position(_: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let string = arguments[0].as_text()?;
    count(string.find(arguments[1].as_text()?).map_or(0, |offset| string[..offset].chars().count() + 1))
}

fn starts_with(_: Call<'_>, arguments: &[Value]) -> Result<Value> {
    Ok(Value::Bool(arguments[0].as_text()?.starts_with(arguments[1].as_text()?)))
}

fn trim<const START: bool, const END: bool>(_: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let mut unwanted = BTreeSet::new();
    unwanted.extend(arguments.get(1).map_or(Ok(" "), Value::as_text)?.chars());
    let string = arguments[0].as_text()?;
    text(
        string
            .trim_start_matches(|c| START && unwanted.contains(&c))
            .trim_end_matches(|c| END && unwanted.contains(&c)),
    )
}

fn pad<const START: bool>(_: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let width = at_least_zero(arguments[1].as_int()?);
    let string = split_at(arguments[0].as_text()?, width).0;
    let fill = arguments.get(2).map_or(Ok(" "), Value::as_text)?;
    let missing = width - string.chars().count();
    let Some(whole) = missing.checked_div(fill.chars().count()) else { return text(string) };
    Value::check_size(whole * fill.len())?;
    let padding = fill.repeat(whole) + split_at(fill, missing % fill.chars().count()).0;
    text(if START { [&padding, string] } else { [string, &padding] }.concat())
}

fn replace(_: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let (string, old, new) = (arguments[0].as_text()?, arguments[1].as_text()?, arguments[2].as_text()?);
    if old.is_empty() {
        return text(string);
    }
    let mut out = String::new();
    for (index, part) in string.split(old).enumerate() {
        push(&mut out, if index == 0 { "" } else { new })?;
        push(&mut out, part)?;
    }
    text(out)
}

fn translate(_: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let (mut table, mut new) = (BTreeMap::new(), arguments[2].as_text()?.chars());
    for old in arguments[1].as_text()?.chars() {
        table.entry(old).or_insert(new.next());
    }
    text(
        arguments[0]
            .as_text()?
            .chars()
            .filter_map(|c| table.get(&c).copied().unwrap_or(Some(c)))
            .collect::<String>(),
    )
}

fn repeat(_: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let (string, times) = (arguments[0].as_text()?, at_least_zero(arguments[1].as_int()?));
    Value::check_size(string.len().saturating_mul(times))?;
    text(string.repeat(times))
}

fn split_part(_: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let (string, separator, number) =
        (arguments[0].as_text()?, arguments[1].as_text()?, arguments[2].as_int()?);
    let mut parts = string.splitn(if separator.is_empty() { 1 } else { usize::MAX }, separator);
    let index = match number {
        0 => bail!(INVALID_PARAMETER_VALUE, "field position must not be zero"),
        1.. => number - 1,
        _ => parts.clone().count() as i64 + number,
    };
    text(usize::try_from(index).ok().and_then(|index| parts.nth(index)).unwrap_or(""))
}

fn string_to_array(_: Call<'_>, arguments: &[Value]) -> Result<Value> {
    Ok(if arguments[0].is_null() { Value::Null } else { Value::array(collect(split(arguments)?)?) })
}

/// Splits at a separator, or into characters if that is NULL. Parts that equal the third argument become NULL.
fn split(arguments: &[Value]) -> Result<impl Iterator<Item = Result<Value>>> {
    let optional = |index| {
        arguments.get(index).filter(|value: &&Value| !value.is_null()).map(Value::as_text).transpose()
    };
    let null = optional(2)?;
    let parts: Box<dyn Iterator<Item = &str>> = match (optional(0)?, optional(1)?) {
        (None | Some(""), _) => Box::new(std::iter::empty()),
        (Some(string), None) => Box::new(string.matches(|_| true)),
        (Some(string), Some("")) => Box::new(std::iter::once(string)),
        (Some(string), Some(separator)) => Box::new(string.split(separator)),
    };
    Ok(parts.map(move |part| if Some(part) == null { Ok(Value::Null) } else { text(part) }))
}

fn chr(_: Call<'_>, arguments: &[Value]) -> Result<Value> {
    match arguments[0].as_int()? {
        ..0 => bail!(INVALID_PARAMETER_VALUE, "character number must be positive"),
        0 => bail!(PROGRAM_LIMIT_EXCEEDED, "null character not permitted"),
        code => char::from_u32(code as u32).map(|c| Value::text(c.to_string())).ok_or_else(|| {
            error!(PROGRAM_LIMIT_EXCEEDED, "requested character not valid for encoding: {code}")
        }),
    }
}
