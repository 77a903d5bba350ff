//! Finds the objects that a statement names, and the schemas for new ones.

use std::sync::Arc;

use pg_query::protobuf::{CreateSchemaStmt, ObjectType, RangeVar};
use sql_catalog::{
    Access, Catalog, Column, INFORMATION_SCHEMA, Kind, Name, Object, PG_CATALOG, Privileges, Schema, Table,
};
use sql_system::Found;
use sql_types::{Error, Oid, Result, Scalar, bail, error};

use crate::change::SchemaChange;
use crate::owner;
use crate::syntax::{keyword, optional, range_var, refuse};

pub(crate) fn schema_named(change: &SchemaChange<'_>, name: &str) -> Result<Oid> {
    let schema = change.draft().schema_named(name, change.search_path()).map(|schema| schema.id);
    schema.ok_or_else(|| error!(INVALID_SCHEMA_NAME, "schema \"{name}\" does not exist"))
}

/// Looks up a schema that the role owns.
pub(crate) fn owned_schema(change: &SchemaChange<'_>, name: &str) -> Result<Oid> {
    let id = schema_named(change, name)?;
    owner::require_owner(change, id).map(|()| id)
}

/// Returns a name whose schema, if it has one, exists.
fn checked_name(change: &SchemaChange<'_>, relation: &RangeVar) -> Result<Name> {
    let name = sql_bind::relation_name(relation, change.session())?;
    name.schema.as_deref().map(|schema| schema_named(change, schema)).transpose()?;
    Ok(name)
}

/// Looks up a relation that the role owns.
pub(crate) fn owned_relation(change: &SchemaChange<'_>, relation: &RangeVar) -> Result<(Kind, Oid)> {
    let (kind, id) = any_relation(change, relation)?;
    owner::require_owner(change, id).map(|()| (kind, id))
}

/// Looks up a table on which the role has a privilege.
pub(crate) fn table_with(
    change: &SchemaChange<'_>,
    privilege: Privileges,
    relation: &RangeVar,
) -> Result<Oid> {
    match any_relation(change, relation)? {
        (Kind::Table, id) => owner::require(change, id, privilege).map(|()| id),
        _ => Err(wrong_kind(&relation.relname, Kind::Table)),
    }
}

/// Looks up a relation, whoever owns it. The caller has to check the privileges.
pub(crate) fn any_relation(change: &SchemaChange<'_>, relation: &RangeVar) -> Result<(Kind, Oid)> {
    let name = checked_name(change, relation)?;
    match sql_system::find_relation(change.draft(), change.search_path(), &name)? {
        Some(Found::User(kind, id)) => {
            let schema = place(change.draft(), id)?.0;
            check_own(change, schema)?;
            owner::require(change, schema, Privileges::USAGE)?;
            Ok((kind, id))
        }
        Some(Found::System(_)) => {
            bail!(INSUFFICIENT_PRIVILEGE, "permission denied: \"{}\" is a system catalog", name.name)
        }
        None => {
            let schema = name.schema.map(|schema| schema + ".").unwrap_or_default();
            bail!(UNDEFINED_TABLE, "relation \"{schema}{}\" does not exist", name.name)
        }
    }
}

/// Looks up a relation of this kind that the role owns.
pub(crate) fn relation_of(change: &SchemaChange<'_>, kind: Kind, relation: &RangeVar) -> Result<Oid> {
    match owned_relation(change, relation)? {
        (found, id) if found == kind => Ok(id),
        _ => Err(wrong_kind(&relation.relname, kind)),
    }
}

/// Looks up the relation of `ALTER`. `ALTER TABLE` takes any kind. With `IF EXISTS`, there may be none.
pub(crate) fn altered(
    change: &mut SchemaChange<'_>,
    object: ObjectType,
    relation: &RangeVar,
    if_exists: bool,
) -> Result<Option<(Kind, Oid)>> {
    let wanted = kind_of(object).ok_or_else(|| Error::unsupported(format!("ALTER {}", keyword(object))))?;
    match owned_relation(change, relation) {
        Ok((kind, id)) if kind == wanted || wanted == Kind::Table => Ok(Some((kind, id))),
        Ok(_) => Err(wrong_kind(&relation.relname, wanted)),
        Err(error) => change.skip_or_fail(if_exists && is_missing(&error), error).map(|()| None),
    }
}

