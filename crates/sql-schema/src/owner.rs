//! The privileges that schema changes need, and `OWNER TO`.

use pg_query::protobuf::{AlterOwnerStmt, ObjectType, RoleSpec};
use sql_catalog::{Access, Kind, Object, Privileges};
use sql_types::{Oid, Result, bail};

use crate::change::SchemaChange;
use crate::lookup::{check_not_built_in, place};
use crate::sequence::owned_by;
use crate::syntax::{dotted, keyword, refuse, required};
use crate::{database, lookup, role};

/// Returns who may use an object that the statement creates.
pub(crate) fn new_access(change: &SchemaChange<'_>) -> Access {
    Access::of(change.session().role())
}

pub(crate) fn require(change: &SchemaChange<'_>, object: Oid, any_of: Privileges) -> Result<()> {
    change.draft().require(change.session().role(), object, any_of)
}

/// An index belongs to the owner of its table.
pub(crate) fn require_owner(change: &SchemaChange<'_>, id: Oid) -> Result<()> {
    change
        .draft()
        .require_owner(change.session().role(), change.draft().index(id).map_or(id, |(table, _)| table.id))
}

/// The owner of a schema may also drop what is in it.
pub(crate) fn require_right_to_drop(change: &SchemaChange<'_>, id: Oid) -> Result<()> {
    if change.draft().owns(change.session().role(), place(change.draft(), id)?.0) {
        Ok(())
    } else {
        require_owner(change, id)
    }
}

pub(crate) fn require_new_schemas(change: &SchemaChange<'_>) -> Result<()> {
    change.draft().require_on_database(change.session().role(), Privileges::CREATE)
}

/// Returns a role that is to own something. Nobody can foist an object on another role.
pub(crate) fn new_owner(change: &SchemaChange<'_>, role: &RoleSpec) -> Result<Oid> {
    let id = role::find_role(change, role)?;
    if !change.draft().acts_for(change.session().role(), id) {
        bail!(INSUFFICIENT_PRIVILEGE, "must be able to SET ROLE \"{}\"", role.rolename);
    }
    Ok(id)
}

pub(crate) fn set_owner(change: &mut SchemaChange<'_>, statement: &AlterOwnerStmt) -> Result<()> {
    let (role, name) = (required(&statement.newowner)?, || dotted(required(&statement.object)?));
    match statement.object_type() {
        ObjectType::ObjectSchema => {
            let (id, owner) = (lookup::owned_schema(change, &name()?.concat())?, new_owner(change, role)?);
            check_not_built_in(id)?;
            if change.draft().schema(id)?.access.owner != owner {
                require_new_schemas(change)?;
            }
            hand_over(change, id, owner)
        }
        ObjectType::ObjectDatabase => database::set_owner(change, &name()?.concat(), role),
        ObjectType::ObjectType => set_owner_in_schema(change, lookup::enum_named(change, &name()?)?, role),
        other => refuse(&[(true, &format!("ALTER {}", keyword(other)))]),
    }
}

/// Changes the owner of a relation that the role owns.
pub(crate) fn set_relation_owner(
    change: &mut SchemaChange<'_>,
    kind: Kind,
    id: Oid,
    role: &RoleSpec,
) -> Result<()> {
    if kind == Kind::Index {
        return role::find_role(change, role).map(drop);
    }
    if let Some(Object::Sequence(sequence)) = change.draft().object(id) {
        let is_changed = sequence.access.owner != role::find_role(change, role)?;
        refuse(&[(
            is_changed && sequence.owner.is_some(),
            "changing the owner of a sequence that belongs to a column",
        )])?;
    }
    set_owner_in_schema(change, id, role)
}

fn set_owner_in_schema(change: &mut SchemaChange<'_>, id: Oid, role: &RoleSpec) -> Result<()> {
    let owner = new_owner(change, role)?;
    let is_new =
        change.draft().object(id).and_then(Object::access).is_some_and(|access| access.owner != owner);
    if is_new && !change.draft().is_superuser(change.session().role()) {
        change.draft().require(owner, place(change.draft(), id)?.0, Privileges::CREATE)?;
    }
    owned_by(change.draft(), id).into_iter().chain([id]).try_for_each(|id| hand_over(change, id, owner))
}

pub(crate) fn hand_over(change: &mut SchemaChange<'_>, id: Oid, owner: Oid) -> Result<()> {
    change.draft_mut().edit_access(id, |access| *access = access.clone().given_to(owner))
}
