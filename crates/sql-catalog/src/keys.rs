//! Where everything is in the store.

use bytes::Bytes;
use sql_types::{Names, Result, Value};

use crate::{ColumnId, Index, Table};

/// All keys begin with this. It is not UTF-8, so no key that people type collides with it.
pub const PREFIX: &[u8] = b"\xffsql/";

/// Returns what all keys of an index begin with. Append its columns with `sql_types::key::write`.
#[must_use]
pub fn index_prefix(_table: &Table, _index: &Index) -> Vec<u8> {
    todo!()
}

/// Returns the first key after all keys with this prefix.
#[must_use]
pub fn prefix_end(_prefix: &[u8]) -> Vec<u8> {
    todo!()
}

/// Returns the key and the value that a row has in an index. The row has a value for each of [`Table::row_columns`].
///
/// In the primary index, the value is the whole row, with the columns of its key. A unique index has the primary key
/// as its value, unless one of its columns is NULL. Otherwise the key ends with the primary key, and the value is empty.
#[must_use]
pub fn entry(_table: &Table, _index: &Index, _row: &[Value]) -> (Bytes, Bytes) {
    todo!()
}

/// Returns the key of the row that an entry of a secondary index points to.
pub fn row_key(
    _table: &Table,
    _index: &Index,
    _key: &[u8],
    _value: &[u8],
    _names: &dyn Names,
) -> Result<Bytes> {
    todo!()
}

/// Decodes the `wanted` columns of a stored row, and calls `set` with the position in `wanted` and the value of each.
pub fn decode_row(
    _table: &Table,
    _row: &[u8],
    _wanted: &[ColumnId],
    _names: &dyn Names,
    _set: impl FnMut(usize, Value),
) -> Result<()> {
    todo!()
}
