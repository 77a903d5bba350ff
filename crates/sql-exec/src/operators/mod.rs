//! The tree of executors that runs the operators of a plan.
//!
//! Rows travel in batches. [`Executor::next_batch`] does all that may wait, such as reading a page from the store. The
//! rows of that batch then pass through the tree in a synchronous loop, without a future or a copy for each row: an
//! executor computes a row only when [`Executor::next_row`] asks for it, and leaves the row in the registers. So a row
//! that nobody fetches reads nothing, calls no function, and cannot fail.
//!
//! An executor relies on the registers still holding its last row when it is asked for the next. So an executor that
//! holds rows back must restore the last row that it read before it reads on.

/// Moves an input to its next row, and evaluates to whether there is one. If the input pauses, the caller does too, and
/// so it must be able to resume at this point.
macro_rules! pull {
    ($input:expr, $cx:expr) => {
        match $cx.next_row(&mut *$input)? {
            Next::Row => true,
            Next::Done => false,
            pause => return Ok(pause),
        }
    };
}

mod aggregate;
mod batch_size;
mod build;
mod evaluating;
mod filter;
mod full_join;
mod hash_table;
mod limit;
mod lock;
mod lookup;
mod materialize;
mod nested_loop;
mod probe;
mod project;
mod range_list;
mod ranges;
mod recursion;
mod scan;
mod set;
mod sieve;
mod sort;
mod source;
mod window;

use futures_util::future::BoxFuture;
use sql_ir::Var;
use sql_spill::Sorted;
use sql_types::Result;

pub(crate) use self::build::build;
pub(crate) use self::materialize::CacheSlot;
use crate::context::Context;

/// What has come of asking an executor for a row.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Next {
    /// The row is in the registers.
    Row,
    /// There are no more rows.
    Done,
    /// There may be more rows after [`Executor::next_batch`].
    EndOfBatch,
    /// There may be more rows after other tasks have had a turn.
    EndOfTurn,
}

/// An operator of a plan, with the state of its run.
pub(crate) trait Executor: Send + Sync {
    /// Sets the variables of the operator to its next row, without waiting. Only [`Context::next_row`] calls this.
    fn next_row(&mut self, cx: &mut Context<'_>) -> Result<Next>;

    /// Gets the next batch, which may be empty. It is only called after [`Next::EndOfBatch`].
    fn next_batch<'a>(&'a mut self, cx: &'a mut Context<'_>) -> Loading<'a>;

    /// Releases all memory, and makes the next row the first row of a new run.
    fn rewind(&mut self);
}

/// An executor with its inputs, for a plan that lives for `'p`.
pub(crate) type Node<'p> = Box<dyn Executor + 'p>;

pub(crate) type Loading<'a> = BoxFuture<'a, Result<()>>;

impl Context<'_> {
    /// Moves an executor to its next row, and returns whether there is one. After its last row, it is rewound.
    pub async fn next(&mut self, executor: &mut dyn Executor) -> Result<bool> {
        loop {
            match self.next_row(executor)? {
                Next::Row => return Ok(true),
                Next::Done => return Ok(false),
                Next::EndOfBatch => executor.next_batch(self).await?,
                Next::EndOfTurn => self.end_turn().await,
            }
        }
    }

    /// Sets variables to the next packed row of a sorter.
    fn restore_next(&mut self, vars: &[Var], sorted: &mut Sorted) -> Result<Next> {
        let Some((_, row)) = sorted.pop()? else { return Ok(Next::Done) };
        self.unpack(vars, &mut &row.unwrap_or_default()[..]).map(|()| Next::Row)
    }

    /// Like [`Context::next`], but pauses instead of waiting.
    fn next_row(&mut self, executor: &mut dyn Executor) -> Result<Next> {
        if self.is_turn_over() {
            return Ok(Next::EndOfTurn);
        }
        // Steps count on the way up, so that a new turn always reaches the leaves, however deep the tree is.
        let next = executor.next_row(self)?;
        self.count_step();
        if next == Next::Done {
            executor.rewind();
        }
        Ok(next)
    }
}
