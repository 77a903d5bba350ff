//! Adds and validates foreign keys.

use std::sync::Arc;

use bytes::Bytes;
use pg_query::protobuf::{AtAlterConstraint, Constraint, Node};
use sql_catalog::{Action, ColumnId, Deferral, ForeignKey, Index, Privileges, Table, Target, keys};
use sql_exec::as_referenced;
use sql_functions::Environment;
use sql_functions::cast::{Coercion, coercion};
use sql_types::{Error, Result, Scalar, Type, Value, bail, error, key};

use crate::change::SchemaChange;
use crate::column::column;
use crate::index::MAX_KEY_COLUMNS;
use crate::naming::{Rule, rule_name, rule_named};
use crate::rows::{Reading, Scan, key_text};
use crate::syntax::{refuse, required, strings};
use crate::{build, lookup, owner};

/// How many parents are looked up at once.
const BATCH: usize = 256;

pub(crate) async fn add_foreign_key(
    change: &mut SchemaChange<'_>,
    table: &Table,
    constraint: &Constraint,
) -> Result<()> {
    refuse(&[
        (constraint.fk_with_period || constraint.pk_with_period, "PERIOD in a foreign key"),
        (!constraint.fk_del_set_cols.is_empty(), "a list of columns after ON DELETE SET"),
    ])?;
    let name =
        rule_name(change.draft(), table, &constraint.conname, &strings(&constraint.fk_attrs)?, "fkey")?;
    let parent =
        change.table(lookup::table_with(change, Privileges::REFERENCES, required(&constraint.pktable)?)?)?;
    check_persistence(change, table, &parent)?;
    let columns = key_columns(table, &constraint.fk_attrs)?;
    let (index, parent_columns) = referenced(&parent, &constraint.pk_attrs)?;
    if columns.len() != parent_columns.len() {
        bail!(INVALID_FOREIGN_KEY, "number of referencing and referenced columns for foreign key disagree");
    }
    let key = ForeignKey {
        id: change.new_ids(1).await?,
        name,
        columns,
        parent: parent.id,
        parent_columns,
        parent_index: index.id,
        match_full: constraint.fk_matchtype == "f",
        on_delete: action(&constraint.fk_del_action),
        on_update: action(&constraint.fk_upd_action),
        deferral: deferral(constraint.deferrable, constraint.initdeferred),
        validated: constraint.initially_valid || change.new_table().is_some(),
        comment: None,
    };
    check_key_types(change, table, &key)?;
    if !constraint.skip_validation {
        validate_foreign_key(change, table, &key, Reading::Tested).await?;
    }
    change.draft_mut().edit_table(table.id, |table| table.foreign_keys.push(key))?;
    if !parent.referenced_by.contains(&table.id) {
        change.draft_mut().edit_table(parent.id, |parent| parent.referenced_by.push(table.id))?;
    }
    Ok(())
}

/// Fails if a table could outlive the one that it references, or be seen by more sessions.
pub(crate) fn check_persistence(change: &SchemaChange<'_>, table: &Table, parent: &Table) -> Result<()> {
    if lookup::is_temporary(change, table.schema) != lookup::is_temporary(change, parent.schema)
        || parent.unlogged && !table.unlogged
    {
        let kind = if lookup::is_temporary(change, table.schema) { "temporary" } else { "permanent" };
        bail!(INVALID_TABLE_DEFINITION, "constraints on {kind} tables may reference only {kind} tables");
    }
    Ok(())
}

/// Fails unless each referencing column can be compared with the referenced one, by the order of that.
pub(crate) fn check_key_types(change: &SchemaChange<'_>, table: &Table, key: &ForeignKey) -> Result<()> {
    let parent = change.draft().table(key.parent)?;
    for (own, other) in key.columns.iter().zip(&key.parent_columns) {
        let (own, other) = (column(table, *own)?, column(parent, *other)?);
        let (from, to) = (own.ty.base(), other.ty.base());
        let is_date = |ty: Type| matches!(ty, Type::DATE | Type::TIMESTAMP | Type::TIMESTAMPTZ);
        let is_implicit = !from.is_array && coercion(from, to) == Some(Coercion::Implicit);
        if key_family(from) == key_family(to) || is_implicit || is_date(from) && is_date(to) {
            continue;
        }
        let types = format!("{} and {}", change.type_text(from), change.type_text(to));
        let (own, other) = (&own.name, &other.name);
        return Err(error!(
            DATATYPE_MISMATCH,
            "foreign key constraint \"{}\" cannot be implemented", key.name
        )
        .with_detail(format!("Key columns \"{own}\" and \"{other}\" are of incompatible types: {types}.")));
    }
    Ok(())
}

