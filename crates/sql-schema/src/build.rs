//! Where a statement meets its [`Job`](crate::Job): it asks for a build, and later takes that in place of doing the work.

use std::collections::BTreeMap;
use std::sync::Arc;

use pg_query::NodeEnum as N;
use pg_query::protobuf::{AlterTableType as T, ObjectType};
use sql_catalog::{Build, ColumnId, Index, IndexKind, Shadow, Table, Target, keys};
use sql_txn::{Mark, Span};
use sql_types::{Error, Oid, Result, Value};

use crate::change::SchemaChange;
use crate::column::column;
use crate::rows::{PAGE, Scan, duplicate};
use crate::{Request, constraint, foreign_key, rows};

/// Whether a statement may leave its work on the existing rows to a build.
pub(crate) enum Online {
    Never,
    /// If its table is large.
    IfLarge,
    /// Its job runs it, and may have filled the build with this id.
    Always {
        filled: Option<Oid>,
    },
    /// It has stopped, because this table lacks a build.
    Wanted(Oid, Box<Target>),
}

impl Request<'_> {
    /// Returns whether one build can do all the work on rows that the transaction needs.
    pub(crate) fn may_build(&self) -> bool {
        !self.in_block
            && match &self.node.node {
                Some(N::IndexStmt(_)) => true,
                Some(N::CreateTableAsStmt(create)) => create.objtype() == ObjectType::ObjectMatview,
                Some(N::AlterTableStmt(alter)) => match &alter.cmds[..] {
                    [only] => matches!(&only.node, Some(N::AlterTableCmd(command))
                        if matches!(command.subtype(), T::AtAddConstraint | T::AtSetNotNull)),
                    _ => false,
                },
                _ => false,
            }
    }
}

/// Takes the build that has filled or validated a target, and returns its id. With `None`, the caller has to do that
/// work. If a build is needed first, this stops the statement.
pub(crate) async fn take_build(
    change: &mut SchemaChange<'_>,
    table: &Table,
    target: Target,
) -> Result<Option<Oid>> {
    match change.take_online() {
        Online::IfLarge if !is_small(change, table).await? => {}
        Online::Always { filled } => {
            if table.builds.iter().any(|build| Some(build.id()) == filled && build.target.is_like(&target)) {
                change
                    .draft_mut()
                    .edit_table(table.id, |table| table.builds.retain(|build| Some(build.id()) != filled))?;
                return Ok(filled);
            }
        }
        _ => return Ok(None),
    }
    change.set_online(Online::Wanted(table.id, Box::new(target)));
    Err(Error::internal("a statement has outrun its build"))
}

/// Returns whether the rows of a table fit well into one commit.
async fn is_small(change: &mut SchemaChange<'_>, table: &Table) -> Result<bool> {
    let limits = change.transaction().database().limits();
    let (most, mut rows, mut bytes) = (PAGE.min(limits.operations / 4), 0, 0);
    let mut rest = Some(Span::prefix(keys::index_prefix(table, &table.primary)));
    while let Some(span) = rest {
        let page = change.transaction().peek(span, false, most + 1, None).await?;
        rows += page.rows.len();
        bytes += page.rows.iter().map(|(_, row)| row.len()).sum::<usize>();
        if rows > most || bytes > limits.request_bytes / 4 {
            return Ok(false);
        }
        rest = page.rest;
    }
    Ok(true)
}

/// Does the work of a build for some rows.
pub(crate) async fn build_rows(
    change: &mut SchemaChange<'_>,
    table: &Arc<Table>,
    build: &Build,
    scan: Scan<'_>,
) -> Result<()> {
    match (&build.target, build.shadow(table)) {
        (Target::Index(index) | Target::PrimaryKey(index), Some(shadow)) => {
            fill_shadow(change, table, index, &shadow, scan).await
        }
        (Target::View(view), _) => {
            rows::fill_view(change, &sql_bind::view_rules(view, build.id(), &change.scope())?, scan).await
        }
        (Target::NotNull(id), _) => constraint::test_not_null(change, table, column(table, *id)?, scan).await,
        (Target::Check(check), _) => constraint::test_check(change, table, check, scan).await,
        (Target::ForeignKey(key, _), _) => foreign_key::test_foreign_key(change, table, key, scan).await,
        _ => Err(Error::internal("the build of an index has no shadow")),
    }
}

/// If an index is a primary key, returns the first of its columns in which a whole row has NULL.
pub(crate) fn null_in_key(table: &Table, index: &Index, row: &[Value]) -> Option<ColumnId> {
    let mut columns =
        index.columns.iter().filter(|_| index.kind == IndexKind::PrimaryKey).map(|part| part.column);
    columns.find(|id| table.position(*id).and_then(|at| row.get(at)).is_some_and(Value::is_null))
}

async fn fill_shadow(
    change: &mut SchemaChange<'_>,
    table: &Table,
    index: &Index,
    shadow: &Shadow,
    mut scan: Scan<'_>,
) -> Result<()> {
    let (scope, mut unique) = (change.scope(), BTreeMap::new());
    while let Some(row) = scan.next(change.transaction()).await? {
        if let Some(id) = null_in_key(table, index, &row) {
            return Err(constraint::null_violation(change, table, column(table, id)?)?);
        }
        let mut entries = shadow.entries(&row).into_iter().peekable();
        if let Some((key, value)) = entries.next_if(|(_, value)| !value.is_empty())
            && let Some((_, row)) = unique.insert(key, (value, row))
        {
            return Err(duplicate(table, index, &row, &scope)?);
        }
        entries.try_for_each(|(key, value)| change.transaction().put(key, value))?;
    }
    let found = change.transaction().get_many(unique.keys().cloned().collect(), Mark::LATEST).await?;
    for ((key, (value, row)), found) in unique.into_iter().zip(found) {
        if found.is_some_and(|other| other != value) {
            return Err(duplicate(table, index, &row, &scope)?);
        }
        change.transaction().put(key, value)?;
    }
    Ok(())
}
