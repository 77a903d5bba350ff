//! Keys of intents: the locks and changes that a transaction has staged.
//!
//! They are grouped by their holder, whose id is never used again. So no search passes the removal markers that earlier
//! transactions have left. Within a holder they are ordered like versions, and so stay in place when a range is split.

use keys::Timestamp;

use super::user::version_after;
use super::{DecodeError, Tag, span_of, untagged};
use crate::engine::Span;

/// The length of what precedes the version in the key of an intent.
pub const HOLDER_BYTES: usize = 1 + size_of::<Timestamp>();

fn holder_prefix(holder: Timestamp) -> [u8; HOLDER_BYTES] {
    let mut prefix = [Tag::Intent as u8; _];
    prefix[1..].copy_from_slice(&holder.0.to_be_bytes());
    prefix
}

/// Returns the key among the intents of a holder for a [version](super::version), or for a bound of versions.
#[must_use]
pub fn intent_at(holder: Timestamp, version: &[u8]) -> Vec<u8> {
    [&holder_prefix(holder)[..], version].concat()
}

/// Returns the key of a holder's intent on a user key.
#[must_use]
pub fn intent(holder: Timestamp, key: &[u8]) -> Vec<u8> {
    version_after(&holder_prefix(holder), key, holder)
}

/// Returns the span of a holder's intents on the user keys that have these versions.
#[must_use]
pub fn intents_span(holder: Timestamp, versions: &Span) -> Span {
    Span { start: intent_at(holder, &versions.start), end: intent_at(holder, &versions.end) }
}

/// Returns the span of the intents of all holders.
#[must_use]
pub fn all_intents_span() -> Span {
    span_of(vec![Tag::Intent as u8])
}

/// Splits the key of an intent into its holder and the key of a version.
///
/// # Errors
/// The key is not that of an intent.
pub fn split_intent(engine_key: &[u8]) -> Result<(Timestamp, &[u8]), DecodeError> {
    let (holder, version) =
        untagged(engine_key, Tag::Intent)?.split_first_chunk().ok_or(DecodeError::Truncated)?;
    Ok((Timestamp(u64::from_be_bytes(*holder)), version))
}
