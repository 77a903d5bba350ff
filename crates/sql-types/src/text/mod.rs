//! Values as text.

use crate::{Context, Result, Type, Value};

/// Reads a value, and ignores the modifier of its type.
pub fn parse(_text: &str, _ty: Type, _context: Context<'_>) -> Result<Value> {
    todo!()
}

/// Appends the text of a value that is not NULL.
pub fn write(_value: &Value, _ty: Type, _context: Context<'_>, _out: &mut String) -> Result<()> {
    todo!()
}

/// Returns the text of a value that is not NULL.
pub fn format(value: &Value, ty: Type, context: Context<'_>) -> Result<String> {
    let mut out = String::new();
    write(value, ty, context, &mut out)?;
    Ok(out)
}

/// Checks that bytes from a client are UTF-8 without NUL.
pub fn from_bytes(_bytes: &[u8]) -> Result<&str> {
    todo!()
}

/// Returns an identifier as SQL, in quotes if it needs them.
#[must_use]
pub fn quote_identifier(_name: &str) -> String {
    todo!()
}

/// Returns a string as a literal of SQL.
#[must_use]
pub fn quote_literal(_text: &str) -> String {
    todo!()
}
