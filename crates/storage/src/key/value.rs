//! Values of versions. Their first byte is their kind.

use bytes::Bytes;

use super::DecodeError;
use crate::Ttl;

const VALUE: u8 = 0x01;
const TOMBSTONE: u8 = 0x02;
/// A value after its TTL in milliseconds, which takes four bytes (little-endian). Since cluster version 8.
const LEASED: u8 = 0x03;

/// Returns the stored form of a value; `None` is a tombstone.
#[must_use]
pub fn encode_value(value: Option<&[u8]>) -> Bytes {
    match value {
        Some(value) => {
            let mut out = Vec::with_capacity(1 + value.len());
            out.push(VALUE);
            out.extend(value);
            out.into()
        }
        None => Bytes::from_static(&[TOMBSTONE]),
    }
}

/// Returns the stored form of a value with a TTL.
#[must_use]
pub fn encode_leased(value: &[u8], ttl: Ttl) -> Bytes {
    [&[LEASED][..], &ttl.millis().to_le_bytes(), value].concat().into()
}

/// Returns the TTL in a stored form that [`decode_value`] accepts, if it has one.
#[must_use]
pub fn decode_ttl(stored: &[u8]) -> Option<Ttl> {
    Ttl::from_millis(u32::from_le_bytes(*stored.strip_prefix(&[LEASED])?.first_chunk()?))
}

/// Returns the value in its stored form `stored`; `None` is a tombstone.
///
/// # Errors
/// The bytes are not exactly what [`encode_value`] or [`encode_leased`] returns.
pub fn decode_value(stored: &[u8]) -> Result<Option<&[u8]>, DecodeError> {
    match stored.split_first() {
        Some((&VALUE, value)) => Ok(Some(value)),
        Some((&LEASED, rest)) if decode_ttl(stored).is_some() => Ok(rest.get(size_of::<Ttl>()..)),
        Some((&TOMBSTONE, [])) => Ok(None),
        Some((&TOMBSTONE, rest)) => Err(DecodeError::Trailing { bytes: rest.len() }),
        Some((kind, _)) => Err(DecodeError::UnknownValue { kind: *kind }),
        None => Err(DecodeError::Truncated),
    }
}
