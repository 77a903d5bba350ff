//! Adds and validates constraints.

use pg_query::protobuf::{ConstrType as C, Constraint};
use sql_catalog::{Check, Column, ColumnDefault, ColumnId, Index, IndexKind, KeyColumn, Table, Target};
use sql_types::key::Direction;
use sql_types::{Error, Oid, Result, Value, bail, error};

use crate::change::SchemaChange;
use crate::column::{column, column_text};
use crate::expression::{bind_check, is_volatile, used_columns};
use crate::index::{NewIndex, check_no_primary_key};
use crate::lookup::column_of;
use crate::mutant::{Mutant, planted};
use crate::naming::{Rule, check_no_rule, rule_name, rule_named};
use crate::rows::{Reading, Scan};
use crate::syntax::{check_storage, malformed, optional, refuse, required, set_options, strings};
use crate::{build, expression, foreign_key, index, lookup};

/// Returns constraints in the order in which they are added, without unique ones that repeat another key.
pub(crate) fn ordered(mut constraints: Vec<Constraint>) -> Vec<Constraint> {
    constraints.sort_by_key(|constraint| match constraint.contype() {
        C::ConstrCheck => 0,
        C::ConstrNotnull => 1,
        C::ConstrPrimary => 2,
        C::ConstrUnique => 3,
        _ => 4,
    });
    let mut kept: Vec<Constraint> = Vec::new();
    for constraint in constraints {
        let is_plain =
            !constraint.deferrable && !constraint.nulls_not_distinct && constraint.including.is_empty();
        let repeats = |other: &&mut Constraint| {
            matches!(other.contype(), C::ConstrPrimary | C::ConstrUnique) && other.keys == constraint.keys
        };
        if constraint.contype() == C::ConstrUnique
            && is_plain
            && let Some(other) = kept.iter_mut().find(repeats)
        {
            if other.conname.is_empty() {
                other.conname = constraint.conname;
            }
        } else {
            kept.push(constraint);
        }
    }
    kept
}

pub(crate) async fn add_constraint(
    change: &mut SchemaChange<'_>,
    table: Oid,
    constraint: &Constraint,
) -> Result<()> {
    let (table, kind) = (change.table(table)?, constraint.contype());
    refuse(&[
        (constraint.is_no_inherit, "NO INHERIT"),
        (matches!(kind, C::ConstrCheck | C::ConstrForeign) && !constraint.is_enforced, "NOT ENFORCED"),
    ])?;
    match kind {
        C::ConstrCheck => add_check(change, &table, constraint).await,
        C::ConstrForeign => foreign_key::add_foreign_key(change, &table, constraint).await,
        C::ConstrPrimary => add_key(change, &table, constraint, IndexKind::PrimaryKey).await,
        C::ConstrUnique => add_key(change, &table, constraint, IndexKind::UniqueConstraint).await,
        C::ConstrNotnull => {
            refuse(&[(constraint.skip_validation, "NOT NULL with NOT VALID")])?;
            let [name] = strings(&constraint.keys)?[..] else { return Err(malformed()) };
            set_not_null(change, table.id, column_of(&table, name)?.id, &constraint.conname, true).await
        }
        _ => Err(Error::unsupported("an exclusion constraint")),
    }
}

async fn add_key(
    change: &mut SchemaChange<'_>,
    table: &Table,
    constraint: &Constraint,
    kind: IndexKind,
) -> Result<()> {
    refuse(&[
        (constraint.deferrable, "a deferrable primary key or unique constraint"),
        (constraint.nulls_not_distinct, "NULLS NOT DISTINCT"),
        (constraint.without_overlaps, "WITHOUT OVERLAPS"),
        (!constraint.including.is_empty(), "INCLUDE"),
    ])?;
    check_storage(&constraint.indexspace, "", "")?;
    if !constraint.indexname.is_empty() {
        return adopt_index(change, table, constraint, kind).await;
    }
    let mut columns: Vec<KeyColumn> = Vec::new();
    for name in strings(&constraint.keys)? {
        let column = table.column_named(name);
        let column = column
            .ok_or_else(|| error!(UNDEFINED_COLUMN, "column \"{name}\" named in key does not exist"))?
            .id;
        if columns.iter().any(|part| part.column == column) {
            bail!(DUPLICATE_COLUMN, "column \"{name}\" appears twice in a key constraint");
        }
        columns.push(KeyColumn { column, direction: Direction::default(), class: None });
    }
    let options = set_options(Vec::new(), &constraint.options)?;
    index::add_index(change, table.id, NewIndex { name: &constraint.conname, kind, columns, options })
        .await
        .map(drop)
}

