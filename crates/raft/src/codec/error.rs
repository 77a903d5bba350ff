//! The errors of decoding.

use thiserror::Error;

use super::FORMAT;

/// Why bytes were refused. No part of them is used.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Error)]
pub enum DecodeError {
    /// The bytes end before the value does.
    #[error("the bytes end too early")]
    Truncated,
    /// There are bytes after the end of the value.
    #[error("{bytes} trailing bytes")]
    Trailing {
        /// The number of trailing bytes.
        bytes: usize,
    },
    /// The bytes were written by another version.
    #[error("unknown format {found}, this version reads format {FORMAT}: upgrade the older side")]
    UnknownFormat {
        /// The first byte.
        found: u8,
    },
    /// No message has this first byte.
    #[error("unknown message kind {head:#04x}")]
    UnknownKind {
        /// The first byte of the message.
        head: u8,
    },
    /// No entry has this tag.
    #[error("unknown entry tag {tag:#04x}")]
    UnknownTag {
        /// The tag.
        tag: u8,
    },
    /// A byte that takes only a few values has another one.
    #[error("invalid flag {found:#04x}")]
    UnknownFlag {
        /// The byte.
        found: u8,
    },
    /// A number is beyond its limit.
    #[error("number {value} is not below {limit}")]
    TooLarge {
        /// The number.
        value: u64,
        /// The lowest number that is refused.
        limit: u64,
    },
    /// A number has more than 64 bits.
    #[error("a number has more than 64 bits")]
    Overlong,
    /// There are more elements than allowed.
    #[error("{count} {what}, but at most {limit} are allowed")]
    TooMany {
        /// The kind of elements.
        what: &'static str,
        /// The number of elements.
        count: u64,
        /// The maximum number allowed.
        limit: usize,
    },
    /// The same value has another encoding, and only that one is valid.
    #[error("not the only valid encoding: {what}")]
    NotCanonical {
        /// What is wrong with this encoding.
        what: &'static str,
    },
}
