//! The messages between the receiver and the sender of a snapshot. They are separate from Raft messages, and may be
//! lost, duplicated or delayed.

use bytes::Bytes;
use raft::{RangeId, SnapshotId};

/// A request for a piece of a snapshot.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct ChunkRequest {
    /// The range.
    pub range: RangeId,
    /// The snapshot.
    pub id: SnapshotId,
    /// The requested piece.
    pub piece: Piece,
}

/// A piece of a snapshot.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Piece {
    /// A part of the list of tables, from `offset` on. The sender chooses its length, and waits
    /// until there is something to send.
    List {
        /// The offset in bytes.
        offset: u64,
    },
    /// A block of a table.
    Block {
        /// The index of the table in the list.
        table: u32,
        /// The index of the block in the table.
        block: u32,
    },
    /// The [hashes](storage::table::PartHash) of all parts of a table.
    Outline {
        /// The index of the table in the list.
        table: u32,
    },
    /// Some parts of a table.
    Parts {
        /// The index of the table in the list.
        table: u32,
        /// A bit for each part, beginning with the lowest of the first byte.
        wanted: Bytes,
    },
}

/// The response to a [`ChunkRequest`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ChunkResponse {
    /// The range.
    pub range: RangeId,
    /// The snapshot.
    pub id: SnapshotId,
    /// The requested piece.
    pub piece: Piece,
    /// The data, or the reason why there are none.
    pub content: ChunkContent,
}

impl ChunkResponse {
    /// Creates the response for a snapshot that this node does not have.
    #[must_use]
    pub fn gone(ChunkRequest { range, id, piece }: ChunkRequest) -> Self {
        Self { range, id, piece, content: ChunkContent::Gone }
    }
}

/// The content of a response.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ChunkContent {
    /// The requested piece.
    Chunk {
        /// The data.
        data: Bytes,
        /// The CRC-32 of the data.
        crc: u32,
        /// The length of the whole table, or of the list so far, in bytes.
        total: u64,
    },
    /// The sender never had this snapshot, or no longer has it. It will offer another one.
    Gone,
}