/// `USING INDEX`.
async fn adopt_index(
    change: &mut SchemaChange<'_>,
    table: &Table,
    constraint: &Constraint,
    kind: IndexKind,
) -> Result<()> {
    refuse(&[(change.new_table().is_some(), "an existing index in CREATE TABLE")])?;
    let old = &constraint.indexname;
    let found = change.draft().relation_in(table.schema, old).and_then(|(_, id)| change.draft().index(id));
    let Some((owner, index)) = found else { bail!(UNDEFINED_OBJECT, "index \"{old}\" does not exist") };
    if owner.id != table.id || index.is_constraint() {
        bail!(
            OBJECT_NOT_IN_PREREQUISITE_STATE,
            "index \"{old}\" belongs to a constraint or to another table"
        );
    }
    let is_special = |part: &KeyColumn| part.direction != Direction::default() || part.class.is_some();
    if !index.is_unique() || index.columns.iter().any(is_special) {
        bail!(WRONG_OBJECT_TYPE, "\"{old}\" is not a unique index with the default sorting behavior");
    }
    let name = optional(&constraint.conname).unwrap_or(old).to_owned();
    let index = Index { name, kind, ..index.clone() };
    check_no_rule(table, &index.name)?;
    if index.name != *old {
        lookup::check_no_relation(change, table.schema, &index.name)?;
        let statement = "ALTER TABLE / ADD CONSTRAINT USING INDEX";
        change.notice(format!("{statement} will rename index \"{old}\" to \"{}\"", index.name), None);
    }
    if kind != IndexKind::PrimaryKey {
        return change.draft_mut().edit_index(index.id, |old| *old = index);
    }
    check_no_primary_key(table)?;
    change.draft_mut().discard(sql_catalog::keys::index_prefix(table, &index));
    change.draft_mut().edit_table(table.id, |table| table.indexes.retain(|other| other.id != index.id))?;
    index::set_primary(change, table.id, index, None).await
}

async fn add_check(change: &mut SchemaChange<'_>, table: &Table, constraint: &Constraint) -> Result<()> {
    let condition = sql_bind::check(required(&constraint.raw_expr)?, table, &change.scope())?;
    let used = used_columns(&condition, table);
    let only = if let [only] = used[..] { vec![&*only.name] } else { Vec::new() };
    let check = Check {
        name: rule_name(change.draft(), table, &constraint.conname, &only, "check")?,
        expression: expression::stored_check(change, &condition, table)?,
        columns: used.iter().map(|column| column.id).collect(),
        validated: !constraint.skip_validation || change.new_table().is_some(),
        comment: None,
        id: change.new_ids(1).await?,
    };
    if check.validated {
        validate_check(change, table, &check, Reading::Tested).await?;
    }
    push_check(change, table.id, check)
}

pub(crate) fn push_check(change: &mut SchemaChange<'_>, table: Oid, check: Check) -> Result<()> {
    change.draft_mut().edit_table(table, |table| {
        table.checks.insert(table.checks.partition_point(|other| other.name < check.name), check);
    })
}

pub(crate) async fn validate_check(
    change: &mut SchemaChange<'_>,
    table: &Table,
    check: &Check,
    reading: Reading,
) -> Result<()> {
    // Writers would evaluate it too, and must see no effects of that.
    let is_volatile = is_volatile(&bind_check(check, table, &change.scope())?);
    let needs_build = !is_volatile && reading == Reading::Tested;
    if needs_build && build::take_build(change, table, Target::Check(check.clone())).await?.is_some() {
        return Ok(());
    }
    test_check(change, table, check, Scan::new(change, table).with(reading)).await
}

pub(crate) async fn test_check(
    change: &mut SchemaChange<'_>,
    table: &Table,
    check: &Check,
    mut scan: Scan<'_>,
) -> Result<()> {
    let scope = change.scope();
    let condition = bind_check(check, table, &scope)?;
    while let Some(row) = scan.next(change.transaction()).await? {
        if let Value::Bool(false) = change.evaluate(&condition, &row, &scope).await? {
            let (check, name) = (&check.name, &table.name);
            return Err(error!(
                CHECK_VIOLATION,
                "check constraint \"{check}\" of relation \"{name}\" is violated by some row"
            )
            .in_table(&change.draft().schema(table.schema)?.name, name)
            .in_constraint(check));
        }
    }
    Ok(())
}

