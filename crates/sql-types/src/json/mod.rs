//! JSON: the tree that `jsonb` keeps, and the text that `json` keeps.

mod order;
mod parse;

use std::cmp::Ordering;
use std::fmt::Write;

pub use parse::{Outline, validate};

use crate::{Error, Numeric, Result, Value, error};

/// How deeply arrays and objects may be nested. Code that walks a value may recurse.
pub const MAX_DEPTH: usize = 256;

/// How many values a document may have. Each takes far more memory than its text.
const MAX_VALUES: usize = 1 << 19;

/// A value of `jsonb`. `Ord` is the order of that type.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Json {
    /// `null`.
    Null,
    /// A string, without NUL.
    String(String),
    /// A finite number.
    Number(Numeric),
    /// `true` or `false`.
    Bool(bool),
    /// An array.
    Array(Vec<Json>),
    /// An object. Its keys are distinct, and in the order that [`Json::object`] gives them.
    Object(Vec<(String, Json)>),
}

/// Short keys come first.
fn key_order(left: &str, right: &str) -> Ordering {
    (left.len(), left).cmp(&(right.len(), right))
}

fn too_deep() -> Error {
    error!(STATEMENT_TOO_COMPLEX, "JSON is nested more than {MAX_DEPTH} levels deep")
}

fn too_large() -> Error {
    error!(PROGRAM_LIMIT_EXCEEDED, "JSON is too large")
        .with_detail(format!("A document may have {MAX_VALUES} values and {} bytes.", Value::max_bytes()))
}

impl Json {
    /// Returns an object. Of equal keys, the last one counts.
    #[must_use]
    pub fn object(mut members: Vec<(String, Self)>) -> Self {
        members.reverse();
        members.sort_by(|left, right| key_order(&left.0, &right.0));
        members.dedup_by(|later, earlier| later.0 == earlier.0);
        Self::Object(members)
    }

    /// Returns the value of a key, if this is an object that has it.
    #[must_use]
    pub fn get(&self, key: &str) -> Option<&Self> {
        let Self::Object(members) = self else { return None };
        members.binary_search_by(|(other, _)| key_order(other, key)).ok().map(|index| &members[index].1)
    }

    /// Returns whether this is neither an array nor an object.
    #[must_use]
    pub fn is_scalar(&self) -> bool {
        !matches!(self, Self::Array(_) | Self::Object(_))
    }

    /// Returns the name of the kind of value, as `jsonb_typeof` has it.
    #[must_use]
    pub fn kind(&self) -> &'static str {
        match self {
            Self::Null => "null",
            Self::String(_) => "string",
            Self::Number(_) => "number",
            Self::Bool(_) => "boolean",
            Self::Array(_) => "array",
            Self::Object(_) => "object",
        }
    }

    /// Checks that a value that was put together from others is within the limits of [`Json::parse`].
    pub fn checked(self) -> Result<Self> {
        let (mut values, mut bytes) = (0, 0);
        self.measure(0, &mut values, &mut bytes)?;
        if values > MAX_VALUES || bytes > Value::max_bytes() { Err(too_large()) } else { Ok(self) }
    }

    fn measure(&self, depth: usize, values: &mut usize, bytes: &mut usize) -> Result<()> {
        *values += 1;
        match self {
            Self::Null | Self::Bool(_) => {}
            Self::String(text) => *bytes += text.len(),
            Self::Number(number) => *bytes += number.to_string().len(),
            _ if depth == MAX_DEPTH => return Err(too_deep()),
            Self::Array(elements) => {
                elements.iter().try_for_each(|element| element.measure(depth + 1, values, bytes))?;
            }
            Self::Object(members) => {
                for (key, value) in members {
                    *bytes += key.len();
                    value.measure(depth + 1, values, bytes)?;
                }
            }
        }
        if *bytes > Value::max_bytes() { Err(too_large()) } else { Ok(()) }
    }

    /// Returns roughly how many bytes of memory the value takes, including itself.
    #[must_use]
    pub fn size(&self) -> usize {
        size_of::<Self>()
            + match self {
                Self::Null | Self::Bool(_) => 0,
                Self::String(text) => text.len(),
                Self::Number(number) => number.size(),
                Self::Array(elements) => elements.iter().map(Self::size).sum(),
                Self::Object(members) => {
                    members.iter().map(|(key, value)| size_of::<String>() + key.len() + value.size()).sum()
                }
            }
    }

    /// Appends the text.
    pub fn write(&self, out: &mut String) {
        match self {
            Self::Null => out.push_str("null"),
            Self::String(text) => write_string(text, out),
            Self::Number(number) => out.push_str(&number.to_string()),
            Self::Bool(value) => out.push_str(if *value { "true" } else { "false" }),
            Self::Array(elements) => {
                out.push('[');
                for (index, element) in elements.iter().enumerate() {
                    out.push_str(if index == 0 { "" } else { ", " });
                    element.write(out);
                }
                out.push(']');
            }
            Self::Object(members) => {
                out.push('{');
                for (index, (key, value)) in members.iter().enumerate() {
                    out.push_str(if index == 0 { "" } else { ", " });
                    write_string(key, out);
                    out.push_str(": ");
                    value.write(out);
                }
                out.push('}');
            }
        }
    }

    /// Returns the text.
    #[must_use]
    pub fn text(&self) -> String {
        let mut out = String::new();
        self.write(&mut out);
        out
    }
}

/// Appends a string, in quotes and with escapes.
pub fn write_string(text: &str, out: &mut String) {
    out.push('"');
    for c in text.chars() {
        match c {
            '"' | '\\' => out.extend(['\\', c]),
            '\u{8}' => out.push_str("\\b"),
            '\u{c}' => out.push_str("\\f"),
            '\n' => out.push_str("\\n"),
            '\r' => out.push_str("\\r"),
            '\t' => out.push_str("\\t"),
            ..' ' => _ = write!(out, "\\u{:04x}", u32::from(c)),
            _ => out.push(c),
        }
    }
    out.push('"');
}
