//! The unit in which runs are read: some entries, the offset of each, and their number.
//!
//! An entry is the length of its key, the key, a stamp, a byte for the kind of its value, and the value or its extent.
//! Numbers are little-endian. Scratch files do not outlive the program, so this is no stored format.

use bytes::{Buf, BufMut, Bytes};

use crate::scratch::Extent;

/// The bytes of an offset, of a length, and of the number of entries.
const NUMBER_BYTES: usize = size_of::<u64>();

const NONE: u8 = 0;
const INLINE: u8 = 1;
const ELSEWHERE: u8 = 2;

/// The value of an entry.
#[derive(Clone, Copy)]
pub(crate) enum Payload<'a> {
    None,
    Inline(&'a [u8]),
    /// A large value, or in an index the block below.
    Elsewhere(Extent),
}

#[derive(Default)]
pub(crate) struct Builder {
    bytes: Vec<u8>,
    offsets: Vec<usize>,
}

impl Builder {
    pub fn len(&self) -> usize {
        self.offsets.len()
    }

    pub fn size(&self) -> usize {
        self.bytes.len() + self.len() * NUMBER_BYTES
    }

    pub fn add(&mut self, key: &[u8], stamp: u64, payload: Payload<'_>) {
        let out = &mut self.bytes;
        self.offsets.push(out.len());
        out.put_u64_le(key.len() as u64);
        out.extend_from_slice(key);
        out.put_u64_le(stamp);
        match payload {
            Payload::None => out.push(NONE),
            Payload::Inline(value) => {
                out.push(INLINE);
                out.extend_from_slice(value);
            }
            Payload::Elsewhere(Extent { offset, length, checksum }) => {
                out.push(ELSEWHERE);
                out.put_u64_le(offset);
                out.put_u64_le(length as u64);
                out.put_u32_le(checksum);
            }
        }
    }

    /// Returns the block, and begins the next.
    pub fn finish(&mut self) -> Block {
        let (end, len) = (self.bytes.len(), self.len());
        let mut bytes = Vec::with_capacity(end + (len + 2) * NUMBER_BYTES);
        bytes.append(&mut self.bytes);
        self.offsets.drain(..).chain([end, len]).for_each(|number| bytes.put_u64_le(number as u64));
        Block::new(bytes.into())
    }
}

/// A block whose checksum has been verified.
pub(crate) struct Block {
    pub bytes: Bytes,
    len: usize,
    /// Where the offsets begin.
    table: usize,
}

fn number_at(bytes: &[u8], at: usize) -> usize {
    (&bytes[at..]).get_u64_le() as usize
}

impl Block {
    pub fn new(bytes: Bytes) -> Self {
        let len = number_at(&bytes, bytes.len() - NUMBER_BYTES);
        Self { table: bytes.len() - (len + 2) * NUMBER_BYTES, bytes, len }
    }

    pub fn len(&self) -> usize {
        self.len
    }

    fn offset(&self, position: usize) -> usize {
        number_at(&self.bytes, self.table + position * NUMBER_BYTES)
    }

    pub fn key(&self, position: usize) -> &[u8] {
        let start = self.offset(position);
        &self.bytes[start + NUMBER_BYTES..][..number_at(&self.bytes, start)]
    }

    /// Returns the stamp and the value of an entry.
    pub fn rest(&self, position: usize) -> (u64, Payload<'_>) {
        let start = self.offset(position) + NUMBER_BYTES + self.key(position).len();
        let mut rest = &self.bytes[start..self.offset(position + 1)];
        let stamp = rest.get_u64_le();
        let payload = match rest.get_u8() {
            NONE => Payload::None,
            INLINE => Payload::Inline(rest),
            _ => Payload::Elsewhere(Extent {
                offset: rest.get_u64_le(),
                length: rest.get_u64_le() as usize,
                checksum: rest.get_u32_le(),
            }),
        };
        (stamp, payload)
    }

    /// Returns the position of the first entry whose key is not below this key.
    pub fn search(&self, key: &[u8]) -> usize {
        let (mut low, mut high) = (0, self.len);
        while low < high {
            let middle = low.midpoint(high);
            if self.key(middle) < key {
                low = middle + 1;
            } else {
                high = middle;
            }
        }
        low
    }
}