/// `VALIDATE CONSTRAINT`.
pub(crate) async fn validate(change: &mut SchemaChange<'_>, table: &Table, name: &str) -> Result<()> {
    if let Rule::Key(_) = rule_named(table, name)? {
        bail!(WRONG_OBJECT_TYPE, "cannot validate constraint \"{name}\" of relation \"{}\"", table.name);
    }
    // Once a constraint is committed, all writers enforce it. So it holds for good if it holds at the snapshot.
    let committed = change.transaction().unchanged_catalog().table(table.id).ok().cloned();
    let reading = |is_enforced: bool| match is_enforced || planted(Mutant::NewConstraintIsSkimmed) {
        true => Reading::Skimming,
        false => Reading::Tested,
    };
    if let Some(check) = table.checks.iter().find(|check| check.name == name && !check.validated) {
        let is_enforced = committed.as_ref().is_some_and(|table| table.checks.contains(check));
        validate_check(change, table, check, reading(is_enforced)).await?;
    }
    if let Some(key) = table.foreign_keys.iter().find(|key| key.name == name && !key.validated) {
        let is_enforced = committed.as_ref().is_some_and(|table| table.foreign_keys.contains(key));
        foreign_key::validate_foreign_key(change, table, key, reading(is_enforced)).await?;
    }
    change.draft_mut().edit_table(table.id, |table| {
        table.checks.iter_mut().for_each(|check| check.validated |= check.name == name);
        table.foreign_keys.iter_mut().for_each(|key| key.validated |= key.name == name);
    })
}

/// Makes a column `NOT NULL`. The name of the constraint is made up if it is empty.
pub(crate) async fn set_not_null(
    change: &mut SchemaChange<'_>,
    table: Oid,
    id: ColumnId,
    name: &str,
    validate: bool,
) -> Result<()> {
    let table = change.table(table)?;
    let column = column(&table, id)?;
    if column.not_null && (name.is_empty() || column.not_null_name.as_deref() == Some(name)) {
        return Ok(());
    }
    if column.not_null && change.new_table().is_none() {
        bail!(
            OBJECT_NOT_IN_PREREQUISITE_STATE,
            "{} already has a not-null constraint",
            column_text(&table, column)
        );
    }
    let name = rule_name(change.draft(), &table, name, &[&column.name], "not_null")?;
    if validate {
        validate_not_null(change, &table, column).await?;
    }
    change
        .draft_mut()
        .edit_column(table.id, id, |column| (column.not_null, column.not_null_name) = (true, Some(name)))
}

pub(crate) async fn validate_not_null(
    change: &mut SchemaChange<'_>,
    table: &Table,
    column: &Column,
) -> Result<()> {
    if build::take_build(change, table, Target::NotNull(column.id)).await?.is_some() {
        return Ok(());
    }
    test_not_null(change, table, column, Scan::new(change, table)).await
}

pub(crate) async fn test_not_null(
    change: &mut SchemaChange<'_>,
    table: &Table,
    column: &Column,
    scan: Scan<'_>,
) -> Result<()> {
    let mut scan = scan.of_columns(vec![column.id]);
    while let Some(row) = scan.next(change.transaction()).await? {
        if row.iter().any(Value::is_null) {
            return Err(null_violation(change, table, column)?);
        }
    }
    Ok(())
}

/// Returns the error for a column that is to be `NOT NULL`, but has a NULL.
pub(crate) fn null_violation(change: &SchemaChange<'_>, table: &Table, column: &Column) -> Result<Error> {
    Ok(error!(NOT_NULL_VIOLATION, "{} contains null values", column_text(table, column))
        .in_table(&change.draft().schema(table.schema)?.name, &table.name)
        .in_column(&column.name))
}

pub(crate) fn drop_not_null(change: &mut SchemaChange<'_>, table: &Table, column: &Column) -> Result<()> {
    if let Some(ColumnDefault::Identity(..)) = column.default {
        bail!(SYNTAX_ERROR, "{} is an identity column", column_text(table, column));
    }
    if table.primary.columns.iter().any(|part| part.column == column.id) {
        bail!(INVALID_TABLE_DEFINITION, "column \"{}\" is in a primary key", column.name);
    }
    change.draft_mut().edit_column(table.id, column.id, |column| {
        (column.not_null, column.not_null_name, column.not_null_comment) = (false, None, None);
    })
}
