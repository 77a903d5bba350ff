//! What clients saw of their transactions.

use std::collections::BTreeMap;

/// Identifies a transaction. It is also the element that the transaction appends.
pub type Id = u64;

pub type History = BTreeMap<Id, Transaction>;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Outcome {
    Committed,
    Aborted,
    Unknown,
}

#[derive(Clone, Debug)]
pub struct Transaction {
    /// Readings of a counter that all clients share.
    pub began: u64,
    pub ended: u64,
    /// The lists in the snapshot.
    pub reads: BTreeMap<String, Vec<Id>>,
    /// The keys to which the transaction appends.
    pub appends: Vec<String>,
    pub outcome: Outcome,
}
