//! Sorts rows. Rows with equal keys keep their order.

use std::collections::{BTreeMap, btree_map};

use sql_ir::{Operator, SortKey, Var};
use sql_spill::{Allowance, Sorted, Sorter};
use sql_types::{Result, key, packed};

use super::{Executor, Loading, Next, build};
use crate::context::{Context, Row, size_of_row};

/// Appends bytes that sort as the row in the registers does.
pub(super) async fn write_sort_key(keys: &[SortKey], out: &mut Vec<u8>, cx: &mut Context<'_>) -> Result<()> {
    for SortKey { value, direction } in keys {
        key::write(&cx.eval(value).await?, *direction, out);
    }
    Ok(())
}

/// The key of a row, and its number in the input.
type Position = (Vec<u8>, u64);

fn size_of_entry(key: &[u8], row: &Row) -> usize {
    64 + key.len() + size_of_row(row)
}

pub(super) struct Sort<'p> {
    input: &'p Operator,
    keys: &'p [SortKey],
    limit: Option<Var>,
    presorted: bool,
    columns: &'p [Var],
    /// The rows that have yet to be returned, once the input has been read.
    output: Option<Output>,
}

enum Output {
    Top(btree_map::IntoIter<Position, Row>, Allowance),
    All(Sorted),
}

impl<'p> Sort<'p> {
    pub fn new(
        input: &'p Operator,
        keys: &'p [SortKey],
        limit: Option<Var>,
        presorted: bool,
        columns: &'p [Var],
    ) -> Self {
        Self { input, keys, limit, presorted, columns, output: None }
    }

    async fn sort(&self, cx: &mut Context<'_>) -> Result<Output> {
        let mut input = build(cx.plan, self.input)?;
        let (mut key, mut row, mut sorter) = (Vec::new(), Vec::new(), Sorter::new(cx.workspace()));
        if let Some(limit) = cx.limit(self.limit) {
            let (mut top, mut memory) = (BTreeMap::new(), cx.workspace().allowance());
            if self.keep_top(limit, &mut *input, &mut top, &mut memory, cx).await? {
                return Ok(Output::Top(top.into_iter(), memory));
            }
            for ((key, _), values) in top {
                memory.shrink(size_of_entry(&key, &values));
                row.clear();
                packed::write_all(&values, &mut row);
                sorter.push(&key, 0, Some(&row))?;
            }
        }
        while cx.next(&mut *input).await? {
            key.clear();
            write_sort_key(self.keys, &mut key, cx).await?;
            sorter.push(&key, 0, Some(cx.pack(self.columns, &mut row)))?;
        }
        sorter.finish().map(Output::All)
    }

    /// Keeps the first `limit` rows of the input. Returns false, before the end of the input, if they need too much memory.
    async fn keep_top(
        &self,
        limit: usize,
        input: &mut dyn Executor,
        top: &mut BTreeMap<Position, Row>,
        memory: &mut Allowance,
        cx: &mut Context<'_>,
    ) -> Result<bool> {
        let ((first, others), mut key, mut number) =
            (self.keys.split_at(self.keys.len().min(1)), Vec::new(), 0);
        while cx.next(input).await? {
            key.clear();
            write_sort_key(first, &mut key, cx).await?;
            let first_bytes = key.len();
            write_sort_key(others, &mut key, cx).await?;
            if top.len() >= limit {
                let Some(last) = top.last_entry() else { break };
                if key >= last.key().0 {
                    if self.presorted && !last.key().0.starts_with(&key[..first_bytes]) {
                        break;
                    }
                    continue;
                }
                let ((key, _), row) = last.remove_entry();
                memory.shrink(size_of_entry(&key, &row));
            }
            let row = cx.save(self.columns);
            let fits = memory.try_grow(size_of_entry(&key, &row));
            top.insert((key.clone(), number), row);
            number += 1;
            if !fits {
                return Ok(false);
            }
        }
        Ok(true)
    }
}

impl Executor for Sort<'_> {
    fn next_row(&mut self, cx: &mut Context<'_>) -> Result<Next> {
        match &mut self.output {
            None => Ok(Next::EndOfBatch),
            Some(Output::All(sorted)) => cx.restore_next(self.columns, sorted),
            Some(Output::Top(rows, memory)) => {
                let Some(((key, _), row)) = rows.next() else { return Ok(Next::Done) };
                memory.shrink(size_of_entry(&key, &row));
                cx.restore(self.columns, row);
                Ok(Next::Row)
            }
        }
    }

    fn next_batch<'a>(&'a mut self, cx: &'a mut Context<'_>) -> Loading<'a> {
        Box::pin(async move {
            self.output = Some(self.sort(cx).await?);
            Ok(())
        })
    }

    fn rewind(&mut self) {
        self.output = None;
    }
}
