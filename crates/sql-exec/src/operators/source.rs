//! The rows that do not come from a scan of a table.

use sql_functions::{Body, Rows};
use sql_ir::{Expr, Operator, SystemKey, Var, Write};
use sql_spill::Queue;
use sql_system::SystemTable;
use sql_types::{Result, Value};

use super::evaluating::Evaluating;
use super::{Executor, Loading, Next};
use crate::context::Context;
use crate::write;

pub(super) struct SystemScan<'p> {
    table: &'p SystemTable,
    columns: &'p [Var],
    key: Option<&'p SystemKey>,
    rows: Option<Queue<Vec<Value>>>,
}

impl<'p> SystemScan<'p> {
    pub fn new(table: &'p SystemTable, columns: &'p [Var], key: Option<&'p SystemKey>) -> Self {
        Self { table, columns, key, rows: None }
    }

    async fn compute(&mut self, cx: &mut Context<'_>) -> Result<()> {
        self.table.gather(cx.environment).await?;
        let rows = match self.key {
            Some(key) => {
                let values = cx.eval_all(&key.values).await?;
                self.table.rows_for(cx.environment, key.column, &values)?
            }
            None => self.table.rows(cx.environment)?,
        };
        let buffer = self.rows.insert(Queue::new(cx.workspace()));
        rows.into_iter().try_for_each(|row| buffer.push(row))
    }
}

impl Executor for SystemScan<'_> {
    fn next_row(&mut self, cx: &mut Context<'_>) -> Result<Next> {
        let Some(rows) = &mut self.rows else { return Ok(Next::EndOfBatch) };
        let Some(row) = rows.pop()? else { return Ok(Next::Done) };
        cx.restore(self.columns, row);
        Ok(Next::Row)
    }

    fn next_batch<'a>(&'a mut self, cx: &'a mut Context<'_>) -> Loading<'a> {
        Box::pin(self.compute(cx))
    }

    fn rewind(&mut self) {
        self.rows = None;
    }
}

/// Runs a write to its end, and then returns the rows that it has changed.
pub(super) struct Writing<'p> {
    write: &'p Write<Operator>,
    counts: bool,
    returns: bool,
    rows: Option<Queue<Vec<Value>>>,
}

impl<'p> Writing<'p> {
    pub fn new(write: &'p Write<Operator>, counts: bool, returns: bool) -> Self {
        Self { write, counts, returns, rows: None }
    }
}

impl Executor for Writing<'_> {
    fn next_row(&mut self, cx: &mut Context<'_>) -> Result<Next> {
        let Some(rows) = &mut self.rows else { return Ok(Next::EndOfBatch) };
        let Some(mut row) = rows.pop()? else { return Ok(Next::Done) };
        cx.restore(&self.write.kept, row.split_off(row.len() - self.write.kept.len()));
        cx.restore(&self.write.result, row);
        Ok(Next::Row)
    }

    fn next_batch<'a>(&'a mut self, cx: &'a mut Context<'_>) -> Loading<'a> {
        Box::pin(async move {
            let write::Written { count, rows } = write::run(self.write, self.returns, cx).await?;
            if self.counts {
                cx.shared.changed = count;
            }
            self.rows = Some(rows);
            Ok(())
        })
    }

    fn rewind(&mut self) {
        self.rows = None;
    }
}

pub(super) struct Values<'p> {
    rows: &'p [Vec<Expr>],
    columns: &'p [Var],
    position: usize,
}

impl<'p> Values<'p> {
    pub fn new(rows: &'p [Vec<Expr>], columns: &'p [Var]) -> Self {
        Self { rows, columns, position: 0 }
    }
}

impl Evaluating for Values<'_> {
    async fn next_row(&mut self, cx: &mut Context<'_>) -> Result<Next> {
        let Some(row) = self.rows.get(self.position) else { return Ok(Next::Done) };
        if self.position == 0 && self.rows.len() > 1 {
            cx.transaction.expect_rows(self.rows.len());
        }
        self.position += 1;
        for (var, expr) in self.columns.iter().zip(row) {
            let value = cx.eval(expr).await?;
            cx.set(*var, value);
        }
        Ok(Next::Row)
    }

    /// All rows are in the first batch.
    fn next_batch<'a>(&'a mut self, _: &'a mut Context<'_>) -> Loading<'a> {
        Box::pin(std::future::ready(Ok(())))
    }

    fn rewind(&mut self) {
        self.position = 0;
    }
}

pub(super) struct Functions<'p> {
    calls: &'p [(Expr, Vec<Var>)],
    ordinality: Option<Var>,
    /// The remaining results of each call, once the functions have been called.
    results: Option<Vec<std::iter::Fuse<Rows>>>,
    ordinal: i64,
}

impl<'p> Functions<'p> {
    pub fn new(calls: &'p [(Expr, Vec<Var>)], ordinality: Option<Var>) -> Self {
        Self { calls, ordinality, results: None, ordinal: 0 }
    }
}

impl Executor for Functions<'_> {
    fn next_row(&mut self, cx: &mut Context<'_>) -> Result<Next> {
        let Some(results) = &mut self.results else { return Ok(Next::EndOfBatch) };
        let mut has_row = false;
        for ((call, vars), results) in self.calls.iter().zip(results) {
            let value = results.next().transpose()?;
            has_row |= value.is_some();
            let is_split =
                vars.len() > 1 || matches!(call, Expr::Call(call) if call.function.columns.len() == 1);
            match value {
                Some(Value::Record(fields)) if is_split => {
                    cx.restore(vars, fields.iter().map(|field| field.value.clone()))
                }
                Some(value) if vars.len() == 1 => cx.set(vars[0], value),
                _ => cx.clear(vars),
            }
        }
        self.ordinal += 1;
        cx.restore(self.ordinality.as_slice(), [Value::Int(self.ordinal)]);
        Ok(if has_row { Next::Row } else { Next::Done })
    }

    fn next_batch<'a>(&'a mut self, cx: &'a mut Context<'_>) -> Loading<'a> {
        Box::pin(async move {
            let mut results = Vec::new();
            for (call, _) in self.calls {
                results.push(results_of(call, cx).await?.fuse());
            }
            self.results = Some(results);
            Ok(())
        })
    }

    fn rewind(&mut self) {
        (self.results, self.ordinal) = (None, 0);
    }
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
