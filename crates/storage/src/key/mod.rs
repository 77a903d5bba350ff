//! The keys of the engine, and the first byte of its values.
//!
//! ```text
//! local     = LOCAL range kind suffix             range-local state, big-endian numbers
//! lease     = LOCAL range LEASES key              the lease on a user key
//! intent    = INTENT holder version               a staged lock or change; the version is the id of the holder
//! version   = USER escaped ZERO END timestamp     a version of a user key
//! escaped   = the user key, each 0x00 as ZERO ZERO_BYTE
//! timestamp = eight bytes, inverted and big-endian
//! ```
//!
//! The bytewise order of these keys is the order of the user keys: a key sorts before all longer keys that begin with
//! it, and the versions of one key are sorted from new to old. A user key marks its own end. It can be read without
//! knowing its length, and including the end marker it is never a prefix of another key.
//!
//! Each key has exactly one encoding, and everything else is refused. Decoding never panics.

mod error;
pub mod etcd;
mod intent;
mod local;
mod user;
mod value;

pub use error::DecodeError;
pub use intent::{HOLDER_BYTES, all_intents_span, intent, intent_at, intents_span, split_intent};
pub use local::{
    Local, decode_local, holds_span, lease, leased_key, local, local_span, session_writes_span, sessions_span,
};
pub use user::{
    after_versions, decode_version, filter_prefix, seek_version, split_version, user_key, user_span, version,
    version_prefix, versions_span,
};
pub use value::{decode_ttl, decode_value, encode_leased, encode_value};

use keys::prefix_end;

use crate::engine::Span;

/// The first byte of every key, which says what the key is for. The bytes are part of the format and never change.
///
/// Range-local state sorts below everything that users address. The gaps leave room for future tags.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
#[repr(u8)]
pub enum Tag {
    /// State of one range.
    Local = 0x01,
    /// Reserved for the second level of range addresses.
    Meta1 = 0x10,
    /// Reserved for range addresses.
    Meta2 = 0x11,
    /// Reserved for transaction records.
    Transaction = 0x20,
    /// The locks and changes that transactions have staged.
    Intent = 0x21,
    /// Versions of user keys.
    User = 0x40,
    /// Reserved for indexes.
    Index = 0x50,
    /// Reserved for etcd domains. A restore or a recovery collects the rows of the etcd keyspace here, and removes them
    /// at its end.
    Etcd = 0x60,
}

/// Removes the tag from a key.
#[inline]
fn untagged(key: &[u8], tag: Tag) -> Result<&[u8], DecodeError> {
    match key.split_first() {
        Some((found, rest)) if *found == tag as u8 => Ok(rest),
        Some((found, _)) => Err(DecodeError::WrongTag { found: *found, expected: tag }),
        None => Err(DecodeError::Truncated),
    }
}

/// Returns the span of all keys that begin with `prefix`, which itself begins with a tag.
fn span_of(prefix: Vec<u8>) -> Span {
    // The tag is never 0xff, so there is an end.
    Span { end: prefix_end(&prefix), start: prefix }
}
