//! A statement that is ready to run.

use sql_catalog::{Requirement, TableMode};
use sql_types::{Oid, Type};

use crate::{Expr, Operator, Output, RowRules};

/// How to run a statement. It can run any number of times, with any values of its parameters.
#[derive(Debug)]
pub struct Plan {
    /// The rows.
    pub root: Operator,
    /// What the client gets for each row. It is `None` for a write without `RETURNING`.
    pub outputs: Option<Vec<Output>>,
    /// The type of each output. It may have a modifier that the statement did not promise.
    pub result_types: Vec<Type>,
    /// The subqueries, except those that turned out not to be needed.
    pub subqueries: Vec<Option<Subplan>>,
    /// The `WITH` queries, likewise.
    pub ctes: Vec<Option<Subplan>>,
    /// The types of the parameters.
    pub parameters: Vec<Type>,
    /// The rules of the tables that it may change.
    pub rules: Vec<RowRules>,
    /// The privileges that it needs.
    pub requirements: Vec<Requirement>,
    /// A name for each variable.
    pub vars: Vec<String>,
    /// The number of [`Materialize`](crate::Materialize) operators, each of which has a cache.
    pub caches: usize,
    /// Whether it changes a table.
    pub modifies: bool,
    /// Whether any of its expressions [waits](crate::Expr::waits).
    pub waits: bool,
    /// Whether it has `FOR UPDATE` or one of its kin.
    pub locks: bool,
    /// The tables that it uses, each with the mode in which it locks the table below SERIALIZABLE.
    pub tables: Vec<(Oid, TableMode)>,
    /// Roughly how much memory it takes, in bytes.
    pub size: usize,
}

/// The plan of a subquery or of a `WITH` query.
#[derive(Debug)]
pub struct Subplan {
    /// The rows.
    pub root: Operator,
    /// Whether it is that of an `IN` whose rows can be collected once. They are the right sides of its equalities.
    pub has_members: bool,
    /// Whether it changes a table, and so must run even if nothing reads it.
    pub modifies: bool,
}

impl Plan {
    /// Returns a plan without rows, in which to evaluate expressions that belong to no statement.
    #[must_use]
    pub fn empty() -> Self {
        Self {
            root: Operator::Append(Vec::new()),
            outputs: None,
            result_types: Vec::new(),
            subqueries: Vec::new(),
            ctes: Vec::new(),
            parameters: Vec::new(),
            rules: Vec::new(),
            requirements: Vec::new(),
            vars: Vec::new(),
            caches: 0,
            modifies: false,
            waits: true,
            locks: false,
            tables: Vec::new(),
            size: 0,
        }
    }

    /// Returns whether it only returns columns of the row with some primary key.
    #[must_use]
    pub fn is_get(&self) -> bool {
        let root = if let Operator::Limit { input, .. } = &self.root { input } else { &self.root };
        matches!(root, Operator::Scan(scan) if scan.is_point() && scan.secondary.is_none())
            && self.subqueries.is_empty()
            && self.outputs.iter().flatten().all(|output| matches!(output.value, Expr::Var(..)))
    }

    /// Returns whether it changes a table, or locks rows.
    #[must_use]
    pub fn writes(&self) -> bool {
        self.modifies || self.locks
    }
}
