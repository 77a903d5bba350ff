//! `FOR UPDATE`.

use std::collections::VecDeque;

use sql_ir::{Operator, Var};
use sql_types::{Reservation, Result, Value};

use super::{Batch, Cursor};
use crate::context::{Context, Row, size_of_row};

struct Claiming {
    /// `None` once the input has ended.
    input: Option<Cursor>,
    claimed: VecDeque<Row>,
    memory: Reservation,
}

pub(super) async fn claim(
    input: &Operator,
    keys: &[Var],
    columns: &[Var],
    cursor: &mut Cursor,
    cx: &mut Context<'_>,
) -> Result<bool> {
    let state = cursor.state_or(|| Claiming {
        input: Some(Cursor::default()),
        claimed: VecDeque::new(),
        memory: cx.budget.reserve(),
    })?;
    if state.claimed.is_empty() {
        state.memory.clear();
        let (mut wanted, mut bytes) = (Vec::new(), 0);
        while state.claimed.len() < Batch::FIRST_ROWS
            && bytes < Batch::MAX_BYTES
            && let Some(rows) = &mut state.input
        {
            if !cx.next(input, rows).await? {
                state.input = None;
                break;
            }
            for key in keys {
                if let Value::Bytea(key) = cx.get(*key) {
                    wanted.push(key.clone());
                }
            }
            let row = cx.save(columns);
            let size = size_of_row(&row);
            state.memory.grow(size)?;
            bytes += size;
            state.claimed.push_back(row);
        }
        wanted.sort();
        wanted.dedup();
        if !wanted.is_empty() {
            cx.transaction.claim(wanted).await?;
        }
    }
    Ok(state.claimed.pop_front().map(|row| cx.restore(columns, row)).is_some())
}