pub(crate) async fn validate_foreign_key(
    change: &mut SchemaChange<'_>,
    table: &Table,
    key: &ForeignKey,
    reading: Reading,
) -> Result<()> {
    let storage = referenced_index(change, key)?.1.storage;
    if reading == Reading::Tested
        && build::take_build(change, table, Target::ForeignKey(key.clone(), storage)).await?.is_some()
    {
        return Ok(());
    }
    test_foreign_key(change, table, key, Scan::new(change, table).with(reading)).await
}

fn referenced_index(change: &SchemaChange<'_>, key: &ForeignKey) -> Result<(Arc<Table>, Index)> {
    let found = change.draft().index(key.parent_index).map(|(parent, index)| (parent.clone(), index.clone()));
    found.ok_or_else(|| Error::internal("a foreign key has lost its index"))
}

pub(crate) async fn test_foreign_key(
    change: &mut SchemaChange<'_>,
    table: &Table,
    key: &ForeignKey,
    scan: Scan<'_>,
) -> Result<()> {
    let ((parent, index), scope) = (referenced_index(change, key)?, change.scope());
    let violation = error!(
        FOREIGN_KEY_VIOLATION,
        "insert or update on table \"{}\" violates foreign key constraint \"{}\"", table.name, key.name
    );
    let violation = violation
        .in_table(&change.draft().schema(table.schema)?.name, &table.name)
        .in_constraint(&key.name)
        .in_routine("ri_ReportViolation");
    let types = key
        .columns
        .iter()
        .zip(&key.parent_columns)
        .map(|(own, other)| Ok((column(table, *own)?.ty, column(&parent, *other)?.ty)));
    let types: Vec<_> = types.collect::<Result<_>>()?;
    let key_of = |row: &Vec<Value>| {
        let values = row
            .iter()
            .zip(&types)
            .map(|(value, (from, to))| as_referenced(value, *from, *to, scope.context()));
        Some(parent_key(&parent, &index, key, &values.collect::<Option<Vec<_>>>()?))
    };
    let mut scan = scan.of_columns(key.columns.clone());
    loop {
        let (mut batch, mut memory) = (Vec::new(), change.budget().reserve());
        while batch.len() < BATCH
            && let Some(row) = scan.next(change.transaction()).await?
        {
            if !row.iter().any(Value::is_null) {
                memory.grow(row.iter().map(Value::size).sum())?;
                batch.push(row);
            } else if key.match_full && !row.iter().all(Value::is_null) {
                return Err(
                    violation.with_detail("MATCH FULL does not allow mixing of null and nonnull key values.")
                );
            }
        }
        if batch.is_empty() {
            return Ok(());
        }
        let wanted = batch.iter().map_while(key_of).collect();
        let found = match scan.is_skimming() {
            true => change.transaction().skim_keys(wanted).await?,
            false => change.transaction().expect_present(wanted).await?,
        };
        if let Some(row) = batch.get(found.iter().take_while(|found| **found).count()) {
            // The owner of the parent can get here too, by changing the type of its key.
            let text = match owner::require(change, table.id, Privileges::SELECT) {
                Ok(()) => key_text(table, key.columns.iter().copied().zip(row), scope.context())?,
                Err(_) => "Key".to_owned(),
            };
            return Err(violation.with_detail(format!("{text} is not present in table \"{}\".", parent.name)));
        }
    }
}

