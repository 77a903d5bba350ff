//! Aggregates.

pub(crate) mod collect;
pub(crate) mod fold;
mod ordered_set;
pub(crate) mod sum;
pub(crate) mod variance;

use sql_types::{Result, Value};

use crate::{Body, Call, Function, Slot};

/// The state of an aggregate for one group.
pub trait Accumulator: Send + Sync {
    /// Adds the arguments of a row. Returns by how many bytes the state has grown.
    fn add(&mut self, call: Call<'_>, arguments: &[Value]) -> Result<usize>;

    /// Returns the result.
    fn finish(self: Box<Self>, call: Call<'_>) -> Result<Value>;
}

/// Declares a strict aggregate.
const fn aggregate(
    name: &'static str,
    parameters: &'static [Slot],
    result: Slot,
    start: fn(Call<'_>) -> Box<dyn Accumulator>,
) -> Function {
    Function::new(name, parameters, result, Body::Aggregate(start))
}

/// The largest size that a state has had. One that shrinks and grows again is only charged for the excess.
#[derive(Default)]
struct Peak(usize);

impl Peak {
    /// Returns by how many bytes the peak has risen.
    fn raise(&mut self, size: usize) -> usize {
        let growth = size.saturating_sub(self.0);
        self.0 += growth;
        growth
    }
}
