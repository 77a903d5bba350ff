//! `WITH RECURSIVE`, breadth first.

use std::collections::{BTreeSet, VecDeque};

use sql_ir::{Operator, Var};
use sql_types::{Reservation, Result};

use super::Cursor;
use crate::context::{Context, Row, size_of_row};

struct Recursing {
    input: Cursor,
    /// Whether the first input has ended.
    is_stepping: bool,
    /// The rows for which the second input is yet to run.
    queue: VecDeque<Row>,
    seen: BTreeSet<Row>,
    memory: Reservation,
}

pub(super) async fn recursion(
    all: bool,
    [first, step]: &[Operator; 2],
    columns: &[Var],
    previous: &[Var],
    cursor: &mut Cursor,
    cx: &mut Context<'_>,
) -> Result<bool> {
    let state = cursor.state_or(|| Recursing {
        input: Cursor::default(),
        is_stepping: false,
        queue: VecDeque::new(),
        seen: BTreeSet::new(),
        memory: cx.budget.reserve(),
    })?;
    loop {
        while cx.next(if state.is_stepping { step } else { first }, &mut state.input).await? {
            let row = cx.save(columns);
            if all || state.seen.insert(row.clone()) {
                state.memory.grow(size_of_row(&row) * if all { 1 } else { 2 })?;
                state.queue.push_back(row);
                return Ok(true);
            }
        }
        let Some(row) = state.queue.pop_front() else { return Ok(false) };
        state.memory.shrink(size_of_row(&row));
        cx.restore(previous, row);
        (state.input, state.is_stepping) = (Cursor::default(), true);
    }
}
