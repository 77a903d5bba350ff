//! Rows in format 2, whose largest values are stored *out of line*. What is left under the row's key is its *stub*.
//!
//! This is a stored format. A stub begins with `00 02`, as no other value in a table or an index does. The number of its
//! pointers follows as a varint. Each pointer is the id of a column and the length of its value as varints, and the first
//! 16 bytes of the value's BLAKE3 hash. The rest is the row in format 1, with NULL in those columns.

use bytes::Bytes;

use super::{FORMAT, columns, damaged, read_varint, write_varint};
use crate::Result;

const MARKER: [u8; 2] = [0, 2];
/// Moving a shorter value out of line would not be worth its pointer.
const LEAST_BYTES: usize = 32;

/// Stands for a value that is out of line.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Pointer {
    /// The id of the column.
    pub column: u16,
    /// The bytes of the value.
    pub length: usize,
    hash: [u8; 16],
}

impl Pointer {
    fn to(column: u16, value: &[u8]) -> Self {
        let hash = blake3::hash(value);
        Self { column, length: value.len(), hash: std::array::from_fn(|at| hash.as_bytes()[at]) }
    }

    /// Returns whether this is the value that it stands for.
    #[must_use]
    pub fn matches(&self, value: &[u8]) -> bool {
        *self == Self::to(self.column, value)
    }
}

/// A pointer, and the offset in a row at which its value goes.
type Place = (Pointer, usize);

/// A row without its largest values.
pub struct Stub {
    /// Those values, in the order of their columns in the row.
    pub pointers: Vec<Pointer>,
    /// The row in format 1, with NULL in their place.
    pub inline: Bytes,
}

impl Stub {
    /// Returns whether a value under the key of a row or of an index entry is a stub.
    #[must_use]
    pub fn is_stub(stored: &[u8]) -> bool {
        stored.starts_with(&MARKER)
    }

    /// Moves the largest values out of a row until it has at most `most_bytes`, if it can. Returns the stub, and the value
    /// for each of its pointers.
    pub fn split(row: &Bytes, most_bytes: usize) -> Result<(Self, Vec<Bytes>)> {
        let mut cells = Vec::new();
        columns(row, |id, cell| {
            cells.push((id, cell.0, false));
            Ok(())
        })?;
        let (mut by_size, mut size) = (Vec::from_iter(&mut cells), row.len());
        by_size.sort_by_key(|(_, value, _)| std::cmp::Reverse(value.map(<[u8]>::len)));
        for (_, value, moves) in by_size {
            let length = value.map_or(0, <[u8]>::len);
            *moves = size > most_bytes && length >= LEAST_BYTES;
            size -= if *moves { length - LEAST_BYTES } else { 0 };
        }
        let (mut pointers, mut values, mut inline) = (Vec::new(), Vec::new(), vec![FORMAT]);
        for (id, value, moves) in cells {
            if let Some(value) = value.filter(|_| moves) {
                pointers.push(Pointer::to(id, value));
                values.push(row.slice_ref(value));
            }
            write_head(id, value.filter(|_| !moves).map(<[u8]>::len), &mut inline);
            inline.extend_from_slice(value.filter(|_| !moves).unwrap_or_default());
        }
        Ok((Self { pointers, inline: inline.into() }, values))
    }

    /// Returns the stub as it is stored.
    #[must_use]
    pub fn encode(&self) -> Bytes {
        let mut stored = MARKER.to_vec();
        write_varint(self.pointers.len(), &mut stored);
        for Pointer { column, length, hash } in &self.pointers {
            write_varint((*column).into(), &mut stored);
            write_varint(*length, &mut stored);
            stored.extend_from_slice(hash);
        }
        stored.extend_from_slice(&self.inline);
        stored.into()
    }

    /// Reads a stored stub.
    pub fn decode(stored: &Bytes) -> Result<Self> {
        let mut rest = stored.strip_prefix(&MARKER).ok_or_else(damaged)?;
        let count = read_varint(&mut rest).ok_or_else(damaged)?;
        let mut pointer = || {
            let (column, length) = (read_varint(&mut rest)?.try_into().ok()?, read_varint(&mut rest)?);
            Some(Pointer { column, length, hash: rest.split_off(..16)?.try_into().ok()? })
        };
        let pointers = (0..count).map(|_| pointer()).collect::<Option<_>>().ok_or_else(damaged)?;
        Ok(Self { pointers, inline: stored.slice_ref(rest) })
    }

    /// Returns the row in format 1 with room for the values of some pointers, and where each of them goes. The columns of
    /// the other pointers are NULL.
    pub fn with_room_for(&self, pointers: &[Pointer]) -> Result<(Vec<u8>, Vec<Place>)> {
        let length = self.inline.len()
            + pointers.iter().map(|pointer| pointer.length + size_of::<u64>()).sum::<usize>();
        let (mut row, mut places) = (Vec::with_capacity(length), Vec::new());
        row.push(FORMAT);
        columns(&self.inline, |id, cell| {
            match pointers.iter().find(|pointer| pointer.column == id) {
                Some(pointer) => {
                    write_head(id, Some(pointer.length), &mut row);
                    places.push((*pointer, row.len()));
                    row.resize(row.len() + pointer.length, 0);
                }
                None => {
                    write_head(id, cell.0.map(<[u8]>::len), &mut row);
                    row.extend_from_slice(cell.0.unwrap_or_default());
                }
            }
            Ok(())
        })?;
        Ok((row, places))
    }
}

/// Appends the id of a column, and the length of its value unless that is NULL.
fn write_head(id: u16, length: Option<usize>, out: &mut Vec<u8>) {
    write_varint(id.into(), out);
    write_varint(length.map_or(0, |length| length + 1), out);
}