/// `ALTER CONSTRAINT`.
pub(crate) fn alter_constraint(
    change: &mut SchemaChange<'_>,
    table: &Table,
    alteration: &AtAlterConstraint,
) -> Result<()> {
    refuse(&[
        (alteration.alter_enforceability && !alteration.is_enforced, "NOT ENFORCED"),
        (alteration.alter_inheritability, "changing the inheritance of a constraint"),
    ])?;
    let Rule::ForeignKey(id) = rule_named(table, &alteration.conname)? else {
        let (name, table) = (&alteration.conname, &table.name);
        bail!(
            WRONG_OBJECT_TYPE,
            "constraint \"{name}\" of relation \"{table}\" is not a foreign key constraint"
        );
    };
    change.draft_mut().edit_table(table.id, |table| {
        for key in table.foreign_keys.iter_mut().filter(|key| key.id == id && alteration.alter_deferrability)
        {
            key.deferral = deferral(alteration.deferrable, alteration.initdeferred);
        }
    })
}

/// Returns one type for all those whose values have the same keys.
fn key_family(ty: Type) -> Type {
    match ty.scalar {
        _ if ty.is_array => ty,
        Scalar::Int2 | Scalar::Int4 => Type::INT8,
        Scalar::Float4 => Type::FLOAT8,
        Scalar::Varchar => Type::TEXT,
        _ => ty,
    }
}

/// Returns the key in the parent's index for the values of the referencing columns.
fn parent_key(parent: &Table, index: &Index, foreign: &ForeignKey, values: &[Value]) -> Bytes {
    let mut out = keys::index_prefix(parent, index);
    for part in &index.columns {
        if let Some((_, value)) =
            foreign.parent_columns.iter().zip(values).find(|(id, _)| **id == part.column)
        {
            key::write(value, part.direction, &mut out);
        }
    }
    out.into()
}

fn key_columns(table: &Table, names: &[Node]) -> Result<Vec<ColumnId>> {
    if names.len() > MAX_KEY_COLUMNS {
        bail!(TOO_MANY_COLUMNS, "cannot have more than {MAX_KEY_COLUMNS} keys in a foreign key");
    }
    let id = |name| match table.column_named(name) {
        Some(column) => Ok(column.id),
        None => {
            bail!(UNDEFINED_COLUMN, "column \"{name}\" referenced in foreign key constraint does not exist")
        }
    };
    strings(names)?.into_iter().map(id).collect()
}

/// Returns the referenced columns, which are those of the primary key by default, and their unique index.
fn referenced<'t>(parent: &'t Table, names: &[Node]) -> Result<(&'t Index, Vec<ColumnId>)> {
    let ids = |index: &Index| index.columns.iter().map(|part| part.column).collect::<Vec<_>>();
    let name = &parent.name;
    if names.is_empty() {
        if parent.has_row_id() {
            bail!(UNDEFINED_OBJECT, "there is no primary key for referenced table \"{name}\"");
        }
        return Ok((&parent.primary, ids(&parent.primary)));
    }
    let columns = key_columns(parent, names)?;
    if (1..columns.len()).any(|at| columns[..at].contains(&columns[at])) {
        bail!(INVALID_FOREIGN_KEY, "foreign key referenced-columns list must not contain duplicates");
    }
    let fits = |index: &&Index| {
        let own = ids(index);
        index.is_unique() && own.len() == columns.len() && columns.iter().all(|id| own.contains(id))
    };
    match parent.all_indexes().filter(fits).min_by_key(|index| index.id) {
        Some(index) => Ok((index, columns)),
        None => bail!(
            INVALID_FOREIGN_KEY,
            "there is no unique constraint matching given keys for referenced table \"{name}\""
        ),
    }
}

fn action(code: &str) -> Action {
    match code {
        "r" => Action::Restrict,
        "c" => Action::Cascade,
        "n" => Action::SetNull,
        "d" => Action::SetDefault,
        _ => Action::NoAction,
    }
}

fn deferral(deferrable: bool, initially_deferred: bool) -> Deferral {
    match (deferrable, initially_deferred) {
        (_, true) => Deferral::InitiallyDeferred,
        (true, false) => Deferral::InitiallyImmediate,
        (false, false) => Deferral::NotDeferrable,
    }
}
