//! The format of a segment. Numbers have 32 bits, and are little-endian.
//!
//! ```text
//! segment = header | record + | anything          the first record is the checkpoint
//! header  = seed and end of the previous segment
//! record  = head | body
//! head    = CRC-32 of the next three numbers | offset of the record | length of the body | CRC-32 of the body
//! ```
//!
//! Checksums start from the *seed* of their segment, which is the CRC-32 of its number and its header. The first header
//! is random. So neither the old content of a recycled file nor the value of a client can pass for a record.

use crc32fast::Hasher;

use crate::disk::Cause;

pub(super) const HEADER: usize = 8;
pub(super) const HEAD: usize = 16;

/// A place where a record begins or ends.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Cursor {
    pub(super) segment: u32,
    pub(super) offset: u32,
    seed: u32,
}

impl Cursor {
    /// Returns what comes before the first segment.
    pub(super) fn origin(random: u32) -> Self {
        Self { segment: 0, offset: 0, seed: random }
    }

    /// Returns the start of the first record of a segment with this header.
    pub(super) fn first(segment: u32, header: &[u8; HEADER]) -> Self {
        Self { segment, offset: HEADER as u32, seed: checksum(segment, header) }
    }

    /// Ends the segment here. Returns the header of the next one, and the start of its first record.
    pub(super) fn next_segment(self) -> Result<([u8; HEADER], Self), Cause> {
        let header = (u64::from(self.offset) << 32 | u64::from(self.seed)).to_le_bytes();
        let segment = self.segment.checked_add(1);
        let segment = segment.ok_or_else(|| Cause::Io("the segments have run out of numbers".into()))?;
        Ok((header, Self::first(segment, &header)))
    }

    /// Returns a number that rises along the whole log.
    pub(super) fn position(self) -> u64 {
        u64::from(self.segment) << 32 | u64::from(self.offset)
    }

    /// Appends the record that begins here to `out`, with the body that `write` appends. Returns its end.
    pub(super) fn encode(
        self,
        out: &mut Vec<u8>,
        write: impl FnOnce(&mut Vec<u8>) -> Result<(), Cause>,
    ) -> Result<Self, Cause> {
        let start = out.len();
        out.resize(start + HEAD, 0);
        write(out)?;
        let (head, body) = out[start..].split_at_mut(HEAD);
        let end = self.after(body).ok_or_else(|| Cause::Io("a batch is larger than 4 GiB".into()))?;
        let numbers = [self.offset, body.len() as u32, checksum(self.seed, body)];
        let (own, rest) = head.split_at_mut(4);
        rest.copy_from_slice(numbers.map(u32::to_le_bytes).as_flattened());
        own.copy_from_slice(&checksum(self.seed, rest).to_le_bytes());
        Ok(end)
    }

    /// Returns the body and the end of the record that begins here in the content of a segment, if it is intact.
    pub(super) fn decode(self, content: &[u8]) -> Option<(&[u8], Self)> {
        let (length, expected) = self.head(content)?;
        let body = content.get(self.offset as usize + HEAD..)?.get(..length as usize)?;
        (checksum(self.seed, body) == expected).then_some((body, self.after(body)?))
    }

    /// Returns whether a record begins anywhere after the one that begins here.
    pub(super) fn is_followed(self, content: &[u8]) -> bool {
        let end = u32::try_from(content.len()).unwrap_or(u32::MAX);
        (self.offset..end).skip(1).any(|offset| Self { offset, ..self }.head(content).is_some())
    }

    /// Returns the length and the checksum of the body, if an intact head begins here.
    fn head(self, content: &[u8]) -> Option<(u32, u32)> {
        let head: &[u8; HEAD] = content.get(self.offset as usize..)?.first_chunk()?;
        let number = |at: usize| u32::from_le_bytes([head[at], head[at + 1], head[at + 2], head[at + 3]]);
        (number(4) == self.offset && number(0) == checksum(self.seed, &head[4..]))
            .then(|| (number(8), number(12)))
    }

    fn after(self, body: &[u8]) -> Option<Self> {
        let offset = self.offset.checked_add(u32::try_from(HEAD + body.len()).ok()?)?;
        Some(Self { offset, ..self })
    }
}

fn checksum(seed: u32, bytes: &[u8]) -> u32 {
    let mut hasher = Hasher::new_with_initial(seed);
    hasher.update(bytes);
    hasher.finalize()
}
