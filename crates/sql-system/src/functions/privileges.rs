//! The functions that ask for privileges.

use sql_catalog::{Catalog, EVERYBODY, Object, Privileges};
use sql_functions::{Call, Function};
use sql_types::{Oid, Result, Value, bail};

use super::{BOOL, INT2, NAME, OID, TEXT, oid, stable};
use crate::lookup::Lookup;
use crate::namespace::parse_type;
use crate::procedure::Procedure;
use crate::relation::{Relation, Source};
use crate::role;
use crate::table::Cell;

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

/// What a privilege is asked for.
#[derive(Clone, Copy)]
enum Target {
    /// A relation, a schema or a database of the catalog.
    Object(Oid),
    SystemTable,
    Role(Oid),
    /// A type or a function, which everybody may use.
    Public,
}

impl Target {
    fn allows(self, catalog: &Catalog, role: Oid, privilege: &str, is_passed_on: bool) -> bool {
        match self {
            _ if catalog.is_superuser(role) => true,
            Self::Object(id) if is_passed_on => catalog.owns(role, id),
            _ if is_passed_on => false,
            Self::Object(id) => catalog.allows(role, id, Privileges::named(privilege).unwrap_or_default()),
            Self::SystemTable => privilege == "SELECT",
            Self::Role(other) => catalog.acts_for(role, other),
            Self::Public => true,
        }
    }
}

/// Returns the object with an id, if it exists. One that is asked for by name must.
type Find = fn(Call<'_>, &[Value]) -> Result<Option<Target>>;

/// Answers for arguments that consist of an optional role, `width` values for the object, and a list of privileges.
fn inquire(call: Call<'_>, arguments: &[Value], width: usize, known: &[&str], find: Find) -> Result<Value> {
    let (role, rest) = arguments.split_at(arguments.len() - width - 1);
    let role = match role {
        [] => call.environment.role(),
        [Value::Text(name)] if &**name == "public" => EVERYBODY,
        [role, ..] => role_id(call, role)?,
    };
    let (target, mut has_any) = (find(call, &rest[..width])?, false);
    for privilege in rest[width].as_text()?.split(',').map(str::trim) {
        let upper = privilege.to_ascii_uppercase();
        let plain = upper.trim_end_matches(" WITH GRANT OPTION").trim_end_matches(" WITH ADMIN OPTION");
        if !known.contains(&plain) {
            bail!(INVALID_PARAMETER_VALUE, "unrecognized privilege type: \"{privilege}\"");
        }
        has_any |= target
            .is_some_and(|target| target.allows(call.environment.catalog(), role, plain, plain != upper));
    }
    Ok(target.map(|_| has_any).value())
}

fn role_id(call: Call<'_>, name_or_id: &Value) -> Result<Oid> {
    match name_or_id {
        Value::Text(name) => role::named(call.environment, name),
        id => oid(id),
    }
}

fn find_relation<'a>(call: Call<'a>, name_or_id: &Value) -> Result<Option<Relation<'a>>> {
    match name_or_id {
        Value::Text(name) => Lookup::of(call.environment).relation_named(name).map(Some),
        id => Ok(Relation::with_id(call.environment.catalog(), oid(id)?)),
    }
}

fn target(relation: Relation<'_>) -> Target {
    match relation.source {
        Source::System(_) => Target::SystemTable,
        Source::Index(table, _) => Target::Object(table.id),
        _ => Target::Object(relation.id),
    }
}

fn relation(call: Call<'_>, object: &[Value]) -> Result<Option<Target>> {
    Ok(find_relation(call, &object[0])?.map(target))
}

fn sequence(call: Call<'_>, object: &[Value]) -> Result<Option<Target>> {
    match find_relation(call, &object[0])? {
        Some(other) if other.kind() != 'S' => {
            bail!(WRONG_OBJECT_TYPE, "\"{}\" is not a sequence", other.name)
        }
        found => Ok(found.map(target)),
    }
}

fn column(call: Call<'_>, object: &[Value]) -> Result<Option<Target>> {
    let Some(relation) = find_relation(call, &object[0])? else { return Ok(None) };
    let columns = relation.attributes();
    let exists = match &object[1] {
        Value::Text(name) if columns.iter().any(|column| column.name == &**name) => true,
        Value::Text(name) => {
            bail!(UNDEFINED_COLUMN, "column \"{name}\" of relation \"{}\" does not exist", relation.name)
        }
        number => columns.iter().any(|column| column.number.value() == *number),
    };
    Ok(exists.then(|| target(relation)))
}

fn schema(call: Call<'_>, object: &[Value]) -> Result<Option<Target>> {
    let id = match &object[0] {
        Value::Text(name) => Lookup::of(call.environment).schema_id(name)?,
        id => oid(id)?,
    };
    Ok(matches!(call.environment.catalog().object(id), Some(Object::Schema(_))).then_some(Target::Object(id)))
}

fn database(call: Call<'_>, object: &[Value]) -> Result<Option<Target>> {
    let catalog = call.environment.catalog();
    let found = match &object[0] {
        Value::Text(name) => Some(catalog.database_named(name)?),
        id => catalog.database(oid(id)?).ok(),
    };
    Ok(found.map(|database| Target::Object(database.id)))
}

fn ty(call: Call<'_>, object: &[Value]) -> Result<Option<Target>> {
    let lookup = Lookup::of(call.environment);
    let exists = match &object[0] {
        Value::Text(name) => parse_type(lookup, name).map(|_| true)?,
        id => lookup.type_with_id(oid(id)?).is_some() || relation(call, object)?.is_some(),
    };
    Ok(exists.then_some(Target::Public))
}

fn function(_: Call<'_>, object: &[Value]) -> Result<Option<Target>> {
    Ok(Procedure::with_id(oid(&object[0])?).map(|_| Target::Public))
}

fn role(call: Call<'_>, object: &[Value]) -> Result<Option<Target>> {
    role_id(call, &object[0]).map(|id| Some(Target::Role(id)))
}
