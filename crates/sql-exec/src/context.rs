//! What the operators of a running statement share.

use sql_functions::Environment;
use sql_plan::{Expr, Operator, Plan, Var};
use sql_txn::{Mark, Transaction};
use sql_types::{Budget, Result, Value};

use crate::operators::Cursor;
use crate::{Sequences, write};

/// A running statement, with what its session has lent it.
pub(crate) struct Context<'a> {
    pub plan: &'a Plan,
    pub transaction: &'a mut Transaction,
    pub environment: &'a dyn Environment,
    pub budget: &'a Budget,
    pub sequences: &'a mut dyn Sequences,
    /// The start of the statement.
    pub mark: Mark,
    /// What the writes of the statement leave for its end.
    pub pending: &'a mut write::Pending,
}

impl Context<'_> {
    /// Returns the value of a variable.
    pub fn get(&self, _var: Var) -> &Value {
        todo!()
    }

    /// Sets a variable.
    pub fn set(&mut self, _var: Var, _value: Value) {
        todo!()
    }

    /// Evaluates an expression.
    pub async fn eval(&mut self, _expr: &Expr) -> Result<Value> {
        todo!()
    }

    /// Returns whether a condition is true, and so neither false nor NULL.
    pub async fn test(&mut self, _condition: &Expr) -> Result<bool> {
        todo!()
    }

    /// Sets the variables of an operator to its next row, and returns whether there is one.
    pub async fn next(&mut self, _operator: &Operator, _cursor: &mut Cursor) -> Result<bool> {
        todo!()
    }

    /// Counts a step of a long loop, and now and then lets other tasks run.
    pub async fn tick(&mut self) {
        todo!()
    }
}
