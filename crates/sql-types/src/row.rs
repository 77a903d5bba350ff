//! Rows as they are stored: a format byte, and then the columns, each tagged with its id.

use crate::{Names, Result, Type, Value};

/// Returns a row. NULLs are stored too, because a missing column is one that was added later.
pub fn encode<'a>(_columns: impl IntoIterator<Item = (u16, &'a Value)>) -> Vec<u8> {
    todo!()
}

/// Calls `visit` with the id and the encoded value of each column, in the order in which they were written.
pub fn columns<'a>(_row: &'a [u8], _visit: impl FnMut(u16, Cell<'a>) -> Result<()>) -> Result<()> {
    todo!()
}

/// The value of one column, not yet decoded.
#[derive(Clone, Copy, Debug)]
pub struct Cell<'a>(Option<&'a [u8]>);

impl Cell<'_> {
    /// Decodes the value.
    pub fn decode(self, _ty: Type, _names: &dyn Names) -> Result<Value> {
        todo!()
    }
}
