//! Finds or makes the commands for texts and prepared statements.

use std::sync::{Arc, Mutex};

use pg_query::NodeEnum;
use sql_bind::Syntax;
use sql_types::{Error, Result, Type, error};
use sql_wire::Column;

use super::Session;
use super::step::is_interrupt;
use crate::cache::Entry;
use crate::lock;
use crate::statement::{Bound, Command, Planned, Prepared, Tree, Verb, check_same_result};

impl Session {
    /// Returns the command for a text if the gateway has it. With `None`, it may have no parameters.
    pub(super) fn cached(&mut self, text: &str, types: Option<&[Type]>) -> Result<Option<Command>> {
        let plans = match self.gateway.cache.get(self.identity.login.database, text) {
            None => return Ok(None),
            Some(Entry::Control(tree)) => return Ok(Some(Command::Utility(tree))),
            Some(Entry::Plans(plans)) => plans,
        };
        self.check_not_failed()?;
        self.state.has_queried = true;
        let scope = self.scope()?;
        let found = plans.iter().find(|(asked, planned)| {
            types.map_or(planned.plan.parameters.is_empty(), |types| types == asked) && planned.fits(&scope)
        });
        Ok(found.map(|(_, planned)| Command::Query(planned.clone())))
    }

    /// Returns the command for the only statement of a text.
    pub(super) fn compile(&mut self, tree: Tree, types: Option<&[Type]>) -> Result<Command> {
        if Verb::of(&tree.node).is_none() {
            return Ok(self.utility_command(tree));
        }
        let planned = self.plan(tree.syntax(), types)?;
        self.share(&tree.text, types.unwrap_or_default(), &planned);
        Ok(Command::Query(planned))
    }

    pub(super) fn utility_command(&self, tree: Tree) -> Command {
        let tree = Arc::new(tree);
        if let Some(NodeEnum::TransactionStmt(_)) = tree.node.node {
            self.gateway.cache.put(self.identity.login.database, &tree.text, Entry::Control(tree.clone()));
        }
        Command::Utility(tree)
    }

    pub(super) fn share(&self, text: &str, types: &[Type], planned: &Arc<Planned>) {
        if planned.is_reusable() {
            self.gateway.cache.add_plan(self.identity.login.database, text, types, planned);
        }
    }

    pub(crate) fn bind_query(&mut self, syntax: Syntax<'_>, types: Option<&[Type]>) -> Result<Bound> {
        self.check_not_failed()?;
        self.state.has_queried = true;
        Bound::new(syntax, types, self.scope()?)
    }

    pub(crate) fn plan(&mut self, syntax: Syntax<'_>, types: Option<&[Type]>) -> Result<Arc<Planned>> {
        self.bind_query(syntax, types)?.plan()
    }

    /// Prepares a query or a write. The errors of the planner are left for when it runs, as in PostgreSQL.
    pub(crate) fn prepare_query(
        &mut self,
        text: &str,
        syntax: Syntax<'_>,
        types: &[Type],
        is_from_sql: bool,
    ) -> Result<Prepared> {
        let bound = self.bind_query(syntax, Some(types))?;
        let (parameters, columns) = (bound.statement.parameters.clone(), bound.columns.clone());
        let planned = match bound.plan() {
            Err(error) if is_interrupt(&error) => return Err(error),
            planned => planned.ok(),
        };
        if let Some(planned) = planned.as_ref().filter(|_| !is_from_sql) {
            self.share(text, types, planned);
        }
        let prepared = self.prepare_command(text, planned.map(Command::Query), parameters, columns)?;
        Ok(Prepared { is_from_sql, ..prepared })
    }

    pub(super) fn prepare_command(
        &self,
        text: &str,
        command: Option<Command>,
        parameters: Vec<Type>,
        columns: Option<Arc<[Column]>>,
    ) -> Result<Prepared> {
        let prepared = Prepared {
            text: text.into(),
            parameters,
            columns,
            time: self.statement_time,
            is_from_sql: false,
            command: Mutex::new((None, self.identity.budget.reserve())),
        };
        prepared.keep(command)?;
        Ok(prepared)
    }

    pub(crate) fn add_prepared(&mut self, name: &str, prepared: Prepared) -> Result<()> {
        if name.is_empty() {
            self.state.unnamed = Some(Arc::new(prepared));
        } else if self.state.prepared.contains_key(name) {
            return Err(error!(DUPLICATE_PREPARED_STATEMENT, "prepared statement \"{name}\" already exists"));
        } else {
            self.state.prepared.insert(name.to_owned(), Arc::new(prepared));
        }
        Ok(())
    }

    pub(crate) fn prepared(&self, name: &str) -> Result<Arc<Prepared>> {
        let found = if name.is_empty() { self.state.unnamed.as_ref() } else { self.state.prepared.get(name) };
        found.cloned().ok_or_else(|| match name {
            "" => error!(INVALID_SQL_STATEMENT_NAME, "unnamed prepared statement does not exist"),
            _ => error!(INVALID_SQL_STATEMENT_NAME, "prepared statement \"{name}\" does not exist")
                .in_routine("FetchPreparedStatement"),
        })
    }

    /// Returns the command of a prepared statement. A query is planned again if its plan no longer fits.
    pub(crate) fn command_of(
        &mut self,
        prepared: &Prepared,
        scope: Option<&crate::scope::Scope>,
    ) -> Result<Command> {
        let kept = lock(&prepared.command).0.clone();
        match kept {
            Some(Command::Query(planned)) if !scope.is_some_and(|scope| planned.fits(scope)) => {}
            Some(command) => return Ok(command),
            None => {}
        }
        let types = Some(prepared.parameters.as_slice());
        let planned = match self.cached(&prepared.text, types)? {
            Some(Command::Query(planned)) => planned,
            _ => {
                self.source = Some((prepared.text.clone(), 0));
                let (trees, _memory) = Tree::parse(&prepared.text, &self.identity.budget)?;
                let tree = trees.first().ok_or_else(|| Error::internal("a prepared query is empty"))?;
                if let Some(NodeEnum::PrepareStmt(statement)) = &tree.node.node {
                    self.source = None;
                    self.plan(crate::utility::child(&statement.query)?.into(), types)?
                } else {
                    let planned = self.plan(tree.syntax(), types)?;
                    self.share(&prepared.text, &prepared.parameters, &planned);
                    planned
                }
            }
        };
        check_same_result(prepared.columns.as_deref(), planned.columns.as_deref())?;
        prepared.keep(Some(Command::Query(planned.clone())))?;
        Ok(Command::Query(planned))
    }
}
