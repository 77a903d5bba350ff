//! Runs the operators of a plan.
//!
//! An operator relies on the registers still holding its last row when it is asked for the next. So one that holds rows
//! back must restore the last row that it read before it reads on.

mod aggregate;
mod basic;
mod cache;
mod claim;
mod join;
mod ranges;
mod recursion;
mod scan;
mod set;
mod sort;
mod source;

use std::any::Any;

use futures_util::future::BoxFuture;
use sql_ir::Operator;
use sql_types::{Error, Result};

pub(crate) use self::cache::CacheSlot;
use crate::context::Context;

/// How far an operator has come. The default is its start.
///
/// It is apart from the operator, so that a suspended statement borrows nothing from its plan.
#[derive(Default)]
pub(crate) struct Cursor(Option<Box<dyn Any + Send + Sync>>);

impl Cursor {
    fn is_new(&self) -> bool {
        self.0.is_none()
    }

    fn start(&mut self, state: impl Any + Send + Sync) {
        self.0 = Some(Box::new(state));
    }

    fn state<T: Any>(&mut self) -> Result<&mut T> {
        let state = self.0.as_mut().and_then(|state| state.downcast_mut());
        state.ok_or_else(|| Error::internal("a cursor belongs to another operator"))
    }

    fn state_or<T: Any + Send + Sync>(&mut self, initial: impl FnOnce() -> T) -> Result<&mut T> {
        if self.is_new() {
            self.start(initial());
        }
        self.state()
    }
}

type Next<'a> = BoxFuture<'a, Result<bool>>;

impl Context<'_> {
    /// Sets the variables of an operator to its next row, and returns whether there is one. Once there is none, the
    /// cursor must not be used again.
    pub fn next<'a>(&'a mut self, operator: &'a Operator, cursor: &'a mut Cursor) -> Next<'a> {
        if self.step() {
            return Box::pin(async move {
                self.environment.yield_now().await;
                self.next(operator, cursor).await
            });
        }
        let cx = self;
        // The closure keeps the many large futures out of this frame.
        macro_rules! run {
            ($function:path $(, $argument:expr)*) => {
                boxed(move || $function($($argument,)* cursor, cx))
            };
        }
        match operator {
            Operator::Scan(scan) if scan.is_point() => run!(scan::point, scan),
            Operator::Scan(scan) => run!(scan::spans, scan),
            Operator::System { table, columns, id } => run!(source::system, table, columns, id),
            Operator::Values { rows, columns } => run!(source::values, rows, columns),
            Operator::Functions { calls, ordinality } => run!(source::functions, calls, *ordinality),
            Operator::Cte(id) => run!(source::cte, *id),
            Operator::Write { write, counts, returns } => run!(source::written, write, *counts, *returns),
            Operator::Filter { input, condition } => run!(basic::filter, input, condition),
            Operator::OneTimeFilter { input, condition } => run!(basic::gate, input, condition),
            Operator::Project { input, columns } => run!(basic::compute, input, columns),
            Operator::Limit { input, limit, offset, total } => {
                run!(basic::limit, input, limit, offset, *total)
            }
            Operator::Materialize(cache) => run!(cache::cache, cache),
            Operator::Join { left, right, outer } => run!(join::nested_loop, left, right, outer),
            Operator::Lookup(lookup) => run!(join::lookup, lookup),
            Operator::FullJoin(join) => run!(join::full, join),
            Operator::Group(group) => run!(aggregate::group, group),
            Operator::Window { input, ranking, partition, order, result } => {
                run!(sort::window, input, *ranking, partition, order, *result)
            }
            Operator::Sort { input, keys, limit, presorted, columns } => {
                run!(sort::sort, input, keys, *limit, *presorted, columns)
            }
            Operator::Distinct { input, keys } => run!(set::distinct, input, keys),
            Operator::Append(inputs) => run!(set::append, inputs),
            Operator::SetOp { intersect, all, inputs, columns } => {
                run!(set::matches, *intersect, *all, inputs, columns)
            }
            Operator::Recursion { all, inputs, columns, previous } => {
                run!(recursion::recursion, *all, inputs, columns, previous)
            }
            Operator::Claim { input, keys, columns } => run!(claim::claim, input, keys, columns),
        }
    }
}

fn boxed<'a, F: Future<Output = Result<bool>> + Send + 'a>(start: impl FnOnce() -> F) -> Next<'a> {
    Box::pin(start())
}

/// Chooses how many rows to read at once. It starts low, because the reader may stop early, and then grows.
struct Batch {
    rows: usize,
}

impl Batch {
    const FIRST_ROWS: usize = 128;
    const MAX_ROWS: usize = 1024;
    const MAX_BYTES: usize = 1 << 20;
    /// The size at which a batch is cut off, because its rows are wider than those before.
    const CUT_BYTES: usize = 2 * Self::MAX_BYTES;

    fn new(expected: Option<usize>) -> Self {
        Self { rows: expected.unwrap_or(Self::FIRST_ROWS).clamp(1, Self::MAX_ROWS) }
    }

    /// Takes note of the size of the last batch.
    fn grow(&mut self, rows: usize, bytes: usize) {
        let fitting = Self::MAX_BYTES / bytes.checked_div(rows).unwrap_or(0).max(1);
        self.rows = (self.rows * 4).min(fitting).clamp(1, Self::MAX_ROWS);
    }
}
