//! Runs the operators of a plan.

/// How far an operator has come. The default is its start.
#[derive(Default)]
pub(crate) struct Cursor {}
