//! How a query runs. For each of its rows, an operator sets the registers of its variables.
//!
//! An operator that holds rows back has `columns`: the variables of its input that it has to keep for those above it.

use std::sync::Arc;

use sql_catalog::{ColumnId, Index, Table};
use sql_system::SystemTable;

use crate::{Aggregate, Comparison, CteId, Expr, Lock, Ranking, SortKey, SubqueryId, Var, Write};

/// A step of a plan.
#[derive(Clone, Debug)]
#[expect(missing_docs, reason = "the comments of the variants explain their fields")]
pub enum Operator {
    /// Reads a table.
    Scan(Box<Scan>),
    /// Reads a computed table, or only what it has for a `key` and perhaps a little more.
    System { table: &'static SystemTable, columns: Vec<Var>, key: Option<SystemKey> },
    /// See [`crate::Relation::Values`].
    Values { rows: Vec<Vec<Expr>>, columns: Vec<Var> },
    /// See [`crate::Relation::Functions`].
    Functions { calls: Vec<(Expr, Vec<Var>)>, ordinality: Option<Var> },
    /// Runs one of [`crate::Plan::ctes`].
    Cte(CteId),
    /// Keeps the rows for which the condition is true.
    Filter { input: Box<Operator>, condition: Expr },
    /// Tests the condition once, and has no rows unless it is true.
    OneTimeFilter { input: Box<Operator>, condition: Expr },
    /// Adds columns.
    Project { input: Box<Operator>, columns: Vec<(Var, Expr)> },
    /// Keeps rows, for something that runs many times.
    Materialize(Box<Materialize>),
    /// Runs `right` for each row of `left`. An outer join has the variables to clear if that has no rows. A hash join that
    /// has spilled holds rows of `left` back.
    Join { left: Box<Operator>, right: Box<Operator>, outer: Option<Vec<Var>>, columns: Vec<Var> },
    /// A join that reads the rows for many keys at once.
    Lookup(Box<Lookup>),
    /// `FULL JOIN`.
    FullJoin(Box<FullJoin>),
    /// Aggregates.
    Group(Box<Group>),
    /// Ranks rows that are sorted by `partition` and then by `order`.
    Window { input: Box<Operator>, ranking: Ranking, partition: Vec<Expr>, order: Vec<Expr>, result: Var },
    /// Keeps the first row for each value of the keys. It holds rows back once it has spilled.
    Distinct { input: Box<Operator>, keys: Vec<Expr>, columns: Vec<Var> },
    /// Sorts, and keeps no more rows than the variable `limit` says. If the input is `presorted` by the first key, it
    /// stops reading once it has those.
    Sort { input: Box<Operator>, keys: Vec<SortKey>, limit: Option<Var>, presorted: bool, columns: Vec<Var> },
    /// Keeps some of the rows. It tells the operators below in `total` how many it reads at most.
    Limit { input: Box<Operator>, limit: Option<Expr>, offset: Option<Expr>, total: Var },
    /// The rows of each input in turn. They all set the same variables.
    Append(Vec<Operator>),
    /// `INTERSECT`, or else `EXCEPT`. Both inputs set the `columns`.
    SetOp { intersect: bool, all: bool, inputs: Box<[Operator; 2]>, columns: Vec<Var> },
    /// The rows of the first input, and those of the second for each row of the result, which is then in `previous`. Both
    /// set the `columns`. Without `all`, duplicates are dropped.
    Recursion { all: bool, inputs: Box<[Operator; 2]>, columns: Vec<Var>, previous: Vec<Var> },
    /// Locks rows.
    Lock(Box<Lock>),
    /// Changes a table. `counts` says that the client is told the number of its rows, and `returns` that they are used.
    Write { write: Box<Write<Operator>>, counts: bool, returns: bool },
}

/// Reads the rows that some spans of an index point to, in the order of the index.
#[derive(Clone, Debug)]
pub struct Scan {
    /// The table.
    pub table: Arc<Table>,
    /// The position of the index in [`Table::indexes`], or `None` for the primary index.
    pub secondary: Option<usize>,
    /// The values of the first columns of the index.
    pub equal: Vec<Expr>,
    /// What is known of the columns after those. All but the first may be ignored.
    pub constraints: Vec<Constraint>,
    /// Whether it goes backwards.
    pub reverse: bool,
    /// Says how many rows will probably be read.
    pub expected: Option<Var>,
    /// The columns to decode.
    pub columns: Vec<ColumnId>,
    /// A variable for each of `columns`.
    pub vars: Vec<Var>,
    /// Gets the key of the row, as a `bytea`.
    pub key: Option<Var>,
    /// Whether it finds the candidates of `SKIP LOCKED`, of which only those that are returned count as read.
    pub is_skimming: bool,
}

impl Scan {
    /// Returns the index.
    #[must_use]
    pub fn index(&self) -> &Index {
        self.secondary.map_or(&self.table.primary, |position| &self.table.indexes[position])
    }

