//! `RENAME` and `SET SCHEMA`.

use pg_query::protobuf::{AlterObjectSchemaStmt, ObjectType, RenameStmt};
use sql_catalog::{Catalog, Kind, Privileges};
use sql_types::{Oid, Result, bail};

use crate::change::SchemaChange;
use crate::column::check_column_name;
use crate::lookup::{check_not_built_in, check_schema_name, column_of, no_column, place};
use crate::naming::{Rule, check_no_rule, no_rule, rule_named};
use crate::sequence::owned_by;
use crate::syntax::{dotted, keyword, refuse, required};
use crate::{expression, lookup, owner, role};

pub(crate) fn rename(change: &mut SchemaChange<'_>, statement: &RenameStmt) -> Result<()> {
    let before = Catalog::clone(change.draft());
    let (old, new) = (&*statement.subname, statement.newname.clone());
    match statement.rename_type() {
        ObjectType::ObjectSchema => rename_schema(change, old, new)?,
        ObjectType::ObjectRole => return role::rename_role(change, old, new),
        ObjectType::ObjectType => {
            let id = lookup::enum_named(change, &dotted(required(&statement.object)?)?)?;
            lookup::check_no_type(change, place(change.draft(), id)?.0, &new)?;
            change.draft_mut().edit_enum(id, |ty| ty.name = new)?;
        }
        renamed => {
            // Like `ALTER TABLE`, these take any kind of relation.
            let object = match renamed {
                ObjectType::ObjectColumn | ObjectType::ObjectTabconstraint | ObjectType::ObjectIndex => {
                    ObjectType::ObjectTable
                }
                other => other,
            };
            refuse(&[(statement.relation.is_none(), &format!("ALTER {}", keyword(renamed)))])?;
            let relation = required(&statement.relation)?;
            let Some((kind, id)) = lookup::altered(change, object, relation, statement.missing_ok)? else {
                return Ok(());
            };
            match renamed {
                ObjectType::ObjectColumn => rename_column(change, kind, id, old, new)?,
                ObjectType::ObjectTabconstraint if kind != Kind::Table => {
                    return Err(no_rule(&relation.relname, old));
                }
                ObjectType::ObjectTabconstraint => rename_constraint(change, id, old, new)?,
                _ => {
                    owner::require(change, place(change.draft(), id)?.0, Privileges::CREATE)?;
                    rename_relation(change, kind, id, new)?;
                }
            }
        }
    }
    expression::reprint(change, &before)
}

fn rename_schema(change: &mut SchemaChange<'_>, old: &str, new: String) -> Result<()> {
    let id = lookup::owned_schema(change, old)?;
    owner::require_new_schemas(change)?;
    if lookup::schema_named(change, &new).is_ok() {
        bail!(DUPLICATE_SCHEMA, "schema \"{new}\" already exists");
    }
    check_schema_name(&new)?;
    check_not_built_in(id)?;
    refuse(&[(lookup::is_temporary(change, id), "renaming a temporary schema")])?;
    change.draft_mut().edit_schema(id, |schema| schema.name = new)
}

fn rename_relation(change: &mut SchemaChange<'_>, kind: Kind, id: Oid, new: String) -> Result<()> {
    let schema = place(change.draft(), id)?.0;
    lookup::check_no_relation(change, schema, &new)?;
    if matches!(kind, Kind::Table | Kind::View | Kind::MaterializedView) {
        lookup::check_no_type(change, schema, &new)?;
    }
    if let Some((table, _)) = change.draft().index(id).filter(|(_, index)| index.is_constraint()) {
        check_no_rule(table, &new)?;
    }
    match kind {
        Kind::Table => change.draft_mut().edit_table(id, |table| table.name = new),
        Kind::View | Kind::MaterializedView => change.draft_mut().edit_view(id, |view| view.name = new),
        Kind::Sequence => change.draft_mut().edit_sequence(id, |sequence| sequence.name = new),
        Kind::Index => change.draft_mut().edit_index(id, |index| index.name = new),
    }
}

