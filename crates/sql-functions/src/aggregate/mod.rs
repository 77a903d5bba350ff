//! Aggregates.

use sql_types::{Result, Value};

use crate::Call;

/// The state of an aggregate for one group.
pub trait Accumulator: Send + Sync {
    /// Adds the arguments of a row. Returns by how many bytes the state has grown.
    fn add(&mut self, call: Call<'_>, arguments: &[Value]) -> Result<usize>;

    /// Returns the result.
    fn finish(self: Box<Self>, call: Call<'_>) -> Result<Value>;
}
