//! What a staged commit sends to the store.

use bytes::Bytes;

use crate::{Obstacle, Span};

/// A transaction that holds locks in the store, which last for as long as its *record* says that it is open.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Owner {
    /// The key of the record.
    pub record: Bytes,
    /// The timestamp of the write that has created the record.
    pub opened: u64,
}

/// Some locks of one attempt of a transaction. They are taken even if a check fails.
#[derive(Clone, Debug)]
pub struct Stage {
    /// The transaction.
    pub owner: Owner,
    /// Its session, whose row locks are not in the way.
    pub session: u64,
    /// The number of the attempt, from 1. Only the changes of the attempt that the record names in the end take effect.
    pub attempt: u32,
    /// The snapshot, for [`Check::Unchanged`].
    pub since: u64,
    /// Whether freeing space depends on it.
    pub frees_space: bool,
    /// The locks.
    pub locks: Locks,
}

/// What is locked, in ascending order.
#[derive(Clone, Debug)]
pub enum Locks {
    /// Keys, each with a test and with what the transaction does to it.
    Keys(Vec<(Bytes, Check, Intent)>),
    /// Spans, in which no other transaction may then write.
    Spans(Vec<Span>),
}

/// What has to be true of a key when it is locked.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Check {
    /// Nothing.
    None,
    /// It has not been set or deleted since the snapshot.
    Unchanged,
    /// It has a value.
    Exists,
    /// It has none.
    Absent,
}

/// What a transaction does to a key that it has locked.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Intent {
    /// It keeps others from deleting the key.
    KeyShare,
    /// It keeps others from changing the key.
    Share,
    /// It locks the key as a put does.
    NoKeyUpdate,
    /// It locks the key as a deletion does.
    Update,
    /// It sets the key when it commits.
    Put(Bytes),
    /// It deletes the key when it commits.
    Delete,
}

/// The response to a [`Stage`].
#[derive(Clone, Debug)]
pub enum Staged {
    /// The locks are held from this timestamp on, or from earlier.
    Done {
        /// The timestamp.
        timestamp: u64,
        /// Whether a check has failed.
        has_conflict: bool,
    },
    /// Another transaction is in the way of some of the locks.
    Locked(Obstacle),
}
