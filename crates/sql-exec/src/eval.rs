//! Evaluates expressions.

use sql_plan::Expr;
use sql_types::{Result, Value};

use crate::Runtime;

/// Evaluates an expression without subqueries and parameters, in which `Var(n)` is the value at position `n` of `row`.
pub async fn evaluate(_expr: &Expr, _row: &[Value], _runtime: &mut Runtime<'_>) -> Result<Value> {
    todo!()
}
