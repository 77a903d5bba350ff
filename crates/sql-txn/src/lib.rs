//! The transactions of the SQL gateway, over any store. This crate does no I/O of its own and reads no clock, so it runs
//! unchanged in the simulation.

use bytes::Bytes;
use sql_catalog::{Catalog, Object};
use sql_types::{Oid, Result};

mod span;
mod store;

pub use span::Span;
pub use store::{Condition, Limits, Outcome, Page, Priority, Read, Store, Write};

/// Returns the error `40001`, after which a transaction can start over.
#[must_use]
pub fn conflict() -> sql_types::Error {
    sql_types::error!(SERIALIZATION_FAILURE, "could not serialize access due to concurrent update")
}

/// What the sessions of one gateway share. Clones are cheap.
#[derive(Clone)]
pub struct Database {}

impl Database {
    /// Returns the database in a store. `gateway` is a random number that identifies this run of the program.
    pub fn new(_store: std::sync::Arc<dyn Store>, _gateway: u64) -> Self {
        todo!()
    }

    /// Returns the id of this gateway, for its temporary schemas.
    #[must_use]
    pub fn gateway(&self) -> u64 {
        todo!()
    }

    /// Begins a transaction with the cached catalog. Its first read chooses the snapshot.
    #[must_use]
    pub fn begin(&self, _budget: &sql_types::Budget) -> Transaction {
        todo!()
    }

    /// Brings the cached catalog up to date, and returns it.
    pub async fn refresh(&self) -> Result<Catalog> {
        todo!()
    }

    /// Runs the jobs that delete, and watches the gateways that have temporary schemas. It never returns.
    pub async fn maintain(&self) {
        todo!()
    }

    /// Returns the gateways that have temporary schemas, and have been silent for a minute.
    #[must_use]
    pub fn dead_gateways(&self) -> Vec<u64> {
        todo!()
    }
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

    /// Undoes the writes, schema changes and deferred checks after a mark. The reads still count.
    pub fn roll_back_to(&mut self, _mark: Mark) {
        todo!()
    }

    /// Returns whether it has changed the schema, so that the version of its catalog does not identify that.
    #[must_use]
    pub fn changes_schema(&self) -> bool {
        todo!()
    }

    /// Lets this try assume that new keys are absent and that parents exist, which the commit then tests. The client
    /// must get no result before [`Transaction::commit`] or [`Transaction::confirm`] has succeeded.
    pub fn allow_assumptions(&mut self) {
        todo!()
    }

    /// Fails with a conflict unless the results so far, including errors, may be sent to the client. It costs nothing
    /// once the transaction has read something. Otherwise it checks that the catalog is the present one.
    pub async fn confirm(&mut self) -> Result<()> {
        todo!()
    }

    /// Commits, or only confirms if there is nothing to write. Do not drop the future. To roll back, drop `self`.
    pub async fn commit(&mut self) -> Result<()> {
        todo!()
    }

    /// Begins the next try after a conflict: with the same age, under claims, and with the catalog of a new snapshot.
    pub async fn start_over(&mut self) -> Result<()> {
        todo!()
    }

    /// Returns the next value of a sequence. After starting over, it returns the same values again.
    pub async fn next_value(&mut self, _sequence: Oid) -> Result<i64> {
        todo!()
    }

    /// Sets a sequence, as `setval` does. This is a schema change.
    pub async fn set_value(&mut self, _sequence: Oid, _value: i64, _is_called: bool) -> Result<()> {
        todo!()
    }

    /// Returns the last value that a sequence has handed out or reserved, if any.
    pub async fn last_value(&mut self, _sequence: Oid) -> Result<Option<i64>> {
        todo!()
    }

    /// Returns a value for `Table::ROW_ID`. These increase within a gateway.
    pub async fn new_row_id(&mut self) -> Result<i64> {
        todo!()
    }
}

impl Mark {
    /// Sees all writes, including those of the running statement.
    pub const LATEST: Self = Self(u64::MAX);
}
