//! The encodings of a disk's identity and of the first voters. Numbers are little-endian.

use bytes::{Buf, BufMut};
use raft::{ClusterId, DiskId, NodeId};
use storage::log_store::{DiskIdentity, FirstVoters};

pub(super) fn encode_identity(identity: &DiskIdentity, out: &mut Vec<u8>) {
    out.put_u128_le(identity.disk.0);
    if let Some((cluster, node)) = identity.member {
        out.put_u128_le(cluster.0);
        out.put_u64_le(node.0);
    }
}

/// Returns `None` if the content has a wrong length.
pub(super) fn decode_identity(mut content: &[u8]) -> Option<DiskIdentity> {
    let disk = DiskId(content.try_get_u128_le().ok()?);
    if content.is_empty() {
        return Some(DiskIdentity { disk, member: None });
    }
    let cluster = ClusterId(content.try_get_u128_le().ok()?);
    let node = NodeId(content.try_get_u64_le().ok()?);
    content.is_empty().then_some(DiskIdentity { disk, member: Some((cluster, node)) })
}

pub(super) fn encode_first_voters(voters: &FirstVoters, out: &mut Vec<u8>) {
    for (node, disk) in voters {
        out.put_u64_le(node.0);
        out.put_u128_le(disk.0);
    }
}

/// Returns `None` if the content has a wrong length.
pub(super) fn decode_first_voters(mut content: &[u8]) -> Option<FirstVoters> {
    let mut voters = FirstVoters::new();
    while !content.is_empty() {
        let node = NodeId(content.try_get_u64_le().ok()?);
        voters.insert(node, DiskId(content.try_get_u128_le().ok()?));
    }
    Some(voters)
}
