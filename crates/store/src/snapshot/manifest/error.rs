//! The reasons why a manifest is rejected. Damage, a newer format and malformed content are handled differently.

use thiserror::Error;

use crate::types::codec::Malformed;

/// The reason why a manifest is rejected.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Error)]
pub enum ManifestError {
    /// The manifest was damaged in transit or on disk.
    #[error("a manifest of {bytes} bytes is damaged: its checksum does not match")]
    Damaged {
        /// The length of the manifest.
        bytes: usize,
    },
    /// The manifest is undamaged, but has a layout that this version does not know.
    #[error("a manifest was written by a newer version: its format is {found}")]
    NewerFormat {
        /// The first byte.
        found: u8,
    },
    /// The manifest is undamaged, but its [`SnapshotMeta`](raft::SnapshotMeta) has a layout that this version does
    /// not know.
    #[error("a manifest was written by a newer version: its position has format {found}")]
    NewerMeta {
        /// The first byte of that part.
        found: u8,
    },
    /// The manifest is undamaged, but no version would write it: a bug in the sender.
    #[error("a manifest is undamaged but malformed: {0}")]
    Malformed(#[from] Malformed),
    /// The same for its [`SnapshotMeta`](raft::SnapshotMeta).
    #[error("a manifest is undamaged but malformed: its position: {0}")]
    MalformedMeta(raft::codec::DecodeError),
}

impl From<raft::codec::DecodeError> for ManifestError {
    fn from(error: raft::codec::DecodeError) -> Self {
        match error {
            raft::codec::DecodeError::UnknownFormat { found } => ManifestError::NewerMeta { found },
            error => ManifestError::MalformedMeta(error),
        }
    }
}
