//! An entry in RocksDB's arena: the length of its internal key as a varint, that key, and then its value. An internal key
//! is the user's key and eight bytes, little-endian, with the type in the lowest and the sequence number above it.

use std::cmp::Reverse;
use std::slice;

use crate::btree::{Entry, Position};

/// The address of an entry.
#[derive(Clone, Copy)]
pub(super) struct Stored(*const u8);

impl Stored {
    /// # Safety
    /// The entry must be complete, and must stay as it is while this or a copy is used.
    pub(super) unsafe fn at(address: *const u8) -> Self {
        Self(address)
    }

    pub(super) fn address(self) -> *const u8 {
        self.0
    }
}

/// Returns the position of an internal key. Like RocksDB's skip list, it ignores the type.
pub(super) fn position(internal_key: &[u8]) -> Position<'_> {
    let (key, tail) = internal_key.split_last_chunk().expect("an internal key ends with eight bytes");
    (key, Reverse(u64::from_le_bytes(*tail) >> 8))
}

impl Entry for Stored {
    fn position(&self) -> Position<'_> {
        let (mut next, mut length) = (self.0, 0);
        // SAFETY: the entry is complete and unchanged, so it begins with a varint and as many bytes.
        unsafe {
            for shift in (0..32).step_by(7) {
                let byte = *next;
                (next, length) = (next.add(1), length | usize::from(byte & 0x7f) << shift);
                if byte < 0x80 {
                    break;
                }
            }
            position(slice::from_raw_parts(next, length))
        }
    }

    #[cfg(target_arch = "x86_64")]
    fn prefetch(&self) {
        use std::arch::x86_64::{_MM_HINT_T0, _mm_prefetch};
        // SAFETY: every x86-64 CPU has the instruction, which reads nothing.
        unsafe { _mm_prefetch::<_MM_HINT_T0>(self.0.cast()) }
    }
}
