//! Errors of decoding keys and values.

use thiserror::Error;

use super::Tag;

/// An invalid key or value. In the engine, each of these errors means corruption, except that a newer version may have
/// written an unknown tag or kind.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Error)]
pub enum DecodeError {
    /// The key or value is truncated.
    #[error("a key or value ends too early")]
    Truncated,
    /// The key or value continues after its end.
    #[error("{bytes} bytes follow the end of a key or value")]
    Trailing {
        /// The number of extra bytes.
        bytes: usize,
    },
    /// The key belongs to something else.
    #[error("a key begins with {found:#04x}, not with {:#04x} ({expected:?})", *expected as u8)]
    WrongTag {
        /// The first byte.
        found: u8,
        /// The expected tag.
        expected: Tag,
    },
    /// A zero byte is followed by a byte that no version writes there.
    #[error("a zero byte in a user key is followed by {found:#04x}")]
    WrongEscape {
        /// The byte after the zero.
        found: u8,
    },
    /// A user key has no end marker before its timestamp.
    #[error("a user key does not end before its timestamp")]
    NoEnd,
    /// The kind of range-local state is unknown.
    #[error("unknown kind of range-local state {kind:#04x}")]
    UnknownLocal {
        /// The kind byte.
        kind: u8,
    },
    /// The kind of value is unknown.
    #[error("unknown kind of value {kind:#04x}")]
    UnknownValue {
        /// The first byte.
        kind: u8,
    },
}
