//! Sorts and ranks.

use std::cmp::Reverse;
use std::collections::{BTreeMap, btree_map};

use sql_ir::{Expr, Operator, Ranking, SortKey, Var};
use sql_types::{Reservation, Result, Value};

use super::Cursor;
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
pub(super) type Sorted = BTreeMap<(Vec<Ordered>, u64), Row>;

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

struct Returning {
    rows: btree_map::IntoValues<(Vec<Ordered>, u64), Row>,
    _memory: Reservation,
}

pub(super) async fn sort(
    input: &Operator,
    keys: &[SortKey],
    limit: Option<Var>,
    presorted: bool,
    columns: &[Var],
    cursor: &mut Cursor,
    cx: &mut Context<'_>,
) -> Result<bool> {
    if cursor.is_new() {
        let limit = cx.limit(limit).unwrap_or(usize::MAX);
        let (mut sorted, mut memory) = (Sorted::new(), cx.budget.reserve());
        let (mut rows, mut number) = (Cursor::default(), 0);
        while cx.next(input, &mut rows).await? {
            let key = sort_key(keys, cx).await?;
            if sorted.len() >= limit {
                if presorted
                    && sorted.last_key_value().is_none_or(|((last, _), _)| key.first() > last.first())
                {
                    break;
                }
                let Some(last) = sorted.last_entry().filter(|last| key < last.key().0) else { continue };
                let ((key, _), row) = last.remove_entry();
                memory.shrink(size_of_entry(&key, &row));
            }
            let row = cx.save(columns);
            memory.grow(size_of_entry(&key, &row))?;
            sorted.insert((key, number), row);
            number += 1;
        }
        cursor.start(Returning { rows: sorted.into_values(), _memory: memory });
    }
    Ok(cursor.state::<Returning>()?.rows.next().map(|row| cx.restore(columns, row)).is_some())
}

#[derive(Default)]
struct Ranked {
    input: Cursor,
    /// The keys of the last row, if there was one.
    partition: Option<Row>,
    order: Option<Row>,
    row_number: i64,
    rank: i64,
    dense_rank: i64,
}

pub(super) async fn window(
    input: &Operator,
    ranking: Ranking,
    partition: &[Expr],
    order: &[Expr],
    result: Var,
    cursor: &mut Cursor,
    cx: &mut Context<'_>,
) -> Result<bool> {
    let state = cursor.state_or(Ranked::default)?;
    if !cx.next(input, &mut state.input).await? {
        return Ok(false);
    }
    let partition = Some(cx.eval_all(partition).await?);
    if state.partition != partition {
        *state = Ranked { input: std::mem::take(&mut state.input), partition, ..Ranked::default() };
    }
    state.row_number += 1;
    let order = Some(cx.eval_all(order).await?);
    if state.order != order {
        (state.order, state.rank, state.dense_rank) = (order, state.row_number, state.dense_rank + 1);
    }
    let rank = match ranking {
        Ranking::RowNumber => state.row_number,
        Ranking::Rank => state.rank,
        Ranking::DenseRank => state.dense_rank,
    };
    cx.set(result, Value::Int(rank));
    Ok(true)
}
