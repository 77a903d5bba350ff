//! What a statement needs from its session.

use futures_util::future::BoxFuture;
use sql_functions::{Environment, SequenceCall};
use sql_txn::Transaction;
use sql_types::{Budget, Context, Result, Value};

/// What a session lends to a statement for one call.
pub struct Runtime<'a> {
    /// The transaction.
    pub transaction: &'a mut Transaction,
    /// What functions see.
    pub environment: &'a dyn Environment,
    /// The memory of the session.
    pub budget: &'a Budget,
    /// The sequences.
    pub sequences: &'a mut dyn Sequences,
}

/// The rows of `COPY FROM`.
pub trait RowSource: Send + Sync {
    /// Returns the next one.
    fn next(&mut self, context: Context<'_>) -> Result<Option<Vec<Value>>>;
}

/// The functions on sequences, which need the store and the state of the session.
pub trait Sequences: Send + Sync {
    /// Calls one with its arguments from SQL, none of which is NULL. The first, if any, is the id of the sequence.
    fn call<'a>(
        &'a mut self,
        function: SequenceCall,
        arguments: &'a [Value],
        transaction: &'a mut Transaction,
    ) -> BoxFuture<'a, Result<Value>>;
}
