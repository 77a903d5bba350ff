//! `PREPARE`, `EXECUTE` and `DEALLOCATE`.

use std::sync::Arc;

use pg_query::NodeEnum;
use pg_query::protobuf::{DeallocateStmt, ExecuteStmt, PrepareStmt};
use sql_types::{Error, Result, Type, Value, error};

use super::{Outcome, child, contents};
use crate::Session;
use crate::statement::{Command, Planned, Tree};

impl Session {
    pub(super) fn prepare(&mut self, statement: &PrepareStmt, tree: &Tree) -> Result<&'static str> {
        let scope = self.scope()?;
        let types = statement.argtypes.iter().map(|node| match contents(node)? {
            NodeEnum::TypeName(name) => sql_bind::type_name(name, &scope).map(Type::base),
            _ => Err(Error::internal("a parameter has no type")),
        });
        let types = types.collect::<Result<Vec<_>>>()?;
        // PostgreSQL shows the whole message. Only its first statement keeps that here, so that there is one copy.
        let text = if tree.span.start == 0 { &*tree.text } else { tree.own_text() };
        let prepared = self.prepare_query(text, child(&statement.query)?.into(), &types, true)?;
        self.add_prepared(&statement.name, prepared).map(|()| "PREPARE")
    }

    pub(super) async fn execute_prepared(&mut self, statement: &ExecuteStmt) -> Result<Outcome> {
        let (planned, parameters) = self.arguments(statement).await?;
        let scope = self.scope()?;
        self.begin_execution(&planned, parameters, &scope).map(Outcome::Returns)
    }

    /// Returns the plan that an `EXECUTE` names, and the values of its parameters.
    pub(super) async fn arguments(&mut self, statement: &ExecuteStmt) -> Result<(Arc<Planned>, Vec<Value>)> {
        let (name, prepared, scope) = (&statement.name, self.prepared(&statement.name)?, self.scope()?);
        let (given, needed) = (statement.params.len(), prepared.parameters.len());
        // PostgreSQL ignores the arguments of a statement that has no parameters.
        if given != needed && needed > 0 {
            return Err(error!(SYNTAX_ERROR, "wrong number of parameters for prepared statement \"{name}\"")
                .with_detail(format!("Expected {needed} parameters but got {given}.")));
        }
        let (mut values, mut memory) = (Vec::new(), self.identity.budget.reserve());
        for (position, (node, ty)) in statement.params.iter().zip(&prepared.parameters).enumerate() {
            let expr = sql_bind::constant(node, &format!("${}", position + 1), *ty, &scope)?;
            let value = sql_exec::evaluate(&expr, &[], &mut self.runtime(&scope)?.0).await?;
            memory.grow(value.size())?;
            values.push(value);
        }
        match self.command_of(&prepared, Some(&scope))? {
            Command::Query(planned) => Ok((planned, values)),
            _ => Err(Error::unsupported("EXECUTE of a statement that is neither a query nor a write")),
        }
    }

    pub(super) fn deallocate(&mut self, statement: &DeallocateStmt) -> Result<&'static str> {
        if statement.isall {
            self.state.prepared.clear();
            return Ok("DEALLOCATE ALL");
        }
        self.prepared(&statement.name)?;
        self.state.prepared.remove(&statement.name);
        Ok("DEALLOCATE")
    }
}
