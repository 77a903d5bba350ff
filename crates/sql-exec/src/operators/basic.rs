//! The operators that pass rows on one by one.

use sql_ir::{Expr, Operator, Var};
use sql_types::{Result, Value, bail};

use super::Cursor;
use crate::context::Context;

pub(super) async fn filter(
    input: &Operator,
    condition: &Expr,
    cursor: &mut Cursor,
    cx: &mut Context<'_>,
) -> Result<bool> {
    while cx.next(input, cursor).await? {
        if cx.test(condition).await? {
            return Ok(true);
        }
    }
    Ok(false)
}

pub(super) async fn gate(
    input: &Operator,
    condition: &Expr,
    cursor: &mut Cursor,
    cx: &mut Context<'_>,
) -> Result<bool> {
    if cursor.is_new() && !cx.test(condition).await? {
        return Ok(false);
    }
    cx.next(input, cursor.state_or(Cursor::default)?).await
}

pub(super) async fn compute(
    input: &Operator,
    columns: &[(Var, Expr)],
    cursor: &mut Cursor,
    cx: &mut Context<'_>,
) -> Result<bool> {
    if !cx.next(input, cursor).await? {
        return Ok(false);
    }
    for (var, expr) in columns {
        let value = cx.eval(expr).await?;
        cx.set(*var, value);
    }
    Ok(true)
}

struct Limiting {
    input: Cursor,
    to_skip: i64,
    to_return: Option<i64>,
}

pub(super) async fn limit(
    input: &Operator,
    limit: &Option<Expr>,
    offset: &Option<Expr>,
    total: Var,
    cursor: &mut Cursor,
    cx: &mut Context<'_>,
) -> Result<bool> {
    if cursor.is_new() {
        let to_skip = count(offset, cx).await?.unwrap_or(0);
        if to_skip < 0 {
            bail!(INVALID_ROW_COUNT_IN_RESULT_OFFSET_CLAUSE, "OFFSET must not be negative");
        }
        let to_return = count(limit, cx).await?;
        if to_return.is_some_and(i64::is_negative) {
            bail!(INVALID_ROW_COUNT_IN_LIMIT_CLAUSE, "LIMIT must not be negative");
        }
        cx.set(total, to_return.map_or(Value::Null, |rows| Value::Int(rows.saturating_add(to_skip))));
        cursor.start(Limiting { input: Cursor::default(), to_skip, to_return });
    }
    let state: &mut Limiting = cursor.state()?;
    while state.to_return != Some(0) && cx.next(input, &mut state.input).await? {
        if state.to_skip == 0 {
            state.to_return = state.to_return.map(|rows| rows - 1);
            return Ok(true);
        }
        state.to_skip -= 1;
    }
    Ok(false)
}

async fn count(expr: &Option<Expr>, cx: &mut Context<'_>) -> Result<Option<i64>> {
    let Some(expr) = expr else { return Ok(None) };
    match cx.eval(expr).await? {
        Value::Null => Ok(None),
        value => value.as_int().map(Some),
    }
}
