//! Errors of entries, by the way they are handled.

use thiserror::Error;

use super::FORMAT;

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

/// An encoding that no version writes.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Error)]
pub enum Malformed {
    /// The input ends too early.
    #[error("it ends too early")]
    Truncated,
    /// More bytes follow the end.
    #[error("{bytes} bytes follow the end")]
    Trailing {
        /// The number of extra bytes.
        bytes: usize,
    },
    /// A flag or kind has an invalid value.
    #[error("{found:#04x} is not a valid flag or kind")]
    UnknownFlag {
        /// The byte that was found.
        found: u8,
    },
    /// A number exceeds its type.
    #[error("a number has more than {bits} bits")]
    TooLarge {
        /// The number of bits of the type.
        bits: u32,
    },
    /// The same value has another encoding, which is the only valid one.
    #[error("not the only valid encoding: {what}")]
    NotCanonical {
        /// What is wrong with this encoding.
        what: &'static str,
    },
}
