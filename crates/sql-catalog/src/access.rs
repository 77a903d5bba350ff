//! Roles, and what they may do to objects.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::BitOr;

use serde::{Deserialize, Serialize};
use sql_types::{Error, Oid, Result, error};

use crate::{Catalog, DEFAULT_DATABASE, Object};

/// The id of `PUBLIC`, to which every role belongs.
pub const EVERYBODY: Oid = 0;
/// The id of the built-in superuser, which is not stored and has no password.
pub const SUPERUSER: Oid = 10;
/// Its name.
pub const SUPERUSER_NAME: &str = "postgres";
/// The id of `pg_database_owner`, whose only member is the owner of the session's database.
pub const DATABASE_OWNER: Oid = 6171;

/// A role.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct Role {
    /// The id.
    pub id: Oid,
    /// The name.
    pub name: String,
    /// `SUPERUSER`.
    pub is_superuser: bool,
    /// `LOGIN`.
    pub can_login: bool,
    /// Whether version 0.2.0 has granted it `CREATE` on the default database.
    pub creates_schemas: bool,
    /// `CREATEDB`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub creates_databases: bool,
    /// What SCRAM needs to check its password, as `pg_authid` has it.
    pub verifier: Option<String>,
    /// The roles whose privileges it has too.
    pub member_of: BTreeSet<Oid>,
}

/// The passwords that gateways have taken from the file of the first superuser. They outlast that role, so that a
/// gateway that restarts does not undo what was done to it.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct FilePasswords {
    /// Their verifiers, the latest first.
    pub verifiers: Vec<String>,
}

/// A set of privileges. Its bits are stored.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default, Serialize, Deserialize)]
pub struct Privileges(u16);

#[expect(missing_docs, reason = "the names are those of SQL")]
impl Privileges {
    pub const NONE: Self = Self(0);
    pub const INSERT: Self = Self(1);
    pub const SELECT: Self = Self(1 << 1);
    pub const UPDATE: Self = Self(1 << 2);
    pub const DELETE: Self = Self(1 << 3);
    pub const TRUNCATE: Self = Self(1 << 4);
    pub const REFERENCES: Self = Self(1 << 5);
    pub const USAGE: Self = Self(1 << 8);
    pub const CREATE: Self = Self(1 << 9);
    pub const TEMPORARY: Self = Self(1 << 10);
    pub const CONNECT: Self = Self(1 << 11);
}

/// The name of each bit, and its letter in `relacl`.
const NAMES: [(&str, char); 12] = [
    ("INSERT", 'a'),
    ("SELECT", 'r'),
    ("UPDATE", 'w'),
    ("DELETE", 'd'),
    ("TRUNCATE", 'D'),
    ("REFERENCES", 'x'),
    ("TRIGGER", 't'),
    ("MAINTAIN", 'm'),
    ("USAGE", 'U'),
    ("CREATE", 'C'),
    ("TEMPORARY", 'T'),
    ("CONNECT", 'c'),
];

impl Privileges {
    /// Returns the privilege with this name, in any case.
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        let name = if name.eq_ignore_ascii_case("temp") { "temporary" } else { name };
        NAMES.iter().position(|(known, _)| known.eq_ignore_ascii_case(name)).map(|bit| Self(1 << bit))
    }

    /// Returns all that an object can have.
    #[must_use]
    pub fn all_on(object: &Object) -> Self {
        match object {
            Object::Table(_) | Object::View(_) => Self(Self::USAGE.0 - 1),
            Object::Sequence(_) => Self::SELECT | Self::UPDATE | Self::USAGE,
            Object::Schema(_) => Self::USAGE | Self::CREATE,
            Object::Database(_) => Self::CREATE | Self::TEMPORARY | Self::CONNECT,
            Object::Enum(_) | Object::Role(_) => Self::NONE,
        }
    }

    /// Returns whether the two sets have a privilege in common.
    #[must_use]
    pub fn meets(self, other: Self) -> bool {
        self.0 & other.0 != 0
    }

    /// Returns those that are not in another set.
    #[must_use]
    pub fn without(self, other: Self) -> Self {
        Self(self.0 & !other.0)
    }

    /// Returns their letters.
    #[must_use]
    pub fn letters(self) -> String {
        (0..)
            .zip(NAMES)
            .filter(|(bit, _)| self.meets(Self(1 << bit)))
            .map(|(_, (_, letter))| letter)
            .collect()
    }
}

impl BitOr for Privileges {
    type Output = Self;

    fn bitor(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }
}

/// Who may use an object.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Access {
    /// The role that has all privileges, and may change the object.
    pub owner: Oid,
    /// The privileges of other roles.
    pub grants: BTreeMap<Oid, Privileges>,
}

impl Access {
    /// Returns that of a new object.
    #[must_use]
    pub fn of(owner: Oid) -> Self {
        Self { owner, grants: BTreeMap::new() }
    }

