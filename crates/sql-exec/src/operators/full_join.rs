//! `FULL JOIN`.

use std::collections::BTreeMap;

use sql_ir::FullJoin;
use sql_types::{Reservation, Result, Value};

use super::evaluating::Evaluating;
use super::{Loading, Next, Node, RowBuffer, build};
use crate::context::{Context, Row, size_of_row};

pub(super) struct FullHashJoin<'p> {
    left: Node<'p>,
    join: &'p FullJoin,
    stage: Stage,
}

enum Stage {
    New,
    Probing(Table),
    /// The left side has ended, and these rows on the right have had no match.
    Unmatched(RowBuffer),
}

struct Table {
    /// The rows on the right, and whether each has had a match.
    rows: Vec<(Row, bool)>,
    positions: BTreeMap<Row, Vec<usize>>,
    /// The rows on the right that have yet to be tried with the row on the left.
    candidates: std::vec::IntoIter<usize>,
    /// Whether the row on the left has yet to be returned.
    is_owed: bool,
    memory: Reservation,
}

impl<'p> FullHashJoin<'p> {
    pub fn new(left: Node<'p>, join: &'p FullJoin) -> Self {
        Self { left, join, stage: Stage::New }
    }
}

impl Evaluating for FullHashJoin<'_> {
    async fn next_row(&mut self, cx: &mut Context<'_>) -> Result<Next> {
        let join = self.join;
        while let Stage::Probing(table) = &mut self.stage {
            while let Some(&position) = table.candidates.as_slice().first() {
                if cx.is_turn_over() {
                    return Ok(Next::EndOfTurn);
                }
                cx.count_step();
                table.candidates.next();
                let (row, is_matched) = &mut table.rows[position];
                cx.restore(&join.right_columns, row.iter().cloned());
                if cx.passes(&join.condition).await? {
                    (*is_matched, table.is_owed) = (true, false);
                    return Ok(Next::Row);
                }
            }
            if std::mem::take(&mut table.is_owed) {
                cx.clear(&join.right_columns);
                return Ok(Next::Row);
            }
            if pull!(self.left, cx) {
                let probe = cx.eval_all(&join.probes).await?;
                table.candidates = table.positions.get(&probe).cloned().unwrap_or_default().into_iter();
                table.is_owed = true;
            } else {
                self.stage = Stage::Unmatched(table.take_unmatched(cx)?);
            }
        }
        let Stage::Unmatched(rows) = &mut self.stage else { return Ok(Next::EndOfBatch) };
        let Some(row) = rows.pop() else { return Ok(Next::Done) };
        cx.clear(&join.left_columns);
        cx.restore(&join.right_columns, row);
        Ok(Next::Row)
    }

    fn next_batch<'a>(&'a mut self, cx: &'a mut Context<'_>) -> Loading<'a> {
        if !matches!(self.stage, Stage::New) {
            return self.left.next_batch(cx);
        }
        Box::pin(async move {
            self.stage = Stage::Probing(Table::read(self.join, cx).await?);
            Ok(())
        })
    }

    fn rewind(&mut self) {
        self.stage = Stage::New;
        self.left.rewind();
    }
}

impl Table {
    async fn read(join: &FullJoin, cx: &mut Context<'_>) -> Result<Self> {
        let mut table = Self {
            rows: Vec::new(),
            positions: BTreeMap::new(),
            candidates: Default::default(),
            is_owed: false,
            memory: cx.budget.reserve(),
        };
        let mut right = build(cx.plan, &join.right)?;
        while cx.next(&mut *right).await? {
            let (key, row) = (cx.eval_all(&join.keys).await?, cx.save(&join.right_columns));
            table.memory.grow(size_of_row(&key) + size_of_row(&row))?;
            if !key.iter().any(Value::is_null) {
                table.positions.entry(key).or_default().push(table.rows.len());
            }
            table.rows.push((row, false));
        }
        Ok(table)
    }

    fn take_unmatched(&mut self, cx: &Context<'_>) -> Result<RowBuffer> {
        let mut unmatched = RowBuffer::new(cx.budget);
        for (row, is_matched) in self.rows.drain(..) {
            self.memory.shrink(size_of_row(&row));
            if !is_matched {
                unmatched.push(row.into())?;
            }
        }
        Ok(unmatched)
    }
}
