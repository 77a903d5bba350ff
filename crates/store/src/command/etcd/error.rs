//! Why a command or a read fails.

use thiserror::Error;

/// A failure without any effect. Clients compare the texts that begin with `etcdserver`, so those must not change.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Error)]
pub enum Error {
    /// A key is empty.
    #[error("etcdserver: key is not provided")]
    EmptyKey,
    /// A put keeps the value or the lease of a key that does not exist.
    #[error("etcdserver: key not found")]
    KeyNotFound,
    /// A transaction is too long.
    #[error("etcdserver: too many operations in txn request")]
    TooManyOperations,
    /// A branch sets a key twice, or sets and deletes it.
    #[error("etcdserver: duplicate key given in txn request")]
    DuplicateKey,
    /// The revision is before the last compaction.
    #[error("etcdserver: mvcc: required revision has been compacted")]
    Compacted,
    /// The revision has not been reached.
    #[error("etcdserver: mvcc: required revision is a future revision")]
    FutureRevision,
    /// There is no such lease.
    #[error("etcdserver: requested lease not found")]
    LeaseNotFound,
    /// The id of a new lease is in use.
    #[error("etcdserver: lease already exists")]
    LeaseExists,
    /// The TTL of a new lease is too long.
    #[error("etcdserver: too large lease TTL")]
    TtlTooLarge,
    /// The lease belongs to another caller.
    #[error("etcdserver: permission denied")]
    NotOwner,
    /// The request exceeds a limit that etcd does not have.
    #[error("{what} exceeds the limit of {limit}")]
    TooLarge {
        /// What is too large.
        what: &'static str,
        /// The largest size or count that is accepted.
        limit: usize,
    },
    /// The result does not fit into the room that it was given.
    #[error("the response exceeds the limit of {limit} bytes: ask for fewer keys, or use RangeStream")]
    ResponseTooLarge {
        /// That room.
        limit: usize,
    },
    /// An import is in progress, and the request is not a part of it.
    #[error("the etcd keyspace is being imported: wait for the import, or repeat it if it was interrupted")]
    Importing,
    /// A step belongs to an import that is not in progress.
    #[error("this import has not begun, or has already ended")]
    NotImporting,
    /// An import finds keys or leases.
    #[error("the etcd keyspace is not empty: delete its keys and revoke its leases before the import")]
    NotEmpty,
    /// An imported key has numbers that no etcd gives it.
    #[error("the export is damaged: the revisions or the version of a key are out of range")]
    InvalidImport,
}
