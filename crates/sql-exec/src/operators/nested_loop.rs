//! A join that runs its right side for each row on the left.

use sql_ir::{Materialize, Var};
use sql_spill::Run;
use sql_types::Result;

use super::probe::Prober;
use super::{Executor, Loading, Next, Node};
use crate::context::Context;

pub(super) struct NestedLoop<'p> {
    left: Prober<'p>,
    right: Node<'p>,
    /// For a hash join, the slot of the cache on the right.
    slot: Option<usize>,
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
    /// `cache` is where the right side gets its rows, if this is a hash join. `columns` are the variables of the left side.
    pub fn new(
        left: Node<'p>,
        columns: &'p [Var],
        right: Node<'p>,
        cache: Option<&'p Materialize>,
        outer: Option<&'p [Var]>,
    ) -> Self {
        let left = Prober::new(left, columns, cache.map_or(&[], |cache| &cache.probes));
        Self { left, right, slot: cache.map(|cache| cache.slot), outer, stage: Stage::NeedsLeftRow }
    }

    fn run<'a>(&self, cx: &'a Context<'_>) -> Option<&'a Run> {
        cx.shared.caches[self.slot?].run()
    }
}

impl Executor for NestedLoop<'_> {
    fn next_row(&mut self, cx: &mut Context<'_>) -> Result<Next> {
        loop {
            if self.stage == Stage::NeedsLeftRow {
                match self.left.next_row(self.run(cx).is_some(), cx)? {
                    Next::Row => self.stage = Stage::Unmatched,
                    other => return Ok(other),
                }
                if let Some((slot, bucket)) = self.slot.zip(self.left.bucket.take()) {
                    cx.shared.caches[slot].offer(bucket);
                }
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
            Stage::NeedsLeftRow => Box::pin(self.left.next_batch(self.run(cx).cloned(), cx)),
            Stage::Unmatched | Stage::Matched => self.right.next_batch(cx),
        }
    }

    fn rewind(&mut self) {
        self.stage = Stage::NeedsLeftRow;
        self.left.rewind();
        self.right.rewind();
    }
}