/// Looks up an enum that the role owns.
pub(crate) fn enum_named(change: &SchemaChange<'_>, parts: &[&str]) -> Result<Oid> {
    let id = any_enum(change, parts)?;
    owner::require_owner(change, id).map(|()| id)
}

/// Looks up an enum, whoever owns it. The caller has to check the privileges.
pub(crate) fn any_enum(change: &SchemaChange<'_>, parts: &[&str]) -> Result<Oid> {
    let name = checked_name(change, &range_var(parts)?)?;
    match sql_system::find_type(change.draft(), change.search_path(), &name)? {
        Some(ty) => match ty.scalar {
            Scalar::Enum(id) if !ty.is_array => {
                owner::require(change, place(change.draft(), id)?.0, Privileges::USAGE).map(|()| id)
            }
            _ => bail!(WRONG_OBJECT_TYPE, "{} is not an enum", change.type_text(ty)),
        },
        None => bail!(UNDEFINED_OBJECT, "type \"{}\" does not exist", parts.join(".")),
    }
}

pub(crate) fn is_temporary(change: &SchemaChange<'_>, schema: Oid) -> bool {
    change.draft().schema(schema).is_ok_and(|schema| schema.gateway.is_some())
}

/// Refuses to touch the temporary schema of another session.
pub(crate) fn check_own(change: &SchemaChange<'_>, schema: Oid) -> Result<()> {
    let foreign = is_temporary(change, schema) && change.search_path().temporary != Some(schema);
    refuse(&[(foreign, "using the temporary objects of another session")])
}

/// Returns the schema for a new object, and creates it if it is the temporary one.
pub(crate) async fn schema_for(change: &mut SchemaChange<'_>, relation: &RangeVar) -> Result<Oid> {
    let name = sql_bind::relation_name(relation, change.session())?;
    let temporary = relation.relpersistence == "t";
    let exists =
        |name: &&str| *name == "pg_temp" || change.draft().schema_named(name, change.search_path()).is_some();
    let first = change.search_path().schemas.iter().map(String::as_str).find(exists);
    let schema = match name.schema.as_deref().or(temporary.then_some("pg_temp")).or(first) {
        Some("pg_temp") => temporary_schema(change).await?,
        Some(schema) => schema_named(change, schema)?,
        None => bail!(INVALID_SCHEMA_NAME, "no schema has been selected to create in"),
    };
    if temporary && !is_temporary(change, schema) {
        bail!(INVALID_TABLE_DEFINITION, "cannot create temporary relation in non-temporary schema");
    }
    if relation.relpersistence == "u" && is_temporary(change, schema) {
        bail!(INVALID_TABLE_DEFINITION, "only temporary relations may be created in temporary schemas");
    }
    check_own(change, schema)?;
    check_not_built_in(schema)?;
    owner::require(change, schema, Privileges::CREATE)?;
    Ok(schema)
}

async fn temporary_schema(change: &mut SchemaChange<'_>) -> Result<Oid> {
    change.draft().require_on_database(change.session().role(), Privileges::TEMPORARY)?;
    if let Some(id) = change.search_path().temporary {
        return Ok(id);
    }
    let id = change.new_ids(1).await?;
    let (name, gateway) = (change.request().temporary_schema.to_owned(), Some(change.request().gateway));
    // Its session may change its role. Other sessions cannot use it anyway.
    let access = Access::default().public(Privileges::USAGE | Privileges::CREATE);
    change.draft_mut().put(Object::Schema(Arc::new(Schema { id, name, gateway, comment: None, access })));
    change.set_temporary_schema(id);
    Ok(id)
}

pub(crate) async fn create_schema(change: &mut SchemaChange<'_>, statement: &CreateSchemaStmt) -> Result<()> {
    refuse(&[(!statement.schema_elts.is_empty(), "CREATE SCHEMA with objects")])?;
    owner::require_new_schemas(change)?;
    let owner = statement
        .authrole
        .as_ref()
        .map_or(Ok(change.session().role()), |role| owner::new_owner(change, role))?;
    let scope = change.scope();
    let name = optional(&statement.schemaname)
        .or(sql_system::role_name(&scope, owner))
        .unwrap_or_default()
        .to_owned();
    check_schema_name(&name)?;
    if schema_named(change, &name).is_ok() {
        let error = error!(DUPLICATE_SCHEMA, "schema \"{name}\" already exists");
        return change.skip_or_fail(statement.if_not_exists, error);
    }
    let id = change.new_ids(1).await?;
    change.draft_mut().put(Object::Schema(Arc::new(Schema {
        id,
        name,
        gateway: None,
        comment: None,
        access: Access::of(owner),
    })));
    Ok(())
}

