//! Runs schema changes, each as a part of an ordinary transaction.

use pg_query::protobuf::Node;
use sql_exec::Runtime;
use sql_txn::Transaction;
use sql_types::{Notice, Oid, Result, Type, Value};

/// A schema change, and where it comes from.
#[derive(Clone, Copy, Debug)]
pub struct Request<'a> {
    /// The parse tree.
    pub node: &'a Node,
    /// The text of this one statement.
    pub text: &'a str,
    /// The types of the parameters. Only `CREATE TABLE AS` can have any.
    pub parameter_types: &'a [Type],
    /// The values of the parameters.
    pub parameters: &'a [Value],
    /// Whether the transaction has other statements, which `CONCURRENTLY` forbids.
    pub in_block: bool,
    /// The id of the gateway.
    pub gateway: u64,
    /// The name of the session's temporary schema, which no other session has and which begins with `pg_temp_`. The first
    /// temporary object creates the schema.
    pub temporary_schema: &'a str,
}

/// Returns whether a statement is for [`run`]. That includes `SELECT INTO`, and the changes that it refuses.
#[must_use]
pub fn is_schema_change(_node: &Node) -> bool {
    todo!()
}

/// Runs a schema change, and returns its command tag.
pub async fn run(
    _request: Request<'_>,
    _runtime: &mut Runtime<'_>,
    _notices: &mut Vec<Notice>,
) -> Result<String> {
    todo!()
}

/// Drops a temporary schema with all that is in it, if it still exists.
pub fn drop_temporary_schema(_schema: Oid, _transaction: &mut Transaction) -> Result<()> {
    todo!()
}

/// Drops or empties the tables of a temporary schema as their `ON COMMIT` says. Call it right before each commit.
pub async fn before_commit(_schema: Oid, _transaction: &mut Transaction) -> Result<()> {
    todo!()
}
