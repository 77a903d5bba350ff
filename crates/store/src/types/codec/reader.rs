//! Reads encoded values from a buffer, and refuses encodings that no version writes.

use bytes::Bytes;
use keys::Timestamp;
use storage::Ttl;

use super::Malformed;
use crate::types::Owner;

/// The unread part of a buffer.
pub(crate) struct Reader<'a> {
    rest: &'a [u8],
    whole: &'a Bytes,
}

impl<'a> Reader<'a> {
    /// Reads `rest`, which is a part of `whole`.
    pub(crate) fn new(rest: &'a [u8], whole: &'a Bytes) -> Self {
        Self { rest, whole }
    }

    pub(crate) fn remaining(&self) -> usize {
        self.rest.len()
    }

    pub(crate) fn end(&self) -> Result<(), Malformed> {
        match self.rest.len() {
            0 => Ok(()),
            bytes => Err(Malformed::Trailing { bytes }),
        }
    }

    pub(crate) fn byte(&mut self) -> Result<u8, Malformed> {
        let (byte, rest) = self.rest.split_first().ok_or(Malformed::Truncated)?;
        self.rest = rest;
        Ok(*byte)
    }

    pub(crate) fn flag(&mut self) -> Result<bool, Malformed> {
        match self.byte()? {
            0 => Ok(false),
            1 => Ok(true),
            found => Err(Malformed::UnknownFlag { found }),
        }
    }

    pub(crate) fn number(&mut self) -> Result<u64, Malformed> {
        let mut value = 0;
        for at in 0.. {
            let byte = self.byte()?;
            // The tenth byte holds only the last bit.
            if at == 9 && byte > 1 {
                return Err(Malformed::TooLarge { bits: 64 });
            }
            value |= u64::from(byte & 0x7f) << (7 * at);
            if byte < 0x80 {
                if byte == 0 && at > 0 {
                    return Err(Malformed::NotCanonical { what: "a number takes more bytes than it needs" });
                }
                break;
            }
        }
        Ok(value)
    }

    pub(crate) fn small_number(&mut self) -> Result<u32, Malformed> {
        u32::try_from(self.number()?).map_err(|_| Malformed::TooLarge { bits: 32 })
    }

    pub(crate) fn ttl(&mut self) -> Result<Ttl, Malformed> {
        Ttl::from_millis(self.small_number()?).ok_or(Malformed::NotCanonical { what: "a TTL of zero" })
    }

    pub(crate) fn owner(&mut self) -> Result<Owner, Malformed> {
        let (owner, rest) = self.rest.split_first_chunk().ok_or(Malformed::Truncated)?;
        self.rest = rest;
        Ok(Owner(*owner))
    }

    pub(crate) fn timestamp(&mut self) -> Result<Timestamp, Malformed> {
        let (array, rest) = self.rest.split_first_chunk().ok_or(Malformed::Truncated)?;
        self.rest = rest;
        Ok(Timestamp(u64::from_le_bytes(*array)))
    }

    pub(crate) fn optional_timestamp(&mut self) -> Result<Option<Timestamp>, Malformed> {
        self.flag()?.then(|| self.timestamp()).transpose()
    }

    /// Reads a count and the elements.
    pub(crate) fn list<T>(
        &mut self,
        read: impl Fn(&mut Self) -> Result<T, Malformed>,
    ) -> Result<Vec<T>, Malformed> {
        (0..self.count(1)?).map(|_| read(self)).collect()
    }

    /// Reads the number of elements that follow, each of at least `least_bytes`.
    pub(crate) fn count(&mut self, least_bytes: usize) -> Result<usize, Malformed> {
        let count = usize::try_from(self.number()?).map_err(|_| Malformed::Truncated)?;
        if count > self.rest.len() / least_bytes { Err(Malformed::Truncated) } else { Ok(count) }
    }

    /// Reads `length` bytes, which share the memory of the whole buffer.
    fn shared(&mut self, length: u64) -> Result<Bytes, Malformed> {
        let length = usize::try_from(length).map_err(|_| Malformed::Truncated)?;
        let (bytes, rest) = self.rest.split_at_checked(length).ok_or(Malformed::Truncated)?;
        self.rest = rest;
        Ok(self.whole.slice_ref(bytes))
    }

    /// Reads a length and that many bytes.
    pub(crate) fn sized(&mut self) -> Result<Bytes, Malformed> {
        let length = self.number()?;
        self.shared(length)
    }

    /// Reads a length plus one and the bytes, or 0 for none.
    pub(crate) fn optional(&mut self) -> Result<Option<Bytes>, Malformed> {
        match self.number()?.checked_sub(1) {
            Some(length) => Ok(Some(self.shared(length)?)),
            None => Ok(None),
        }
    }
}
