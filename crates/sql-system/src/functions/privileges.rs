//! The functions that ask for privileges. Everybody has them all, so these only check their arguments.

use sql_catalog::Object;
use sql_functions::{Call, Function};
use sql_types::{Result, Value, bail};

use super::{BOOL, INT2, NAME, OID, TEXT, oid, stable};
use crate::lookup::Lookup;
use crate::namespace::parse_type;
use crate::procedure::Procedure;
use crate::relation::Relation;
use crate::role;
use crate::table::Cell;
use crate::tables::DATABASE;

/// Declares functions for each way to name their object: for the user, and for a role by its name or id.
macro_rules! inquiries {
    ($($name:literal: $([$($object:ident),+])|+ => $body:expr;)+) => {
        &[$($(
            stable($name, &[$($object,)+ TEXT], BOOL, $body),
            stable($name, &[NAME, $($object,)+ TEXT], BOOL, $body),
            stable($name, &[OID, $($object,)+ TEXT], BOOL, $body),
        )+)+]
    };
}

pub(super) static FUNCTIONS: &[Function] = inquiries! {
    "has_table_privilege": [TEXT] | [OID] => |call, arguments| inquire(call, arguments, 1, TABLE, relation);
    "has_any_column_privilege": [TEXT] | [OID] => |call, arguments| inquire(call, arguments, 1, COLUMN, relation);
    "has_column_privilege": [TEXT, TEXT] | [TEXT, INT2] | [OID, TEXT] | [OID, INT2] =>
        |call, arguments| inquire(call, arguments, 2, COLUMN, column);
    "has_sequence_privilege": [TEXT] | [OID] =>
        |call, arguments| inquire(call, arguments, 1, &["USAGE", "SELECT", "UPDATE"], sequence);
    "has_schema_privilege": [TEXT] | [OID] => |call, arguments| inquire(call, arguments, 1, &["CREATE", "USAGE"], schema);
    "has_database_privilege": [TEXT] | [OID] =>
        |call, arguments| inquire(call, arguments, 1, &["CREATE", "CONNECT", "TEMPORARY", "TEMP"], database);
    "has_type_privilege": [TEXT] | [OID] => |call, arguments| inquire(call, arguments, 1, &["USAGE"], ty);
    "has_function_privilege": [OID] => |call, arguments| inquire(call, arguments, 1, &["EXECUTE"], function);
    "pg_has_role": [NAME] | [OID] => |call, arguments| inquire(call, arguments, 1, &["USAGE", "MEMBER", "SET"], role);
};

const TABLE: &[&str] =
    &["SELECT", "INSERT", "UPDATE", "DELETE", "TRUNCATE", "REFERENCES", "TRIGGER", "MAINTAIN"];
const COLUMN: &[&str] = &["SELECT", "INSERT", "UPDATE", "REFERENCES"];

/// Returns whether the object with an id exists. One that is asked for by name must.
type Exists = fn(Call<'_>, &[Value]) -> Result<bool>;

/// Answers for arguments that consist of an optional role, `width` values for the object, and a list of privileges.
fn inquire(
    call: Call<'_>,
    arguments: &[Value],
    width: usize,
    known: &[&str],
    exists: Exists,
) -> Result<Value> {
    let (role, rest) = arguments.split_at(arguments.len() - width - 1);
    if let [Value::Text(name)] = role
        && &**name != "public"
    {
        role::named(call.environment, name)?;
    }
    let exists = exists(call, &rest[..width])?;
    for privilege in rest[width].as_text()?.split(',').map(str::trim) {
        let upper = privilege.to_ascii_uppercase();
        if !known
            .contains(&upper.trim_end_matches(" WITH GRANT OPTION").trim_end_matches(" WITH ADMIN OPTION"))
        {
            bail!(INVALID_PARAMETER_VALUE, "unrecognized privilege type: \"{privilege}\"");
        }
    }
    Ok(exists.then_some(true).value())
}

fn find_relation<'a>(call: Call<'a>, name_or_id: &Value) -> Result<Option<Relation<'a>>> {
    match name_or_id {
        Value::Text(name) => Lookup::of(call.environment).relation_named(name).map(Some),
        id => Ok(Relation::with_id(call.environment.catalog(), oid(id)?)),
    }
}

fn relation(call: Call<'_>, object: &[Value]) -> Result<bool> {
    Ok(find_relation(call, &object[0])?.is_some())
}

fn sequence(call: Call<'_>, object: &[Value]) -> Result<bool> {
    match find_relation(call, &object[0])? {
        Some(other) if other.kind() != 'S' => {
            bail!(WRONG_OBJECT_TYPE, "\"{}\" is not a sequence", other.name)
        }
        found => Ok(found.is_some()),
    }
}

fn column(call: Call<'_>, object: &[Value]) -> Result<bool> {
    let Some(relation) = find_relation(call, &object[0])? else { return Ok(false) };
    let columns = relation.attributes();
    match &object[1] {
        Value::Text(name) if columns.iter().any(|column| column.name == &**name) => Ok(true),
        Value::Text(name) => {
            bail!(UNDEFINED_COLUMN, "column \"{name}\" of relation \"{}\" does not exist", relation.name)
        }
        number => Ok(columns.iter().any(|column| column.number.value() == *number)),
    }
}

fn schema(call: Call<'_>, object: &[Value]) -> Result<bool> {
    match &object[0] {
        Value::Text(name) => Lookup::of(call.environment).schema_id(name).map(|_| true),
        id => Ok(matches!(call.environment.catalog().object(oid(id)?), Some(Object::Schema(_)))),
    }
}

fn database(call: Call<'_>, object: &[Value]) -> Result<bool> {
    match &object[0] {
        Value::Text(name) if &**name == call.environment.database() => Ok(true),
        Value::Text(name) => bail!(INVALID_CATALOG_NAME, "database \"{name}\" does not exist"),
        id => Ok(oid(id)? == DATABASE),
    }
}

fn ty(call: Call<'_>, object: &[Value]) -> Result<bool> {
    let lookup = Lookup::of(call.environment);
    match &object[0] {
        Value::Text(name) => parse_type(lookup, name).map(|_| true),
        id => Ok(lookup.type_with_id(oid(id)?).is_some() || relation(call, object)?),
    }
}

fn function(_: Call<'_>, object: &[Value]) -> Result<bool> {
    Ok(Procedure::with_id(oid(&object[0])?).is_some())
}

fn role(call: Call<'_>, object: &[Value]) -> Result<bool> {
    if let Value::Text(name) = &object[0] {
        role::named(call.environment, name)?;
    }
    Ok(true)
}
