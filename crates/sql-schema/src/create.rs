//! `CREATE TABLE`. It begins with a table without columns, and adds to that as `ALTER TABLE` would.

use std::sync::Arc;

use pg_query::NodeEnum as N;
use pg_query::protobuf::{
    CreateStmt, CreateTableAsStmt, IntoClause, Node, OnCommitAction, RangeVar, SelectStmt, TableLikeClause,
};
use sql_catalog::{Check, Column, ColumnDefault, Kind, Object, OnCommit, Privileges, Table};
use sql_exec::Execution;
use sql_types::{Error, Oid, Result, Type, Value, bail};

use crate::change::SchemaChange;
use crate::column::check_result_type;
use crate::constraint::ordered;
use crate::index::NewIndex;
use crate::naming::check_no_rule;
use crate::rows::Loader;
use crate::syntax::{check_storage, malformed, refuse, required, set_options, strings};
use crate::{column, constraint, index, lookup, owner, sequence};

// The bits of `TableLikeClause::options`. The others concern things that no table here has.
const LIKE_COMMENTS: u32 = 1;
const LIKE_CONSTRAINTS: u32 = 1 << 2;
const LIKE_DEFAULTS: u32 = 1 << 3;
const LIKE_IDENTITY: u32 = 1 << 5;
const LIKE_INDEXES: u32 = 1 << 6;

/// Returns the `INTO` of a `SELECT`. In a set operation, the first `SELECT` has it.
pub(crate) fn into_clause(mut select: &SelectStmt) -> Option<&IntoClause> {
    while let Some(left) = &select.larg {
        select = left;
    }
    select.into_clause.as_deref()
}

pub(crate) async fn create_table(change: &mut SchemaChange<'_>, statement: &CreateStmt) -> Result<()> {
    refuse(&[
        (statement.partspec.is_some() || statement.partbound.is_some(), "partitioning"),
        (!statement.inh_relations.is_empty(), "inheritance"),
        (statement.of_typename.is_some(), "a typed table"),
    ])?;
    check_storage(&statement.tablespacename, &statement.access_method, "heap")?;
    let relation = required(&statement.relation)?;
    let table =
        empty_table(change, relation, statement.oncommit(), &statement.options, statement.if_not_exists);
    let Some(table) = table.await? else { return Ok(()) };
    let (mut constraints, mut models) = (Vec::new(), Vec::new());
    for element in &statement.table_elts {
        match &element.node {
            Some(N::ColumnDef(column)) => {
                constraints.extend(column::add_column(change, table, column).await?)
            }
            Some(N::Constraint(constraint)) => constraints.push((**constraint).clone()),
            Some(N::TableLikeClause(like)) => models.extend(copy_columns(change, table, like).await?),
            _ => return Err(malformed()),
        }
    }
    for (model, options) in models {
        copy_constraints(change, table, &model, options).await?;
    }
    for constraint in ordered(constraints) {
        constraint::add_constraint(change, table, &constraint).await?;
    }
    Ok(())
}

/// Creates a table without columns, unless `IF NOT EXISTS` finds the name taken.
async fn empty_table(
    change: &mut SchemaChange<'_>,
    relation: &RangeVar,
    on_commit: OnCommitAction,
    options: &[Node],
    if_not_exists: bool,
) -> Result<Option<Oid>> {
    let schema = lookup::schema_for(change, relation).await?;
    if !lookup::is_free(change, schema, &relation.relname, if_not_exists)? {
        return Ok(None);
    }
    if on_commit != OnCommitAction::OncommitNoop && !lookup::is_temporary(change, schema) {
        bail!(INVALID_TABLE_DEFINITION, "ON COMMIT can only be used on temporary tables");
    }
    let id = change.new_ids(1).await?;
    let table = Table {
        id,
        schema,
        name: relation.relname.clone(),
        columns: Vec::new(),
        next_column: 1,
        primary: index::row_id_index(change).await?,
        indexes: Vec::new(),
        views: Vec::new(),
        builds: Vec::new(),
        checks: Vec::new(),
        foreign_keys: Vec::new(),
        referenced_by: Vec::new(),
        on_commit: match on_commit {
            OnCommitAction::OncommitDeleteRows => OnCommit::DeleteRows,
            OnCommitAction::OncommitDrop => OnCommit::Drop,
            _ => OnCommit::PreserveRows,
        },
        unlogged: relation.relpersistence == "u",
        options: set_options(Vec::new(), options)?,
        comment: None,
        access: owner::new_access(change),
    };
    change.draft_mut().put(Object::Table(Arc::new(table)));
    change.set_new_table(id);
    Ok(Some(id))
}

