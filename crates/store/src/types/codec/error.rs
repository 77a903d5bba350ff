//! Errors of decoding.

use thiserror::Error;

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
