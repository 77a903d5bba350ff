//! The format of values in the log: a CRC-32 of key and content, little-endian, then the content.
//!
//! RocksDB has checksums of its own. This one also detects data that was damaged in memory, and records that are
//! stored under the wrong key.

use bytes::Bytes;
use raft::codec::DecodeError;
use storage::log_store::LogStoreError;

/// Encodes a value with this content.
pub(super) fn seal(key: &[u8], content: &[u8]) -> Vec<u8> {
    [&checksum(key, content).to_le_bytes(), content].concat()
}

/// Verifies a value and returns its content.
pub(super) fn open<'a>(key: &[u8], value: &'a [u8]) -> Result<&'a [u8], LogStoreError> {
    match value.split_first_chunk() {
        Some((found, content)) if u32::from_le_bytes(*found) == checksum(key, content) => Ok(content),
        _ => Err(damaged(key, "has a wrong checksum")),
    }
}

/// Like [`open`], but returns a copy that outlives the iterator.
pub(super) fn open_copy(key: &[u8], value: &[u8]) -> Result<Bytes, LogStoreError> {
    open(key, value).map(Bytes::copy_from_slice)
}

fn checksum(key: &[u8], content: &[u8]) -> u32 {
    let mut hasher = crc32fast::Hasher::new();
    hasher.update(key);
    hasher.update(content);
    hasher.finalize()
}

pub(super) fn damaged(key: &[u8], what: &str) -> LogStoreError {
    LogStoreError::Corruption { detail: format!("record {key:02x?} {what}") }
}

/// The error for content that has the right checksum and still cannot be decoded.
pub(super) fn undecodable(key: &[u8], error: DecodeError) -> LogStoreError {
    damaged(key, &format!("cannot be read: {error}"))
}

/// Verifies a value, and decodes its content. `decode` returns `None` if the content has a wrong length.
pub(super) fn decode<T>(
    key: &[u8],
    value: &[u8],
    decode: impl FnOnce(&[u8]) -> Option<T>,
) -> Result<T, LogStoreError> {
    decode(open(key, value)?).ok_or_else(|| damaged(key, "has a wrong length"))
}

/// Returns content that is a single number.
pub(super) fn number<const N: usize>(key: &[u8], value: &[u8]) -> Result<[u8; N], LogStoreError> {
    decode(key, value, |content| content.try_into().ok())
}