/// Adds the columns of `LIKE`. If they come from a table, it returns that with the options.
async fn copy_columns(
    change: &mut SchemaChange<'_>,
    table: Oid,
    like: &TableLikeClause,
) -> Result<Option<(Arc<Table>, u32)>> {
    let relation = required(&like.relation)?;
    let comment = |comment: &Option<String>| comment.clone().filter(|_| like.options & LIKE_COMMENTS != 0);
    let model = lookup::any_relation(change, relation)?;
    owner::require(change, model.1, Privileges::SELECT)?;
    let model = match model {
        (_, id) if id == table => {
            bail!(UNDEFINED_TABLE, "relation \"{}\" does not exist", relation.relname)
        }
        (Kind::Table, id) => change.table(id)?,
        (Kind::View | Kind::MaterializedView, id) => {
            for column in change.draft().view(id)?.columns.clone() {
                let id = column::push_column(change, table, &column.name, column.ty).await?;
                change.draft_mut().edit_column(table, id, |new| new.comment = comment(&column.comment))?;
            }
            return Ok(None);
        }
        _ => bail!(WRONG_OBJECT_TYPE, "relation \"{}\" is invalid in LIKE clause", relation.relname),
    };
    for column in &model.columns {
        let id = column::push_column(change, table, &column.name, column.ty).await?;
        let default = match &column.default {
            Some(ColumnDefault::Identity(when, sequence)) if like.options & LIKE_IDENTITY != 0 => Some(
                ColumnDefault::Identity(*when, sequence::copy_sequence(change, *sequence, table, id).await?),
            ),
            Some(ColumnDefault::Identity(..)) => None,
            other => other.clone().filter(|_| like.options & LIKE_DEFAULTS != 0),
        };
        let (not_null_comment, comment) = (comment(&column.not_null_comment), comment(&column.comment));
        change.draft_mut().edit_column(table, id, |new| {
            *new = Column {
                id,
                oid: new.oid,
                default,
                missing: None,
                comment,
                not_null_comment,
                ..column.clone()
            };
        })?;
    }
    Ok(Some((model, like.options)))
}

/// Adds the checks and indexes of `LIKE`.
async fn copy_constraints(change: &mut SchemaChange<'_>, id: Oid, model: &Table, options: u32) -> Result<()> {
    let table = change.table(id)?;
    let comment = |comment: &Option<String>| comment.clone().filter(|_| options & LIKE_COMMENTS != 0);
    let own = |column| {
        let own = model.column(column).and_then(|column| table.column_named(&column.name));
        own.map(|column| column.id).ok_or_else(|| Error::internal("LIKE has not copied a column"))
    };
    for check in model.checks.iter().filter(|_| options & LIKE_CONSTRAINTS != 0) {
        check_no_rule(change.draft().table(id)?, &check.name)?;
        let columns = check.columns.iter().map(|column| own(*column)).collect::<Result<_>>()?;
        let comment = comment(&check.comment);
        let check =
            Check { id: change.new_ids(1).await?, columns, validated: true, comment, ..check.clone() };
        constraint::push_check(change, id, check)?;
    }
    let indexes = model.all_indexes().skip(model.has_row_id().into());
    for index in indexes.filter(|_| options & LIKE_INDEXES != 0) {
        let mut columns = index.columns.clone();
        for part in &mut columns {
            part.column = own(part.column)?;
        }
        let new = NewIndex { name: "", kind: index.kind, columns, options: index.options.clone() };
        let new = index::add_index(change, id, new).await?;
        change.draft_mut().edit_index(new, |new| {
            (new.comment, new.constraint_comment) =
                (comment(&index.comment), comment(&index.constraint_comment));
        })?;
    }
    Ok(())
}

pub(crate) async fn create_table_as(
    change: &mut SchemaChange<'_>,
    statement: &CreateTableAsStmt,
) -> Result<String> {
    let query = required(&statement.query)?;
    refuse(&[(!matches!(query.node, Some(N::SelectStmt(_))), "CREATE TABLE AS EXECUTE")])?;
    let into = required(&statement.into)?;
    store_query(change, query, into, statement.if_not_exists).await
}

pub(crate) async fn select_into(change: &mut SchemaChange<'_>, select: &SelectStmt) -> Result<String> {
    let mut select = Box::new(select.clone());
    let mut first = &mut *select;
    let into = loop {
        match &mut first.larg {
            Some(left) => first = left,
            None => break first.into_clause.take().ok_or_else(malformed)?,
        }
    };
    store_query(change, &Node { node: Some(N::SelectStmt(select)) }, &into, false).await
}

async fn store_query(
    change: &mut SchemaChange<'_>,
    query: &Node,
    into: &IntoClause,
    if_not_exists: bool,
) -> Result<String> {
    check_storage(&into.table_space_name, &into.access_method, "heap")?;
    let statement =
        sql_bind::statement(query.into(), Some(change.request().parameter_types), change.session())?;
    if statement.parameters.len() > change.request().parameters.len() {
        bail!(UNDEFINED_PARAMETER, "there is no parameter ${}", statement.parameters.len());
    }
    let outputs = statement.outputs.iter().flatten();
    let mut columns: Vec<(String, Type)> = outputs.map(|it| (it.name.clone(), it.value.ty())).collect();
    if into.col_names.len() > columns.len() {
        bail!(SYNTAX_ERROR, "too many column names were specified");
    }
    for ((name, _), given) in columns.iter_mut().zip(strings(&into.col_names)?) {
        given.clone_into(name);
    }
    let table =
        empty_table(change, required(&into.rel)?, into.on_commit(), &into.options, if_not_exists).await?;
    if let Some(table) = table {
        for (name, ty) in columns {
            check_result_type(ty)?;
            column::push_column(change, table, &name, ty).await?;
        }
    }
    let Some(table) = table.filter(|_| !into.skip_data) else { return Ok("CREATE TABLE AS".to_owned()) };
    change.draft().require_all(change.session().role(), &statement.requirements)?;
    let mut loader = Loader::new(change, change.table(table)?)?;
    let (plan, session) = (Arc::new(sql_plan::plan(statement, change.session())?), change.session());
    let parameters = change.request().parameters.to_vec();
    let mut execution = Execution::new(plan, parameters, &mut change.runtime(session));
    let mut count = 0_u64;
    while let Some(row) = execution.next(&mut change.runtime(session)).await? {
        let mut row = row.to_vec();
        row.push(Value::Int(change.transaction().new_row_id().await?));
        loader.add_row(change.transaction(), &row)?;
        count += 1;
    }
    Ok(format!("SELECT {count}"))
}
