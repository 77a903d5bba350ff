//! A whole `SELECT`, `INSERT`, `UPDATE` or `DELETE`.

use std::sync::Arc;

use sql_catalog::{ColumnId, Requirement, Table};
use sql_types::{Oid, Type};

use crate::{Expr, Relation, Var, ViewRules};

/// A statement whose names and types are resolved.
#[derive(Clone, Debug)]
pub struct Statement {
    /// The rows.
    pub root: Relation,
    /// What the client gets for each row. It is `None` for a write without `RETURNING`.
    pub outputs: Option<Vec<Output>>,
    /// The subqueries that expressions refer to.
    pub subqueries: Vec<Relation>,
    /// The `WITH` queries that are not inlined, with their columns. Those that write always run to their end.
    pub ctes: Vec<(Relation, Vec<Expr>)>,
    /// The types of the parameters.
    pub parameters: Vec<Type>,
    /// A name for each variable, for `EXPLAIN`.
    pub vars: Vec<String>,
    /// The rules of each table that the statement or its cascades may change.
    pub rules: Vec<RowRules>,
    /// The privileges that it needs.
    pub requirements: Vec<Requirement>,
    /// Whether a constant depends on more than the catalog and the search path, as `'now'::date` does.
    pub is_transient: bool,
}

/// A column of the result.
#[derive(Clone, Debug)]
pub struct Output {
    /// The name.
    pub name: String,
    /// The value.
    pub value: Expr,
    /// The table and the column, if it is simply one.
    pub origin: Option<(Oid, ColumnId)>,
}

/// An `INSERT`, `UPDATE` or `DELETE`. The planner replaces its input by a plan.
///
/// Whole rows have a value for each of [`Table::row_columns`].
#[derive(Clone, Debug)]
pub struct Write<Input = Relation> {
    /// The table.
    pub table: Arc<Table>,
    /// A row for each row to change. `UPDATE` and `DELETE` change a row once, even if a join repeats it.
    pub input: Input,
    /// What to do for each.
    pub kind: WriteKind,
    /// Gets the whole row as it was written or deleted, for `RETURNING`.
    pub result: Vec<Var>,
    /// The columns of the input that `RETURNING` uses too. The planner finds them.
    pub kept: Vec<Var>,
}

/// What a write does for each row of its input. All values have the types of their columns, and defaults are filled in.
#[derive(Clone, Debug)]
#[expect(missing_docs, reason = "the comments of the variants explain their fields")]
pub enum WriteKind {
    /// Inserts a row with a value for each of [`Table::columns`]. The executor adds the row id.
    Insert { values: Vec<Expr>, on_conflict: Option<OnConflict> },
    /// Changes the whole row `old`.
    Update { old: Vec<Var>, assignments: Vec<(ColumnId, Expr)> },
    /// Deletes the whole row `old`.
    Delete { old: Vec<Var> },
}

/// `ON CONFLICT`.
#[derive(Clone, Debug)]
pub struct OnConflict {
    /// The ids of the unique indexes whose conflicts it handles.
    pub indexes: Vec<Oid>,
    /// `DO UPDATE`, or `None` for `DO NOTHING`.
    pub update: Option<ConflictAction>,
}

/// `DO UPDATE`.
#[derive(Clone, Debug)]
pub struct ConflictAction {
    /// Gets the whole row that exists.
    pub existing: Vec<Var>,
    /// Gets the row that was not inserted, with a value for each of [`Table::columns`].
    pub excluded: Vec<Var>,
    /// `SET`.
    pub assignments: Vec<(ColumnId, Expr)>,
    /// `WHERE`.
    pub condition: Option<Expr>,
}

/// The expressions in the descriptor of a table.
#[derive(Clone, Debug)]
pub struct RowRules {
    /// The id of the table.
    pub table: Oid,
    /// Gets the row to check, with a value for each of [`Table::columns`].
    pub row: Vec<Var>,
    /// The condition of each of [`Table::checks`].
    pub checks: Vec<Expr>,
    /// The defaults of the columns that a foreign key may set to theirs.
    pub defaults: Vec<(ColumnId, Expr)>,
    /// The checks that are being validated, by the ids of their builds. Those that no longer bind are missing.
    pub pending_checks: Vec<(Oid, Expr)>,
    /// The materialized views, and likewise those that are being built.
    pub views: Vec<ViewRules>,
}
