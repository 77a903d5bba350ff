//! Query trees, and the planner that chooses how to run them.
//!
//! Each column that any part of a statement produces is a [`Var`], numbered from 0 in the whole statement. A running
//! statement has one register for each. So rows are never put together, and a correlated subquery simply reads the
//! registers of the query around it.

mod eval;
mod explain;
mod expr;
mod operator;
mod plan;
mod planner;
mod relation;
mod statement;
mod view;

pub use eval::{Evaluator, Junction};
pub use expr::{Application, Comparison, Expr, Subquery, SubqueryId, Var};
pub use operator::{Cache, Constraint, FullJoin, Group, Lookup, Operator, Scan};
pub use plan::{Plan, Subplan};
pub use planner::plan;
pub use relation::{Aggregate, CteId, JoinKind, Ranking, Relation, SetOperator, SortKey};
pub use statement::{ConflictAction, OnConflict, Output, RowRules, Statement, Write, WriteKind};
pub use view::ViewRules;
