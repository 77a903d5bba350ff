//! `FOR UPDATE`.

use sql_ir::Var;
use sql_spill::Queue;
use sql_types::{Result, Value};

use super::batch_size::BatchSize;
use super::{Executor, Loading, Next, Node};
use crate::context::{Context, size_of_row};

pub(super) struct Claim<'p> {
    input: Node<'p>,
    keys: &'p [Var],
    columns: &'p [Var],
    claimed: Option<Queue<Vec<Value>>>,
    has_input_ended: bool,
}

impl<'p> Claim<'p> {
    pub fn new(input: Node<'p>, keys: &'p [Var], columns: &'p [Var]) -> Self {
        Self { input, keys, columns, claimed: None, has_input_ended: false }
    }

    async fn claim_batch(&mut self, cx: &mut Context<'_>) -> Result<()> {
        let (mut rows, mut wanted, mut bytes) = (Queue::new(cx.workspace()), Vec::new(), 0);
        while rows.len() < BatchSize::FIRST_ROWS as u64 && bytes < BatchSize::MAX_BYTES {
            if !cx.next(&mut *self.input).await? {
                self.has_input_ended = true;
                break;
            }
            for key in self.keys {
                if let Value::Bytea(key) = cx.get(*key) {
                    wanted.push(key.clone());
                }
            }
            let row = cx.save(self.columns);
            bytes += size_of_row(&row);
            rows.push(row.into())?;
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
        let Some(row) = self.claimed.as_mut().map_or(Ok(None), Queue::pop)? else {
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
