//! What clients saw of their transactions.

use std::collections::BTreeMap;

/// Identifies a transaction. It is also the element that the transaction appends.
pub type Id = u64;

/// All transactions of a test.
pub type History = BTreeMap<Id, Transaction>;

/// What the client learned about its commit.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Outcome {
    /// It took effect.
    Committed,
    /// It did not.
    Aborted,
    /// It may have, or may still.
    Unknown,
}

/// A transaction that reads lists, and appends its id to some.
#[derive(Clone, Debug)]
pub struct Transaction {
    /// When it began, by a counter that all clients share.
    pub began: u64,
    /// When it ended, by the same counter.
    pub ended: u64,
    /// The lists in the snapshot.
    pub reads: BTreeMap<String, Vec<Id>>,
    /// The keys to which the transaction appends.
    pub appends: Vec<String>,
    /// How it ended.
    pub outcome: Outcome,
}
