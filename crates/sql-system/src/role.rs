//! The names of roles, and what the catalogs show of privileges.

use sql_catalog::{
    Access, Catalog, DATABASE_OWNER, Database, EVERYBODY, Object, Privileges, Role, SUPERUSER, SUPERUSER_NAME,
};
use sql_functions::Environment;
use sql_types::text::quote_identifier;
use sql_types::{Oid, Result, error};

/// The roles of PostgreSQL that clients ask for. Nobody can be made a member.
const PREDEFINED: [(Oid, &str); 2] = [(DATABASE_OWNER, "pg_database_owner"), (3375, "pg_read_all_stats")];

/// A user who has connected before there were roles is the built-in superuser, and sees that under their own name.
fn superuser_name(environment: &dyn Environment) -> &str {
    let user = environment.user();
    let is_alias =
        environment.session_role() == SUPERUSER && environment.catalog().role_named(user).is_none();
    if is_alias { user } else { SUPERUSER_NAME }
}

/// Returns all roles, without their verifiers.
pub(crate) fn all(environment: &dyn Environment) -> Vec<Role> {
    let built_in = |(id, name): (Oid, &str)| {
        let is_superuser = id == SUPERUSER;
        Role {
            id,
            name: name.to_owned(),
            is_superuser,
            can_login: is_superuser,
            creates_databases: is_superuser,
            ..Role::default()
        }
    };
    let stored = environment.catalog().roles().map(|role| Role { verifier: None, ..Role::clone(role) });
    [(SUPERUSER, superuser_name(environment))]
        .into_iter()
        .chain(PREDEFINED)
        .map(built_in)
        .chain(stored)
        .collect()
}

/// Returns the name of a role.
pub fn name(environment: &dyn Environment, id: Oid) -> Option<&str> {
    match environment.catalog().role(id) {
        Ok(role) => Some(&role.name),
        Err(_) if id == SUPERUSER => Some(superuser_name(environment)),
        Err(_) => PREDEFINED.iter().find(|role| role.0 == id).map(|role| role.1),
    }
}

/// Returns the id of a role, or fails with `42704`.
pub fn named(environment: &dyn Environment, name: &str) -> Result<Oid> {
    let mut built_in = [SUPERUSER_NAME, superuser_name(environment)]
        .map(|name| (SUPERUSER, name))
        .into_iter()
        .chain(PREDEFINED);
    let id = environment
        .catalog()
        .role_named(name)
        .map(|role| role.id)
        .or_else(|| Some(built_in.find(|role| role.1 == name)?.0));
    id.ok_or_else(|| error!(UNDEFINED_OBJECT, "role \"{name}\" does not exist"))
}

/// Returns the owner of an object, an index, or the array type of an enum.
pub(crate) fn owner(catalog: &Catalog, id: Oid) -> Oid {
    let element = || catalog.enumeration(id.checked_sub(1)?).ok().map(|ty| &ty.access);
    let access = catalog
        .object(id)
        .and_then(Object::access)
        .or_else(|| Some(&catalog.index(id)?.0.access))
        .or_else(element);
    access.map_or(SUPERUSER, |access| access.owner)
}

/// Returns the name of that owner.
pub(crate) fn owner_name(environment: &dyn Environment, id: Oid) -> Option<&str> {
    name(environment, owner(environment.catalog(), id))
}

/// Returns the privileges on an object as `aclitem`s, unless only its owner has any.
pub(crate) fn acl(environment: &dyn Environment, id: Oid) -> Option<Vec<String>> {
    let object = environment.catalog().object(id)?;
    let Access { owner, grants } = object.access().filter(|access| !access.grants.is_empty())?;
    let all = Privileges::all_on(object);
    Some(
        [(owner, &all)].into_iter().chain(grants).map(|grant| acl_item(environment, grant, *owner)).collect(),
    )
}

/// Returns the privileges on a database, unless they are those of a new one. Those of everybody come first.
pub(crate) fn database_acl(environment: &dyn Environment, database: &Database) -> Option<Vec<String>> {
    let access = environment.catalog().database_access(database);
    if access == Database::new(database.id, "", access.owner).access {
        return None;
    }
    let all = Privileges::all_on(environment.catalog().object(database.id)?);
    let grants = access
        .grants
        .range(..=EVERYBODY)
        .chain([(&access.owner, &all)])
        .chain(access.grants.range(EVERYBODY + 1..));
    Some(grants.map(|grant| acl_item(environment, grant, access.owner)).collect())
}

fn acl_item(environment: &dyn Environment, (role, privileges): (&Oid, &Privileges), owner: Oid) -> String {
    let spell = |role| match role {
        EVERYBODY => String::new(),
        role => quote_identifier(name(environment, role).unwrap_or_default()),
    };
    format!("{}={}/{}", spell(*role), privileges.letters(), spell(owner))
}
