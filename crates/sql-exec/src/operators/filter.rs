//! Drops rows by a condition.

use sql_ir::Expr;
use sql_types::Result;

use super::evaluating::Evaluating;
use super::{Executor, Loading, Next, Node};
use crate::context::Context;

pub(super) struct Filter<'p> {
    input: Node<'p>,
    condition: &'p Expr,
}

impl<'p> Filter<'p> {
    pub fn new(input: Node<'p>, condition: &'p Expr) -> Self {
        Self { input, condition }
    }
}

impl Evaluating for Filter<'_> {
    async fn next_row(&mut self, cx: &mut Context<'_>) -> Result<Next> {
        while pull!(self.input, cx) {
            if cx.test(self.condition).await? {
                return Ok(Next::Row);
            }
        }
        Ok(Next::Done)
    }

    fn next_batch<'a>(&'a mut self, cx: &'a mut Context<'_>) -> Loading<'a> {
        self.input.next_batch(cx)
    }

    fn rewind(&mut self) {
        self.input.rewind();
    }
}

pub(super) struct OneTimeFilter<'p> {
    input: Node<'p>,
    condition: &'p Expr,
    /// `None` until the condition has been tested.
    passes: Option<bool>,
}

impl<'p> OneTimeFilter<'p> {
    pub fn new(input: Node<'p>, condition: &'p Expr) -> Self {
        Self { input, condition, passes: None }
    }
}

impl Executor for OneTimeFilter<'_> {
    fn next_row(&mut self, cx: &mut Context<'_>) -> Result<Next> {
        match self.passes {
            None => Ok(Next::EndOfBatch),
            Some(false) => Ok(Next::Done),
            Some(true) => cx.next_row(&mut *self.input),
        }
    }

    fn next_batch<'a>(&'a mut self, cx: &'a mut Context<'_>) -> Loading<'a> {
        if self.passes.is_some() {
            return self.input.next_batch(cx);
        }
        Box::pin(async move {
            self.passes = Some(cx.test(self.condition).await?);
            Ok(())
        })
    }

    fn rewind(&mut self) {
        self.passes = None;
        self.input.rewind();
    }
}
