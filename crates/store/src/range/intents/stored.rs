//! The values of intents in the engine.
//!
//! ```text
//! value = kind attempt staged-at [bytes]        four and eight bytes, little-endian; only a put has further bytes
//! ```

use bytes::Bytes;
use keys::Timestamp;
use storage::key::DecodeError;

use crate::command::intent::{Intent, NewIntent};

/// The length of a value without the bytes of a put.
pub(super) const HEADER_BYTES: usize = 1 + size_of::<u32>() + size_of::<Timestamp>();

/// An intent, and how it came about.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct StoredIntent {
    pub(crate) intent: Intent,
    pub(crate) has_conflict: bool,
    pub(crate) attempt: u32,
    /// The timestamp of the entry that stored it.
    pub(crate) staged_at: Timestamp,
}

impl StoredIntent {
    pub(super) fn new(new: &NewIntent, attempt: u32, staged_at: Timestamp) -> Self {
        Self { intent: new.intent.clone(), has_conflict: new.has_conflict, attempt, staged_at }
    }

    pub(super) fn encode(&self) -> Bytes {
        let (kind, value) =
            (self.intent.kind(self.has_conflict), self.intent.value().map_or(&[][..], |of| of));
        [&[kind][..], &self.attempt.to_le_bytes(), &self.staged_at.0.to_le_bytes(), value].concat().into()
    }

    pub(super) fn decode(stored: &[u8]) -> Result<Self, DecodeError> {
        let (&kind, rest) = stored.split_first().ok_or(DecodeError::Truncated)?;
        let (attempt, rest) = rest.split_first_chunk().ok_or(DecodeError::Truncated)?;
        let (staged_at, value) = rest.split_first_chunk().ok_or(DecodeError::Truncated)?;
        let (intent, has_conflict) = Intent::of_kind(kind, || Ok(Bytes::copy_from_slice(value)))
            .map_err(|_| DecodeError::UnknownValue { kind })?;
        if intent.value_bytes() < value.len() {
            return Err(DecodeError::Trailing { bytes: value.len() });
        }
        let (attempt, staged_at) = (u32::from_le_bytes(*attempt), Timestamp(u64::from_le_bytes(*staged_at)));
        Ok(Self { intent, has_conflict, attempt, staged_at })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command::intent::Mode;

    #[test]
    fn the_format_does_not_change() {
        let golden = [
            (Intent::Lock(Mode::KeyShare), false, &b"\x01"[..], &b""[..]),
            (Intent::Lock(Mode::Share), false, b"\x02", b""),
            (Intent::Lock(Mode::NoKeyUpdate), false, b"\x03", b""),
            (Intent::Lock(Mode::Update), true, b"\x84", b""),
            (Intent::Put("row".into()), false, b"\x05", b"row"),
            (Intent::Delete, false, b"\x06", b""),
        ];
        for (intent, has_conflict, kind, value) in golden {
            let stored = StoredIntent { intent, has_conflict, attempt: 2, staged_at: Timestamp(0x0109) };
            let bytes = [kind, b"\x02\0\0\0\x09\x01\0\0\0\0\0\0", value].concat();
            assert_eq!(stored.encode(), bytes);
            assert_eq!(StoredIntent::decode(&bytes), Ok(stored));
            assert_eq!(StoredIntent::decode(&bytes[..HEADER_BYTES - 1]), Err(DecodeError::Truncated));
        }
        assert_eq!(StoredIntent::decode(&[7; 13]), Err(DecodeError::UnknownValue { kind: 7 }));
        assert_eq!(StoredIntent::decode(&[6; 14]), Err(DecodeError::Trailing { bytes: 1 }));
    }
}
