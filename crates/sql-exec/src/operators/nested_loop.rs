//! A join that runs its right side for each row on the left.

use sql_ir::Var;
use sql_types::Result;

use super::{Executor, Loading, Next, Node};
use crate::context::Context;

pub(super) struct NestedLoop<'p> {
    left: Node<'p>,
    right: Node<'p>,
    /// For an outer join, the variables to clear if the right side has no rows.
    outer: Option<&'p [Var]>,
    stage: Stage,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Stage {
    NeedsLeftRow,
    Unmatched,
    Matched,
}

impl<'p> NestedLoop<'p> {
    pub fn new(left: Node<'p>, right: Node<'p>, outer: Option<&'p [Var]>) -> Self {
        Self { left, right, outer, stage: Stage::NeedsLeftRow }
    }
}

impl Executor for NestedLoop<'_> {
    fn next_row(&mut self, cx: &mut Context<'_>) -> Result<Next> {
        loop {
            if self.stage == Stage::NeedsLeftRow {
                if !pull!(self.left, cx) {
                    return Ok(Next::Done);
                }
                self.stage = Stage::Unmatched;
            }
            if pull!(self.right, cx) {
                self.stage = Stage::Matched;
                return Ok(Next::Row);
            }
            if std::mem::replace(&mut self.stage, Stage::NeedsLeftRow) == Stage::Unmatched
                && let Some(vars) = self.outer
            {
                cx.clear(vars);
                return Ok(Next::Row);
            }
        }
    }

    fn next_batch<'a>(&'a mut self, cx: &'a mut Context<'_>) -> Loading<'a> {
        match self.stage {
            Stage::NeedsLeftRow => self.left.next_batch(cx),
            Stage::Unmatched | Stage::Matched => self.right.next_batch(cx),
        }
    }

    fn rewind(&mut self) {
        self.stage = Stage::NeedsLeftRow;
        self.left.rewind();
        self.right.rewind();
    }
}
