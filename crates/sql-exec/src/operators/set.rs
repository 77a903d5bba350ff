//! `DISTINCT`, and the set operations.

use std::collections::{BTreeMap, BTreeSet};

use sql_ir::{Expr, Operator, Var};
use sql_types::{Reservation, Result};

use super::Cursor;
use crate::context::{Context, Row, size_of_row};

struct Deduplicating {
    input: Cursor,
    seen: BTreeSet<Row>,
    memory: Reservation,
}

pub(super) async fn distinct(
    input: &Operator,
    keys: &[Expr],
    cursor: &mut Cursor,
    cx: &mut Context<'_>,
) -> Result<bool> {
    let state = cursor.state_or(|| Deduplicating {
        input: Cursor::default(),
        seen: BTreeSet::new(),
        memory: cx.budget.reserve(),
    })?;
    while cx.next(input, &mut state.input).await? {
        let key = cx.eval_all(keys).await?;
        let size = size_of_row(&key);
        if state.seen.insert(key) {
            state.memory.grow(size)?;
            return Ok(true);
        }
    }
    Ok(false)
}

pub(super) async fn append(inputs: &[Operator], cursor: &mut Cursor, cx: &mut Context<'_>) -> Result<bool> {
    let (position, cursor) = cursor.state_or(|| (0_usize, Cursor::default()))?;
    while let Some(input) = inputs.get(*position) {
        if cx.next(input, cursor).await? {
            return Ok(true);
        }
        (*position, *cursor) = (*position + 1, Cursor::default());
    }
    Ok(false)
}

struct Matching {
    left: Cursor,
    /// How often each row on the right can still be matched.
    counts: BTreeMap<Row, u64>,
    memory: Reservation,
}

impl Matching {
    fn add(&mut self, row: Row) -> Result<()> {
        let size = size_of_row(&row);
        let count = self.counts.entry(row).or_default();
        *count += 1;
        if *count == 1 { self.memory.grow(size) } else { Ok(()) }
    }
}

pub(super) async fn matches(
    intersect: bool,
    all: bool,
    [left, right]: &[Operator; 2],
    columns: &[Var],
    cursor: &mut Cursor,
    cx: &mut Context<'_>,
) -> Result<bool> {
    if cursor.is_new() {
        let mut state =
            Matching { left: Cursor::default(), counts: BTreeMap::new(), memory: cx.budget.reserve() };
        let mut rows = Cursor::default();
        while cx.next(right, &mut rows).await? {
            state.add(cx.save(columns))?;
        }
        cursor.start(state);
    }
    let state: &mut Matching = cursor.state()?;
    while cx.next(left, &mut state.left).await? {
        let row = cx.save(columns);
        let count = state.counts.get_mut(&row).filter(|count| **count > 0);
        let is_returned = count.is_some() == intersect;
        match count {
            Some(count) if all => *count -= 1,
            // Without `ALL`, these two keep a row from being returned again.
            Some(count) if intersect => *count = 0,
            None if !all && !intersect => state.add(row)?,
            _ => {}
        }
        if is_returned {
            return Ok(true);
        }
    }
    Ok(false)
}
