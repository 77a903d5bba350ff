//! `WITH RECURSIVE`, breadth first.

use sql_ir::Var;
use sql_spill::Queue;
use sql_types::{Result, Value};

use super::{Executor, Loading, Next, Node};
use crate::context::Context;
use crate::row_set::RowSet;

pub(super) struct Recursion<'p> {
    first: Node<'p>,
    step: Node<'p>,
    all: bool,
    columns: &'p [Var],
    previous: &'p [Var],
    /// Whether the first input has ended.
    is_stepping: bool,
    found: Option<Found>,
}

struct Found {
    /// The rows for which the step is yet to run.
    queue: Queue<Vec<Value>>,
    seen: RowSet,
}

impl<'p> Recursion<'p> {
    pub fn new(first: Node<'p>, step: Node<'p>, all: bool, columns: &'p [Var], previous: &'p [Var]) -> Self {
        Self { first, step, all, columns, previous, is_stepping: false, found: None }
    }
}

impl Executor for Recursion<'_> {
    fn next_row(&mut self, cx: &mut Context<'_>) -> Result<Next> {
        let found = self.found.get_or_insert_with(|| Found {
            queue: Queue::new(cx.workspace()),
            seen: RowSet::new(cx.workspace()),
        });
        loop {
            let input = if self.is_stepping { &mut self.step } else { &mut self.first };
            while pull!(*input, cx) {
                let row = cx.save(self.columns);
                if self.all || found.seen.insert(&row)? {
                    found.queue.push(row.into())?;
                    return Ok(Next::Row);
                }
            }
            let Some(row) = found.queue.pop()? else { return Ok(Next::Done) };
            cx.restore(self.previous, row);
            self.is_stepping = true;
        }
    }

    fn next_batch<'a>(&'a mut self, cx: &'a mut Context<'_>) -> Loading<'a> {
        if self.is_stepping { self.step.next_batch(cx) } else { self.first.next_batch(cx) }
    }

    fn rewind(&mut self) {
        (self.is_stepping, self.found) = (false, None);
        self.first.rewind();
        self.step.rewind();
    }
}
