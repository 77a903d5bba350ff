//! The role with whose privileges a statement runs.

use std::sync::Arc;

use sql_catalog::{Catalog, Privileges, SUPERUSER, SUPERUSER_NAME, SearchPath};
use sql_types::{Oid, Result, bail};

use crate::Login;

/// Returns the role that `SET ROLE` has chosen, if any, or else that of the user.
///
/// Each statement checks it anew, because the membership may have been revoked.
pub(crate) fn current(login: &Login, chosen: Option<&str>, catalog: &Catalog) -> Result<Oid> {
    let Some(name) = chosen else { return Ok(login.role) };
    let role = match catalog.role_named(name) {
        Some(role) => role.id,
        None if name == SUPERUSER_NAME => SUPERUSER,
        None if name == login.user => login.role,
        None => bail!(INVALID_PARAMETER_VALUE, "role \"{name}\" does not exist"),
    };
    if !catalog.acts_for(login.role, role) {
        bail!(INSUFFICIENT_PRIVILEGE, "permission denied to set role \"{name}\"");
    }
    Ok(role)
}

/// Removes the schemas that a role may not use.
pub(crate) fn restrict(path: &mut Arc<SearchPath>, role: Oid, catalog: &Catalog) {
    let is_closed = |name: &String| {
        catalog
            .schema_named(name, &SearchPath::default())
            .is_some_and(|schema| !catalog.allows(role, schema.id, Privileges::USAGE))
    };
    if !catalog.is_superuser(role) && path.schemas.iter().any(is_closed) {
        Arc::make_mut(path).schemas.retain(|name| !is_closed(name));
    }
}
