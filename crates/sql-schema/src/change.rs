//! The state of a running schema change.

use std::sync::Arc;

use sql_catalog::{Catalog, ColumnId, SearchPath, Table};
use sql_exec::{Runtime, Sequences};
use sql_functions::Environment;
use sql_ir::Expr;
use sql_system::Namespace;
use sql_txn::{Deferred, Transaction};
use sql_types::{Budget, Error, Notice, Oid, Result, Severity, SqlState, Type, Value, bail};

use crate::Request;
use crate::build::Online;
use crate::draft::Draft;
use crate::scope::Scope;

/// A running schema change. Each kind of statement adds its methods.
pub(crate) struct Change<'a> {
    pub request: Request<'a>,
    pub transaction: &'a mut Transaction,
    pub session: &'a dyn Environment,
    pub budget: &'a Budget,
    pub sequences: &'a mut dyn Sequences,
    pub draft: Draft,
    /// The search path, which gains the temporary schema when that is created.
    pub path: Arc<SearchPath>,
    /// The table that the statement is creating, which has no rows to look at.
    pub new_table: Option<Oid>,
    /// The columns whose types the statement has changed so far.
    pub retyped: Vec<ColumnId>,
    pub online: Online,
    notices: &'a mut Vec<Notice>,
}

impl<'a> Change<'a> {
    pub fn new(request: Request<'a>, runtime: &'a mut Runtime<'_>, notices: &'a mut Vec<Notice>) -> Self {
        Self {
            request,
            draft: Draft::new(runtime.transaction.catalog()),
            path: Arc::new(runtime.environment.search_path().clone()),
            transaction: runtime.transaction,
            session: runtime.environment,
            budget: runtime.budget,
            sequences: runtime.sequences,
            new_table: None,
            retyped: Vec::new(),
            online: Online::Never,
            notices,
        }
    }

    /// Returns the session with the present draft.
    pub fn scope(&self) -> Scope<'a> {
        self.scope_of(&self.draft)
    }

    pub fn scope_of(&self, catalog: &Catalog) -> Scope<'a> {
        Scope {
            session: self.session,
            names: Namespace { catalog: catalog.clone(), search_path: self.path.clone() },
        }
    }

    pub fn runtime<'b>(&'b mut self, environment: &'b dyn Environment) -> Runtime<'b> {
        Runtime { transaction: self.transaction, environment, budget: self.budget, sequences: self.sequences }
    }

    /// Evaluates an expression for a whole row.
    pub async fn evaluate(&mut self, expr: &Expr, row: &[Value], scope: &Scope<'_>) -> Result<Value> {
        sql_exec::evaluate(expr, row, &mut self.runtime(scope)).await
    }

    /// Returns the present descriptor of a table, which later edits do not change.
    pub fn table(&self, id: Oid) -> Result<Arc<Table>> {
        self.draft.table(id).cloned()
    }

    pub async fn new_ids(&mut self, count: u32) -> Result<Oid> {
        self.transaction.new_ids(count).await
    }

    /// Returns the name of a type for a message.
    pub fn type_text(&self, ty: Type) -> String {
        ty.base().describe(&self.scope().names)
    }

    pub fn notice(&mut self, message: String, detail: Option<String>) {
        let notice = Notice::new(Severity::Notice, SqlState::SUCCESSFUL_COMPLETION, message);
        self.notices.push(Notice { detail, ..notice });
    }

    pub fn warn(&mut self, state: SqlState, message: String) {
        self.notices.push(Notice::new(Severity::Warning, state, message));
    }

    /// Fails with an error, or only mentions it if the statement says `IF EXISTS` or `IF NOT EXISTS`.
    pub fn skip_or_fail(&mut self, skip: bool, error: Error) -> Result<()> {
        if !skip {
            return Err(error);
        }
        let exists = error.message.ends_with("already exists");
        let state = if exists { error.state } else { SqlState::SUCCESSFUL_COMPLETION };
        self.notices.push(Notice::new(Severity::Notice, state, format!("{}, skipping", error.message)));
        Ok(())
    }

    /// Fails if a cursor is reading this table, or a deferred foreign key has yet to check a change of it.
    pub fn check_settled(&self, table: Oid, statement: &str) -> Result<()> {
        if self.request.open_tables.contains(&table) {
            let name = &self.draft.table(table)?.name;
            bail!(
                OBJECT_IN_USE,
                "cannot {statement} \"{name}\" because it is being used by active queries in this session"
            );
        }
        // The checks for a build do not count.
        let changed = |check: &Deferred| {
            let key = self
                .draft
                .table(check.table)
                .ok()?
                .foreign_keys
                .iter()
                .find(|key| key.id == check.constraint)?;
            Some(if check.is_removed { key.parent } else { check.table })
        };
        if self.transaction.deferred().any(|check| changed(check) == Some(table)) {
            let name = &self.draft.table(table)?.name;
            bail!(OBJECT_IN_USE, "cannot {statement} \"{name}\" because it has pending trigger events");
        }
        Ok(())
    }

    /// Fails if the transaction has other statements.
    pub fn forbid_block(&self, statement: &str) -> Result<()> {
        if self.request.in_block {
            bail!(ACTIVE_SQL_TRANSACTION, "{statement} cannot run inside a transaction block");
        }
        Ok(())
    }
}
