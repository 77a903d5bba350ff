//! The transactions of the SQL gateway, over any store. This crate does no I/O of its own and reads no clock, so it runs
//! unchanged in the simulation.
//!
//! A [`Transaction`] reads at a snapshot and keeps its writes. Its commit is one write of the [`Store`], on the condition
//! that nothing which it read has changed. It commits only if all that it has looked up in the catalog is still the same,
//! so two definitions of an object are never in use at once. If one write is not enough, it stages its changes in many, and
//! one write decides them. Below SERIALIZABLE, it locks what it changes, and the commit tests those locks instead.

mod database;
mod locks;
pub mod mutant;
mod peers;
mod row_lock;
mod span;
mod stage;
mod store;
mod transaction;

use std::sync::{Mutex, MutexGuard, PoisonError};

use sql_types::{Error, error};

pub use database::{Database, Findings, Records, Snapshot, Temporaries};
pub use locks::{Listed, Locker, Timeouts};
pub use peers::{Patience, Peers};
pub use row_lock::{Held, LockRequest, Locked, LockedRow, Obstacle, OnLocked, Renewal, Takes};
pub use span::Span;
pub use stage::{Check, Intent, Locks, Owner, Stage, Staged};
pub use store::{
    Change, ChangesPage, Condition, Event, Limits, Moment, Outcome, Page, Priority, Read, Store, Swap, Write,
};
pub use transaction::{
    Bulk, CachedValues, ChangeLock, Deferred, Found, Growth, Isolation, Load, Mark, RowLock, Rules,
    Statement, Transaction, View,
};

/// Returns the error `40001`, after which a transaction can start over.
#[must_use]
pub fn conflict() -> Error {
    error!(SERIALIZATION_FAILURE, "could not serialize access due to concurrent update")
        .with_hint("The transaction might succeed if retried.")
}

/// Returns the error `08007`, for a transaction that may have committed.
#[must_use]
pub fn unknown() -> Error {
    error!(TRANSACTION_RESOLUTION_UNKNOWN, "it is unknown whether the transaction has committed")
        .with_detail("The cluster did not answer in time.")
        .with_hint("Before you repeat it, check whether its changes are there.")
}

/// Returns the error `54000` for a transaction that does not fit into a write of the store.
#[must_use]
pub fn too_large(detail: String) -> Error {
    error!(PROGRAM_LIMIT_EXCEEDED, "transaction is too large").with_detail(detail)
}

/// Locks a mutex even if it is poisoned: the data behind each one in this crate is consistent after every statement.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
