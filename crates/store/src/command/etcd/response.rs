//! The results of commands and reads.

use bytes::Bytes;

use super::{Metadata, Revision};

/// The result of a command that has not failed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Response {
    /// The revision of the keyspace after the command.
    pub revision: Revision,
    /// The rest.
    pub answer: Answer,
}

/// What a command returns.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Answer {
    /// The result of a transaction.
    Txn(TxnResult),
    /// A lease that was granted, renewed or asked about.
    Lease {
        /// Its id.
        id: i64,
        /// Its TTL in seconds.
        ttl: i64,
        /// The whole seconds that are left of it.
        remaining: i64,
        /// Its keys, if they were asked for.
        keys: Vec<Bytes>,
    },
    /// The ids of all leases. The first runs out first.
    Leases(Vec<i64>),
    /// Nothing.
    Done,
}

/// A key with its value.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct KeyValue {
    /// The key.
    pub key: Bytes,
    /// Its value.
    pub value: Bytes,
    /// Its revisions, version and lease.
    pub metadata: Metadata,
}

/// The result of a transaction.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TxnResult {
    /// Whether all comparisons held.
    pub succeeded: bool,
    /// The results of the chosen branch, each with the revision of the keyspace after it.
    pub results: Vec<(Revision, OperationResult)>,
}

/// The result of an operation.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum OperationResult {
    /// Keys were read.
    Range(RangeResult),
    /// A key was set. This is what it was before, if that was asked for.
    Put(Option<KeyValue>),
    /// Keys were deleted.
    Delete {
        /// How many.
        deleted: i64,
        /// What they were before, if that was asked for.
        previous: Vec<KeyValue>,
    },
    /// A nested transaction was run.
    Txn(TxnResult),
}

/// The result of a read.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct RangeResult {
    /// The keys.
    pub kvs: Vec<KeyValue>,
    /// Whether the limit has cut some off.
    pub more: bool,
    /// The number of keys in the span, whatever the limit and the filters.
    pub count: i64,
}

impl KeyValue {
    /// Returns about how many bytes it takes in memory.
    #[must_use]
    pub fn size(&self) -> usize {
        size_of::<Self>() + self.key.len() + self.value.len()
    }
}

impl TxnResult {
    fn size(&self) -> usize {
        let sizes = self.results.iter().map(|(_, result)| match result {
            OperationResult::Range(RangeResult { kvs, .. })
            | OperationResult::Delete { previous: kvs, .. } => kvs.iter().map(KeyValue::size).sum(),
            OperationResult::Put(previous) => previous.as_ref().map_or(0, KeyValue::size),
            OperationResult::Txn(nested) => nested.size(),
        });
        sizes.sum()
    }
}

impl Response {
    /// Returns about how many bytes it takes in memory, if it may be large.
    #[must_use]
    pub fn size(&self) -> usize {
        match &self.answer {
            Answer::Txn(result) => result.size(),
            Answer::Lease { keys, .. } => keys.iter().map(|key| size_of::<Bytes>() + key.len()).sum(),
            Answer::Leases(ids) => size_of_val(&ids[..]),
            Answer::Done => 0,
        }
    }
}
