//! `GRANT` and `REVOKE` of privileges. Only the owner of an object passes them on.

use pg_query::NodeEnum as N;
use pg_query::protobuf::{GrantStmt, GrantTargetType, Node, ObjectType};
use sql_catalog::{DEFAULT_DATABASE, Kind, Object, Privileges};
use sql_types::{Error, Oid, Result, SqlState, bail};

use crate::change::SchemaChange;
use crate::lookup::{check_not_built_in, wrong_kind};
use crate::role::specifications;
use crate::syntax::{keyword, malformed, refuse, string};
use crate::{database, lookup, owner, role};

pub(crate) fn grant(change: &mut SchemaChange<'_>, statement: &GrantStmt) -> Result<()> {
    refuse(&[(statement.grant_option, "GRANT OPTION"), (statement.grantor.is_some(), "GRANTED BY")])?;
    let grantees = specifications(&statement.grantees)?.into_iter().map(|role| role::grantee(change, role));
    let (grantees, names) = (grantees.collect::<Result<Vec<_>>>()?, privilege_names(&statement.privileges)?);
    for node in &statement.objects {
        for id in granted_objects(change, statement, node)? {
            if id == DEFAULT_DATABASE && change.draft().owns(change.session().role(), id) {
                database::absorb_old_grants(change)?;
            }
            grant_on(change, id, &names, &grantees, statement.is_grant)?;
        }
    }
    Ok(())
}

/// Returns the objects that one name in the statement stands for.
fn granted_objects(change: &SchemaChange<'_>, statement: &GrantStmt, node: &Node) -> Result<Vec<Oid>> {
    let kinds: &[Kind] = match statement.objtype() {
        ObjectType::ObjectTable => &[Kind::Table, Kind::View, Kind::MaterializedView],
        ObjectType::ObjectSequence => &[Kind::Sequence],
        ObjectType::ObjectSchema => {
            let id = lookup::schema_named(change, string(node)?)?;
            lookup::check_own(change, id)?;
            return check_not_built_in(id).map(|()| vec![id]);
        }
        ObjectType::ObjectDatabase => return Ok(vec![change.draft().database_named(string(node)?)?.id]),
        other => {
            return Err(Error::unsupported(format!("a privilege on a {}", keyword(other).to_lowercase())));
        }
    };
    if statement.targtype() == GrantTargetType::AclTargetAllInSchema {
        let schema = lookup::schema_named(change, string(node)?)?;
        lookup::check_own(change, schema)?;
        owner::require(change, schema, Privileges::USAGE)?;
        return Ok(change
            .draft()
            .relations_in(schema)
            .filter(|(kind, _)| kinds.contains(kind))
            .map(|(_, id)| id)
            .collect());
    }
    let Some(N::RangeVar(relation)) = &node.node else { return Err(malformed()) };
    match lookup::any_relation(change, relation)? {
        // `ON TABLE` takes a sequence too.
        (kind, id) if kinds.contains(&kind) || kind == Kind::Sequence => Ok(vec![id]),
        _ => Err(wrong_kind(&relation.relname, kinds[0])),
    }
}

fn grant_on(
    change: &mut SchemaChange<'_>,
    id: Oid,
    names: &[&str],
    grantees: &[Oid],
    is_grant: bool,
) -> Result<()> {
    let object = change.draft().object(id).ok_or_else(malformed)?;
    let (all, (kind, name)) = (Privileges::all_on(object), Object::title(object));
    let mut privileges = if names.is_empty() { all } else { Privileges::NONE };
    for name in names {
        match Privileges::named(name).filter(|privilege| privilege.meets(all)) {
            Some(privilege) => privileges = privileges | privilege,
            None => return Err(invalid(name, kind)),
        }
    }
    if !change.draft().owns(change.session().role(), id) {
        let name = name.to_owned();
        return owner::require(change, id, all).map(|()| warn_of_no_effect(change, is_grant, &name));
    }
    change.draft_mut().edit_access(id, |access| {
        refuse(&[(!is_grant && grantees.contains(&access.owner), "revoking a privilege from the owner")])?;
        for grantee in grantees.iter().filter(|grantee| **grantee != access.owner) {
            let granted = access.grants.entry(*grantee).or_default();
            *granted = if is_grant { *granted | privileges } else { granted.without(privileges) };
        }
        access.grants.retain(|_, granted| *granted != Privileges::NONE);
        Ok(())
    })?
}

fn warn_of_no_effect(change: &mut SchemaChange<'_>, is_grant: bool, name: &str) {
    match is_grant {
        true => change.warn(SqlState("01007"), format!("no privileges were granted for \"{name}\"")),
        false => change.warn(SqlState("01006"), format!("no privileges could be revoked for \"{name}\"")),
    }
}

/// Returns the names in lower case. There are none for `ALL`.
fn privilege_names(list: &[Node]) -> Result<Vec<&str>> {
    let mut names = Vec::new();
    for node in list {
        let Some(N::AccessPriv(privilege)) = &node.node else { return Err(malformed()) };
        refuse(&[(!privilege.cols.is_empty(), "a privilege on a column")])?;
        let name = &*privilege.priv_name;
        if Privileges::named(name).is_none() && !["execute", "set"].contains(&name) {
            bail!(SYNTAX_ERROR, "unrecognized privilege type \"{name}\"");
        }
        names.push(name);
    }
    Ok(names)
}

fn invalid(privilege: &str, kind: &str) -> Error {
    Error::new(
        SqlState::INVALID_GRANT_OPERATION,
        format!("invalid privilege type {} for {kind}", privilege.to_ascii_uppercase()),
    )
}
