//! One run of a plan.

use std::sync::Arc;

use self_cell::self_cell;
use sql_ir::Plan;
use sql_txn::Statement;
use sql_types::{Result, Value};

use crate::context::{Context, Frame};
use crate::operators::{Executor, Node, build};
use crate::{RowSource, Runtime, write};

self_cell!(
    /// The executors of a plan, together with the plan that they borrow.
    struct Tree {
        owner: Arc<Plan>,
        #[not_covariant]
        dependent: Node,
    }
);

impl Tree {
    fn root(&mut self) -> &mut dyn Executor {
        self.with_dependent_mut(|_, root| &mut **root as &mut dyn Executor)
    }
}

/// One run of a plan. It borrows nothing between calls, so a portal or a cursor can keep it.
pub struct Execution {
    plan: Arc<Plan>,
    statement: Statement,
    frame: Frame,
    stage: Stage,
    row: Vec<Value>,
}

enum Stage {
    New,
    Running(Tree),
    Done,
}

impl Execution {
    /// Prepares a run, which sees what the transaction has written until now.
    pub fn new(plan: Arc<Plan>, parameters: Vec<Value>, runtime: &mut Runtime<'_>) -> Self {
        let frame = Frame::new(&plan, parameters, runtime.transaction.mark());
        Self { plan, statement: runtime.transaction.statement(), frame, stage: Stage::New, row: Vec::new() }
    }

    /// Makes an `INSERT` of one row of parameters insert all these rows instead, as one statement.
    pub fn insert_all(&mut self, rows: Box<dyn RowSource>) {
        self.frame.set_source(rows);
    }

    /// Notes that the client takes at most so many more rows for now.
    pub fn expect_rows(&mut self, rows: u64) {
        self.frame.set_fetched(rows.try_into().ok().filter(|_| !self.plan.modifies));
    }

    /// Returns the next row, with a value for each of [`Plan::outputs`]. The first call makes all the writes.
    ///
    /// Long work yields to other tasks now and then. To cancel it, drop the future. After that or after an error, the
    /// execution must be dropped too.
    pub async fn next(&mut self, runtime: &mut Runtime<'_>) -> Result<Option<&[Value]>> {
        runtime.transaction.enter(&self.statement);
        let has_row = self.advance(runtime).await;
        runtime.transaction.leave();
        Ok(has_row?.then_some(&self.row))
    }

    async fn advance(&mut self, runtime: &mut Runtime<'_>) -> Result<bool> {
        let is_first = matches!(self.stage, Stage::New);
        if is_first {
            runtime.transaction.use_tables(&self.plan.tables).await?;
            self.stage = Stage::Running(Tree::try_new(self.plan.clone(), |plan| build(plan, &plan.root))?);
        }
        let Stage::Running(tree) = &mut self.stage else { return Ok(false) };
        let plan = &*self.plan;
        let mut cx = self.frame.context(plan, runtime);
        let has_row = cx.next(tree.root()).await?;
        self.row.clear();
        if has_row && let Some(outputs) = &plan.outputs {
            for output in outputs {
                self.row.push(cx.eval(&output.value).await?);
            }
        }
        if is_first && plan.modifies {
            Box::pin(finish_writes(&mut cx)).await?;
            cx.transaction.spare_snapshot();
        } else if is_first && has_row && plan.is_get() {
            cx.transaction.spare_snapshot();
        }
        if has_row {
            cx.first_snapshot();
            return Ok(true);
        }
        // A portal may stay open for long, and should not hold memory meanwhile.
        cx.shared.caches.clear();
        cx.shared.members.clear();
        self.stage = Stage::Done;
        Ok(false)
    }

    /// Returns whether it is yet to run, and to choose a snapshot of its own.
    #[must_use]
    pub fn lacks_snapshot(&self) -> bool {
        matches!(self.stage, Stage::New) && self.statement.lacks_snapshot()
    }

    /// Returns whether it changes or locks rows.
    #[must_use]
    pub fn writes(&self) -> bool {
        self.plan.writes()
    }

    /// Returns the number of rows that an `INSERT`, `UPDATE` or `DELETE` has changed.
    #[must_use]
    pub fn changed(&self) -> u64 {
        self.frame.changed()
    }
}

/// Runs the writes in `WITH` that nothing has read yet, in PostgreSQL's order. The others are found in their caches.
async fn finish_writes(cx: &mut Context<'_>) -> Result<()> {
    let plan = cx.plan;
    for cte in plan.ctes.iter().rev().flatten() {
        if cte.modifies {
            cx.next(&mut *build(plan, &cte.root)?).await?;
        }
    }
    write::finish(cx).await
}
