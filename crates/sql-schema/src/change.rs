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

/// What a statement that changes the schema works with. Each kind of statement is a function over this context.
pub(crate) struct SchemaChange<'a> {
    request: Request<'a>,
    transaction: &'a mut Transaction,
    session: &'a dyn Environment,
    budget: &'a Budget,
    sequences: &'a mut dyn Sequences,
    draft: Draft,
    path: Arc<SearchPath>,
    new_table: Option<Oid>,
    retyped: Vec<ColumnId>,
    online: Online,
    notices: &'a mut Vec<Notice>,
}

impl<'a> SchemaChange<'a> {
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

    pub fn request(&self) -> Request<'a> {
        self.request
    }

    /// Returns the session, with the catalog as it was before the statement.
    pub fn session(&self) -> &'a dyn Environment {
        self.session
    }

    pub fn budget(&self) -> &'a Budget {
        self.budget
    }

    pub fn transaction(&mut self) -> &mut Transaction {
        self.transaction
    }

    /// Returns the catalog as the statement has changed it so far.
    pub fn draft(&self) -> &Draft {
        &self.draft
    }

    pub fn draft_mut(&mut self) -> &mut Draft {
        &mut self.draft
    }

    /// Hands the edits of the draft to the transaction.
    pub fn flush(&mut self) -> Result<()> {
        self.draft.flush(self.transaction)
    }

    /// Goes on in another database: see [`Transaction::enter_database`]. The draft must have no edits.
    pub fn enter_database(&mut self, database: Oid) {
        self.transaction.enter_database(database);
        self.draft = Draft::new(self.transaction.catalog());
    }

    pub fn search_path(&self) -> &SearchPath {
        &self.path
    }

    /// Adds the temporary schema, which the statement has just created, to the search path.
    pub fn set_temporary_schema(&mut self, id: Oid) {
        Arc::make_mut(&mut self.path).temporary = Some(id);
    }

    /// Returns the table that the statement is creating, which has no rows to look at.
    pub fn new_table(&self) -> Option<Oid> {
        self.new_table
    }

    pub fn set_new_table(&mut self, id: Oid) {
        self.new_table = Some(id);
    }

    /// Returns whether the statement has changed the type of a column.
    pub fn is_retyped(&self, column: ColumnId) -> bool {
        self.retyped.contains(&column)
    }

    pub fn note_retyped(&mut self, column: ColumnId) {
        self.retyped.push(column);
    }

    /// Says whether the statement may leave its work on the existing rows to a build.
    pub fn set_online(&mut self, online: Online) {
        self.online = online;
    }

    /// Returns that choice, and rules out further builds. A statement gets at most one.
    pub fn take_online(&mut self) -> Online {
        std::mem::replace(&mut self.online, Online::Never)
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
        // PostgreSQL keeps the code if an object exists, but not if it is missing.
        let exists = matches!(
            error.state,
            SqlState::DUPLICATE_COLUMN
                | SqlState::DUPLICATE_OBJECT
                | SqlState::DUPLICATE_SCHEMA
                | SqlState::DUPLICATE_TABLE
        );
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
        if self.transaction.any_deferred(|check| changed(check) == Some(table))? {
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
