//! The intermediate representations of SQL, and the evaluator of expressions.
//!
//! The binder produces a [`Statement`], whose [`Relation`]s say what to compute. The planner turns it into a [`Plan`],
//! whose [`Operator`]s say how. The executor runs the plan. These three share this crate, and do not know each other.
//!
//! Each column that any part of a statement produces is a [`Var`], numbered from 0 in the whole statement. A running
//! statement has one register for each. So rows are never put together, and a correlated subquery simply reads the
//! registers of the query around it.

mod eval;
mod expr;
mod lock;
mod operator;
mod plan;
mod relation;
mod statement;
mod view;
mod walk;

pub use eval::{Evaluator, Junction};
pub use expr::{Application, Comparison, Expr, Subquery, SubqueryId, Var};
pub use lock::{Lock, LockedTable, Locking, Recheck};
pub use operator::{Constraint, FullJoin, Group, Lookup, Materialize, Operator, Scan, SystemKey};
pub use plan::{Plan, Subplan};
pub use relation::{Aggregate, CteId, JoinKind, Ranking, Relation, SetOperator, SortKey};
pub use statement::{ConflictAction, OnConflict, Output, RowRules, Statement, Write, WriteKind};
pub use view::ViewRules;
