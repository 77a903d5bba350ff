//! Errors of entries, by the way they are handled.

use thiserror::Error;

use super::FORMAT;
use crate::types::codec::Malformed;

/// An entry that differs from what was proposed.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Error)]
#[error("an entry of {bytes} bytes is damaged: its checksum does not match")]
pub struct Damaged {
    /// The length of the entry.
    pub bytes: usize,
}

/// An entry that cannot be decoded.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Error)]
pub enum DecodeError {
    /// The entry was damaged in transit or on the disk. Other nodes have an undamaged copy.
    #[error(transparent)]
    Damaged(#[from] Damaged),
    /// The entry is undamaged, but its format is unknown to this version.
    #[error("an entry was written by a newer version: its format is {found}, this version reads {FORMAT}")]
    NewerFormat {
        /// The first byte of the entry.
        found: u8,
    },
    /// The entry is undamaged, but its kind is unknown to this version.
    #[error("an entry was written by a newer version: kind {found} is unknown")]
    NewerKind {
        /// The kind byte.
        found: u8,
    },
    /// The entry is undamaged, but no version writes such an entry: the proposer has a bug.
    #[error("an entry is undamaged but malformed: {0}; this is a bug, please report it")]
    Malformed(#[from] Malformed),
}
