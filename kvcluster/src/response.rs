//! The responses to reads and conditional writes.

use std::time::Duration;

use bytes::Bytes;
use proto::v1::{self, VersionedValue};

use crate::error::Error;

/// The response of [`Client::get`](crate::Client::get).
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
#[non_exhaustive]
pub struct GetResponse {
    /// Absent if the key has no value.
    pub value: Option<VersionedValue>,
    /// The TTL that the value was put with, if any. This is not the time that is left.
    pub ttl: Option<Duration>,
    /// The timestamp of the state that was read.
    pub timestamp: u64,
    /// The [barrier](crate::Client::raise_barrier), if the read is linearizable. Otherwise 0.
    pub barrier: u64,
}

/// A key that a scan has found.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
#[non_exhaustive]
pub struct Row {
    /// The key.
    pub key: Bytes,
    /// The value. Empty if the scan omits values.
    pub value: Bytes,
    /// The version of the value.
    pub version: u64,
    /// The TTL that the value was put with, if any. This is not the time that is left.
    pub ttl: Option<Duration>,
}

/// The response of [`Client::scan`](crate::Client::scan).
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
#[non_exhaustive]
pub struct ScanResponse {
    /// The keys, in the order of the scan.
    pub rows: Vec<Row>,
    /// Present if there may be more keys: the start of the next page, or its end if the scan is in reverse.
    pub resume: Option<Bytes>,
    /// The timestamp of the state that was read.
    pub timestamp: u64,
    /// The [barrier](crate::Client::raise_barrier), if the read is linearizable. Otherwise 0.
    pub barrier: u64,
}

/// Describes a condition that does not hold.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
#[non_exhaustive]
pub struct ConditionFailure {
    /// The position of the first condition that does not hold, starting at 0.
    pub index: u32,
    /// The value that the key of this condition has instead, if it has one.
    pub current: Option<VersionedValue>,
}

/// The response of [`Client::put_if`](crate::Client::put_if).
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
#[non_exhaustive]
pub struct ConditionalPutResponse {
    /// Present if the condition did not hold. Nothing was changed then.
    pub failure: Option<ConditionFailure>,
    /// The version of the new value, or the timestamp at which the condition did not hold.
    pub timestamp: u64,
}

/// The response of [`Client::write`](crate::Client::write).
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
#[non_exhaustive]
pub struct WriteResponse {
    /// Present if a condition did not hold. Nothing was changed then.
    pub failure: Option<ConditionFailure>,
    /// The version of every value that was set, or the timestamp at which a condition did not hold.
    pub timestamp: u64,
    /// The number of keys that were deleted. Keys that had no value do not count.
    pub deleted: u64,
}

/// Converts the TTL of a response, where 0 means that there is none.
pub(crate) fn ttl(millis: u64) -> Option<Duration> {
    (millis > 0).then(|| Duration::from_millis(millis))
}

impl GetResponse {
    pub(crate) fn from_proto(response: v1::GetResponse) -> Self {
        let v1::GetResponse { value, timestamp, ttl_millis, barrier } = response;
        Self { value, ttl: ttl(ttl_millis), timestamp, barrier }
    }
}

impl ScanResponse {
    pub(crate) fn from_proto(page: v1::ScanResponse) -> Self {
        let v1::ScanResponse { rows, resume, timestamp, barrier } = page;
        let row =
            |v1::Row { key, value, version, ttl_millis }| Row { key, value, version, ttl: ttl(ttl_millis) };
        Self { rows: rows.into_iter().map(row).collect(), resume, timestamp, barrier }
    }
}

impl ConditionFailure {
    fn from_proto(failure: v1::ConditionFailure) -> Result<Self, Error> {
        match failure.conflict {
            Some(v1::Conflict { key, version }) => Err(Error::Conflict { key, version }),
            None => Ok(Self { index: failure.index, current: failure.current }),
        }
    }
}

impl ConditionalPutResponse {
    pub(crate) fn from_proto(response: v1::ConditionalPutResponse) -> Result<Self, Error> {
        let failure = response.failure.map(ConditionFailure::from_proto).transpose()?;
        Ok(Self { failure, timestamp: response.timestamp })
    }
}

impl WriteResponse {
    pub(crate) fn from_proto(response: v1::WriteResponse) -> Result<Self, Error> {
        let failure = response.failure.map(ConditionFailure::from_proto).transpose()?;
        Ok(Self { failure, timestamp: response.timestamp, deleted: response.deleted })
    }
}
