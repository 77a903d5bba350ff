//! The reasons why the description of a snapshot is rejected. Damage, a newer format and malformed content are handled differently.

use thiserror::Error;

use crate::types::codec::Malformed;

/// The reason why the head of a snapshot, a frame of its list or a stored manifest is rejected.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Error)]
pub enum FormatError {
    /// The description was damaged in transit or on disk.
    #[error("the description of a snapshot is damaged: the checksum of its {bytes} bytes does not match")]
    Damaged {
        /// The length of the description.
        bytes: usize,
    },
    /// The description is undamaged, but has a layout that this version does not know.
    #[error("the description of a snapshot was written by a newer version: its format is {found}")]
    NewerFormat {
        /// The first byte.
        found: u8,
    },
    /// The description is undamaged, but its [`SnapshotMeta`](raft::SnapshotMeta) has a layout that this version does
    /// not know.
    #[error("the description of a snapshot was written by a newer version: its position has format {found}")]
    NewerMeta {
        /// The first byte of that part.
        found: u8,
    },
    /// The description is undamaged, but no version would write it: a bug in the sender.
    #[error("the description of a snapshot is undamaged but malformed: {0}")]
    Malformed(#[from] Malformed),
    /// The same for its [`SnapshotMeta`](raft::SnapshotMeta).
    #[error("the description of a snapshot is undamaged but malformed: its position: {0}")]
    MalformedMeta(raft::codec::DecodeError),
}

impl From<raft::codec::DecodeError> for FormatError {
    fn from(error: raft::codec::DecodeError) -> Self {
        match error {
            raft::codec::DecodeError::UnknownFormat { found } => FormatError::NewerMeta { found },
            error => FormatError::MalformedMeta(error),
        }
    }
}
