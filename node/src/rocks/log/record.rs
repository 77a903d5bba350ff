//! The format of values in the log: a CRC-32 of key and content, little-endian, then the content.
//!
//! RocksDB has checksums of its own. This one also detects data that was damaged in memory, and records that are
//! stored under the wrong key.

use bytes::{Buf, BufMut, Bytes};
use raft::codec::DecodeError;
use raft::{ClusterId, DiskId, NodeId};
use storage::log_store::{DiskIdentity, FirstVoters, LogStoreError};

const CHECKSUM: usize = 4;

/// Encodes a value with this content.
pub(super) fn seal(key: &[u8], content: &[u8]) -> Vec<u8> {
    let mut value = Vec::new();
    seal_into(&mut value, key, |out| out.extend_from_slice(content));
    value
}

/// Replaces `value` with one whose content is appended by `write`.
pub(super) fn seal_into(value: &mut Vec<u8>, key: &[u8], write: impl FnOnce(&mut Vec<u8>)) {
    value.clear();
    value.resize(CHECKSUM, 0);
    write(value);
    let checksum = checksum(key, &value[CHECKSUM..]);
    value[..CHECKSUM].copy_from_slice(&checksum.to_le_bytes());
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

/// Returns content that is a single number.
pub(super) fn number<const N: usize>(key: &[u8], value: &[u8]) -> Result<[u8; N], LogStoreError> {
    open(key, value)?.try_into().map_err(|_| damaged(key, "has a wrong length"))
}

pub(crate) fn encode_identity(identity: &DiskIdentity, out: &mut Vec<u8>) {
    out.put_u128_le(identity.disk.0);
    if let Some((cluster, node)) = identity.member {
        out.put_u128_le(cluster.0);
        out.put_u64_le(node.0);
    }
}

pub(crate) fn decode_identity(key: &[u8], mut content: &[u8]) -> Result<DiskIdentity, LogStoreError> {
    let short = |_| damaged(key, "has a wrong length");
    let disk = DiskId(content.try_get_u128_le().map_err(short)?);
    if content.is_empty() {
        return Ok(DiskIdentity { disk, member: None });
    }
    let cluster = ClusterId(content.try_get_u128_le().map_err(short)?);
    let node = NodeId(content.try_get_u64_le().map_err(short)?);
    if !content.is_empty() {
        return Err(damaged(key, "has a wrong length"));
    }
    Ok(DiskIdentity { disk, member: Some((cluster, node)) })
}

pub(crate) fn encode_first_voters(voters: &FirstVoters, out: &mut Vec<u8>) {
    for (node, disk) in voters {
        out.put_u64_le(node.0);
        out.put_u128_le(disk.0);
    }
}

pub(crate) fn decode_first_voters(key: &[u8], mut content: &[u8]) -> Result<FirstVoters, LogStoreError> {
    let short = |_| damaged(key, "has a wrong length");
    let mut voters = FirstVoters::new();
    while !content.is_empty() {
        let node = NodeId(content.try_get_u64_le().map_err(short)?);
        voters.insert(node, DiskId(content.try_get_u128_le().map_err(short)?));
    }
    Ok(voters)
}
