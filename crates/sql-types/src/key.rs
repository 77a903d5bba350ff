//! Values as parts of keys. The bytes sort as the values do, equal values have equal bytes, and no encoding is a
//! prefix of another.

use crate::{Names, Result, Type, Value};

/// The order of one column of an index or of a sort.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, serde::Serialize, serde::Deserialize)]
pub struct Direction {
    /// Whether larger values come first.
    pub descending: bool,
    /// Whether NULL comes before all values.
    pub nulls_first: bool,
}

/// Appends a value. Integers of all widths share one encoding.
pub fn write(_value: &Value, _direction: Direction, _out: &mut Vec<u8>) {
    todo!()
}

/// Reads a value from the front of `bytes`. It equals the value that was written, but need not be identical.
pub fn read(_bytes: &mut &[u8], _ty: Type, _direction: Direction, _names: &dyn Names) -> Result<Value> {
    todo!()
}
