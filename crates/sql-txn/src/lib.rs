//! The transactions of the SQL gateway, over any store. This crate does no I/O of its own and reads no clock, so it runs
//! unchanged in the simulation.

use bytes::Bytes;
use sql_catalog::{Catalog, Object};
use sql_types::{Oid, Result};

/// The keys from `start` (inclusive) to `end` (exclusive).
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Span {
    /// The first key.
    pub start: Bytes,
    /// The first key after the span.
    pub end: Bytes,
}

/// Some keys of a span, with their values.
#[derive(Clone, Debug)]
pub struct Page {
    /// The keys and values, in the order of the scan. There may be none even though more follow.
    pub rows: Vec<(Bytes, Bytes)>,
    /// What remains of the span, if anything.
    pub rest: Option<Span>,
}

/// A point in a transaction. A read from it sees the writes that the transaction made before, and no later ones.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Mark(u64);

/// One try of a transaction: reads at a snapshot, and writes that stay here until the commit.
pub struct Transaction {}

impl Transaction {
    /// Returns the present point. A statement reads from the mark at its start, and a savepoint is a mark.
    pub fn mark(&mut self) -> Mark {
        todo!()
    }

    /// Returns the value of a key.
    pub async fn get(&mut self, _key: Bytes, _from: Mark) -> Result<Option<Bytes>> {
        todo!()
    }

    /// Reads several keys concurrently, and returns their values in the same order.
    pub async fn get_many(&mut self, _keys: Vec<Bytes>, _from: Mark) -> Result<Vec<Option<Bytes>>> {
        todo!()
    }

    /// Reads about `limit` keys from the start of a span, or from its end. Only the part that was read can conflict.
    pub async fn scan(&mut self, _span: Span, _reverse: bool, _limit: usize, _from: Mark) -> Result<Page> {
        todo!()
    }

    /// Claims keys for `FOR UPDATE`. If one has changed since the snapshot, this fails with a conflict.
    pub async fn claim(&mut self, _keys: Vec<Bytes>) -> Result<()> {
        todo!()
    }

    /// Sets a key.
    pub fn put(&mut self, _key: Bytes, _value: Bytes) -> Result<()> {
        todo!()
    }

    /// Deletes a key.
    pub fn delete(&mut self, _key: Bytes) -> Result<()> {
        todo!()
    }

    /// Returns the catalog of the snapshot, with the transaction's own schema changes.
    #[must_use]
    pub fn catalog(&self) -> &Catalog {
        todo!()
    }

    /// Creates or replaces a descriptor.
    pub fn put_object(&mut self, _object: Object) -> Result<()> {
        todo!()
    }

    /// Removes a descriptor.
    pub fn remove_object(&mut self, _id: Oid) -> Result<()> {
        todo!()
    }

    /// Returns the first of `count` consecutive ids that no committed object has ever had.
    pub async fn new_ids(&mut self, _count: u32) -> Result<Oid> {
        todo!()
    }

    /// Leaves a job that deletes all keys with this prefix after the commit.
    pub fn delete_later(&mut self, _prefix: Bytes) -> Result<()> {
        todo!()
    }
}
