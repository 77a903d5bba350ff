//! What a row of a table contributes to a materialized view.

use bytes::Bytes;
use sql_catalog::{keys, slots};
use sql_functions::Environment;
use sql_types::key::{self, Direction};
use sql_types::{Oid, Result, Value, row};

use crate::{Evaluator, Expr, Var};

/// The expressions of a materialized view. They are immutable, and have variables of their own.
#[derive(Clone, Debug)]
pub struct ViewRules {
    /// The id of the table.
    pub table: Oid,
    /// The storage id of the view.
    pub storage: Oid,
    /// The number of variables.
    pub registers: usize,
    /// Gets the whole row.
    pub row: Vec<Var>,
    /// `WHERE`.
    pub filter: Option<Expr>,
    /// The keys of the group, or else the primary key of the row.
    pub keys: Vec<(Expr, Direction)>,
    /// The counters of the group, or else the columns of the view.
    pub values: Vec<Expr>,
    /// Whether the view has groups, which are stored in [`slots`].
    pub is_grouped: bool,
}

impl ViewRules {
    /// Returns the key and the value for a whole row, unless the view leaves that out.
    pub fn entry(&self, row: &[Value], environment: &dyn Environment) -> Result<Option<(Bytes, Bytes)>> {
        let mut registers = vec![Value::Null; self.registers];
        self.row.iter().zip(row).for_each(|(var, value)| registers[var.0 as usize] = value.clone());
        let mut evaluator = Evaluator { registers: &mut registers, parameters: &[], environment };
        if let Some(filter) = &self.filter
            && !matches!(evaluator.eval(filter)?, Value::Bool(true))
        {
            return Ok(None);
        }
        let (mut key, mut columns) = (keys::storage_prefix(self.table, self.storage), Vec::new());
        for ((expr, direction), id) in self.keys.iter().zip(1..) {
            let value = evaluator.eval(expr)?;
            key::write(&value, *direction, &mut key);
            columns.push((id, value));
        }
        for (expr, id) in self.values.iter().zip(slots::FIRST_VALUE..) {
            columns.push((id, evaluator.eval(expr)?));
        }
        Ok(Some((key.into(), row::encode(columns.iter().map(|(id, value)| (*id, value))).into())))
    }
}
