//! `LIMIT` and `OFFSET`.

use sql_ir::{Expr, Var};
use sql_types::{Result, Value, bail};

use super::evaluating::Evaluating;
use super::{Loading, Next, Node};
use crate::context::Context;

pub(super) struct Limit<'p> {
    input: Node<'p>,
    limit: Option<&'p Expr>,
    offset: Option<&'p Expr>,
    total: Var,
    remaining: Option<Remaining>,
}

struct Remaining {
    to_skip: i64,
    to_return: Option<i64>,
}

impl<'p> Limit<'p> {
    pub fn new(input: Node<'p>, limit: Option<&'p Expr>, offset: Option<&'p Expr>, total: Var) -> Self {
        Self { input, limit, offset, total, remaining: None }
    }

    async fn start(&self, cx: &mut Context<'_>) -> Result<Remaining> {
        let to_skip = count(self.offset, cx).await?.unwrap_or(0);
        if to_skip < 0 {
            bail!(INVALID_ROW_COUNT_IN_RESULT_OFFSET_CLAUSE, "OFFSET must not be negative");
        }
        let to_return = count(self.limit, cx).await?;
        if to_return.is_some_and(i64::is_negative) {
            bail!(INVALID_ROW_COUNT_IN_LIMIT_CLAUSE, "LIMIT must not be negative");
        }
        cx.set(self.total, to_return.map_or(Value::Null, |rows| Value::Int(rows.saturating_add(to_skip))));
        Ok(Remaining { to_skip, to_return })
    }
}

impl Evaluating for Limit<'_> {
    async fn next_row(&mut self, cx: &mut Context<'_>) -> Result<Next> {
        let remaining = match &mut self.remaining {
            Some(remaining) => remaining,
            None => self.remaining.insert(self.start(cx).await?),
        };
        while remaining.to_return != Some(0) && pull!(self.input, cx) {
            if remaining.to_skip > 0 {
                remaining.to_skip -= 1;
                continue;
            }
            remaining.to_return = remaining.to_return.map(|rows| rows - 1);
            if remaining.to_return == Some(0) {
                // A cursor may stay on its last row for long.
                self.input.rewind();
            }
            return Ok(Next::Row);
        }
        Ok(Next::Done)
    }

    fn next_batch<'a>(&'a mut self, cx: &'a mut Context<'_>) -> Loading<'a> {
        self.input.next_batch(cx)
    }

    fn rewind(&mut self) {
        self.remaining = None;
        self.input.rewind();
    }
}

async fn count(expr: Option<&Expr>, cx: &mut Context<'_>) -> Result<Option<i64>> {
    let Some(expr) = expr else { return Ok(None) };
    match cx.eval(expr).await? {
        Value::Null => Ok(None),
        value => value.as_int().map(Some),
    }
}