    /// Returns whether it reads a single key.
    #[must_use]
    pub fn is_point(&self) -> bool {
        self.index().is_unique() && self.equal.len() == self.index().columns.len()
    }
}

/// A set of values for one column of an index. Its expressions are evaluated when the scan starts.
#[derive(Clone, Debug)]
pub enum Constraint {
    /// The values that compare like this to the expression.
    Compare(Comparison, Expr),
    /// At least the values that compare like this to one of a finer type, such as integers to a `numeric`.
    Rounded(Comparison, Expr),
    /// At least the strings that match a pattern of `LIKE`.
    Like(Expr),
    /// NULL.
    Null,
    /// All other values.
    NotNull,
    /// The intersection.
    All(Vec<Constraint>),
    /// The union.
    Any(Vec<Constraint>),
    /// The union over the elements of an array, which the variable holds in turn.
    Elements(Expr, Var, Box<Constraint>),
    /// The union over the rows of a subquery.
    Rows(SubqueryId, Box<Constraint>),
    /// All values if a condition on the parameters is true, and otherwise none.
    When(Expr),
    /// A constraint that only holds where the column before this one equals the expression. It comes second and last,
    /// and may concern the primary key with which an index entry ends.
    Tie(Expr, Box<Constraint>),
}

/// The values by which the rows of a computed table are found.
#[derive(Clone, Debug)]
pub struct SystemKey {
    /// The position of the column that has one of them.
    pub column: usize,
    /// Each gives a value, or an array of values.
    pub values: Vec<Expr>,
}

/// Reads its input once, and returns the rows whose `keys` equal the `probes`. Under a join, this is a hash join.
#[derive(Clone, Debug)]
pub struct Materialize {
    /// The number of the cache that holds the rows, below [`crate::Plan::caches`].
    pub slot: usize,
    /// The rows.
    pub input: Operator,
    /// The expressions over the input by which rows are found.
    pub keys: Vec<Expr>,
    /// The values to find.
    pub probes: Vec<Expr>,
    /// The outer variables that the input uses. It is read again when one of them changes.
    pub depends: Vec<Var>,
    /// Whether the first run keeps nothing, because there may be no second.
    pub lazy: bool,
    /// The variables to keep.
    pub columns: Vec<Var>,
}

/// A join with a scan that reads [a single key](Scan::is_point) for each row on the left.
#[derive(Clone, Debug)]
pub struct Lookup {
    /// The left side.
    pub left: Operator,
    /// The right side.
    pub scan: Scan,
    /// The rest of the condition.
    pub condition: Option<Expr>,
    /// Whether it keeps rows without a match.
    pub outer: bool,
    /// The variables to keep of the left side.
    pub columns: Vec<Var>,
}

/// A hash join that keeps the unmatched rows of both sides.
#[derive(Clone, Debug)]
pub struct FullJoin {
    /// The side that is streamed.
    pub left: Operator,
    /// The side that is kept.
    pub right: Operator,
    /// The expressions over the right side.
    pub keys: Vec<Expr>,
    /// The expressions over the left side that must equal them.
    pub probes: Vec<Expr>,
    /// The rest of the condition.
    pub condition: Option<Expr>,
    /// The variables of the left side that are used.
    pub left_columns: Vec<Var>,
    /// The variables of the right side that are used.
    pub right_columns: Vec<Var>,
}

/// See [`crate::Relation::Group`].
#[derive(Clone, Debug)]
pub struct Group {
    /// The rows.
    pub input: Operator,
    /// What the rows of a group have in common.
    pub keys: Vec<(Var, Expr)>,
    /// The variables to keep of the first row of each group.
    pub columns: Vec<Var>,
    /// The aggregates.
    pub aggregates: Vec<Aggregate>,
    /// Whether the rows of each group come together, so that only one group is held at a time.
    pub streams: bool,
}

impl Operator {
    /// Returns the operators directly below this one.
    pub fn inputs(&self) -> Vec<&Self> {
        match self {
            Self::Scan(_)
            | Self::System { .. }
            | Self::Values { .. }
            | Self::Functions { .. }
            | Self::Cte(_) => Vec::new(),
            Self::Filter { input, .. }
            | Self::OneTimeFilter { input, .. }
            | Self::Project { input, .. }
            | Self::Window { input, .. }
            | Self::Distinct { input, .. }
            | Self::Sort { input, .. }
            | Self::Limit { input, .. } => vec![input],
            Self::Lock(lock) => vec![&lock.input],
            Self::Materialize(materialize) => vec![&materialize.input],
            Self::Join { left, right, .. } => vec![left, right],
            Self::Lookup(lookup) => vec![&lookup.left],
            Self::FullJoin(join) => vec![&join.left, &join.right],
            Self::Group(group) => vec![&group.input],
            Self::Append(inputs) => inputs.iter().collect(),
            Self::SetOp { inputs, .. } | Self::Recursion { inputs, .. } => inputs.iter().collect(),
            Self::Write { write, .. } => vec![&write.input],
        }
    }
}
