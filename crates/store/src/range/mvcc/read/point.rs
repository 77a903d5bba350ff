//! Reads of a single key.

use bytes::Bytes;
use keys::Timestamp;
use storage::Ttl;
use storage::engine::{Engine, EngineError, View};
use storage::key::{decode_ttl, decode_value, split_version, version};

use super::rows::is_change;
use crate::command::request::Versioned;
use crate::range::{RangeError, StateError};

/// Where single keys are read: a view, or the current state of an engine.
pub trait Versions {
    /// See [`View::seek_version`].
    ///
    /// # Errors
    /// Any error is fatal: the process must stop.
    fn seek<T>(
        &self,
        version: Vec<u8>,
        found: impl FnOnce(&[u8], &[u8]) -> T,
    ) -> Result<Option<T>, EngineError>;
}

/// An engine that is read without a view. Two reads only agree if nothing writes to their range in between.
pub(crate) struct Current<'a, E>(pub(crate) &'a E);

impl<V: View> Versions for V {
    fn seek<T>(
        &self,
        version: Vec<u8>,
        found: impl FnOnce(&[u8], &[u8]) -> T,
    ) -> Result<Option<T>, EngineError> {
        self.seek_version(version, found)
    }
}

impl<E: Engine> Versions for Current<'_, E> {
    fn seek<T>(
        &self,
        version: Vec<u8>,
        found: impl FnOnce(&[u8], &[u8]) -> T,
    ) -> Result<Option<T>, EngineError> {
        self.0.seek_version(version, found)
    }
}

/// Passes the newest version at or below `at` to `found`, with its value as it is stored.
fn seek<T>(
    versions: &impl Versions,
    key: &[u8],
    at: Timestamp,
    found: impl FnOnce(Timestamp, &[u8]) -> Result<Option<T>, StateError>,
) -> Result<Option<T>, StateError> {
    let decoded = versions.seek(version(key, at), |key, stored| found(split_version(key)?.1, stored))?;
    Ok(decoded.transpose()?.flatten())
}

/// Passes the newest version at or below `at` to `found`, unless it is a tombstone. Calls `opened` once the version
/// was read.
pub(crate) fn find<T, E: From<StateError>>(
    versions: &impl Versions,
    key: &[u8],
    at: Timestamp,
    opened: impl FnOnce() -> Result<(), E>,
    found: impl FnOnce(Timestamp, &[u8], Option<Ttl>) -> T,
) -> Result<Option<T>, E> {
    let decoded = seek(versions, key, at, |version, stored| {
        Ok(decode_value(stored)?.map(|value| found(version, value, decode_ttl(stored))))
    })?;
    opened()?;
    Ok(decoded)
}

pub(super) fn get(
    versions: &impl Versions,
    key: &[u8],
    at: Timestamp,
    opened: impl FnOnce() -> Result<(), RangeError>,
) -> Result<Option<Versioned>, RangeError> {
    find(versions, key, at, opened, versioned)
}

fn versioned(version: Timestamp, value: &[u8], ttl: Option<Ttl>) -> Versioned {
    Versioned { value: Bytes::copy_from_slice(value), version, ttl }
}

/// Returns the newest value of a key.
pub(crate) fn newest(versions: &impl Versions, key: &[u8]) -> Result<Option<Versioned>, StateError> {
    find(versions, key, Timestamp::MAX, || Ok(()), versioned)
}

/// Returns the length of the newest value of a key.
pub(crate) fn size(versions: &impl Versions, key: &[u8]) -> Result<Option<usize>, StateError> {
    find(versions, key, Timestamp::MAX, || Ok(()), |_, value, _| value.len())
}

/// Returns the newest version of a key, and the length of its value unless it is a tombstone.
pub(crate) fn last_version(
    versions: &impl Versions,
    key: &[u8],
) -> Result<Option<(Timestamp, Option<usize>)>, StateError> {
    seek(versions, key, Timestamp::MAX, |version, stored| {
        Ok(Some((version, decode_value(stored)?.map(<[u8]>::len))))
    })
}

/// Returns the newest version of a key if it was set or deleted after `since`, which must not be below the GC
/// threshold.
pub(crate) fn last_change(
    versions: &impl Versions,
    key: &[u8],
    since: Timestamp,
) -> Result<Option<Timestamp>, StateError> {
    seek(versions, key, Timestamp::MAX, |version, stored| {
        Ok(is_change(version, decode_value(stored)?.is_some(), since).then_some(version))
    })
}
