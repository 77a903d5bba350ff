//! `CREATE ROLE`, `ALTER ROLE`, `DROP ROLE`, and memberships. They are for superusers, but all may change their password.

use std::sync::Arc;

use pg_query::NodeEnum as N;
use pg_query::protobuf::{
    AlterRoleStmt, CreateRoleStmt, DefElem, DropRoleStmt, GrantRoleStmt, Node, RoleSpec, RoleSpecType,
    RoleStmtType,
};
use scram::Verifier;
use sql_catalog::{EVERYBODY, Object, Role, SUPERUSER, SUPERUSER_NAME};
use sql_types::{Error, Oid, Result, bail, error};

use crate::change::SchemaChange;
use crate::syntax::{argument, definitions, malformed, refuse, required};

/// The length of the longest password, in bytes.
const PASSWORD_BYTES: usize = 1024;

/// Returns the id of a role, or of `PUBLIC`.
pub(crate) fn grantee(change: &SchemaChange<'_>, role: &RoleSpec) -> Result<Oid> {
    match role.roletype() {
        RoleSpecType::RolespecPublic => Ok(EVERYBODY),
        RoleSpecType::RolespecSessionUser => Ok(change.session().session_role()),
        RoleSpecType::RolespecCurrentRole | RoleSpecType::RolespecCurrentUser => Ok(change.session().role()),
        _ => role_named(change, &role.rolename),
    }
}

fn role_named(change: &SchemaChange<'_>, name: &str) -> Result<Oid> {
    let id = sql_system::role_named(&change.scope(), name)?;
    refuse(&[(
        id != SUPERUSER && change.draft().role(id).is_err(),
        &format!("using the predefined role {name}"),
    )])?;
    Ok(id)
}

/// Returns the id of a role.
pub(crate) fn find_role(change: &SchemaChange<'_>, role: &RoleSpec) -> Result<Oid> {
    match grantee(change, role)? {
        EVERYBODY => bail!(UNDEFINED_OBJECT, "role \"public\" does not exist"),
        id => Ok(id),
    }
}

fn roles(change: &SchemaChange<'_>, list: &[Node]) -> Result<Vec<Oid>> {
    specifications(list)?.into_iter().map(|role| find_role(change, role)).collect()
}

fn require_superuser(change: &SchemaChange<'_>, action: &str) -> Result<()> {
    if change.draft().is_superuser(change.session().role()) {
        return Ok(());
    }
    Err(error!(INSUFFICIENT_PRIVILEGE, "permission denied to {action} role")
        .with_detail("Only superusers may do that."))
}

fn check_role_name(change: &SchemaChange<'_>, name: &str) -> Result<()> {
    if name.starts_with("pg_") {
        bail!(RESERVED_NAME, "role name \"{name}\" is reserved");
    }
    if name == SUPERUSER_NAME || change.draft().role_named(name).is_some() {
        bail!(DUPLICATE_OBJECT, "role \"{name}\" already exists");
    }
    Ok(())
}

pub(crate) async fn create_role(change: &mut SchemaChange<'_>, statement: &CreateRoleStmt) -> Result<()> {
    require_superuser(change, "create")?;
    check_role_name(change, &statement.role)?;
    let (id, can_login) = (change.new_ids(1).await?, statement.stmt_type() == RoleStmtType::RolestmtUser);
    change.draft_mut().put(Object::Role(Arc::new(Role {
        id,
        name: statement.role.clone(),
        can_login,
        ..Role::default()
    })));
    set_role_options(change, id, &statement.options, true)
}

pub(crate) fn alter_role(change: &mut SchemaChange<'_>, statement: &AlterRoleStmt) -> Result<()> {
    let id = find_role(change, required(&statement.role)?)?;
    if id != change.session().role()
        || definitions(&statement.options)?.iter().any(|option| option.defname != "password")
    {
        require_superuser(change, "alter")?;
    }
    set_role_options(change, stored(id)?, &statement.options, statement.action > 0)
}

pub(crate) fn rename_role(change: &mut SchemaChange<'_>, old: &str, new: String) -> Result<()> {
    let id = role_named(change, old)?;
    refuse(&[(is_in_use(change, id), "renaming the current user")])?;
    require_superuser(change, "rename")?;
    check_role_name(change, &new)?;
    change.draft_mut().edit_role(stored(id)?, |role| role.name = new)
}

fn is_in_use(change: &SchemaChange<'_>, role: Oid) -> bool {
    [change.session().role(), change.session().session_role()].contains(&role)
}

/// `adds` says whether a list of members is added or removed.
fn set_role_options(change: &mut SchemaChange<'_>, id: Oid, options: &[Node], adds: bool) -> Result<()> {
    let options = definitions(options)?;
    for (position, option) in options.iter().enumerate() {
        if options[..position].iter().any(|earlier| earlier.defname == option.defname) {
            return Err(error!(SYNTAX_ERROR, "conflicting or redundant options").at(option.location));
        }
        if let Some(N::List(list)) = option.arg.as_ref().and_then(|list| list.node.as_ref()) {
            for other in roles(change, &list.items)? {
                match &*option.defname {
                    "addroleto" => set_membership(change, id, other, true)?,
                    "rolemembers" => set_membership(change, other, id, adds)?,
                    _ => return Err(Error::unsupported("ADMIN of a role")),
                }
            }
            continue;
        }
        match (&*option.defname, argument(option)?.as_deref()) {
            ("password", password) => {
                let verifier = password
                    .filter(|text| !text.is_empty())
                    .map(|text| verifier(change, text))
                    .transpose()?;
                change.draft_mut().edit_role(id, |role| role.verifier = verifier)?;
            }
            ("superuser", value) => {
                change.draft_mut().edit_role(id, |role| role.is_superuser = value == Some("true"))?
            }
            ("canlogin", value) => {
                change.draft_mut().edit_role(id, |role| role.can_login = value == Some("true"))?
            }
            ("createdb", value) => {
                change.draft_mut().edit_role(id, |role| role.creates_databases = value == Some("true"))?
            }
            ("createrole" | "isreplication" | "bypassrls", Some("false"))
            | ("inherit", Some("true"))
            | ("connectionlimit", Some("-1"))
            | ("validUntil", Some("infinity")) => {}
            _ => return Err(unsupported(option)),
        }
    }
    Ok(())
}

