//! Ranks rows.

use sql_ir::{Expr, Ranking, Var};
use sql_types::{Result, Value};

use super::evaluating::Evaluating;
use super::{Loading, Next, Node};
use crate::context::{Context, Row};

pub(super) struct Window<'p> {
    input: Node<'p>,
    ranking: Ranking,
    partition: &'p [Expr],
    order: &'p [Expr],
    result: Var,
    last: Ranked,
}

/// The keys and the ranks of the last row, if there was one.
#[derive(Default)]
struct Ranked {
    partition: Option<Row>,
    order: Option<Row>,
    row_number: i64,
    rank: i64,
    dense_rank: i64,
}

impl<'p> Window<'p> {
    pub fn new(
        input: Node<'p>,
        ranking: Ranking,
        partition: &'p [Expr],
        order: &'p [Expr],
        result: Var,
    ) -> Self {
        Self { input, ranking, partition, order, result, last: Ranked::default() }
    }
}

impl Evaluating for Window<'_> {
    async fn next_row(&mut self, cx: &mut Context<'_>) -> Result<Next> {
        if !pull!(self.input, cx) {
            return Ok(Next::Done);
        }
        let last = &mut self.last;
        let partition = Some(cx.eval_all(self.partition).await?);
        if last.partition != partition {
            *last = Ranked { partition, ..Ranked::default() };
        }
        last.row_number += 1;
        let order = Some(cx.eval_all(self.order).await?);
        if last.order != order {
            (last.order, last.rank, last.dense_rank) = (order, last.row_number, last.dense_rank + 1);
        }
        let rank = match self.ranking {
            Ranking::RowNumber => last.row_number,
            Ranking::Rank => last.rank,
            Ranking::DenseRank => last.dense_rank,
        };
        cx.set(self.result, Value::Int(rank));
        Ok(Next::Row)
    }

    fn next_batch<'a>(&'a mut self, cx: &'a mut Context<'_>) -> Loading<'a> {
        self.input.next_batch(cx)
    }

    fn rewind(&mut self) {
        self.last = Ranked::default();
        self.input.rewind();
    }
}
