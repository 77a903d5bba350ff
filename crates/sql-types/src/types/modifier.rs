//! The lengths and precisions of types, encoded as in `atttypmod`.

use super::{Scalar, Type};
use crate::{Result, bail};

/// What PostgreSQL adds to the modifiers of strings and of `numeric`.
const OFFSET: i32 = 4;
/// The longest string that a type can be declared with, in characters.
const MAX_LENGTH: i32 = 10 << 20;
/// The most digits in the fraction of a second. A higher precision means the same.
const MAX_SECOND_DIGITS: i32 = 6;

/// The upper half of the modifier of an interval without a list of fields.
const ALL_FIELDS: i32 = 0x7fff;
/// The lower half of the modifier of an interval without a precision.
const ANY_PRECISION: i32 = 0xffff;
/// The fields of an interval, with their bits in the upper half of its modifier.
const FIELDS: [(&str, i32); 6] =
    [("year", 2), ("month", 1), ("day", 3), ("hour", 10), ("minute", 11), ("second", 12)];

impl Type {
    /// Returns this type with the numbers that follow its name, as in `numeric(10, 2)`.
    pub fn with_arguments(self, arguments: &[i32]) -> Result<Self> {
        use Scalar::{Bpchar, Interval, Numeric, Time, Timestamp, TimestampTz, Varchar};
        let modifier = match (self.scalar, arguments) {
            (_, []) => -1,
            (Varchar, &[length]) => string_modifier("varchar", length)?,
            (Bpchar, &[length]) => string_modifier("char", length)?,
            (Numeric, &[precision]) => numeric_modifier(precision, 0)?,
            (Numeric, &[precision, scale]) => numeric_modifier(precision, scale)?,
            (Time | Timestamp | TimestampTz, &[precision]) => second_digits(precision)?,
            (Interval, &[ALL_FIELDS]) => -1,
            (Interval, &[fields]) if describe_fields(fields).is_some() => fields << 16 | ANY_PRECISION,
            (Interval, &[fields, precision]) if describe_fields(fields).is_some() => {
                fields << 16 | second_digits(precision)?
            }
            (Varchar | Bpchar | Numeric | Time | Timestamp | TimestampTz | Interval, _) => {
                bail!(INVALID_PARAMETER_VALUE, "invalid type modifier")
            }
            _ => bail!(SYNTAX_ERROR, "type modifier is not allowed for type \"{}\"", self.scalar.sql_name()),
        };
        Ok(Self { modifier, ..self })
    }

    /// Returns the `n` of `varchar(n)` or `char(n)`.
    #[must_use]
    pub fn max_length(self) -> Option<usize> {
        let is_string = matches!(self.scalar, Scalar::Varchar | Scalar::Bpchar);
        (is_string && self.modifier >= OFFSET).then(|| (self.modifier - OFFSET) as usize)
    }

    /// Returns the two numbers of `numeric(precision, scale)`.
    #[must_use]
    pub fn precision_and_scale(self) -> Option<(i32, i32)> {
        (self.scalar == Scalar::Numeric && self.modifier >= OFFSET).then(|| {
            let both = self.modifier - OFFSET;
            // The scale has 11 bits, and a sign.
            (both >> 16, both << 21 >> 21)
        })
    }

    /// Returns the modifier as it follows the name of the type.
    pub(super) fn describe_modifier(self) -> String {
        if let Some(length) = self.max_length() {
            return format!("({length})");
        }
        if let Some((precision, scale)) = self.precision_and_scale() {
            return format!("({precision},{scale})");
        }
        match (self.scalar, self.modifier) {
            (Scalar::Time | Scalar::Timestamp | Scalar::TimestampTz, precision @ 0..) => {
                format!("({precision})")
            }
            (Scalar::Interval, modifier @ 0..) => {
                let fields = describe_fields(modifier >> 16).unwrap_or_default();
                match modifier & ANY_PRECISION {
                    ANY_PRECISION => fields,
                    precision => format!("{fields}({precision})"),
                }
            }
            _ => String::new(),
        }
    }
}

fn string_modifier(name: &str, length: i32) -> Result<i32> {
    match length {
        ..1 => bail!(INVALID_PARAMETER_VALUE, "length for type {name} must be at least 1"),
        1..=MAX_LENGTH => Ok(length + OFFSET),
        _ => bail!(INVALID_PARAMETER_VALUE, "length for type {name} cannot exceed {MAX_LENGTH}"),
    }
}

fn numeric_modifier(precision: i32, scale: i32) -> Result<i32> {
    if !(1..=1000).contains(&precision) {
        bail!(INVALID_PARAMETER_VALUE, "NUMERIC precision {precision} must be between 1 and 1000");
    }
    if !(-1000..=1000).contains(&scale) {
        bail!(INVALID_PARAMETER_VALUE, "NUMERIC scale {scale} must be between -1000 and 1000");
    }
    Ok((precision << 16 | scale & 0x7ff) + OFFSET)
}

fn second_digits(precision: i32) -> Result<i32> {
    if precision < 0 {
        bail!(INVALID_PARAMETER_VALUE, "precision {precision} must not be negative");
    }
    Ok(precision.min(MAX_SECOND_DIGITS))
}

/// Returns the fields of an interval as they follow its name, or `None` if SQL has no such combination.
fn describe_fields(fields: i32) -> Option<String> {
    if fields == ALL_FIELDS {
        return Some(String::new());
    }
    let first = FIELDS.iter().position(|(_, bit)| fields & 1 << bit != 0)?;
    let last = FIELDS.iter().rposition(|(_, bit)| fields & 1 << bit != 0)?;
    let span: i32 = FIELDS[first..=last].iter().map(|(_, bit)| 1 << bit).sum();
    match (FIELDS[first].0, FIELDS[last].0) {
        _ if span != fields => None,
        (first, last) if first == last => Some(format!(" {first}")),
        ("year" | "month", last) if last != "month" => None,
        (first, last) => Some(format!(" {first} to {last}")),
    }
}