fn verifier(change: &SchemaChange<'_>, password: &str) -> Result<String> {
    if password.len() > PASSWORD_BYTES {
        bail!(PROGRAM_LIMIT_EXCEEDED, "a password may have {PASSWORD_BYTES} bytes");
    }
    let is_md5 = password
        .strip_prefix("md5")
        .is_some_and(|hash| hash.len() == 32 && hash.bytes().all(|digit| digit.is_ascii_hexdigit()));
    refuse(&[(is_md5, "a password that is encrypted with MD5")])?;
    let salt = u128::from(change.session().random()) << 64 | u128::from(change.session().random());
    // Clients such as psql send a verifier, so that the server never sees the password.
    Ok(Verifier::parse(password).unwrap_or_else(|| Verifier::new(password, salt.to_be_bytes())).to_string())
}

pub(crate) fn grant_roles(change: &mut SchemaChange<'_>, statement: &GrantRoleStmt) -> Result<()> {
    refuse(&[
        (!statement.opt.is_empty(), "an option of a membership"),
        (statement.grantor.is_some(), "GRANTED BY"),
    ])?;
    for node in &statement.granted_roles {
        let Some(N::AccessPriv(granted)) = &node.node else { return Err(malformed()) };
        let (members, group) =
            (roles(change, &statement.grantee_roles)?, role_named(change, &granted.priv_name)?);
        require_superuser(change, if statement.is_grant { "grant" } else { "revoke" })?;
        members
            .into_iter()
            .try_for_each(|member| set_membership(change, member, group, statement.is_grant))?;
    }
    Ok(())
}

fn set_membership(change: &mut SchemaChange<'_>, member: Oid, group: Oid, is_member: bool) -> Result<()> {
    if is_member && change.draft().roles_of(group).contains(&member) {
        bail!(INVALID_GRANT_OPERATION, "a role cannot be a member of itself, directly or not");
    }
    // The built-in superuser needs no memberships.
    if member == SUPERUSER {
        return Ok(());
    }
    change
        .draft_mut()
        .edit_role(member, |role| {
            if is_member { role.member_of.insert(group) } else { role.member_of.remove(&group) }
        })
        .map(drop)
}

pub(crate) fn drop_roles(change: &mut SchemaChange<'_>, statement: &DropRoleStmt) -> Result<()> {
    require_superuser(change, "drop")?;
    for role in specifications(&statement.roles)? {
        if role.roletype() != RoleSpecType::RolespecCstring {
            bail!(INVALID_PARAMETER_VALUE, "cannot use special role specifier in DROP ROLE");
        }
        match find_role(change, role) {
            Ok(id) => drop_role(change, id)?,
            Err(error) => {
                change.skip_or_fail(statement.missing_ok && crate::lookup::is_missing(&error), error)?
            }
        }
    }
    Ok(())
}

fn drop_role(change: &mut SchemaChange<'_>, id: Oid) -> Result<()> {
    if is_in_use(change, id) {
        bail!(OBJECT_IN_USE, "current user cannot be dropped");
    }
    let role = change.draft().role(stored(id)?)?;
    if let Some(holding) = change.draft().holding_of(id) {
        return Err(error!(
            DEPENDENT_OBJECTS_STILL_EXIST,
            "role \"{}\" cannot be dropped because some objects depend on it", role.name
        )
        .with_detail(format!("It owns, or has privileges on, {holding}.")));
    }
    // Only its members are left among its users.
    for member in Vec::from_iter(change.draft().users_of(id).map(Object::id)) {
        set_membership(change, member, id, false)?;
    }
    change.draft_mut().remove(id);
    Ok(())
}

pub(crate) fn specifications(list: &[Node]) -> Result<Vec<&RoleSpec>> {
    list.iter()
        .map(|node| if let Some(N::RoleSpec(role)) = &node.node { Ok(role) } else { Err(malformed()) })
        .collect()
}

/// Refuses to change the built-in superuser.
fn stored(role: Oid) -> Result<Oid> {
    if role != SUPERUSER {
        return Ok(role);
    }
    Err(Error::unsupported("changing the built-in superuser")
        .with_hint("Create another role with LOGIN SUPERUSER PASSWORD."))
}

fn unsupported(option: &DefElem) -> Error {
    let words = match &*option.defname {
        "isreplication" => "REPLICATION",
        "inherit" => "NOINHERIT",
        "connectionlimit" => "CONNECTION LIMIT",
        "validUntil" => "VALID UNTIL",
        other => other,
    };
    Error::unsupported(format!("a role with {}", words.to_ascii_uppercase())).at(option.location)
}
