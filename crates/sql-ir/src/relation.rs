//! What a query computes, before the planner has chosen how.

use std::sync::Arc;

use sql_catalog::{ColumnId, Table};
use sql_system::SystemTable;
use sql_types::key::Direction;

use crate::{Application, Expr, Locking, Var, Write};

/// A position in [`crate::Statement::ctes`].
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct CteId(pub usize);

/// Rows. Unless it says otherwise, a relation also has the columns of its inputs.
#[derive(Clone, Debug)]
#[expect(missing_docs, reason = "the comments of the variants explain their fields")]
pub enum Relation {
    /// The rows of a table. `locking` concerns those that the query around it keeps.
    Table { table: Arc<Table>, columns: Vec<(ColumnId, Var)>, locking: Option<Locking> },
    /// The rows of a computed table, with a variable for each of its columns.
    System { table: &'static SystemTable, columns: Vec<Var> },
    /// Rows of expressions. A `SELECT` without `FROM` has one row without columns.
    Values { rows: Vec<Vec<Expr>>, columns: Vec<Var> },
    /// The results of functions side by side, padded with NULLs, and the numbers of the rows. Each function has one
    /// variable, or one for each of its `columns`. A function that returns no set has one row.
    Functions { calls: Vec<(Expr, Vec<Var>)>, ordinality: Option<Var> },
    /// The rows of a `WITH` query that runs only once, with a variable for each of its columns.
    Cte { id: CteId, columns: Vec<Var> },
    /// The rows for which the condition is true.
    Filter { input: Box<Relation>, condition: Expr },
    /// Adds columns. They are computed here, so an outer join above sets them to NULL.
    Project { input: Box<Relation>, columns: Vec<(Var, Expr)> },
    /// A join. It is lateral if `right` uses columns of `left`. For `RIGHT JOIN`, the sides are swapped.
    Join { kind: JoinKind, left: Box<Relation>, right: Box<Relation>, condition: Option<Expr> },
    /// One row for each group, with only the `keys` and the `aggregates`. Without keys, there is always one row. The
    /// `dependents` are columns of the input that have one value in each group, and are kept too.
    Group { input: Box<Relation>, keys: Vec<(Var, Expr)>, dependents: Vec<Var>, aggregates: Vec<Aggregate> },
    /// Adds the rank of each row in its partition.
    Window { input: Box<Relation>, ranking: Ranking, partition: Vec<Expr>, order: Vec<SortKey>, result: Var },
    /// The first row for each value of the keys. It keeps the order of its input.
    Distinct { input: Box<Relation>, keys: Vec<Expr> },
    /// The rows in an order.
    Sort { input: Box<Relation>, keys: Vec<SortKey> },
    /// Some of the rows. Both numbers are of type `bigint`, and NULL means none.
    Limit { input: Box<Relation>, limit: Option<Expr>, offset: Option<Expr> },
    /// A set operation, which only has its own `columns`. Each input comes with its expressions for them.
    Set { operator: SetOperator, all: bool, inputs: Box<[(Relation, Vec<Expr>); 2]>, columns: Vec<Var> },
    /// A `UNION` whose second input runs once for each row of the result, which it finds in the variables `previous`.
    Recursion { all: bool, inputs: Box<[(Relation, Vec<Expr>); 2]>, columns: Vec<Var>, previous: Vec<Var> },
    /// Changes a table, and has a row for each row that it changed. This is the root of a statement or of a `WITH` query.
    Write(Box<Write>),
}

/// The kind of a join.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[expect(missing_docs, reason = "the names are those of SQL")]
pub enum JoinKind {
    Inner,
    Left,
    Full,
}

/// A set operation.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[expect(missing_docs, reason = "the names are those of SQL")]
pub enum SetOperator {
    Union,
    Intersect,
    Except,
}

/// A window function.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[expect(missing_docs, reason = "the names are those of SQL")]
pub enum Ranking {
    RowNumber,
    Rank,
    DenseRank,
}

/// An expression to sort by.
#[derive(Clone, PartialEq, Debug)]
pub struct SortKey {
    /// The expression.
    pub value: Expr,
    /// The order.
    pub direction: Direction,
}

/// A call of an aggregate.
#[derive(Clone, PartialEq, Debug)]
pub struct Aggregate {
    /// The function and its arguments. `count(*)` has none.
    pub call: Application,
    /// `DISTINCT`.
    pub distinct: bool,
    /// `ORDER BY` within the call.
    pub order: Vec<SortKey>,
    /// `FILTER`.
    pub filter: Option<Expr>,
    /// The column for the result.
    pub result: Var,
}