/// Fails if a schema has a relation with this name.
pub(crate) fn check_no_relation(change: &SchemaChange<'_>, schema: Oid, name: &str) -> Result<()> {
    if change.draft().relation_in(schema, name).is_some() {
        bail!(DUPLICATE_TABLE, "relation \"{name}\" already exists");
    }
    Ok(())
}

/// Fails if a schema has a type with this name. Tables and views count, as they are types in PostgreSQL.
pub(crate) fn check_no_type(change: &SchemaChange<'_>, schema: Oid, name: &str) -> Result<()> {
    let is_row_type = matches!(
        change.draft().relation_in(schema, name),
        Some((Kind::Table | Kind::View | Kind::MaterializedView, _))
    );
    if is_row_type || change.draft().enum_in(schema, name).is_some() {
        bail!(DUPLICATE_OBJECT, "type \"{name}\" already exists");
    }
    Ok(())
}

/// Returns whether the name for a new relation is free. If it is not, that is an error without `IF NOT EXISTS`.
pub(crate) fn is_free(
    change: &mut SchemaChange<'_>,
    schema: Oid,
    name: &str,
    if_not_exists: bool,
) -> Result<bool> {
    match check_no_relation(change, schema, name) {
        Ok(()) => check_no_type(change, schema, name).map(|()| true),
        Err(error) => change.skip_or_fail(if_not_exists, error).map(|()| false),
    }
}

/// Returns the schema and the name of a relation or an enum.
pub(crate) fn place(catalog: &Catalog, id: Oid) -> Result<(Oid, &str)> {
    Ok(match (catalog.object(id), catalog.index(id)) {
        (Some(Object::Table(table)), _) => (table.schema, &table.name),
        (Some(Object::View(view)), _) => (view.schema, &view.name),
        (Some(Object::Sequence(sequence)), _) => (sequence.schema, &sequence.name),
        (Some(Object::Enum(ty)), _) => (ty.schema, &ty.name),
        (_, Some((table, index))) => (table.schema, &index.name),
        _ => return Err(Error::internal(format!("no schema has the object {id}"))),
    })
}

pub(crate) fn column_of<'t>(table: &'t Table, name: &str) -> Result<&'t Column> {
    table.column_named(name).ok_or_else(|| no_column(&table.name, name))
}

pub(crate) fn no_column(relation: &str, name: &str) -> Error {
    error!(UNDEFINED_COLUMN, "column \"{name}\" of relation \"{relation}\" does not exist")
}

/// Returns whether a lookup failed in a way that `IF EXISTS` forgives.
pub(crate) fn is_missing(error: &Error) -> bool {
    use sql_types::SqlState as S;
    [S::UNDEFINED_TABLE, S::UNDEFINED_OBJECT, S::INVALID_SCHEMA_NAME].contains(&error.state)
}

pub(crate) fn kind_of(object: ObjectType) -> Option<Kind> {
    match object {
        ObjectType::ObjectTable => Some(Kind::Table),
        ObjectType::ObjectView => Some(Kind::View),
        ObjectType::ObjectMatview => Some(Kind::MaterializedView),
        ObjectType::ObjectSequence => Some(Kind::Sequence),
        ObjectType::ObjectIndex => Some(Kind::Index),
        _ => None,
    }
}

pub(crate) fn wrong_kind(name: &str, wanted: Kind) -> Error {
    let wanted = match wanted {
        Kind::Table => "a table",
        Kind::View => "a view",
        Kind::MaterializedView => "a materialized view",
        Kind::Sequence => "a sequence",
        Kind::Index => "an index",
    };
    error!(WRONG_OBJECT_TYPE, "\"{name}\" is not {wanted}")
}

pub(crate) fn check_not_built_in(schema: Oid) -> Result<()> {
    if schema == PG_CATALOG {
        bail!(INSUFFICIENT_PRIVILEGE, "permission denied to change the schema pg_catalog");
    }
    refuse(&[(schema == INFORMATION_SCHEMA, "changing information_schema")])
}

pub(crate) fn check_schema_name(name: &str) -> Result<()> {
    if name.starts_with("pg_") {
        return Err(error!(RESERVED_NAME, "unacceptable schema name \"{name}\"")
            .with_detail("The prefix \"pg_\" is reserved for system schemas."));
    }
    Ok(())
}
