//! Values of versions. Their first byte is their kind.

use bytes::Bytes;

use super::DecodeError;

const VALUE: u8 = 0x01;
const TOMBSTONE: u8 = 0x02;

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

/// Returns the value in its stored form `stored`; `None` is a tombstone.
///
/// # Errors
/// The bytes are not exactly what [`encode_value`] returns.
pub fn decode_value(stored: &[u8]) -> Result<Option<&[u8]>, DecodeError> {
    match stored.split_first() {
        Some((&VALUE, value)) => Ok(Some(value)),
        Some((&TOMBSTONE, [])) => Ok(None),
        Some((&TOMBSTONE, rest)) => Err(DecodeError::Trailing { bytes: rest.len() }),
        Some((kind, _)) => Err(DecodeError::UnknownValue { kind: *kind }),
        None => Err(DecodeError::Truncated),
    }
}
