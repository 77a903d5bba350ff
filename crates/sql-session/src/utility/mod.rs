//! The statements that have no plan.

mod check;
mod control;
mod copy;
mod copy_options;
mod cursor;
mod database;
mod explain;
mod lock;
mod maintenance;
mod prepare;
mod variable;

use std::sync::Arc;

use pg_query::NodeEnum;
use pg_query::protobuf::{DefElem, KeywordKind, Node, a_const};
use sql_spill::Position;
use sql_types::{Error, Result, Type, Value, bail};
use sql_wire::Column;

use crate::Session;
use crate::notify::Action;
use crate::portal::{Lifetime, Progress, Rows, Source, Tag};
use crate::scope::Scope;
use crate::session::{Block, CopyIn, Ending};
use crate::settings::boolean;
use crate::statement::{Tree, Verb};

/// What has come of a statement.
pub(crate) enum Outcome {
    Done(Tag),
    Ends(Ending),
    Returns(Progress),
    Receives(Box<CopyIn>),
}

impl Session {
    pub(crate) async fn utility(
        &mut self,
        tree: &Tree,
        parameters: Vec<Value>,
        types: &[Type],
    ) -> Result<Outcome> {
        let tag = match contents(&tree.node)? {
            NodeEnum::TransactionStmt(statement) => return self.control(statement).await,
            NodeEnum::VariableShowStmt(statement) => return self.show(&statement.name),
            NodeEnum::FetchStmt(statement) => return self.fetch(statement).await,
            NodeEnum::ExecuteStmt(statement) => return self.execute_prepared(statement).await,
            NodeEnum::ExplainStmt(statement) => return self.explain(statement, parameters, types).await,
            NodeEnum::CopyStmt(statement) => return self.copy(statement).await,
            NodeEnum::VariableSetStmt(statement) => self.set(statement).await?,
            NodeEnum::ConstraintsSetStmt(statement) => self.set_constraints(statement).await?,
            NodeEnum::DeclareCursorStmt(statement) => self.declare(statement, parameters, types).await?,
            NodeEnum::ClosePortalStmt(statement) => self.close_cursor(&statement.portalname)?,
            NodeEnum::PrepareStmt(statement) => self.prepare(statement, tree)?,
            NodeEnum::DeallocateStmt(statement) => self.deallocate(statement)?,
            NodeEnum::DiscardStmt(statement) => self.discard(statement.target())?,
            NodeEnum::LockStmt(statement) => self.lock_tables(statement).await?,
            NodeEnum::VacuumStmt(statement) => self.vacuum(statement)?,
            // All that has been committed is durable.
            NodeEnum::CheckPointStmt(_) => "CHECKPOINT",
            NodeEnum::NotifyStmt(it) => {
                self.at_commit(Action::notify(&it.conditionname, &it.payload)?, "NOTIFY")?
            }
            NodeEnum::ListenStmt(it) => self.at_commit(Action::Listen(it.conditionname.clone()), "LISTEN")?,
            NodeEnum::UnlistenStmt(it) => {
                let channel = Some(it.conditionname.clone()).filter(|channel| !channel.is_empty());
                self.at_commit(Action::Unlisten(channel), "UNLISTEN")?
            }
            NodeEnum::AlterDatabaseSetStmt(statement) => self.set_for_database(statement, tree)?,
            NodeEnum::CallStmt(call) if check::calls(call, "kv_check") => {
                return self.check_tables(call).await;
            }
            NodeEnum::CallStmt(call) if check::calls(call, "kv_repair") => self.repair(call).await?,
            _ if sql_schema::is_schema_change(&tree.node) => {
                return self.change_schema(tree, &parameters, types).await;
            }
            _ => return Err(Error::unsupported(command_name(tree.own_text()))),
        };
        Ok(Outcome::Done(tag.into()))
    }

