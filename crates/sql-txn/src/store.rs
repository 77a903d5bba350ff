//! What the gateway needs of the store. The program supplies a cluster, and the simulation a model.

use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use sql_types::Result;

use crate::Span;

/// An ordered store with snapshots and conditional writes.
///
/// A read without a timestamp is linearizable. A call with a timestamp that is too old fails with
/// [`conflict`](crate::conflict).
pub trait Store: Send + Sync {
    /// Returns the limits of one write.
    fn limits(&self) -> Limits;

    /// Reads a key.
    fn get(&self, key: Bytes, at: Option<u64>) -> BoxFuture<'_, Result<Read>>;

    /// Reads at most `limit` keys from the start of a span, or from its end. Returns them with their timestamp.
    fn scan(
        &self,
        span: Span,
        reverse: bool,
        limit: usize,
        at: Option<u64>,
    ) -> BoxFuture<'_, Result<(Page, u64)>>;

    /// Applies a write if its conditions hold. After an error, it was not applied and never will be.
    fn write(&self, write: Write) -> BoxFuture<'_, Result<Outcome>>;

    /// Asks again about a write whose outcome was unknown. After an error, it is as unknown as before.
    fn settle(&self, write: String) -> BoxFuture<'_, Result<Outcome>>;

    /// Waits for a transaction's turn at the start of a span. Returns a fresh timestamp, and what remains to be claimed.
    fn claim(
        &self,
        priority: Priority,
        span: Span,
        shared: bool,
    ) -> BoxFuture<'_, Result<(u64, Option<Span>)>>;

    /// Ends the claims that begin at these keys, in the background.
    fn release(&self, priority: Priority, keys: Vec<Bytes>);

    /// Waits. Without a duration, it only lets the other tasks run.
    fn sleep(&self, duration: Duration) -> BoxFuture<'_, ()>;
}

/// The limits of one write.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// The bytes of a key.
    pub key_bytes: usize,
    /// The bytes of a value.
    pub value_bytes: usize,
    /// The bytes of all keys and values, including those of conditions.
    pub request_bytes: usize,
    /// The number of changes, and separately that of conditions.
    pub operations: usize,
}

impl Default for Limits {
    /// Returns the defaults of a node.
    fn default() -> Self {
        Self { key_bytes: 4 << 10, value_bytes: 1 << 20, request_bytes: 4 << 20, operations: 10_000 }
    }
}

/// The answer to [`Store::get`].
#[derive(Clone, Debug)]
pub struct Read {
    /// The value, if the key has one.
    pub value: Option<Bytes>,
    /// The timestamp of the write that set the value.
    pub written: Option<u64>,
    /// The timestamp of the state that was read.
    pub timestamp: u64,
}

/// Some keys of a span, with their values.
#[derive(Clone, Debug)]
pub struct Page {
    /// The keys and values, in the order of the scan. There may be none even though more follow.
    pub rows: Vec<(Bytes, Bytes)>,
    /// What remains of the span, if anything.
    pub rest: Option<Span>,
}

/// Decides who waits for whom: the older transaction goes first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Priority {
    /// The timestamp of the first try, and at least 1.
    pub age: u64,
    /// Tells transactions of the same age apart.
    pub id: u64,
}

/// Changes that are applied together if all conditions hold.
#[derive(Clone, Debug, Default)]
pub struct Write {
    /// The conditions.
    pub conditions: Vec<Condition>,
    /// Distinct keys, each with its new value, or with `None` to delete it.
    pub changes: Vec<(Bytes, Option<Bytes>)>,
    /// The transaction that it commits.
    pub priority: Option<Priority>,
}

/// A condition of a write.
#[derive(Clone, Debug)]
pub enum Condition {
    /// No key of the span was set or deleted after this timestamp.
    Unchanged(Span, u64),
    /// The key has a value.
    Exists(Bytes),
    /// The key has this value, or none.
    Is(Bytes, Option<Bytes>),
}

/// What became of a write.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Outcome {
    /// It was applied at this timestamp.
    Applied(u64),
    /// It was not applied and never will be, usually because a condition did not hold.
    Rejected,
    /// It may have been applied, or may still be. If it has a name, [`Store::settle`] can ask again.
    Unknown(Option<String>),
}
