//! `FOR UPDATE`.

use sql_ir::Var;
use sql_types::{Result, Value};

use super::batch_size::BatchSize;
use super::{Executor, Loading, Next, Node, RowBuffer};
use crate::context::Context;

pub(super) struct Claim<'p> {
    input: Node<'p>,
    keys: &'p [Var],
    columns: &'p [Var],
    claimed: Option<RowBuffer>,
    has_input_ended: bool,
}

impl<'p> Claim<'p> {
    pub fn new(input: Node<'p>, keys: &'p [Var], columns: &'p [Var]) -> Self {
        Self { input, keys, columns, claimed: None, has_input_ended: false }
    }

    async fn claim_batch(&mut self, cx: &mut Context<'_>) -> Result<()> {
        let (mut rows, mut wanted) = (RowBuffer::new(cx.budget), Vec::new());
        while rows.len() < BatchSize::FIRST_ROWS && rows.bytes() < BatchSize::MAX_BYTES {
            if !cx.next(&mut *self.input).await? {
                self.has_input_ended = true;
                break;
            }
            for key in self.keys {
                if let Value::Bytea(key) = cx.get(*key) {
                    wanted.push(key.clone());
                }
            }
            rows.push(cx.save(self.columns).into())?;
        }
        wanted.sort();
        wanted.dedup();
        if !wanted.is_empty() {
            cx.transaction.claim(wanted).await?;
        }
        self.claimed = Some(rows);
        Ok(())
    }
}

impl Executor for Claim<'_> {
    fn next_row(&mut self, cx: &mut Context<'_>) -> Result<Next> {
        let Some(row) = self.claimed.as_mut().and_then(RowBuffer::pop) else {
            return Ok(if self.has_input_ended { Next::Done } else { Next::EndOfBatch });
        };
        cx.restore(self.columns, row);
        Ok(Next::Row)
    }

    fn next_batch<'a>(&'a mut self, cx: &'a mut Context<'_>) -> Loading<'a> {
        Box::pin(self.claim_batch(cx))
    }

    fn rewind(&mut self) {
        (self.claimed, self.has_input_ended) = (None, false);
        self.input.rewind();
    }
}
