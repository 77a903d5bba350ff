//! Computes columns.

use sql_ir::{Expr, Var};
use sql_types::Result;

use super::evaluating::Evaluating;
use super::{Loading, Next, Node};
use crate::context::Context;

pub(super) struct Project<'p> {
    input: Node<'p>,
    columns: &'p [(Var, Expr)],
}

impl<'p> Project<'p> {
    pub fn new(input: Node<'p>, columns: &'p [(Var, Expr)]) -> Self {
        Self { input, columns }
    }
}

impl Evaluating for Project<'_> {
    async fn next_row(&mut self, cx: &mut Context<'_>) -> Result<Next> {
        if !pull!(self.input, cx) {
            return Ok(Next::Done);
        }
        for (var, expr) in self.columns {
            let value = cx.eval(expr).await?;
            cx.set(*var, value);
        }
        Ok(Next::Row)
    }

    fn next_batch<'a>(&'a mut self, cx: &'a mut Context<'_>) -> Loading<'a> {
        self.input.next_batch(cx)
    }

    fn rewind(&mut self) {
        self.input.rewind();
    }
}
