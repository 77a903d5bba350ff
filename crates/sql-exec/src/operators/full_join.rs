//! `FULL JOIN`.

use sql_ir::FullJoin;
use sql_spill::Queue;
use sql_types::{Reservation, Result, Value};

use super::evaluating::Evaluating;
use super::hash_table::{Bucket, Builder, HashTable};
use super::probe::Prober;
use super::{Loading, Next, Node, build};
use crate::context::Context;

pub(super) struct FullHashJoin<'p> {
    left: Prober<'p>,
    join: &'p FullJoin,
    right: Option<Right>,
}

struct Right {
    /// Each row ends with its number. It is `None` once the left side has ended.
    table: Option<HashTable>,
    /// The rows once more, for finding those without a match.
    rows: Queue<Vec<Value>>,
    /// A bit for each row, which says whether it has had a match.
    matched: Vec<u64>,
    _memory: Reservation,
    /// The rows that have yet to be tried with the row on the left.
    candidates: Bucket,
    /// Whether the row on the left has yet to be returned.
    is_owed: bool,
}

impl<'p> FullHashJoin<'p> {
    pub fn new(left: Node<'p>, join: &'p FullJoin) -> Self {
        Self { left: Prober::new(left, &join.left_columns, &join.probes), join, right: None }
    }
}

/// Returns the position of a row's word in [`Right::matched`], and its bit.
fn place(number: &Value) -> Result<(usize, u64)> {
    number.as_int().map(|number| (number as usize / 64, 1 << (number % 64)))
}

impl Evaluating for FullHashJoin<'_> {
    async fn next_row(&mut self, cx: &mut Context<'_>) -> Result<Next> {
        let (join, Some(right)) = (self.join, &mut self.right) else { return Ok(Next::EndOfBatch) };
        let mut number = Value::Null;
        while !cx.is_turn_over() {
            cx.count_step();
            let Some(table) = &right.table else {
                let Some(row) = right.rows.pop()? else { return Ok(Next::Done) };
                let (word, bit) = place(row.last().unwrap_or(&Value::Null))?;
                if right.matched[word] & bit == 0 {
                    cx.clear(&join.left_columns);
                    cx.restore(&join.right_columns, row);
                    return Ok(Next::Row);
                }
                continue;
            };
            if right.candidates.next(&join.right_columns, Some(&mut number), cx)? {
                if cx.passes(&join.condition).await? {
                    let (word, bit) = place(&number)?;
                    right.matched[word] |= bit;
                    right.is_owed = false;
                    return Ok(Next::Row);
                }
            } else if std::mem::take(&mut right.is_owed) {
                cx.clear(&join.right_columns);
                return Ok(Next::Row);
            } else {
                match self.left.next_row(table.run().is_some(), cx)? {
                    Next::Row => {
                        right.is_owed = true;
                        right.candidates = match self.left.bucket.take() {
                            Some(bucket) => bucket,
                            None => table.find(&cx.eval_all(&join.probes).await?, cx)?,
                        };
                    }
                    Next::Done => (right.table, right.candidates) = (None, Bucket::Empty),
                    pause => return Ok(pause),
                }
            }
        }
        Ok(Next::EndOfTurn)
    }

    fn next_batch<'a>(&'a mut self, cx: &'a mut Context<'_>) -> Loading<'a> {
        Box::pin(async move {
            match &self.right {
                Some(right) => {
                    self.left.next_batch(right.table.as_ref().and_then(HashTable::run).cloned(), cx).await
                }
                None => Right::read(self.join, cx).await.map(|right| self.right = Some(right)),
            }
        })
    }

    fn rewind(&mut self) {
        self.right = None;
        self.left.rewind();
    }
}

impl Right {
    async fn read(join: &FullJoin, cx: &mut Context<'_>) -> Result<Self> {
        let (mut table, mut rows) = (Builder::new(cx.workspace()), Queue::new(cx.workspace()));
        let mut input = build(cx.plan, &join.right)?;
        while cx.next(&mut *input).await? {
            let (key, mut row) = (cx.eval_all(&join.keys).await?, Vec::from(cx.save(&join.right_columns)));
            row.push(Value::Int(rows.len().cast_signed()));
            table.add(key, row[..].into())?;
            rows.push(row)?;
        }
        let (words, mut memory) = ((rows.len() as usize).div_ceil(64), cx.budget.reserve());
        memory.grow(words * size_of::<u64>())?;
        let (table, matched) = (Some(table.finish()?), vec![0; words]);
        Ok(Self { table, rows, matched, _memory: memory, candidates: Bucket::Empty, is_owed: false })
    }
}
