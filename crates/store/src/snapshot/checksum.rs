//! The CRC-32 that ends the head of a snapshot and each frame of its list. In every future format, too, the last four
//! bytes are the little-endian CRC-32 of everything before them, so that damage is never taken for a newer format.

use bytes::Bytes;

use super::FormatError;

/// Appends the checksum.
pub(super) fn seal(mut content: Vec<u8>) -> Bytes {
    let crc = crc32fast::hash(&content);
    content.extend(crc.to_le_bytes());
    content.into()
}

/// Verifies the checksum, and returns the bytes that it covers.
pub(super) fn verify(bytes: &[u8]) -> Result<&[u8], FormatError> {
    match bytes.split_last_chunk() {
        // The checksum of no bytes is zero, and unwritten space often consists of zeros.
        Some((content, crc))
            if !content.is_empty() && crc32fast::hash(content) == u32::from_le_bytes(*crc) =>
        {
            Ok(content)
        }
        _ => Err(FormatError::Damaged { bytes: bytes.len() }),
    }
}
