//! Evaluates expressions. Only the parts that lead to a subquery, a sequence or `pg_sleep` are evaluated here, because
//! they may wait. The rest goes to [`sql_ir::Evaluator`], which is faster.

use std::time::Duration;

use futures_util::future::BoxFuture;
use sql_functions::Body;
use sql_ir::{Expr, Junction, Plan};
use sql_types::{Result, Value};

use crate::context::{Context, Frame, Row};
use crate::{Runtime, advisory};

/// Evaluates an expression without subqueries and parameters, in which `Var(n)` is the value at position `n` of `row`.
pub async fn evaluate(expr: &Expr, row: &[Value], runtime: &mut Runtime<'_>) -> Result<Value> {
    let plan = Plan::empty();
    let mut frame = Frame::new(&plan, Vec::new(), sql_txn::Mark::LATEST);
    frame.registers = row.to_vec();
    frame.registers.resize(row.len().max(registers_of(expr)), Value::Null);
    let mut cx = frame.context(&plan, runtime);
    cx.eval(expr).await
}

/// Returns how many registers the variables that an expression defines need.
fn registers_of(expr: &Expr) -> usize {
    let own = match expr {
        Expr::Let(var, _) | Expr::Quantified { element: var, .. } => var.0 as usize + 1,
        _ => 0,
    };
    expr.children().into_iter().map(registers_of).fold(own, usize::max)
}

impl Context<'_> {
    /// Evaluates an expression.
    pub async fn eval(&mut self, expr: &Expr) -> Result<Value> {
        if self.may_wait && expr.waits() {
            self.eval_waiting(expr).await
        } else {
            self.evaluator().eval(expr)
        }
    }

    /// Returns whether a condition is true, and so neither false nor NULL.
    pub async fn test(&mut self, condition: &Expr) -> Result<bool> {
        Ok(matches!(self.eval(condition).await?, Value::Bool(true)))
    }

    /// Returns whether there is no condition, or it is true.
    pub async fn passes(&mut self, condition: &Option<Expr>) -> Result<bool> {
        match condition {
            Some(condition) => self.test(condition).await,
            None => Ok(true),
        }
    }

    /// Evaluates several expressions.
    pub async fn eval_all(&mut self, exprs: &[Expr]) -> Result<Row> {
        let mut values = Vec::with_capacity(exprs.len());
        for expr in exprs {
            values.push(self.eval(expr).await?);
        }
        Ok(values.into())
    }

    fn eval_waiting<'a>(&'a mut self, expr: &'a Expr) -> BoxFuture<'a, Result<Value>> {
        match expr {
            Expr::Subquery(id, usage) => {
                Box::pin(async { self.environment.admit(self.subquery(*id, usage).await?) })
            }
            _ => Box::pin(self.eval_parts(expr)),
        }
    }

    async fn eval_parts(&mut self, expr: &Expr) -> Result<Value> {
        match expr {
            Expr::And(operands) | Expr::Or(operands) => {
                let mut junction = Junction::new(matches!(expr, Expr::Or(_)));
                for operand in operands {
                    if junction.add(&self.eval(operand).await?) {
                        break;
                    }
                }
                Ok(junction.finish())
            }
            Expr::Quantified { all, array, element, test } => {
                let Value::Array(array) = self.eval(array).await? else { return Ok(Value::Null) };
                let mut junction = Junction::new(!all);
                for value in &array.elements {
                    self.set(*element, value.clone());
                    if junction.add(&self.eval(test).await?) {
                        break;
                    }
                }
                Ok(junction.finish())
            }
            Expr::Case(arms, otherwise, _) => {
                for (when, then) in arms {
                    if self.test(when).await? {
                        return self.eval(then).await;
                    }
                }
                self.eval(otherwise).await
            }
            Expr::Coalesce(operands, _) => {
                for operand in operands {
                    let value = self.eval(operand).await?;
                    if !value.is_null() {
                        return Ok(value);
                    }
                }
                Ok(Value::Null)
            }
            Expr::Let(var, parts) => {
                let value = self.eval(&parts[0]).await?;
                self.set(*var, value);
                self.eval(&parts[1]).await
            }
            _ => {
                let mut operands = Vec::new();
                for child in expr.children() {
                    operands.push(self.eval(child).await?);
                }
                if let Expr::Call(call) = expr
                    && let Body::Sequence(function) = call.function.body
                    && !operands.iter().any(Value::is_null)
                {
                    return self.sequences.call(function, &operands, self.transaction).await;
                }
                if let Expr::Call(call) = expr
                    && let Body::Asking(body) = call.function.body
                    && !operands.iter().any(Value::is_null)
                {
                    return body(call.context(self.environment), &operands).await;
                }
                if let Expr::Call(call) = expr
                    && let Body::Advisory(function) = call.function.body
                    && !operands.iter().any(Value::is_null)
                {
                    return advisory::call(function, &operands, self).await;
                }
                if let (Expr::Call(call), [Value::Float(seconds)]) = (expr, &operands[..])
                    && let Body::Sleep = call.function.body
                {
                    let duration = Duration::try_from_secs_f64(seconds.max(0.0)).unwrap_or(Duration::MAX);
                    self.environment.sleep(duration).await;
                    // A `void` is not NULL, and its text is empty.
                    return Ok(Value::text(""));
                }
                if matches!(expr, Expr::Call(call) if matches!(call.function.body, Body::ExportSnapshot)) {
                    return self.transaction.export_snapshot().await.map(Value::text);
                }
                self.evaluator().apply(expr, &operands)
            }
        }
    }
}
