//! Runs the operators that evaluate expressions for each row.
//!
//! An expression with a subquery, a sequence or `pg_sleep` may wait. An operator that has such an expression returns
//! batches of one row. All other operators take part in the synchronous loop.

use futures_util::FutureExt;
use sql_types::{Error, Result};

use super::{Executor, Loading, Next, Node};
use crate::context::Context;

/// Like [`Executor`], but `next_row` may await expressions.
pub(super) trait Evaluating: Send + Sync {
    fn next_row(&mut self, cx: &mut Context<'_>) -> impl Future<Output = Result<Next>> + Send;

    fn next_batch<'a>(&'a mut self, cx: &'a mut Context<'_>) -> Loading<'a>;

    fn rewind(&mut self);
}

/// Returns the executor for an operator. `waits` says whether its `next_row` may wait.
pub(super) fn evaluating<'p>(operator: impl Evaluating + 'p, waits: bool) -> Node<'p> {
    if waits { Box::new(RowByRow { operator, ready: None }) } else { Box::new(Synchronous(operator)) }
}

struct Synchronous<T>(T);

impl<T: Evaluating> Executor for Synchronous<T> {
    fn next_row(&mut self, cx: &mut Context<'_>) -> Result<Next> {
        let before = std::mem::replace(&mut cx.may_wait, false);
        let next = self.0.next_row(cx).now_or_never();
        cx.may_wait = before;
        next.unwrap_or_else(|| Err(Error::internal("a synchronous operator has waited")))
    }

    fn next_batch<'a>(&'a mut self, cx: &'a mut Context<'_>) -> Loading<'a> {
        self.0.next_batch(cx)
    }

    fn rewind(&mut self) {
        self.0.rewind();
    }
}

struct RowByRow<T> {
    operator: T,
    /// The batch: a row in the registers, or the end.
    ready: Option<Next>,
}

impl<T: Evaluating> Executor for RowByRow<T> {
    fn next_row(&mut self, _: &mut Context<'_>) -> Result<Next> {
        Ok(self.ready.take().unwrap_or(Next::EndOfBatch))
    }

    fn next_batch<'a>(&'a mut self, cx: &'a mut Context<'_>) -> Loading<'a> {
        Box::pin(async move {
            while self.ready.is_none() {
                match self.operator.next_row(cx).await? {
                    Next::EndOfBatch => self.operator.next_batch(cx).await?,
                    Next::EndOfTurn => cx.end_turn().await,
                    next => self.ready = Some(next),
                }
            }
            Ok(())
        })
    }

    fn rewind(&mut self) {
        self.ready = None;
        self.operator.rewind();
    }
}