    /// Returns the types of a statement's parameters, of which the client has given the first.
    pub(crate) fn utility_parameters(&mut self, tree: &Tree, given: Vec<Type>) -> Result<Vec<Type>> {
        let query = match contents(&tree.node)? {
            NodeEnum::DeclareCursorStmt(statement) => statement.query.as_deref(),
            NodeEnum::ExplainStmt(statement) => statement.query.as_deref(),
            NodeEnum::CreateTableAsStmt(statement) => statement.query.as_deref(),
            _ => None,
        };
        if let Some(query) = query.filter(|query| Verb::of(query).is_some()) {
            return Ok(self.bind_query(query.into(), Some(&given))?.statement.parameters);
        }
        if let Some(position) = given.iter().position(|ty| *ty == Type::UNKNOWN) {
            bail!(INDETERMINATE_DATATYPE, "could not determine data type of parameter ${}", position + 1);
        }
        Ok(given)
    }

    /// Returns the columns of a statement's result, if it has one.
    pub(crate) fn utility_columns(&self, node: &Node) -> Result<Option<Arc<[Column]>>> {
        let texts =
            |names: &[&str]| Some(names.iter().map(|name| Column::computed(name, Type::TEXT)).collect());
        Ok(match contents(node)? {
            NodeEnum::VariableShowStmt(show) if show.name == "all" => {
                texts(&["name", "setting", "description"])
            }
            NodeEnum::VariableShowStmt(show) => texts(&[&self.state.settings.get(&show.name)?.0]),
            NodeEnum::ExplainStmt(_) => texts(&["QUERY PLAN"]),
            NodeEnum::CallStmt(call) if check::calls(call, "kv_check") => {
                Some([Column::computed("name", Type::TEXT), Column::computed("rows", Type::INT8)].into())
            }
            NodeEnum::FetchStmt(fetch) if !fetch.ismove => {
                self.portals.get(&fetch.portalname).and_then(|cursor| cursor.columns.clone())
            }
            NodeEnum::ExecuteStmt(execute) => {
                self.state.prepared.get(&execute.name).and_then(|prepared| prepared.columns.clone())
            }
            _ => None,
        })
    }

    fn begin_schema_change(&mut self, tree: &Tree) -> Result<Scope> {
        if self.state.settings.current.is_read_only {
            let name = command_name(tree.own_text());
            bail!(READ_ONLY_SQL_TRANSACTION, "cannot execute {name} in a read-only transaction");
        }
        self.transaction()?.check_may_write()?;
        (self.state.has_queried, self.state.has_written) = (true, true);
        self.scope()
    }

    async fn change_schema(
        &mut self,
        tree: &Tree,
        parameters: &[Value],
        parameter_types: &[Type],
    ) -> Result<Outcome> {
        let (scope, temporary_schema, mut notices) =
            (self.begin_schema_change(tree)?, self.temporary_name.clone(), Vec::new());
        let cursors = self.portals.values().filter(|portal| portal.lifetime != Lifetime::Session);
        let open_tables = Vec::from_iter(cursors.flat_map(|cursor| cursor.tables.iter().copied()));
        let request = sql_schema::Request {
            open_tables: &open_tables,
            node: &tree.node,
            text: tree.own_text(),
            parameter_types,
            parameters,
            in_block: self.state.block != Block::None,
            gateway: self.gateway.database.gateway(),
            temporary_schema: &temporary_schema,
        };
        let before = self.transaction()?.mark();
        let result = sql_schema::run(request, &mut self.runtime(&scope)?.0, &mut notices).await;
        let wanted = lock::lock_of_change(&tree.node, self.state.block == Block::None);
        let tables = match &result {
            Ok(sql_schema::Outcome::Done(_)) => self.transaction()?.changed_tables(Some(before), wanted),
            // The transactions that it has to wait for may yet mend the rows that have made it fail.
            Err(error) if error.state.is_about_data() => {
                Vec::from_iter(lock::altered_table(&tree.node, &scope)?.map(|table| (table, wanted)))
            }
            _ => Vec::new(),
        };
        self.transaction()?.lock_for_change(tables).await?;
        let result = match result {
            Ok(sql_schema::Outcome::NeedsJob { is_temporary }) => {
                let job = Some(Box::new(self.new_job(tree.own_text(), is_temporary, &scope)));
                return Ok(Outcome::Ends(Ending { commits: true, tag: None, chains: false, job }));
            }
            Ok(sql_schema::Outcome::Done(tag)) => Ok(Outcome::Done(Tag::Plain(tag.into()))),
            Ok(sql_schema::Outcome::Commits(tag)) => Ok(Outcome::Ends(Ending {
                commits: true,
                tag: Some(Tag::Plain(tag.into())),
                chains: false,
                job: None,
            })),
            Err(error) => Err(error),
        };
        notices.iter().for_each(|notice| self.notify(notice));
        self.leave(scope);
        result
    }

