//! Commands, and the parts of a transaction.

use bytes::Bytes;
use keys::Bounds;

use super::{KeyValue, Revision};

/// A request for the leader of the first range.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Command {
    /// Run a transaction. A put or a delete is a transaction of one operation.
    Txn(Txn),
    /// Refuse new requests for the revisions before this one.
    Compact(Revision),
    /// Begin a lease.
    Grant {
        /// Its id, or 0 for the leader to choose one.
        id: i64,
        /// Its TTL in seconds. One that is too short is raised.
        ttl: i64,
    },
    /// End a lease, and delete its keys.
    Revoke(i64),
    /// Renew a lease.
    KeepAlive(i64),
    /// Describe a lease.
    TimeToLive {
        /// The lease.
        id: i64,
        /// Whether to list its keys.
        with_keys: bool,
    },
    /// List the leases.
    Leases,
    /// Take a step of the import with this id, which stands for the export. Every step can be repeated.
    Import(u64, Import),
}

/// A step of an import. From the first to the last, the keyspace serves nothing else.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Import {
    /// Begin far above this revision, which is that of the export. The keyspace must be empty.
    Begin(Revision),
    /// Add leases, as ids and TTLs in seconds. They have no owner.
    Leases(Vec<(i64, i64)>),
    /// Add keys, after their leases. They keep their revisions and versions.
    Keys(Vec<KeyValue>),
    /// Compact the history, renew the leases, and serve clients.
    End,
}

/// One key, or a span of keys.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub struct KeyRange {
    /// The first key.
    pub key: Bytes,
    /// The end (exclusive). Empty for only that key, and a zero byte for no upper bound.
    pub end: Bytes,
}

/// Operations that depend on comparisons, and take effect together.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Txn {
    /// The comparisons. Even those of a nested transaction see the keys as they were before the request.
    pub compares: Vec<Compare>,
    /// What to do if all of them hold.
    pub success: Vec<Operation>,
    /// What to do otherwise.
    pub failure: Vec<Operation>,
}

/// A test of every key in a span. If there is none, it tests a key whose numbers are 0.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Compare {
    /// The keys.
    pub keys: KeyRange,
    /// How the attribute of a key has to relate to the operand.
    pub relation: Relation,
    /// The attribute, and the operand.
    pub target: Target,
}

/// The operator of a comparison.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Relation {
    /// `=`
    Equal,
    /// `>`
    Greater,
    /// `<`
    Less,
    /// `!=`
    NotEqual,
}

/// An attribute of a key, with what it is compared to.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Target {
    /// The version.
    Version(i64),
    /// The create revision.
    Create(Revision),
    /// The mod revision.
    Mod(Revision),
    /// The value. The comparison fails if there is no key.
    Value(Bytes),
    /// The lease.
    Lease(i64),
}

/// A step of a transaction. It sees the changes of the steps before it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Operation {
    /// Read keys.
    Range(Range),
    /// Set a key.
    Put(Put),
    /// Delete keys.
    Delete(Delete),
    /// Run a nested transaction.
    Txn(Txn),
}

/// A read of keys.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Range {
    /// The keys.
    pub keys: KeyRange,
    /// The maximum number of keys to return, if it is positive.
    pub limit: i64,
    /// The revision to read at, if it is positive.
    pub revision: Revision,
    /// The order of the result.
    pub sort: Sort,
    /// Leave the values out.
    pub keys_only: bool,
    /// Only count the keys.
    pub count_only: bool,
    /// The lowest and the highest mod revision of the keys to return. 0 is no bound.
    pub mod_revisions: (Revision, Revision),
    /// The same for their create revisions.
    pub create_revisions: (Revision, Revision),
}

/// The order of a result.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Sort {
    /// What to sort by.
    pub target: SortTarget,
    /// Whether the highest comes first. `None` sorts upwards, too, but only the first keys, up to one beyond the limit.
    pub is_descending: Option<bool>,
}

