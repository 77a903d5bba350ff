//! The responses to reads that include TTLs and the barrier. Unlike those in `outcome`, they may gain fields.

use std::time::Duration;

use bytes::Bytes;
use proto::v1;

/// A key with its value and its TTL.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Entry {
    /// The key.
    pub key: Bytes,
    /// The value. Empty if a scan omits values.
    pub value: Bytes,
    /// The version of the value.
    pub version: u64,
    /// The TTL that the value was put with, if any. This is not the time that is left.
    pub ttl: Option<Duration>,
}

/// The response of [`Client::get_entry`](crate::Client::get_entry).
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct EntryResponse {
    /// Absent if the key has no value.
    pub entry: Option<Entry>,
    /// The timestamp of the state that was read.
    pub timestamp: u64,
    /// The [barrier](crate::Client::raise_barrier), if the read is linearizable. Otherwise 0.
    pub barrier: u64,
}

/// The response of [`Client::scan_entries`](crate::Client::scan_entries).
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct EntryPage {
    /// The keys, in the order of the scan.
    pub entries: Vec<Entry>,
    /// Present if there may be more keys: the start of the next page, or its end if the scan is in reverse.
    pub resume: Option<Bytes>,
    /// The timestamp of the state that was read.
    pub timestamp: u64,
    /// The [barrier](crate::Client::raise_barrier), if the read is linearizable. Otherwise 0.
    pub barrier: u64,
}

impl EntryResponse {
    pub(crate) fn from_proto(key: Bytes, answer: v1::GetResponse) -> Self {
        let ttl = ttl(answer.ttl_millis);
        let entry =
            answer.value.map(|v1::VersionedValue { value, version }| Entry { key, value, version, ttl });
        Self { entry, timestamp: answer.timestamp, barrier: answer.barrier }
    }
}

impl EntryPage {
    pub(crate) fn from_proto(page: v1::ScanResponse) -> Self {
        let entry =
            |v1::Row { key, value, version, ttl_millis }| Entry { key, value, version, ttl: ttl(ttl_millis) };
        let entries = page.rows.into_iter().map(entry).collect();
        Self { entries, resume: page.resume, timestamp: page.timestamp, barrier: page.barrier }
    }
}

/// Converts the TTL of a response, where 0 means that there is none.
pub(crate) fn ttl(millis: u64) -> Option<Duration> {
    (millis > 0).then(|| Duration::from_millis(millis))
}
