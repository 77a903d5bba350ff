//! Chooses how to run a statement, by rules.

use sql_functions::Environment;
use sql_types::{Result, Type};

use crate::{Output, RowRules, Statement};

/// How to run a statement. It can run any number of times, with any values of its parameters.
#[derive(Debug)]
pub struct Plan {
    /// What the client gets for each row. It is `None` for a write without `RETURNING`.
    pub outputs: Option<Vec<Output>>,
    /// The types of the parameters.
    pub parameters: Vec<Type>,
    /// The rules of the tables that it may change.
    pub rules: Vec<RowRules>,
}

impl Plan {
    /// Returns the lines of `EXPLAIN`.
    pub fn explain(
        &self,
        _parameters: &[sql_types::Value],
        _environment: &dyn Environment,
    ) -> Result<Vec<String>> {
        todo!()
    }

    /// Returns whether it changes a table, or claims rows.
    #[must_use]
    pub fn writes(&self) -> bool {
        todo!()
    }

    /// Returns roughly how many bytes of memory it takes.
    #[must_use]
    pub fn size(&self) -> usize {
        todo!()
    }
}

/// Plans a statement. Like PostgreSQL, it evaluates immutable constant expressions, and fails if one does.
pub fn plan(_statement: Statement, _environment: &dyn Environment) -> Result<Plan> {
    todo!()
}