/// What a result is sorted by.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum SortTarget {
    /// The key.
    #[default]
    Key,
    /// The version.
    Version,
    /// The create revision.
    Create,
    /// The mod revision.
    Mod,
    /// The value.
    Value,
}

/// A write of a key.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Put {
    /// The key.
    pub key: Bytes,
    /// Its value. `None` keeps the present one.
    pub value: Option<Bytes>,
    /// Its lease, which may be [`NO_LEASE`](super::NO_LEASE). `None` keeps the present one.
    pub lease: Option<i64>,
    /// Return the key as it was before.
    pub with_previous: bool,
}

/// A delete of keys.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Delete {
    /// The keys.
    pub keys: KeyRange,
    /// Return the keys as they were before.
    pub with_previous: bool,
}

impl KeyRange {
    /// Returns the range of all keys.
    #[must_use]
    pub fn all() -> Self {
        Self { key: Bytes::from_static(&[0]), end: Bytes::from_static(&[0]) }
    }

    /// Returns the same keys as bounds, or `None` if the range ends before it begins.
    #[must_use]
    pub fn bounds(&self) -> Option<Bounds> {
        let end = match &self.end[..] {
            [] => [&self.key[..], &[0]].concat().into(),
            [0] => Bytes::new(),
            end if end <= &self.key[..] => return None,
            _ => self.end.clone(),
        };
        Some(Bounds { start: self.key.clone(), end })
    }

    fn size(&self) -> usize {
        self.key.len() + self.end.len()
    }
}

impl Range {
    /// Returns whether the result is simply the first keys of the span.
    #[must_use]
    pub fn is_plain(&self) -> bool {
        self.sort.target == SortTarget::Key && self.sort.is_descending != Some(true) && !self.has_filters()
    }

    pub(crate) fn has_filters(&self) -> bool {
        self.mod_revisions != (0, 0) || self.create_revisions != (0, 0)
    }
}

impl From<Operation> for Txn {
    fn from(operation: Operation) -> Self {
        Self { success: vec![operation], ..Self::default() }
    }
}

impl Txn {
    /// Returns the operations of both branches.
    pub fn operations(&self) -> impl Iterator<Item = &Operation> {
        self.success.iter().chain(&self.failure)
    }

    /// Returns whether no branch writes, so that any replica can run it.
    #[must_use]
    pub fn is_read_only(&self) -> bool {
        self.operations().all(|operation| match operation {
            Operation::Range(_) => true,
            Operation::Put(_) | Operation::Delete(_) => false,
            Operation::Txn(nested) => nested.is_read_only(),
        })
    }

    fn size(&self) -> usize {
        let compares = self.compares.iter().map(|compare| match &compare.target {
            Target::Value(value) => compare.keys.size() + value.len(),
            _ => compare.keys.size(),
        });
        let operations = self.operations().map(|operation| match operation {
            Operation::Range(Range { keys, .. }) | Operation::Delete(Delete { keys, .. }) => keys.size(),
            Operation::Put(put) => put.key.len() + put.value.as_ref().map_or(0, Bytes::len),
            Operation::Txn(nested) => nested.size(),
        });
        compares.chain(operations).map(|bytes| bytes + size_of::<Operation>()).sum()
    }
}

impl Command {
    /// Returns about how many bytes it takes in memory, if it may be large.
    #[must_use]
    pub fn size(&self) -> usize {
        match self {
            Command::Txn(txn) => txn.size(),
            Command::Import(_, Import::Keys(keys)) => keys.iter().map(KeyValue::size).sum(),
            Command::Import(_, Import::Leases(leases)) => size_of_val(&leases[..]),
            _ => 0,
        }
    }

    /// Returns whether it does no harm to run it again after an attempt whose outcome is unknown.
    #[must_use]
    pub fn is_repeatable(&self) -> bool {
        match self {
            Command::KeepAlive(_) | Command::TimeToLive { .. } | Command::Leases | Command::Import(..) => {
                true
            }
            Command::Txn(txn) => txn.is_read_only(),
            Command::Compact(_) | Command::Grant { .. } | Command::Revoke(_) => false,
        }
    }
}
