//! The responses to reads and conditional writes. They are not the generated types, because those gain fields, and
//! programs may name all fields of these.

use bytes::Bytes;
use prost::Message;
use proto::v1::{self, VersionedValue};

use crate::error::Error;

/// The response of [`Client::get`](crate::Client::get).
#[derive(Clone, PartialEq, Eq, Hash, Message)]
pub struct GetResponse {
    /// Absent if the key has no value.
    #[prost(message, optional, tag = "1")]
    pub value: Option<VersionedValue>,
    /// The timestamp of the state that was read.
    #[prost(uint64, tag = "2")]
    pub timestamp: u64,
}

/// A key that a scan has found.
#[derive(Clone, PartialEq, Eq, Hash, Message)]
pub struct Row {
    /// The key.
    #[prost(bytes = "bytes", tag = "1")]
    pub key: Bytes,
    /// The value. Empty if the scan omits values.
    #[prost(bytes = "bytes", tag = "2")]
    pub value: Bytes,
    /// The version of the value.
    #[prost(uint64, tag = "3")]
    pub version: u64,
}

/// The response of [`Client::scan`](crate::Client::scan).
#[derive(Clone, PartialEq, Message)]
pub struct ScanResponse {
    /// The keys, in the order of the scan.
    #[prost(message, repeated, tag = "1")]
    pub rows: Vec<Row>,
    /// Present if there may be more keys: the start of the next page, or its end if the scan is in reverse.
    #[prost(bytes = "bytes", optional, tag = "2")]
    pub resume: Option<Bytes>,
    /// The timestamp of the state that was read.
    #[prost(uint64, tag = "3")]
    pub timestamp: u64,
}

/// Describes a condition that does not hold.
#[derive(Clone, PartialEq, Eq, Hash, Message)]
pub struct ConditionFailure {
    /// The position of the first condition that does not hold, starting at 0.
    #[prost(uint32, tag = "1")]
    pub index: u32,
    /// The value that the key of this condition has instead, if it has one.
    #[prost(message, optional, tag = "2")]
    pub current: Option<VersionedValue>,
}

/// The response of [`Client::put_if`](crate::Client::put_if).
#[derive(Clone, PartialEq, Eq, Hash, Message)]
pub struct ConditionalPutResponse {
    /// Present if the condition did not hold. Nothing was changed then.
    #[prost(message, optional, tag = "1")]
    pub failure: Option<ConditionFailure>,
    /// The version of the new value, or the timestamp at which the condition did not hold.
    #[prost(uint64, tag = "2")]
    pub timestamp: u64,
}

/// The response of [`Client::write`](crate::Client::write).
#[derive(Clone, PartialEq, Eq, Hash, Message)]
pub struct WriteResponse {
    /// Present if a condition did not hold. Nothing was changed then.
    #[prost(message, optional, tag = "1")]
    pub failure: Option<ConditionFailure>,
    /// The version of every value that was set, or the timestamp at which a condition did not hold.
    #[prost(uint64, tag = "2")]
    pub timestamp: u64,
    /// The number of keys that were deleted. Keys that had no value do not count.
    #[prost(uint64, tag = "3")]
    pub deleted: u64,
}

impl ScanResponse {
    pub(crate) fn from_proto(page: v1::ScanResponse) -> Self {
        let row = |v1::Row { key, value, version, .. }| Row { key, value, version };
        Self {
            rows: page.rows.into_iter().map(row).collect(),
            resume: page.resume,
            timestamp: page.timestamp,
        }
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
    pub(crate) fn from_proto(answer: v1::ConditionalPutResponse) -> Result<Self, Error> {
        let failure = answer.failure.map(ConditionFailure::from_proto).transpose()?;
        Ok(Self { failure, timestamp: answer.timestamp })
    }
}

impl WriteResponse {
    pub(crate) fn from_proto(answer: v1::WriteResponse) -> Result<Self, Error> {
        let failure = answer.failure.map(ConditionFailure::from_proto).transpose()?;
        Ok(Self { failure, timestamp: answer.timestamp, deleted: answer.deleted })
    }
}
