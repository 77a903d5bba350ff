//! Reads of a single key.

use bytes::Bytes;

use crate::command::request::Versioned;
use crate::range::{RangeError, StateError};
use crate::storage::engine::View;
use crate::storage::key::{decode_ttl, decode_value, split_version, version};
use crate::types::{Timestamp, Ttl};

/// Passes the newest version at or below `at` to `found`, unless it is a tombstone. Calls `opened` once the version
/// was read.
pub(crate) fn find<V: View, T, E: From<StateError>>(
    view: &V,
    key: &[u8],
    at: Timestamp,
    opened: impl FnOnce() -> Result<(), E>,
    found: impl FnOnce(Timestamp, &[u8], Option<Ttl>) -> T,
) -> Result<Option<T>, E> {
    let decode = |key: &[u8], stored: &[u8]| {
        let (_, version) = split_version(key)?;
        Ok::<_, StateError>(decode_value(stored)?.map(|value| found(version, value, decode_ttl(stored))))
    };
    let decoded = view.seek_version(version(key, at), decode).map_err(StateError::from)?;
    opened()?;
    Ok(decoded.transpose()?.flatten())
}

pub(super) fn get<V: View>(
    view: &V,
    key: &[u8],
    at: Timestamp,
    opened: impl FnOnce() -> Result<(), RangeError>,
) -> Result<Option<Versioned>, RangeError> {
    find(view, key, at, opened, versioned)
}

fn versioned(version: Timestamp, value: &[u8], ttl: Option<Ttl>) -> Versioned {
    Versioned { value: Bytes::copy_from_slice(value), version, ttl }
}

/// Returns the newest value of a key in `view`.
pub(crate) fn newest<V: View>(view: &V, key: &[u8]) -> Result<Option<Versioned>, StateError> {
    find(view, key, Timestamp::MAX, || Ok(()), versioned)
}

/// Returns the length of the newest value of a key in `view`.
pub(crate) fn size<V: View>(view: &V, key: &[u8]) -> Result<Option<usize>, StateError> {
    find(view, key, Timestamp::MAX, || Ok(()), |_, value, _| value.len())
}
