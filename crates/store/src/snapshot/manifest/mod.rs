//! The manifest of a snapshot: the list of its tables, which version 0.1.0 wrote to its log as the intent to install the
//! snapshot. This version only reads a manifest to [finish such an install](super::convert_intent).
//!
//! ```text
//! manifest = FORMAT range meta epoch start end timestamp block-bytes tables tables crc    local, then user
//! tables   = count table*                                 in the order of keys, each within its span
//! table    = first last entries bytes hash blocks
//! blocks   = the CRC-32 of each block, little-endian      one per block; the last block may be shorter
//! ```
//!
//! Numbers are LEB128. Keys, `meta`, `hash` and `blocks` are prefixed by their length in bytes. The timestamp takes
//! eight bytes, little-endian. Each value has exactly one encoding, and everything else is rejected. The decoder
//! allocates in proportion to its input and never panics.

mod decode;

use bytes::Bytes;
use keys::Timestamp;
use raft::{RangeId, SnapshotId, SnapshotMeta};
use sha2::{Digest, Sha256};
use storage::engine::Span;
use storage::key::{local_span, user_span};

/// The first byte of every encoding.
pub(super) const FORMAT: u8 = 1;

/// A table, as the manifest describes it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Table {
    /// The first key.
    pub(super) first: Vec<u8>,
    /// The last key.
    pub(super) last: Vec<u8>,
    /// The number of entries.
    pub(super) entries: u64,
    /// The length in bytes.
    pub(super) bytes: u64,
    /// The SHA-256 hash of the content.
    pub(super) hash: [u8; 32],
}

/// The contents of a snapshot.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Manifest {
    /// The range.
    pub(super) range: RangeId,
    /// The log position and the configuration that the snapshot covers.
    pub(super) meta: SnapshotMeta,
    /// The epoch of the range's descriptor.
    pub(super) epoch: u64,
    /// First user key of the range.
    pub(super) start: Bytes,
    /// End of the range's user keys (exclusive), or empty if the range has no end.
    pub(super) end: Bytes,
    /// The timestamp of the last command that the snapshot covers.
    pub(super) timestamp: Timestamp,
    /// The size of the blocks in which tables are sent and verified.
    pub(super) block_bytes: u32,
    /// The tables with the range-local state.
    pub(super) local: Vec<SnapshotTable>,
    /// The tables with all versions of user keys.
    pub(super) user: Vec<SnapshotTable>,
}

/// A table of a snapshot.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct SnapshotTable {
    /// The table.
    pub(super) table: Table,
    /// The CRC-32 of each block.
    pub(super) blocks: Vec<u32>,
}

impl Manifest {
    /// Returns all tables in key order, starting with the range-local state.
    pub(super) fn tables(&self) -> impl Iterator<Item = &SnapshotTable> {
        self.local.iter().chain(&self.user)
    }

    /// Returns the spans that the snapshot covers completely, in order.
    pub(super) fn spans(&self) -> [Span; 2] {
        [local_span(self.range), user_span(&self.start, &self.end)]
    }

    /// Returns the total size of all tables.
    pub(super) fn total_bytes(&self) -> u64 {
        self.tables().map(|of| of.table.bytes).sum()
    }
}

/// Returns the id of the snapshot with this encoded manifest. The id is derived from the content, so it is the same
/// on every node and after every restart, and needs no counter.
pub(super) fn snapshot_id(manifest: &[u8]) -> SnapshotId {
    let hash: [u8; 32] = Sha256::digest(manifest).into();
    SnapshotId(hash.iter().take(8).fold(0, |id, byte| id << 8 | u64::from(*byte)))
}