    /// Returns whether everybody has at least the privileges that they have in another.
    pub(crate) fn includes(&self, other: &Self) -> bool {
        let is_kept =
            |(role, had): (&Oid, &Privileges)| self.grants.get(role).is_some_and(|has| *has | *had == *has);
        self.owner == other.owner && other.grants.iter().all(is_kept)
    }

    /// Returns the same with privileges for everybody.
    #[must_use]
    pub fn public(self, privileges: Privileges) -> Self {
        Self { grants: [(EVERYBODY, privileges)].into(), ..self }
    }

    /// Returns the same with another owner, who then needs no grants.
    #[must_use]
    pub fn given_to(mut self, owner: Oid) -> Self {
        self.grants.remove(&owner);
        Self { owner, ..self }
    }

    pub(crate) fn names(&self, role: Oid) -> bool {
        self.owner == role || self.grants.contains_key(&role)
    }

    pub(crate) fn is_default(&self) -> bool {
        *self == Self::default()
    }
}

impl Default for Access {
    fn default() -> Self {
        Self::of(SUPERUSER)
    }
}

/// A privilege that a statement needs.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Requirement {
    /// The id of the object.
    pub object: Oid,
    /// The privilege.
    pub privilege: Privileges,
    /// Within a view, its owner needs the privilege, and not the role that runs the statement.
    pub role: Option<Oid>,
}

impl Catalog {
    /// Returns whether a role passes all checks.
    #[must_use]
    pub fn is_superuser(&self, role: Oid) -> bool {
        role == SUPERUSER || self.role(role).is_ok_and(|role| role.is_superuser)
    }

    /// Returns a role and all that it belongs to, directly or not.
    #[must_use]
    pub fn roles_of(&self, role: Oid) -> Vec<Oid> {
        let (mut all, mut next) = (vec![EVERYBODY, role], 1);
        while let Some(&id) = all.get(next) {
            for other in self.role(id).into_iter().flat_map(|role| &role.member_of) {
                if !all.contains(other) {
                    all.push(*other);
                }
            }
            next += 1;
        }
        all
    }

    /// Returns whether a role may do all that another may, apart from being a superuser.
    #[must_use]
    pub fn acts_for(&self, role: Oid, other: Oid) -> bool {
        if role == other || self.is_superuser(role) {
            return true;
        }
        let owner = || self.current_database().map(|database| database.access.owner);
        let other = if other == DATABASE_OWNER { owner() } else { Some(other) };
        other.is_some_and(|other| self.roles_of(role).contains(&other))
    }

    /// Returns whether a role owns an object, or belongs to its owner.
    #[must_use]
    pub fn owns(&self, role: Oid, object: Oid) -> bool {
        self.acts_for(
            role,
            self.object(object).and_then(Object::access).map_or(SUPERUSER, |access| access.owner),
        )
    }

    /// Returns whether a role has any of some privileges on an object.
    #[must_use]
    pub fn allows(&self, role: Oid, object: Oid, any_of: Privileges) -> bool {
        let is_granted = |access: &Access| {
            self.roles_of(role)
                .iter()
                .filter_map(|role| access.grants.get(role))
                .any(|granted| granted.meets(any_of))
        };
        let creates_schemas = |role: &Oid| self.role(*role).is_ok_and(|role| role.creates_schemas);
        self.owns(role, object)
            || self.object(object).and_then(Object::access).is_some_and(is_granted)
            || object == DEFAULT_DATABASE
                && any_of.meets(Privileges::CREATE)
                && self.roles_of(role).iter().any(creates_schemas)
    }

    /// Returns whether a role may create databases. Its members may not.
    #[must_use]
    pub fn creates_databases(&self, role: Oid) -> bool {
        self.is_superuser(role) || self.role(role).is_ok_and(|role| role.creates_databases)
    }

    /// Fails with `42501` unless a role has any of some privileges on an object.
    pub fn require(&self, role: Oid, object: Oid, any_of: Privileges) -> Result<()> {
        if self.allows(role, object, any_of) {
            Ok(())
        } else {
            Err(self.denial("permission denied for", object))
        }
    }

    /// Fails with `42501` unless a role may run a statement with these requirements.
    pub fn require_all(&self, role: Oid, requirements: &[Requirement]) -> Result<()> {
        requirements.iter().try_for_each(|of| self.require(of.role.unwrap_or(role), of.object, of.privilege))
    }

    /// Fails with `42501` unless a role [owns](Catalog::owns) an object.
    pub fn require_owner(&self, role: Oid, object: Oid) -> Result<()> {
        if self.owns(role, object) { Ok(()) } else { Err(self.denial("must be owner of", object)) }
    }

    fn denial(&self, words: &str, object: Oid) -> Error {
        let (kind, name) = self.object(object).map_or(("object", "that was dropped"), Object::title);
        error!(INSUFFICIENT_PRIVILEGE, "{words} {kind} {name}")
    }
}
