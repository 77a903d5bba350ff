//! Values in the binary format of PostgreSQL's protocol.

use crate::{Context, Result, Type, Value};

/// Reads a value, and ignores the modifier of its type.
pub fn parse(_bytes: &[u8], _ty: Type, _context: Context<'_>) -> Result<Value> {
    todo!()
}

/// Appends a value that is not NULL, without its length.
pub fn write(_value: &Value, _ty: Type, _context: Context<'_>, _out: &mut Vec<u8>) -> Result<()> {
    todo!()
}
