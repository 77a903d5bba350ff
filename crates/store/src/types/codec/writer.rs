//! Writes encoded values to a sink.

use keys::Timestamp;

use crate::types::Owner;

/// A destination for bytes.
pub(crate) trait Sink {
    fn put(&mut self, bytes: &[u8]);
}

impl Sink for Vec<u8> {
    fn put(&mut self, bytes: &[u8]) {
        self.extend_from_slice(bytes);
    }
}

/// Only counts the bytes, to determine the size of a buffer.
impl Sink for usize {
    fn put(&mut self, bytes: &[u8]) {
        *self += bytes.len();
    }
}

/// Writes encoded values to a sink.
pub(crate) struct Writer<'a, S> {
    out: &'a mut S,
}

impl<'a, S: Sink> Writer<'a, S> {
    pub(crate) fn new(out: &'a mut S) -> Self {
        Self { out }
    }

    pub(crate) fn byte(&mut self, byte: u8) {
        self.out.put(&[byte]);
    }

    pub(crate) fn flag(&mut self, flag: bool) {
        self.byte(u8::from(flag));
    }

    pub(crate) fn number(&mut self, mut value: u64) {
        while value >= 0x80 {
            self.byte(value as u8 | 0x80);
            value >>= 7;
        }
        self.byte(value as u8);
    }

    pub(crate) fn count(&mut self, count: usize) {
        self.number(count as u64);
    }

    /// Writes an owner, or nothing.
    pub(crate) fn owner(&mut self, owner: Option<Owner>) {
        owner.into_iter().flat_map(|owner| owner.0).for_each(|byte| self.byte(byte));
    }

    pub(crate) fn timestamp(&mut self, timestamp: Timestamp) {
        self.out.put(&timestamp.0.to_le_bytes());
    }

    pub(crate) fn optional_timestamp(&mut self, timestamp: Option<Timestamp>) {
        self.flag(timestamp.is_some());
        timestamp.into_iter().for_each(|timestamp| self.timestamp(timestamp));
    }

    /// Writes a count and the elements.
    pub(crate) fn list<T>(&mut self, elements: &[T], write: impl Fn(&mut Self, &T)) {
        self.count(elements.len());
        elements.iter().for_each(|element| write(self, element));
    }

    /// Writes a length and the bytes.
    pub(crate) fn sized(&mut self, bytes: &[u8]) {
        self.count(bytes.len());
        self.out.put(bytes);
    }

    /// Writes a length plus one and the bytes, or 0 for none. This takes one byte less than a separate flag.
    pub(crate) fn optional(&mut self, bytes: Option<&[u8]>) {
        match bytes {
            Some(bytes) => {
                self.count(bytes.len() + 1);
                self.out.put(bytes);
            }
            None => self.byte(0),
        }
    }
}
