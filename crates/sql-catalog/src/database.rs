//! Databases. They share the roles and the counter of ids, and nothing else.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use sql_types::{Error, Oid, Result, bail, error};

use crate::term::Term;
use crate::{Access, Catalog, Class, Object, Privileges};

/// The id of the database that is called `postgres` at first. It has all objects of version 0.2.0.
pub const DEFAULT_DATABASE: Oid = 5;

/// The databases that exist without being stored, each with its id and its comment.
pub(crate) const BUILT_IN: [(Oid, &str, &str); 3] = [
    (1, "template1", "default template for new databases"),
    (4, "template0", "unmodifiable empty database"),
    (DEFAULT_DATABASE, "postgres", "default administrative connection database"),
];

/// A database.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Database {
    /// The id.
    pub id: Oid,
    /// The name.
    pub name: String,
    /// `IS_TEMPLATE`: others than its owner may copy it, and nobody may drop it.
    pub is_template: bool,
    /// `ALLOW_CONNECTIONS`.
    pub allows_connections: bool,
    /// The settings that its sessions start with, by their names.
    pub settings: BTreeMap<String, String>,
    /// The text of `COMMENT ON`.
    pub comment: Option<String>,
    /// Its owner, and the privileges of others. See also [`Catalog::database_access`].
    pub access: Access,
}

impl Database {
    /// Returns one as `CREATE DATABASE` makes it without options.
    #[must_use]
    pub fn new(id: Oid, name: &str, owner: Oid) -> Self {
        Self {
            id,
            name: name.to_owned(),
            is_template: false,
            allows_connections: true,
            settings: BTreeMap::new(),
            comment: None,
            access: Access::of(owner).public(Privileges::CONNECT | Privileges::TEMPORARY),
        }
    }

    pub(crate) fn built_in(id: Oid) -> Option<Self> {
        let (_, name, comment) = BUILT_IN.into_iter().find(|database| database.0 == id)?;
        let mut database =
            Self { comment: Some(comment.to_owned()), ..Self::new(id, name, crate::SUPERUSER) };
        if id != DEFAULT_DATABASE {
            (database.is_template, database.allows_connections) = (true, name != "template0");
            database.access = Access::default().public(Privileges::CONNECT);
        }
        Some(database)
    }
}

impl Catalog {
    /// Returns the same catalog as the sessions of a database see it: with the objects of that database, and with the
    /// roles and the databases. Nothing of another database can be found in it.
    #[must_use]
    pub fn seen_from(mut self, database: Oid) -> Self {
        self.viewpoint = Some(database);
        self
    }

    /// Returns the same catalog as it is seen from the database of an object.
    #[must_use]
    pub fn seen_from_home_of(&self, id: Oid) -> Self {
        self.clone().seen_from(self.stored.home(self.viewpoint, id))
    }

    /// Returns the same catalog as it is seen from the database of another.
    #[must_use]
    pub fn seen_like(&self, other: &Self) -> Self {
        let mut catalog = self.clone();
        catalog.viewpoint = other.viewpoint;
        catalog
    }

    /// Returns the database from which it is seen.
    #[must_use]
    pub fn current_database(&self) -> Option<&Arc<Database>> {
        self.database(self.viewpoint?).ok()
    }

    /// Returns whether it is seen from a database that does not exist. Every footprint covers that.
    #[must_use]
    pub fn lacks_database(&self) -> bool {
        self.stored.lacks(self.viewpoint)
    }

    /// Returns the database with this id, or an internal error.
    pub fn database(&self, id: Oid) -> Result<&Arc<Database>> {
        match self.object(id) {
            Some(Object::Database(found)) => Ok(found),
            _ => Err(Error::internal(format!("there is no database with the id {id}"))),
        }
    }

    /// Returns the database with this name, or fails with `3D000`.
    pub fn database_named(&self, name: &str) -> Result<&Arc<Database>> {
        let mut found = self.ids(Term::database(name)).filter_map(|id| self.database(id).ok());
        let found = found.find(|database| database.name == name);
        found.ok_or_else(|| error!(INVALID_CATALOG_NAME, "database \"{name}\" does not exist"))
    }

    /// Returns all databases, in the order of their ids.
    pub fn databases(&self) -> impl Iterator<Item = &Arc<Database>> {
        self.ids(Term::Class(Class::Database)).filter_map(|id| self.database(id).ok())
    }

    /// Returns who may use a database, with the privileges that version 0.2.0 has stored in the roles.
    #[must_use]
    pub fn database_access(&self, database: &Database) -> Access {
        let mut access = database.access.clone();
        if database.id == DEFAULT_DATABASE {
            for role in self.roles().filter(|role| role.creates_schemas && role.id != database.access.owner) {
                let granted = access.grants.entry(role.id).or_default();
                *granted = *granted | Privileges::CREATE;
            }
        }
        access
    }

    /// Fails with `42501` unless a role has a privilege on the database from which it is seen.
    pub fn require_on_database(&self, role: Oid, privilege: Privileges) -> Result<()> {
        self.require(role, self.viewpoint.unwrap_or(DEFAULT_DATABASE), privilege)
    }

    /// Returns the id of the database that a role asks for at its login, if it may connect to that.
    pub fn admit(&self, role: Oid, name: &str) -> Result<Oid> {
        let database = self.database_named(name).map_err(|error| match self.database(DEFAULT_DATABASE) {
            Ok(default) => error.with_hint(format!(
                "Connect to the database \"{0}\", and run CREATE DATABASE there. The tables of kv-sql 0.2.0, in which any \
                 name would do, are in \"{0}\": use that name, or run ALTER DATABASE ... RENAME in \"template1\".",
                default.name
            )),
            Err(_) => error.with_hint("Connect to another database, and run CREATE DATABASE there."),
        })?;
        if !database.allows_connections {
            bail!(
                OBJECT_NOT_IN_PREREQUISITE_STATE,
                "database \"{name}\" is not currently accepting connections"
            );
        }
        if !self.allows(role, database.id, Privileges::CONNECT) {
            return Err(error!(INSUFFICIENT_PRIVILEGE, "permission denied for database \"{name}\"")
                .with_detail("User does not have CONNECT privilege."));
        }
        Ok(database.id)
    }

    /// Returns an object of any database that a role owns or has privileges on, in words that hide its name from the
    /// sessions of other databases.
    #[must_use]
    pub fn holding_of(&self, role: Oid) -> Option<String> {
        let id = self.ids(Term::Holdings(role)).next();
        let id = id.or(self.role(role).ok()?.creates_schemas.then_some(DEFAULT_DATABASE))?;
        let visible =
            self.object(id).filter(|object| object.access().is_some_and(|access| access.names(role)));
        Some(match visible.or(self.object(id).filter(|object| object.is_shared())).map(Object::title) {
            Some((kind, name)) => format!("{kind} {name}"),
            None => "an object in another database".to_owned(),
        })
    }
}
