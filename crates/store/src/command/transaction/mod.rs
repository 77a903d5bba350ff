//! What the ranges need to know about transactions and their two-phase commit (2PC).
//! `docs/internals/transactions.md` explains the protocol.
//!
//! ```text
//! anchor's leader ── Prepare ──► other ranges     each tests its conditions, and logs a lock with its changes
//!                 ◄─── Vote ────
//!   one entry: its own changes, and the commit    the client is answered
//!                 ── Resolve ──►                  the changes of the lock become versions
//!                 ◄─ Resolved ──                  the commit is forgotten
//! ```
//!
//! The *anchor* is the first key of the write, like the primary key in Percolator and TiKV. Only the leadership that
//! began a transaction can commit it, so one that the anchor's leader knows nothing about is aborted.

mod access;
mod codec;
mod locks;
mod message;
mod part;
mod table;

pub use access::{Access, Keys};
pub use locks::{Lock, Locks};
pub use message::{Failure, Found, Message, TxnStep, Vote};
pub(crate) use part::Part;
pub(crate) use table::{AccessTable, merged};

use bytes::Bytes;
use keys::{Bounds, Timestamp};

/// Decides who waits for whom: the lower one goes first. It stays the same when a transaction is repeated.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Priority {
    /// The timestamp at which the first try began.
    pub age: Timestamp,
    /// Distinguishes transactions of the same age.
    pub id: u64,
}

/// The record that a transaction over several ranges is committed. It stays until all of its locks are resolved.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Commit {
    /// The id of the transaction, which is a timestamp of its own.
    pub transaction: Timestamp,
    /// The record goes where this key goes.
    pub anchor: Bytes,
    /// The version of everything that the transaction wrote.
    pub timestamp: Timestamp,
    /// Where its locks are.
    pub parts: Vec<Bounds>,
}

impl Commit {
    /// Returns a copy that does not keep the values of its log entry in memory.
    pub(crate) fn detached(&self) -> Self {
        let copy = |key: &Bytes| Bytes::copy_from_slice(key);
        let parts =
            self.parts.iter().map(|of| Bounds { start: copy(&of.start), end: copy(&of.end) }).collect();
        Self { anchor: copy(&self.anchor), parts, ..*self }
    }
}

/// What the leaders on one node have done for transactions.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct TransactionCounters {
    /// Proposed writes within one range that depend on earlier reads.
    pub commits_in_one_range: u64,
    /// Proposed writes over several ranges.
    pub commits_across_ranges: u64,
    /// Writes that were refused because something had changed since it was read.
    pub conflicts: u64,
    /// Commits whose snapshot is newer than their age: repeats, and those after a locking read.
    pub repeats: u64,
    /// Commits over several ranges that started over, because of an older transaction, a split or a new leader.
    pub restarts: u64,
    /// How often a request began to wait for a lock or a claim.
    pub waits: u64,
    /// Requests that were refused because they had waited too long.
    pub timeouts: u64,
    /// Locks that stayed for so long that their range asked what became of the transaction.
    pub locks_left: u64,
    /// Such locks that were then resolved.
    pub locks_cleared: u64,
    /// Claims that nobody released in time.
    pub claims_expired: u64,
    /// Intents that were staged.
    pub intents_staged: u64,
    /// Intents that were turned into versions.
    pub intents_committed: u64,
    /// Intents that were removed without a version.
    pub intents_discarded: u64,
    /// Requests that were refused because of an open owner, or of a row lock.
    pub locked_out: u64,
    /// Row locks that were granted.
    pub rows_locked: u64,
    /// Row locks that nobody renewed or released in time.
    pub row_locks_expired: u64,
}

impl std::ops::AddAssign for TransactionCounters {
    fn add_assign(&mut self, other: Self) {
        *self = Self {
            commits_in_one_range: self.commits_in_one_range + other.commits_in_one_range,
            commits_across_ranges: self.commits_across_ranges + other.commits_across_ranges,
            conflicts: self.conflicts + other.conflicts,
            repeats: self.repeats + other.repeats,
            restarts: self.restarts + other.restarts,
            waits: self.waits + other.waits,
            timeouts: self.timeouts + other.timeouts,
            locks_left: self.locks_left + other.locks_left,
            locks_cleared: self.locks_cleared + other.locks_cleared,
            claims_expired: self.claims_expired + other.claims_expired,
            intents_staged: self.intents_staged + other.intents_staged,
            intents_committed: self.intents_committed + other.intents_committed,
            intents_discarded: self.intents_discarded + other.intents_discarded,
            locked_out: self.locked_out + other.locked_out,
            rows_locked: self.rows_locked + other.rows_locked,
            row_locks_expired: self.row_locks_expired + other.row_locks_expired,
        };
    }
}
