//! Runs the plans of queries and writes.

mod advisory;
mod context;
mod eval;
mod execution;
pub mod mutant;
mod operators;
mod row_set;
mod runtime;
mod subquery;
mod write;

pub use eval::evaluate;
pub use execution::Execution;
pub use runtime::{RowSource, Runtime, Sequences};
pub use write::{as_referenced, check_deferred, duplicate_key, maintain_view, set_constraints};
