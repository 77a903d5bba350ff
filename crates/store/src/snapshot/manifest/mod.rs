//! The manifest of a snapshot, which version 0.1.0 uses: a list of all tables, which is sent before the first of them.
//! Version 0.1.0 also writes it to its log as the intent to install the snapshot.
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
//! allocates in proportion to its input and never panics. In every future format, too, the last four bytes are the
//! CRC-32 of everything before them.

mod decode;
mod encode;
mod error;

pub(crate) use decode::content;
pub(crate) use encode::seal;
pub use error::ManifestError;

use bytes::Bytes;
use keys::Timestamp;
use raft::{RangeId, SnapshotId, SnapshotMeta};
use sha2::{Digest, Sha256};
use storage::engine::Span;
use storage::key::{local_span, user_span};

/// The first byte of every encoding.
pub const FORMAT: u8 = 1;

/// A table, as the manifest describes it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Table {
    /// The first key.
    pub first: Vec<u8>,
    /// The last key.
    pub last: Vec<u8>,
    /// The number of entries.
    pub entries: u64,
    /// The length in bytes.
    pub bytes: u64,
    /// The SHA-256 hash of the content.
    pub hash: [u8; 32],
}

/// The contents of a snapshot.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Manifest {
    /// The range.
    pub range: RangeId,
    /// The log position and the configuration that the snapshot covers.
    pub meta: SnapshotMeta,
    /// The epoch of the range's descriptor.
    pub epoch: u64,
    /// First user key of the range.
    pub start: Bytes,
    /// End of the range's user keys (exclusive), or empty if the range has no end.
    pub end: Bytes,
    /// The timestamp of the last command that the snapshot covers.
    pub timestamp: Timestamp,
    /// The size of the blocks in which tables are sent and verified.
    pub block_bytes: u32,
    /// The tables with the range-local state.
    pub local: Vec<SnapshotTable>,
    /// The tables with all versions of user keys.
    pub user: Vec<SnapshotTable>,
}

/// A table of a snapshot.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SnapshotTable {
    /// The table.
    pub table: Table,
    /// The CRC-32 of each block.
    pub blocks: Vec<u32>,
}

impl Manifest {
    /// Returns all tables in key order, starting with the range-local state.
    pub fn tables(&self) -> impl Iterator<Item = &SnapshotTable> {
        self.local.iter().chain(&self.user)
    }

    /// Returns the spans that the snapshot covers completely, in order.
    #[must_use]
    pub fn spans(&self) -> [Span; 2] {
        [local_span(self.range), user_span(&self.start, &self.end)]
    }

    /// Returns the total size of all tables.
    #[must_use]
    pub fn total_bytes(&self) -> u64 {
        self.tables().map(|of| of.table.bytes).sum()
    }
}

/// Returns the id of the snapshot with this encoded manifest. The id is derived from the content, so it is the same
/// on every node and after every restart, and needs no counter.
#[must_use]
pub fn snapshot_id(manifest: &[u8]) -> SnapshotId {
    let hash: [u8; 32] = Sha256::digest(manifest).into();
    SnapshotId(hash.iter().take(8).fold(0, |id, byte| id << 8 | u64::from(*byte)))
}
