//! Chooses how to run a statement, and explains the plan.

mod explain;
mod planner;

pub use explain::explain;
pub use planner::plan;
