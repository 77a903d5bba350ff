//! The rows that do not come from a scan.

use sql_functions::{Body, Rows};
use sql_ir::{CteId, Expr, Operator, Var, Write};
use sql_system::SystemTable;
use sql_types::{Error, Reservation, Result, Value};

use super::Cursor;
use crate::context::{Context, size_of_row};
use crate::write;

/// Rows that have all been computed.
struct Computed {
    rows: std::vec::IntoIter<Vec<Value>>,
    _memory: Reservation,
}

fn next_computed(columns: &[Var], cursor: &mut Cursor, cx: &mut Context<'_>) -> Result<bool> {
    Ok(cursor.state::<Computed>()?.rows.next().map(|row| cx.restore(columns, row)).is_some())
}

pub(super) async fn system(
    table: &SystemTable,
    columns: &[Var],
    id: &Option<Expr>,
    cursor: &mut Cursor,
    cx: &mut Context<'_>,
) -> Result<bool> {
    if cursor.is_new() {
        let rows = match id {
            Some(id) => match cx.eval(id).await?.as_int().map(u32::try_from) {
                Ok(Ok(id)) => table.rows_for(cx.environment, id)?,
                _ => return Ok(false),
            },
            None => table.rows(cx.environment)?,
        };
        let mut memory = cx.budget.reserve();
        memory.grow(rows.iter().map(|row| size_of_row(row)).sum())?;
        cursor.start(Computed { rows: rows.into_iter(), _memory: memory });
    }
    next_computed(columns, cursor, cx)
}

pub(super) async fn written(
    write: &Write<Operator>,
    counts: bool,
    returns: bool,
    cursor: &mut Cursor,
    cx: &mut Context<'_>,
) -> Result<bool> {
    if cursor.is_new() {
        let write::Written { count, rows, memory } = Box::pin(write::run(write, returns, cx)).await?;
        if counts {
            cx.shared.changed = count;
        }
        cursor.start(Computed { rows: rows.into_iter(), _memory: memory });
    }
    let Some(mut row) = cursor.state::<Computed>()?.rows.next() else { return Ok(false) };
    cx.restore(&write.kept, row.split_off(row.len() - write.kept.len()));
    cx.restore(&write.result, row);
    Ok(true)
}

pub(super) async fn cte(id: CteId, cursor: &mut Cursor, cx: &mut Context<'_>) -> Result<bool> {
    let cte = cx.plan.ctes.get(id.0).and_then(Option::as_ref);
    let cte = cte.ok_or_else(|| Error::internal("a WITH query has no plan"))?;
    cx.next(&cte.root, cursor).await
}

pub(super) async fn values(
    rows: &[Vec<Expr>],
    columns: &[Var],
    cursor: &mut Cursor,
    cx: &mut Context<'_>,
) -> Result<bool> {
    let position = cursor.state_or(|| 0_usize)?;
    let Some(row) = rows.get(*position) else { return Ok(false) };
    if *position == 0 && rows.len() > 1 {
        cx.transaction.expect_rows(rows.len());
    }
    *position += 1;
    for (var, expr) in columns.iter().zip(row) {
        let value = cx.eval(expr).await?;
        cx.set(*var, value);
    }
    Ok(true)
}

struct Calling {
    results: Vec<std::iter::Fuse<Rows>>,
    ordinal: i64,
}

pub(super) async fn functions(
    calls: &[(Expr, Vec<Var>)],
    ordinality: Option<Var>,
    cursor: &mut Cursor,
    cx: &mut Context<'_>,
) -> Result<bool> {
    if cursor.is_new() {
        let mut results = Vec::new();
        for (call, _) in calls {
            results.push(results_of(call, cx).await?.fuse());
        }
        cursor.start(Calling { results, ordinal: 0 });
    }
    let state: &mut Calling = cursor.state()?;
    let mut has_row = false;
    for ((call, vars), results) in calls.iter().zip(&mut state.results) {
        let value = results.next().transpose()?;
        has_row |= value.is_some();
        let is_split = vars.len() > 1 || matches!(call, Expr::Call(call) if call.function.columns.len() == 1);
        match value {
            Some(Value::Record(fields)) if is_split => {
                cx.restore(vars, fields.iter().map(|field| field.value.clone()))
            }
            Some(value) if vars.len() == 1 => cx.set(vars[0], value),
            _ => cx.clear(vars),
        }
    }
    state.ordinal += 1;
    cx.restore(ordinality.as_slice(), [Value::Int(state.ordinal)]);
    Ok(has_row)
}

async fn results_of(expr: &Expr, cx: &mut Context<'_>) -> Result<Rows> {
    if let Expr::Call(call) = expr
        && let Body::Set(body) = call.function.body
    {
        let arguments = cx.eval_all(&call.arguments).await?;
        if call.function.strict && arguments.iter().any(Value::is_null) {
            return Ok(Box::new(std::iter::empty()));
        }
        return cx.environment.run(&arguments, || body(call.context(cx.environment), &arguments));
    }
    let value = cx.eval(expr).await?;
    Ok(Box::new(std::iter::once(Ok(value))))
}
