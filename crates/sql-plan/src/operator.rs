//! How a query runs.

/// A step of a plan.
#[derive(Clone, Debug)]
pub enum Operator {}
