//! `DISTINCT`, and the set operations.

use std::collections::{BTreeMap, BTreeSet};

use sql_ir::{Expr, Operator, Var};
use sql_types::{Reservation, Result};

use super::evaluating::Evaluating;
use super::{Executor, Loading, Next, Node, build};
use crate::context::{Context, Row, size_of_row};

pub(super) struct Distinct<'p> {
    input: Node<'p>,
    keys: &'p [Expr],
    seen: Option<(BTreeSet<Row>, Reservation)>,
}

impl<'p> Distinct<'p> {
    pub fn new(input: Node<'p>, keys: &'p [Expr]) -> Self {
        Self { input, keys, seen: None }
    }
}

impl Evaluating for Distinct<'_> {
    async fn next_row(&mut self, cx: &mut Context<'_>) -> Result<Next> {
        let (seen, memory) = self.seen.get_or_insert_with(|| (BTreeSet::new(), cx.budget.reserve()));
        while pull!(self.input, cx) {
            let key = cx.eval_all(self.keys).await?;
            let size = size_of_row(&key);
            if seen.insert(key) {
                memory.grow(size)?;
                return Ok(Next::Row);
            }
        }
        Ok(Next::Done)
    }

    fn next_batch<'a>(&'a mut self, cx: &'a mut Context<'_>) -> Loading<'a> {
        self.input.next_batch(cx)
    }

    fn rewind(&mut self) {
        self.seen = None;
        self.input.rewind();
    }
}

pub(super) struct Append<'p> {
    inputs: Vec<Node<'p>>,
    /// The input that is being read.
    position: usize,
}

impl<'p> Append<'p> {
    pub fn new(inputs: Vec<Node<'p>>) -> Self {
        Self { inputs, position: 0 }
    }
}

impl Executor for Append<'_> {
    fn next_row(&mut self, cx: &mut Context<'_>) -> Result<Next> {
        while let Some(input) = self.inputs.get_mut(self.position) {
            if pull!(*input, cx) {
                return Ok(Next::Row);
            }
            self.position += 1;
        }
        Ok(Next::Done)
    }

    fn next_batch<'a>(&'a mut self, cx: &'a mut Context<'_>) -> Loading<'a> {
        self.inputs[self.position].next_batch(cx)
    }

    fn rewind(&mut self) {
        // The earlier inputs were rewound when they ended.
        if let Some(input) = self.inputs.get_mut(std::mem::take(&mut self.position)) {
            input.rewind();
        }
    }
}

/// `INTERSECT`, or else `EXCEPT`.
pub(super) struct SetOp<'p> {
    left: Node<'p>,
    right: &'p Operator,
    intersect: bool,
    all: bool,
    columns: &'p [Var],
    /// `None` until the right side has been read.
    counts: Option<Counts>,
}

/// How often each row on the right can still be matched.
struct Counts {
    rows: BTreeMap<Row, u64>,
    memory: Reservation,
}

impl Counts {
    fn add(&mut self, row: Row) -> Result<()> {
        let size = size_of_row(&row);
        let count = self.rows.entry(row).or_default();
        *count += 1;
        if *count == 1 { self.memory.grow(size) } else { Ok(()) }
    }
}

impl<'p> SetOp<'p> {
    pub fn new(left: Node<'p>, right: &'p Operator, intersect: bool, all: bool, columns: &'p [Var]) -> Self {
        Self { left, right, intersect, all, columns, counts: None }
    }

    async fn read_right(&mut self, cx: &mut Context<'_>) -> Result<()> {
        let mut counts = Counts { rows: BTreeMap::new(), memory: cx.budget.reserve() };
        let mut right = build(cx.plan, self.right)?;
        while cx.next(&mut *right).await? {
            counts.add(cx.save(self.columns))?;
        }
        self.counts = Some(counts);
        Ok(())
    }
}

impl Executor for SetOp<'_> {
    fn next_row(&mut self, cx: &mut Context<'_>) -> Result<Next> {
        let Some(counts) = &mut self.counts else { return Ok(Next::EndOfBatch) };
        while pull!(self.left, cx) {
            let row = cx.save(self.columns);
            let count = counts.rows.get_mut(&row).filter(|count| **count > 0);
            let is_returned = count.is_some() == self.intersect;
            match count {
                Some(count) if self.all => *count -= 1,
                // Without `ALL`, these two cases keep a row from being returned again.
                Some(count) if self.intersect => *count = 0,
                None if !self.all && !self.intersect => counts.add(row)?,
                _ => {}
            }
            if is_returned {
                return Ok(Next::Row);
            }
        }
        Ok(Next::Done)
    }

    fn next_batch<'a>(&'a mut self, cx: &'a mut Context<'_>) -> Loading<'a> {
        if self.counts.is_some() { self.left.next_batch(cx) } else { Box::pin(self.read_right(cx)) }
    }

    fn rewind(&mut self) {
        self.counts = None;
        self.left.rewind();
    }
}
