//! One run of a plan.

use std::sync::Arc;

use sql_plan::Plan;
use sql_types::{Result, Value};

use crate::Runtime;

/// One run of a plan. It borrows nothing between calls, so a portal or a cursor can keep it.
pub struct Execution {}

impl Execution {
    /// Prepares a run, which sees what the transaction has written until now.
    pub fn new(_plan: Arc<Plan>, _parameters: Vec<Value>, _runtime: &mut Runtime<'_>) -> Self {
        todo!()
    }

    /// Returns the next row, with a value for each of [`Plan::outputs`]. The first call makes all the writes.
    ///
    /// Long work yields to other tasks now and then. To cancel it, drop the future. After that or after an error, the
    /// execution must be dropped too.
    pub async fn next(&mut self, _runtime: &mut Runtime<'_>) -> Result<Option<&[Value]>> {
        todo!()
    }

    /// Returns the number of rows that an `INSERT`, `UPDATE` or `DELETE` has changed.
    #[must_use]
    pub fn changed(&self) -> u64 {
        todo!()
    }
}
