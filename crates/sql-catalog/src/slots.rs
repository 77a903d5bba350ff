//! The groups of materialized views. This is a stored format.
//!
//! A group is stored in *slots*, which readers add up, so that writers need not meet. The key of a slot is that of its
//! group, and a byte. Its value is a row with the columns of that key, and then with *counters* of type `numeric`.

use bytes::Bytes;
use sql_types::{Error, NoNames, Result, Type, Value, row};

use crate::ColumnId;

/// The most slots that a group has.
pub const COUNT: u8 = 64;
/// The slot in which a transaction keeps its own difference. It is never stored.
pub const OWN: u8 = COUNT;
/// The id of the first column that is no part of the key, in the rows of any materialized view.
pub const FIRST_VALUE: ColumnId = 2048;

/// Returns the key of a slot.
#[must_use]
pub fn key(group: &[u8], slot: u8) -> Bytes {
    [group, &[slot]].concat().into()
}

/// Returns the columns of a slot. Those of its key stay encoded, so their types do not matter.
pub fn decode(slot: &[u8]) -> Result<Vec<(ColumnId, Value)>> {
    let mut columns = Vec::new();
    row::columns(slot, |id, cell| {
        columns
            .push((id, cell.decode(if id < FIRST_VALUE { Type::BYTEA } else { Type::NUMERIC }, &NoNames)?));
        Ok(())
    })?;
    Ok(columns)
}

/// Returns a slot with the counters of another one added, or subtracted. One whose counters are all 0 is `None`.
pub fn add(slot: Option<&[u8]>, other: &[u8], subtracts: bool) -> Result<Option<Bytes>> {
    let (mut columns, old) = (decode(other)?, slot.map(decode).transpose()?);
    if old.as_ref().is_some_and(|old| old.len() != columns.len()) {
        return Err(Error::corrupt("a group of a materialized view"));
    }
    let mut is_zero = true;
    for (at, (_, value)) in columns.iter_mut().enumerate() {
        let before = old.as_ref().map(|old| &old[at].1);
        match value {
            Value::Numeric(counter) => {
                if subtracts {
                    *counter = counter.neg();
                }
                if let Some(before) = before {
                    *counter = counter.add(before.as_numeric()?)?;
                }
                is_zero &= counter.is_zero();
            }
            // Equal keys may be spelled differently, and a group keeps its spelling.
            _ => before.into_iter().for_each(|before| value.clone_from(before)),
        }
    }
    Ok((!is_zero).then(|| row::encode(columns.iter().map(|(id, value)| (*id, value))).into()))
}
