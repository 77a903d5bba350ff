//! Sorts rows.

use std::cmp::Reverse;
use std::collections::{BTreeMap, btree_map};

use sql_ir::{Operator, SortKey, Var};
use sql_types::{Reservation, Result, Value};

use super::{Executor, Loading, Next, build};
use crate::context::{Context, Row, size_of_row};

/// A value that compares as its sort key says.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Ordered {
    NullFirst,
    Ascending(Value),
    Descending(Reverse<Value>),
    NullLast,
}

/// Rows in the order of their keys, and then of a number. A tree sorts as the rows come, with no long pause at the end.
pub(super) type Sorted = BTreeMap<Position, Row>;
type Position = (Vec<Ordered>, u64);

pub(super) async fn sort_key(keys: &[SortKey], cx: &mut Context<'_>) -> Result<Vec<Ordered>> {
    let mut parts = Vec::with_capacity(keys.len());
    for SortKey { value, direction } in keys {
        parts.push(match cx.eval(value).await? {
            Value::Null if direction.nulls_first => Ordered::NullFirst,
            Value::Null => Ordered::NullLast,
            value if direction.descending => Ordered::Descending(Reverse(value)),
            value => Ordered::Ascending(value),
        });
    }
    Ok(parts)
}

/// Returns roughly the bytes of an entry of [`Sorted`].
pub(super) fn size_of_entry(key: &[Ordered], row: &[Value]) -> usize {
    let size = |part: &Ordered| match part {
        Ordered::Ascending(value) | Ordered::Descending(Reverse(value)) => value.size(),
        Ordered::NullFirst | Ordered::NullLast => size_of::<Ordered>(),
    };
    64 + key.iter().map(size).sum::<usize>() + size_of_row(row)
}

pub(super) struct Sort<'p> {
    input: &'p Operator,
    keys: &'p [SortKey],
    limit: Option<Var>,
    presorted: bool,
    columns: &'p [Var],
    /// The rows that have yet to be returned, once the input has been read.
    sorted: Option<(btree_map::IntoIter<Position, Row>, Reservation)>,
}

impl<'p> Sort<'p> {
    pub fn new(
        input: &'p Operator,
        keys: &'p [SortKey],
        limit: Option<Var>,
        presorted: bool,
        columns: &'p [Var],
    ) -> Self {
        Self { input, keys, limit, presorted, columns, sorted: None }
    }

    async fn sort(&mut self, cx: &mut Context<'_>) -> Result<()> {
        let limit = cx.limit(self.limit).unwrap_or(usize::MAX);
        let (mut sorted, mut memory) = (Sorted::new(), cx.budget.reserve());
        let (mut input, mut number) = (build(cx.plan, self.input)?, 0);
        while cx.next(&mut *input).await? {
            let key = sort_key(self.keys, cx).await?;
            if sorted.len() >= limit {
                if self.presorted
                    && sorted.last_key_value().is_none_or(|((last, _), _)| key.first() > last.first())
                {
                    break;
                }
                let Some(last) = sorted.last_entry().filter(|last| key < last.key().0) else { continue };
                let ((key, _), row) = last.remove_entry();
                memory.shrink(size_of_entry(&key, &row));
            }
            let row = cx.save(self.columns);
            memory.grow(size_of_entry(&key, &row))?;
            sorted.insert((key, number), row);
            number += 1;
        }
        self.sorted = Some((sorted.into_iter(), memory));
        Ok(())
    }
}

impl Executor for Sort<'_> {
    fn next_row(&mut self, cx: &mut Context<'_>) -> Result<Next> {
        let Some((rows, memory)) = &mut self.sorted else { return Ok(Next::EndOfBatch) };
        let Some(((key, _), row)) = rows.next() else { return Ok(Next::Done) };
        memory.shrink(size_of_entry(&key, &row));
        cx.restore(self.columns, row);
        Ok(Next::Row)
    }

    fn next_batch<'a>(&'a mut self, cx: &'a mut Context<'_>) -> Loading<'a> {
        Box::pin(self.sort(cx))
    }

    fn rewind(&mut self) {
        self.sorted = None;
    }
}
