//! Runs schema changes, each as a part of an ordinary transaction.
//!
//! A statement edits a draft of the catalog, and hands the changed descriptors to the transaction when it ends. Indexes
//! are filled and constraints validated with the transaction's own reads and writes, so they must fit into its
//! memory. A statement that is alone in its transaction leaves that work to a [`Job`] if its table is large.

mod adapt;
mod alter;
mod backfill;
mod build;
mod catch_up;
mod change;
mod check;
mod column;
mod comment;
mod constraint;
mod create;
mod database;
mod dependency;
mod draft;
mod drop;
mod enums;
mod expression;
mod foreign_key;
mod grant;
mod index;
mod job;
mod load;
mod lookup;
mod materialized;
pub mod mutant;
mod naming;
mod owner;
mod print;
mod rename;
mod retype;
mod role;
mod rows;
mod scope;
mod sequence;
mod statement;
mod syntax;
mod template;
mod temporary;
mod truncate;
mod view;

use pg_query::protobuf::Node;
use sql_types::{Oid, Type, Value};

pub use adapt::adapt_temporaries;
pub use check::check_tables;
pub use job::{Job, drop_builds};
pub use load::adopt_load;
pub use statement::{Outcome, is_schema_change, run};
pub use temporary::{before_commit, drop_temporary_schema, shrink_temporary_schema};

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
    /// The tables that the session's cursors are reading.
    pub open_tables: &'a [Oid],
    /// The id of the gateway.
    pub gateway: u64,
    /// The name of the session's temporary schema, which no other session has and which begins with `pg_temp_`. The first
    /// temporary object creates the schema.
    pub temporary_schema: &'a str,
}

impl Default for Request<'_> {
    /// Returns one without a statement, for work that only needs the rows of tables.
    fn default() -> Self {
        let (text, parameter_types, parameters, in_block, open_tables, gateway, temporary_schema) =
            Default::default();
        let node = &Node { node: None };
        Self { node, text, parameter_types, parameters, in_block, open_tables, gateway, temporary_schema }
    }
}
