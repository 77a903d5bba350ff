//! How a statement locks rows.

use std::sync::Arc;

use sql_catalog::{ColumnId, IfLocked, RowMode, Table};

use crate::{Expr, Operator, Var};

/// How the rows of one table are locked.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Locking {
    /// The mode.
    pub mode: RowMode,
    /// What to do about the locks of others.
    pub if_locked: IfLocked,
    /// Whether the query has a clause for it. Otherwise a write changes the rows, and only locks them below SERIALIZABLE.
    pub is_explicit: bool,
}

impl Locking {
    /// Returns how a write locks the rows that it changes.
    #[must_use]
    pub fn of_write(mode: RowMode) -> Self {
        Self { mode, if_locked: IfLocked::Wait, is_explicit: false }
    }
}

/// Locks the rows of tables that make up the rows of its input. If one has changed since the snapshot, the newest version
/// takes its place, and has to meet the conditions again.
#[derive(Clone, Debug)]
pub struct Lock {
    /// The rows.
    pub input: Operator,
    /// The tables.
    pub tables: Vec<LockedTable>,
    /// What depends on their columns, in its order. Without it, a change makes the statement start over.
    pub recheck: Option<Vec<Recheck>>,
    /// The variable that says how many rows are needed, and one in which it tells its input how many it will probably read.
    pub limit: Option<(Var, Var)>,
    /// The variables to keep.
    pub columns: Vec<Var>,
}

impl Lock {
    /// Returns whether the query has a locking clause.
    #[must_use]
    pub fn is_explicit(&self) -> bool {
        self.tables.iter().any(|table| table.locking.is_explicit)
    }
}

/// A table whose rows are locked.
#[derive(Clone, Debug)]
pub struct LockedTable {
    /// The table.
    pub table: Arc<Table>,
    /// How its rows are locked.
    pub locking: Locking,
    /// Has the key of the row.
    pub key: Var,
    /// The columns that are used.
    pub columns: Vec<ColumnId>,
    /// A variable for each of `columns`.
    pub vars: Vec<Var>,
}

/// A step in evaluating a row again.
#[derive(Clone, Debug)]
pub enum Recheck {
    /// The row is dropped unless this is true.
    Test(Expr),
    /// A column is computed.
    Compute(Var, Expr),
}
