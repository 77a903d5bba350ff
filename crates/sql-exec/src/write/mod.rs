//! Changes the rows of tables.
//!
//! Rows are changed one after the other, and each has to pass `NOT NULL`, `CHECK` and the unique indexes at once. Foreign
//! keys are checked and acted on at the end of the statement, or at the commit.

mod actions;
mod builds;
mod changer;
mod checks;
mod events;
mod load;
mod references;
mod upsert;
mod views;
mod violation;

use sql_catalog::{ColumnId, Table};
use sql_ir::{Expr, Operator, Plan, RowRules, Var, Write, WriteKind};
use sql_spill::Queue;
use sql_types::{Error, Reservation, Result, Value};

use crate::context::Context;
use crate::operators::{Executor, build};
pub(crate) use actions::finish;
use changer::{Change, Changer, Row};
pub use checks::{check_deferred, set_constraints};
pub(crate) use events::Events;
pub use load::duplicate_key;
pub use references::as_referenced;
pub use views::maintain_view;

/// The keys of this many rows are read at once, unless the rows take more than `BATCH_BYTES`.
const BATCH_ROWS: usize = 256;
const BATCH_BYTES: usize = 1 << 20;

/// What a write has done.
pub(crate) struct Written {
    /// The number of rows that it changed.
    pub count: u64,
    /// The whole rows, each followed by the values of [`Write::kept`], if they were wanted.
    pub rows: Queue<Vec<Value>>,
}

/// Runs a write to its end.
pub(crate) async fn run(write: &Write<Operator>, wants_rows: bool, cx: &mut Context<'_>) -> Result<Written> {
    let mut written = Written { count: 0, rows: Queue::new(cx.workspace()) };
    let mut changer = Changer::new(write.table.clone(), cx)?;
    let on_conflict = match &write.kind {
        WriteKind::Insert { on_conflict, .. } => on_conflict.as_ref(),
        WriteKind::Update { .. } | WriteKind::Delete { .. } => None,
    };
    let mut input = build(cx.plan, &write.input)?;
    if cx.transaction.is_loading() {
        written.count = Box::pin(load::insert(write, &changer, &mut *input, cx)).await?;
        return Ok(written);
    }
    loop {
        let (mut batch, mut kept, mut memory) = (Vec::new(), Vec::new(), cx.budget.reserve());
        // An error here belongs to a later row than those of the batch, so theirs come first.
        let has_more = fill(&mut batch, &mut kept, &mut memory, write, &mut *input, cx).await;
        match on_conflict.filter(|on_conflict| on_conflict.update.is_some()) {
            Some(on_conflict) => upsert::read_ahead(&mut changer, on_conflict, &batch, cx).await?,
            None => changer.read_ahead(&batch, cx).await?,
        }
        for (change, kept) in batch.into_iter().zip(kept) {
            cx.tick().await;
            // A statement changes a row only once, however often a join or a `WITH` query finds it.
            if let Some(old) = &change.old
                && is_changed_by_statement(old.key(), cx)?
            {
                continue;
            }
            let row = match (on_conflict, change) {
                (Some(on_conflict), Change { new: Some(new), .. }) => {
                    upsert::run(&mut changer, on_conflict, new, cx).await?
                }
                (_, change) => changer.apply(change, cx).await?,
            };
            written.count += u64::from(row.is_some());
            if let Some(mut row) = row.filter(|_| wants_rows) {
                row.extend(kept);
                written.rows.push(row)?;
            }
        }
        if !has_more? {
            return Ok(written);
        }
    }
}

/// Adds the changes for the next rows of the input, and returns whether there may be more.
async fn fill(
    batch: &mut Vec<Change>,
    kept: &mut Vec<Vec<Value>>,
    memory: &mut Reservation,
    write: &Write<Operator>,
    input: &mut dyn Executor,
    cx: &mut Context<'_>,
) -> Result<bool> {
    let mut bytes = 0;
    while batch.len() < BATCH_ROWS && bytes < BATCH_BYTES {
        match cx.next_parameters()? {
            Some(true) => input.rewind(),
            Some(false) => return Ok(false),
            None => {}
        }
        if !cx.next(input).await? {
            return Ok(false);
        }
        let change = change_for_input(write, cx).await?;
        let values = values_of(&write.kept, cx);
        let size = change.size() + size_of_row(&values);
        memory.grow(size)?;
        bytes += size;
        batch.push(change);
        kept.push(values);
    }
    Ok(true)
}

async fn change_for_input(write: &Write<Operator>, cx: &mut Context<'_>) -> Result<Change> {
    let table = &*write.table;

    let (old, new) = match &write.kind {
        WriteKind::Insert { values, .. } => {
            let mut row = Vec::with_capacity(values.len() + 1);
            for value in values {
                row.push(cx.eval(value).await?);
            }
            if table.has_row_id() {
                row.push(Value::Int(cx.transaction.new_row_id().await?));
            }
            (None, Some(row))
        }
        WriteKind::Update { old, assignments } => {
            let old = values_of(old, cx);
            let new = assign(table, old.clone(), assignments, cx).await?;
            (Some(old), Some(new))
        }
        WriteKind::Delete { old } => (Some(values_of(old, cx)), None),
    };
    Ok(Change { old: old.map(|row| Row::new(table, row)), new: new.map(|row| Row::new(table, row)) })
}

async fn assign(
    table: &Table,
    mut row: Vec<Value>,
    assignments: &[(ColumnId, Expr)],
    cx: &mut Context<'_>,
) -> Result<Vec<Value>> {
    for (column, value) in assignments {
        *cell(table, &mut row, *column)? = cx.eval(value).await?;
    }
    Ok(row)
}

fn rules_of<'p>(table: &Table, plan: &'p Plan) -> Result<&'p RowRules> {
    let rules = plan.rules.iter().find(|rules| rules.table == table.id);
    rules.ok_or_else(|| Error::internal("a plan lacks the rules of a table"))
}

/// Returns the place of a column in a whole row.
fn cell<'a>(table: &Table, row: &'a mut [Value], column: ColumnId) -> Result<&'a mut Value> {
    table
        .position(column)
        .and_then(|at| row.get_mut(at))
        .ok_or_else(|| Error::internal("a row lacks a column"))
}

/// Returns the values that a whole row has in some columns.
fn project(table: &Table, row: &[Value], columns: &[ColumnId]) -> Vec<Value> {
    let value = |column: &ColumnId| table.position(*column).and_then(|at| row.get(at)).cloned();
    columns.iter().map(|column| value(column).unwrap_or_default()).collect()
}

fn values_of(vars: &[Var], cx: &Context<'_>) -> Vec<Value> {
    vars.iter().map(|var| cx.get(*var).clone()).collect()
}

fn set_all(vars: &[Var], row: &[Value], cx: &mut Context<'_>) {
    vars.iter().zip(row).for_each(|(var, value)| cx.set(*var, value.clone()));
}

fn size_of_row(row: &[Value]) -> usize {
    2 * size_of::<Vec<Value>>() + row.iter().map(Value::size).sum::<usize>()
}

fn is_changed_by_statement(row_key: &[u8], cx: &mut Context<'_>) -> Result<bool> {
    cx.transaction.has_written(row_key, Some(cx.mark))
}
