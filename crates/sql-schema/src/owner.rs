//! The privileges that schema changes need, and `OWNER TO`.

use pg_query::protobuf::{AlterOwnerStmt, ObjectType, RoleSpec};
use sql_catalog::{Access, Kind, Object, Privileges};
use sql_types::{Oid, Result, bail};

use crate::change::Change;
use crate::lookup::{check_not_built_in, place};
use crate::sequence::owned_by;
use crate::syntax::{dotted, keyword, refuse, required};

impl Change<'_> {
    /// Returns who may use an object that the statement creates.
    pub fn new_access(&self) -> Access {
        Access::of(self.session.role())
    }

    pub fn require(&self, object: Oid, any_of: Privileges) -> Result<()> {
        self.draft.require(self.session.role(), object, any_of)
    }

    /// An index belongs to the owner of its table.
    pub fn require_owner(&self, id: Oid) -> Result<()> {
        self.draft.require_owner(self.session.role(), self.draft.index(id).map_or(id, |(table, _)| table.id))
    }

    /// The owner of a schema may also drop what is in it.
    pub fn require_right_to_drop(&self, id: Oid) -> Result<()> {
        if self.draft.owns(self.session.role(), place(&self.draft, id)?.0) {
            Ok(())
        } else {
            self.require_owner(id)
        }
    }

    pub fn require_new_schemas(&self) -> Result<()> {
        if !self.draft.creates_schemas(self.session.role()) {
            bail!(INSUFFICIENT_PRIVILEGE, "permission denied for database {}", self.session.database());
        }
        Ok(())
    }

    /// Returns a role that is to own something. Nobody can foist an object on another role.
    pub fn new_owner(&self, role: &RoleSpec) -> Result<Oid> {
        let id = self.role(role)?;
        if !self.draft.acts_for(self.session.role(), id) {
            bail!(INSUFFICIENT_PRIVILEGE, "must be able to SET ROLE \"{}\"", role.rolename);
        }
        Ok(id)
    }

    pub fn set_owner(&mut self, statement: &AlterOwnerStmt) -> Result<()> {
        let (role, name) = (required(&statement.newowner)?, || dotted(required(&statement.object)?));
        match statement.object_type() {
            ObjectType::ObjectSchema => {
                let (id, owner) = (self.owned_schema(&name()?.concat())?, self.new_owner(role)?);
                check_not_built_in(id)?;
                if self.draft.schema(id)?.access.owner != owner {
                    self.require_new_schemas()?;
                }
                self.hand_over(id, owner)
            }
            ObjectType::ObjectType => self.set_owner_in_schema(self.enum_named(&name()?)?, role),
            other => refuse(&[(true, &format!("ALTER {}", keyword(other)))]),
        }
    }

    /// Changes the owner of a relation that the role owns.
    pub fn set_relation_owner(&mut self, kind: Kind, id: Oid, role: &RoleSpec) -> Result<()> {
        if kind == Kind::Index {
            return self.role(role).map(drop);
        }
        if let Some(Object::Sequence(sequence)) = self.draft.object(id) {
            let is_changed = sequence.access.owner != self.role(role)?;
            refuse(&[(
                is_changed && sequence.owner.is_some(),
                "changing the owner of a sequence that belongs to a column",
            )])?;
        }
        self.set_owner_in_schema(id, role)
    }

    fn set_owner_in_schema(&mut self, id: Oid, role: &RoleSpec) -> Result<()> {
        let owner = self.new_owner(role)?;
        let is_new =
            self.draft.object(id).and_then(Object::access).is_some_and(|access| access.owner != owner);
        if is_new && !self.draft.is_superuser(self.session.role()) {
            self.draft.require(owner, place(&self.draft, id)?.0, Privileges::CREATE)?;
        }
        owned_by(&self.draft, id).into_iter().chain([id]).try_for_each(|id| self.hand_over(id, owner))
    }

    fn hand_over(&mut self, id: Oid, owner: Oid) -> Result<()> {
        self.draft.edit_access(id, |access| {
            access.owner = owner;
            access.grants.remove(&owner);
        })
    }
}
