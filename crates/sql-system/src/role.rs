//! Roles. There are no privileges, so each session sees its own user as the superuser who owns everything.

use sql_functions::Environment;
use sql_types::{Oid, Result, error};

/// The id of the user.
pub(crate) const USER: Oid = 10;
/// The id of `pg_database_owner`, which owns the schema `public`.
pub(crate) const DATABASE_OWNER: Oid = 6171;

/// Returns the ids and names of all roles.
pub(crate) fn all(environment: &dyn Environment) -> [(Oid, &str); 3] {
    [(USER, environment.user()), (DATABASE_OWNER, "pg_database_owner"), (3375, "pg_read_all_stats")]
}

/// Returns the name of a role.
pub(crate) fn name(environment: &dyn Environment, id: Oid) -> Option<&str> {
    all(environment).into_iter().find(|role| role.0 == id).map(|role| role.1)
}

/// Returns the id of a role, or fails with `42704`.
pub(crate) fn named(environment: &dyn Environment, name: &str) -> Result<Oid> {
    let role = all(environment).into_iter().find(|role| role.1 == name);
    role.map(|role| role.0).ok_or_else(|| error!(UNDEFINED_OBJECT, "role \"{name}\" does not exist"))
}

/// Returns the owner of a schema.
pub(crate) fn owner_of_schema(schema: Oid) -> Oid {
    if schema == sql_catalog::PUBLIC { DATABASE_OWNER } else { USER }
}
