//! Keys of versions. They preserve the order of user keys, and are usually decoded without an allocation.

use keys::Timestamp;

use super::etcd::INDEX_PREFIX;
use super::{DecodeError, Tag, span_of, untagged};
use crate::engine::Span;

/// Starts an escape sequence or the end marker.
const ZERO: u8 = 0x00;
/// Follows [`ZERO`] if the user key has a zero byte here. Higher than [`END`], so that a key sorts before longer ones.
const ZERO_BYTE: u8 = 0xff;
/// Follows [`ZERO`] at the end of the user key.
const END: u8 = 0x01;
/// Follows [`ZERO`] in a key that sorts after every version of a user key and before every other user key. Never
/// stored.
const AFTER_END: u8 = 0x02;

fn push_prefix(out: &mut Vec<u8>, key: &[u8]) {
    out.push(Tag::User as u8);
    // The zeros in the keys of SQL are so close together that copying the parts between them would take longer.
    let (escaped, plain) = key.split_at(key.iter().rposition(|byte| *byte == ZERO).map_or(0, |at| at + 1));
    for &byte in escaped {
        out.push(byte);
        if byte == ZERO {
            out.push(ZERO_BYTE);
        }
    }
    out.extend_from_slice(plain);
    out.extend([ZERO, END]);
}

fn push_timestamp(out: &mut Vec<u8>, timestamp: Timestamp) {
    out.extend((!timestamp.0).to_be_bytes());
}

/// Allocates the room for the key of a version, and puts `before` into it.
#[inline]
fn room(before: &[u8], key: &[u8]) -> Vec<u8> {
    let zeros = key.iter().filter(|byte| **byte == ZERO).count();
    let mut out = Vec::with_capacity(before.len() + 1 + key.len() + zeros + 2 + size_of::<Timestamp>());
    out.extend_from_slice(before);
    out
}

/// Returns the prefix of all version keys of `key`. It sorts before them, and after all lower user keys.
#[must_use]
pub fn version_prefix(key: &[u8]) -> Vec<u8> {
    let mut out = room(&[], key);
    push_prefix(&mut out, key);
    out
}

/// Returns the key of a version. The first entry in [`versions_span`] at or after it is the newest version of `key` at
/// or below `timestamp`.
#[must_use]
pub fn version(key: &[u8], timestamp: Timestamp) -> Vec<u8> {
    version_after(&[], key, timestamp)
}

/// Returns some bytes followed by a [`version`].
#[inline]
pub(super) fn version_after(before: &[u8], key: &[u8], timestamp: Timestamp) -> Vec<u8> {
    let mut out = room(before, key);
    push_prefix(&mut out, key);
    push_timestamp(&mut out, timestamp);
    out
}

/// Replaces `out` with the key of the version at `timestamp` of the user key with this [`version_prefix`].
pub fn seek_version(prefix: &[u8], timestamp: Timestamp, out: &mut Vec<u8>) {
    out.clear();
    out.extend(prefix);
    push_timestamp(out, timestamp);
}

/// Replaces `out` with a key that sorts after every version of the user key with this [`version_prefix`], and before
/// the versions of all higher user keys. Readers continue there once they know enough about a key.
pub fn after_versions(prefix: &[u8], out: &mut Vec<u8>) {
    out.clear();
    out.extend(prefix);
    if let Some(last) = out.last_mut() {
        debug_assert_eq!(*last, END, "not a version prefix");
        *last = AFTER_END;
    }
}

/// Returns the span of all versions of one key.
#[must_use]
pub fn versions_span(key: &[u8]) -> Span {
    span_of(version_prefix(key))
}

/// Returns the span of all versions of the user keys from `start` up to `end` (exclusive). An empty `end` means no
/// upper bound. The span is empty if `end` is not after `start`.
#[must_use]
pub fn user_span(start: &[u8], end: &[u8]) -> Span {
    let end = match end {
        [] => span_of(vec![Tag::User as u8]).end,
        end => version_prefix(end.max(start)),
    };
    Span { start: version_prefix(start), end }
}

/// Splits the key of a version into its [`version_prefix`] and its timestamp. Two versions belong to the same user key
/// if their prefixes are equal. Only [`user_key`] checks the bytes within the prefix.
///
/// # Errors
/// The key is not that of a version.
#[inline]
pub fn split_version(engine_key: &[u8]) -> Result<(&[u8], Timestamp), DecodeError> {
    let escaped = untagged(engine_key, Tag::User)?;
    let (escaped, timestamp) = escaped.split_last_chunk().ok_or(DecodeError::Truncated)?;
    if !escaped.ends_with(&[ZERO, END]) {
        return Err(DecodeError::NoEnd);
    }
    Ok((&engine_key[..=escaped.len()], Timestamp(!u64::from_be_bytes(*timestamp))))
}

/// Returns what an engine's filters know of a key: the [`version_prefix`] of a version, also in the index of the etcd
/// keyspace, and all of any other key.
#[must_use]
#[inline]
pub fn filter_prefix(engine_key: &[u8]) -> &[u8] {
    let version = engine_key.strip_prefix(&INDEX_PREFIX).unwrap_or(engine_key);
    let timestamp_bytes = split_version(version).map_or(0, |_| size_of::<Timestamp>());
    &engine_key[..engine_key.len() - timestamp_bytes]
}

/// Returns the user key with this [`version_prefix`]: a part of `prefix` if the key has no zero bytes, otherwise a copy
/// in `buffer`.
///
/// # Errors
/// The prefix is not that of a version.
pub fn user_key<'a>(prefix: &'a [u8], buffer: &'a mut Vec<u8>) -> Result<&'a [u8], DecodeError> {
    let escaped = untagged(prefix, Tag::User)?;
    let escaped = escaped.strip_suffix(&[ZERO, END]).ok_or(DecodeError::NoEnd)?;
    if !escaped.contains(&ZERO) {
        return Ok(escaped);
    }
    buffer.clear();
    buffer.reserve(escaped.len());
    let mut bytes = escaped.iter().copied();
    while let Some(byte) = bytes.next() {
        buffer.push(byte);
        if byte == ZERO {
            // Without a further byte, the end marker follows.
            match bytes.next().unwrap_or(ZERO) {
                ZERO_BYTE => {}
                found => return Err(DecodeError::WrongEscape { found }),
            }
        }
    }
    Ok(buffer)
}

/// Returns the user key and the timestamp of a version. Combines [`split_version`] and [`user_key`].
///
/// # Errors
/// The key is not that of a version.
pub fn decode_version<'a>(
    engine_key: &'a [u8],
    buffer: &'a mut Vec<u8>,
) -> Result<(&'a [u8], Timestamp), DecodeError> {
    let (prefix, timestamp) = split_version(engine_key)?;
    Ok((user_key(prefix, buffer)?, timestamp))
}