fn rename_column(change: &mut SchemaChange<'_>, kind: Kind, id: Oid, old: &str, new: String) -> Result<()> {
    match kind {
        Kind::Table => {
            let table = change.table(id)?;
            let column = column_of(&table, old)?.id;
            check_column_name(&table, &new)?;
            change.draft_mut().edit_column(id, column, |column| column.name = new)
        }
        Kind::View | Kind::MaterializedView => change.draft_mut().edit_view(id, |view| {
            let position = |name: &str| view.columns.iter().position(|column| column.name == name);
            let at = position(old).ok_or_else(|| no_column(&view.name, old))?;
            if position(&new).is_some() {
                bail!(DUPLICATE_COLUMN, "column \"{new}\" of relation \"{}\" already exists", view.name);
            }
            view.columns[at].name = new;
            Ok(())
        })?,
        _ => {
            bail!(WRONG_OBJECT_TYPE, "cannot rename columns of relation \"{}\"", place(change.draft(), id)?.1)
        }
    }
}

fn rename_constraint(change: &mut SchemaChange<'_>, table: Oid, old: &str, new: String) -> Result<()> {
    let rule = rule_named(change.draft().table(table)?, old)?;
    if let Rule::Key(index) = rule {
        return rename_relation(change, Kind::Index, index, new);
    }
    check_no_rule(change.draft().table(table)?, &new)?;
    change.draft_mut().edit_table(table, |table| {
        let names = (table.checks.iter_mut().map(|check| &mut check.name))
            .chain(table.foreign_keys.iter_mut().map(|key| &mut key.name))
            .chain(table.columns.iter_mut().filter_map(|column| column.not_null_name.as_mut()));
        names.filter(|name| *name == old).for_each(|name| name.clone_from(&new));
        table.checks.sort_by(|a, b| a.name.cmp(&b.name));
    })
}

pub(crate) fn set_schema(change: &mut SchemaChange<'_>, statement: &AlterObjectSchemaStmt) -> Result<()> {
    let before = Catalog::clone(change.draft());
    let (kind, id) = match (statement.object_type(), &statement.relation) {
        (ObjectType::ObjectType, _) => {
            (None, lookup::enum_named(change, &dotted(required(&statement.object)?)?)?)
        }
        (object, None) => return refuse(&[(true, &format!("ALTER {}", keyword(object)))]),
        (object, Some(relation)) => match lookup::altered(change, object, relation, statement.missing_ok)? {
            Some((kind, id)) => (Some(kind), id),
            None => return Ok(()),
        },
    };
    let (old, name) = place(&before, id)?;
    if kind == Some(Kind::Index) {
        bail!(WRONG_OBJECT_TYPE, "cannot change schema of index \"{name}\"");
    }
    let is_temporary = lookup::is_temporary(change, old) || statement.newschema.starts_with("pg_temp");
    refuse(&[
        (
            before.sequence(id).is_ok_and(|it| it.owner.is_some()),
            "moving an owned sequence into another schema",
        ),
        (is_temporary, "moving objects into or out of temporary schemas"),
    ])?;
    let schema = lookup::schema_named(change, &statement.newschema)?;
    check_not_built_in(schema)?;
    owner::require(change, schema, Privileges::CREATE)?;
    if schema == old {
        return Ok(());
    }
    if kind.is_some() {
        lookup::check_no_relation(change, schema, name)?;
    }
    if kind != Some(Kind::Sequence) {
        lookup::check_no_type(change, schema, name)?;
    }
    match kind {
        None => change.draft_mut().edit_enum(id, |ty| ty.schema = schema)?,
        Some(Kind::View | Kind::MaterializedView) => {
            change.draft_mut().edit_view(id, |view| view.schema = schema)?
        }
        Some(Kind::Sequence) => change.draft_mut().edit_sequence(id, |sequence| sequence.schema = schema)?,
        Some(_) => move_table(change, id, schema)?,
    }
    expression::reprint(change, &before)
}

/// Moves a table with its indexes and sequences.
fn move_table(change: &mut SchemaChange<'_>, id: Oid, schema: Oid) -> Result<()> {
    change
        .draft()
        .table(id)?
        .all_indexes()
        .try_for_each(|index| lookup::check_no_relation(change, schema, &index.name))?;
    for sequence in owned_by(change.draft(), id) {
        lookup::check_no_relation(change, schema, place(change.draft(), sequence)?.1)?;
        change.draft_mut().edit_sequence(sequence, |sequence| sequence.schema = schema)?;
    }
    change.draft_mut().edit_table(id, |table| table.schema = schema)
}