    /// Returns the outcome of a statement whose rows are all known.
    fn returns(&self, tag: &'static str, rows: impl IntoIterator<Item = Vec<Value>>) -> Result<Outcome> {
        let mut stored = Rows::new(self.identity.workspace());
        rows.into_iter().try_for_each(|row| stored.rows.push(row))?;
        Ok(Outcome::Returns(Progress::Returning(
            Source::Stored(Arc::new(stored), Position::default()),
            tag.into(),
        )))
    }

    /// Refuses a statement unless it is alone in its transaction.
    fn check_outside_block(&self, name: &str) -> Result<()> {
        if self.state.block != Block::None {
            bail!(ACTIVE_SQL_TRANSACTION, "{name} cannot run inside a transaction block");
        }
        Ok(())
    }

    /// Warns of a statement whose effect ends with it.
    fn warn_outside_block(&mut self, name: &str) {
        if self.state.block == Block::None {
            let error = control::needs_block(name);
            self.warn(error.state, &error.message);
        }
    }
}

/// Returns the keywords that say what kind of statement a text is.
fn command_name(text: &str) -> String {
    let tokens = sql_bind::tokens(text).unwrap_or_default();
    let keywords = tokens.iter().filter(|token| token.keyword_kind() != KeywordKind::NoKeyword);
    let mut words = keywords.filter_map(|token| text.get(token.start as usize..token.end as usize));
    let mut name = words.next().unwrap_or_default().to_ascii_uppercase();
    let is_unfinished = |name: &str| {
        let last = name.rsplit(' ').next().unwrap_or_default();
        [
            "CREATE",
            "ALTER",
            "DROP",
            "OR",
            "REPLACE",
            "TEMP",
            "TEMPORARY",
            "UNIQUE",
            "MATERIALIZED",
            "FOREIGN",
            "REFRESH",
        ]
        .contains(&last)
    };
    while let Some(word) = words.next().filter(|_| is_unfinished(&name)) {
        name = format!("{name} {}", word.to_ascii_uppercase());
    }
    if name == "WITH" { "MERGE".to_owned() } else { name }
}

fn contents(node: &Node) -> Result<&NodeEnum> {
    node.node.as_ref().ok_or_else(|| Error::internal("a node of the parse tree is empty"))
}

/// Returns a part of a statement that the grammar requires.
pub(crate) fn child(node: &Option<Box<Node>>) -> Result<&Node> {
    node.as_deref().ok_or_else(|| Error::internal("a part of the parse tree is missing"))
}

/// Returns the options in a list.
fn options(list: &[Node]) -> impl Iterator<Item = &DefElem> {
    list.iter().filter_map(|node| match &node.node {
        Some(NodeEnum::DefElem(option)) => Some(&**option),
        _ => None,
    })
}

/// Returns the text of a constant or a word.
fn constant_text(node: &Node) -> Result<String> {
    Ok(match contents(node)? {
        NodeEnum::String(string) => string.sval.clone(),
        NodeEnum::Integer(integer) => integer.ival.to_string(),
        NodeEnum::Float(float) => float.fval.clone(),
        NodeEnum::Boolean(value) => value.boolval.to_string(),
        NodeEnum::AConst(constant) => match &constant.val {
            Some(a_const::Val::Sval(string)) => string.sval.clone(),
            Some(a_const::Val::Ival(integer)) => integer.ival.to_string(),
            Some(a_const::Val::Fval(float)) => float.fval.clone(),
            _ => return Err(Error::unsupported("this kind of constant as an option")),
        },
        _ => return Err(Error::unsupported("this kind of value as an option")),
    })
}

/// Returns the value of an option that is on unless it says otherwise.
fn is_on(option: &DefElem) -> Result<bool> {
    match option.arg.as_deref().map(constant_text).transpose()?.map_or(Some(true), |text| boolean(&text)) {
        Some(value) => Ok(value),
        None => bail!(SYNTAX_ERROR, "{} requires a Boolean value", option.defname),
    }
}
