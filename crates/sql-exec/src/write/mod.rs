//! Changes the rows of tables.

use sql_plan::{Operator, Write};
use sql_types::{Reservation, Result, Value};

use crate::context::Context;

/// What the writes of a statement leave for its end.
#[derive(Default)]
pub(crate) struct Pending {}

/// What a write has done.
pub(crate) struct Written {
    /// The number of rows that it changed.
    pub count: u64,
    /// The whole rows, if they were wanted.
    pub rows: Vec<Vec<Value>>,
    /// The memory of `rows`.
    pub memory: Reservation,
}

/// Runs a write to its end.
pub(crate) async fn run(
    _write: &Write<Operator>,
    _wants_rows: bool,
    _cx: &mut Context<'_>,
) -> Result<Written> {
    todo!()
}

/// Ends a statement, after all of its writes have run.
pub(crate) async fn finish(_cx: &mut Context<'_>) -> Result<()> {
    todo!()
}
