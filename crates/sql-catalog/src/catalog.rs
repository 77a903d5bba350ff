//! All descriptors at one version.

use std::sync::Arc;

use imbl::{OrdMap, OrdSet};
use sql_types::{Error, Oid, Result};

use crate::{
    Access, Build, Enum, Index, IndexKind, Kind, Lock, Name, Object, Privileges, Role, Schema, SearchPath,
    Sequence, Table, View,
};

/// The id of the schema `pg_catalog`.
pub const PG_CATALOG: Oid = 11;
/// The id of the schema `public`.
pub const PUBLIC: Oid = 2200;
/// The id of the schema `information_schema`.
pub const INFORMATION_SCHEMA: Oid = 13_000;
/// The lowest id of an object that a user creates.
pub const FIRST_USER_OID: Oid = 16_384;

/// The objects of the database. Clones are cheap, and share what they do not change.
#[derive(Clone, Debug)]
pub struct Catalog {
    version: u64,
    objects: OrdMap<Oid, Object>,
    schemas: OrdMap<String, Oid>,
    roles: OrdMap<String, Oid>,
    has_dropped_role: bool,
    relations: Members<(Kind, Oid)>,
    enums: Members<Oid>,
    /// The table of each index, constraint and column.
    parts: OrdMap<Oid, Oid>,
    /// The tables that have builds.
    building: OrdSet<Oid>,
    /// The enums that have been changed since this version, as they are in it.
    committed_enums: OrdMap<Oid, Arc<Enum>>,
    lock: Option<Arc<Lock>>,
}

/// Names, by the id of their schema.
#[derive(Clone, Debug)]
struct Members<T>(OrdMap<Oid, OrdMap<String, T>>);

impl<T: Copy + PartialEq> Members<T> {
    fn get(&self, schema: Oid, name: &str) -> Option<T> {
        self.0.get(&schema)?.get(name).copied()
    }

    fn insert(&mut self, schema: Oid, name: &str, member: T) {
        self.0.entry(schema).or_default().insert(name.to_owned(), member);
    }

    /// Frees a name, unless another object has taken it over.
    fn remove(&mut self, schema: Oid, name: &str, member: T) {
        let Some(names) = self.0.get_mut(&schema) else { return };
        if names.get(name) == Some(&member) {
            names.remove(name);
        }
        if names.is_empty() {
            self.0.remove(&schema);
        }
    }
}

/// Returns the names that an object takes among the relations of its schema.
fn relations_of(object: &Object) -> Vec<(Oid, &str, (Kind, Oid))> {
    match object {
        Object::Table(table) => {
            let named = table.all_indexes().filter(|index| index.kind != IndexKind::RowId);
            let indexes = named.map(|index| (table.schema, &*index.name, (Kind::Index, index.id)));
            indexes.chain([(table.schema, &*table.name, (Kind::Table, table.id))]).collect()
        }
        Object::View(view) => vec![(view.schema, &view.name, (view.kind(), view.id))],
        Object::Sequence(sequence) => vec![(sequence.schema, &sequence.name, (Kind::Sequence, sequence.id))],
        Object::Schema(_) | Object::Enum(_) | Object::Role(_) => Vec::new(),
    }
}

/// Returns the oids of a table's indexes, constraints and columns.
fn parts_of(table: &Table) -> impl Iterator<Item = Oid> {
    let constraints = table.all_indexes().filter(|index| index.is_constraint());
    (table.all_indexes().map(|index| index.id))
        .chain(constraints.map(|index| index.id.saturating_add(1)))
        .chain(table.checks.iter().map(|check| check.id))
        .chain(table.foreign_keys.iter().map(|key| key.id))
        .chain(table.columns.iter().map(|column| column.oid))
}

impl Default for Catalog {
    fn default() -> Self {
        Self::new()
    }
}

impl Catalog {
    /// Returns the catalog of a new database, at version 0. It has the three built-in schemas.
    #[must_use]
    pub fn new() -> Self {
        let mut catalog = Self {
            version: 0,
            objects: OrdMap::new(),
            schemas: OrdMap::new(),
            roles: OrdMap::new(),
            has_dropped_role: false,
            relations: Members(OrdMap::new()),
            enums: Members(OrdMap::new()),
            parts: OrdMap::new(),
            building: OrdSet::new(),
            committed_enums: OrdMap::new(),
            lock: None,
        };
        for (id, name, comment) in [
            (PG_CATALOG, "pg_catalog", Some("system catalog schema")),
            (PUBLIC, "public", Some("standard public schema")),
            (INFORMATION_SCHEMA, "information_schema", None),
        ] {
            let (name, comment) = (name.to_owned(), comment.map(str::to_owned));
            let access = Access::default().public(Privileges::USAGE);
            catalog.put(Object::Schema(Arc::new(Schema { id, name, gateway: None, comment, access })));
        }
        catalog
    }

    /// Sets the version, in which all objects count as committed.
    pub fn set_version(&mut self, version: u64) {
        self.version = version;
        self.committed_enums.clear();
    }

    /// Returns the lock of the large commit that is under way.
    #[must_use]
    pub fn lock(&self) -> Option<&Arc<Lock>> {
        self.lock.as_ref()
    }

    /// Sets that lock.
    pub fn set_lock(&mut self, lock: Lock) {
        self.lock = Some(Arc::new(lock));
    }

    /// Returns whether a role has ever been created, even if all have been dropped since.
    #[must_use]
    pub fn has_had_roles(&self) -> bool {
        self.has_dropped_role || !self.roles.is_empty()
    }

    /// Notes that a role has been dropped.
    pub fn note_dropped_role(&mut self) {
        self.has_dropped_role = true;
    }

    /// Notes how an enum was committed, before a transaction changes it.
    pub fn keep_committed(&mut self, ty: Arc<Enum>) {
        self.committed_enums.insert(ty.id, ty);
    }

    /// Returns whether a label has been added to an enum since that was committed.
    #[must_use]
    pub fn is_uncommitted(&self, ty: Oid, label: &sql_types::Label) -> bool {
        self.committed_enums.get(&ty).is_some_and(|ty| ty.labels.iter().all(|old| old.order != label.order))
    }

    /// Adds an object, or replaces the one with its id.
    pub fn put(&mut self, object: Object) {
        self.remove(object.id());
        for (schema, name, relation) in relations_of(&object) {
            self.relations.insert(schema, name, relation);
        }
        match &object {
            Object::Schema(schema) => self.schemas.extend([(schema.name.clone(), schema.id)]),
            Object::Table(table) => {
                self.parts.extend(parts_of(table).map(|part| (part, table.id)));
                self.building.extend(table.builds.first().map(|_| table.id));
            }
            Object::Enum(ty) => self.enums.insert(ty.schema, &ty.name, ty.id),
            Object::Role(role) => self.roles.extend([(role.name.clone(), role.id)]),
            Object::View(_) | Object::Sequence(_) => {}
        }
        self.objects.insert(object.id(), object);
    }

    /// Removes the object with this id, if there is one.
    pub fn remove(&mut self, id: Oid) {
        let Some(object) = self.objects.remove(&id) else { return };
        for (schema, name, relation) in relations_of(&object) {
            self.relations.remove(schema, name, relation);
        }
        match &object {
            Object::Schema(schema) if self.schemas.get(&schema.name) == Some(&id) => {
                self.schemas.remove(&schema.name);
            }
            Object::Table(table) => {
                for part in parts_of(table) {
                    self.parts.remove(&part);
                }
                self.building.remove(&id);
            }
            Object::Enum(ty) => self.enums.remove(ty.schema, &ty.name, id),
            Object::Role(role) if self.roles.get(&role.name) == Some(&id) => {
                self.roles.remove(&role.name);
            }
            Object::Schema(_) | Object::View(_) | Object::Sequence(_) | Object::Role(_) => {}
        }
    }

    /// Returns the version, which grows with each schema change.
    #[must_use]
    pub fn version(&self) -> u64 {
        self.version
    }

    /// Returns all objects, in the order of their ids.
    pub fn objects(&self) -> impl Iterator<Item = &Object> {
        self.objects.values()
    }

    /// Returns the highest id that a descriptor has taken from the counter, if any has.
    #[must_use]
    pub fn highest_id(&self) -> Option<Oid> {
        let highest = |object: &Object| match object {
            Object::Table(table) => {
                let built = table.builds.iter().filter_map(|build| build.storages.clone().next_back());
                table.storages().chain(built).chain(parts_of(table)).fold(table.id, Oid::max)
            }
            Object::Sequence(sequence) => sequence.id.max(sequence.storage),
            Object::Enum(ty) => ty.id.saturating_add(1),
            Object::Schema(_) | Object::View(_) | Object::Role(_) => object.id(),
        };
        self.objects().map(highest).max().filter(|id| *id >= FIRST_USER_OID)
    }

    /// Returns all builds, each with its table.
    pub fn builds(&self) -> impl Iterator<Item = (&Arc<Table>, &Build)> {
        let tables = self.building.iter().filter_map(|id| self.table(*id).ok());
        tables.flat_map(|table| table.builds.iter().map(move |build| (table, build)))
    }

    /// Returns the object with this id.
    #[must_use]
    pub fn object(&self, id: Oid) -> Option<&Object> {
        self.objects.get(&id)
    }

    /// Returns the schema with this id, or an internal error.
    pub fn schema(&self, id: Oid) -> Result<&Arc<Schema>> {
        match self.object(id) {
            Some(Object::Schema(found)) => Ok(found),
            _ => Err(Error::internal(format!("there is no schema with the id {id}"))),
        }
    }

    /// Returns the table with this id, or an internal error.
    pub fn table(&self, id: Oid) -> Result<&Arc<Table>> {
        match self.object(id) {
            Some(Object::Table(found)) => Ok(found),
            _ => Err(Error::internal(format!("there is no table with the id {id}"))),
        }
    }

    /// Returns the view with this id, or an internal error.
    pub fn view(&self, id: Oid) -> Result<&Arc<View>> {
        match self.object(id) {
            Some(Object::View(found)) => Ok(found),
            _ => Err(Error::internal(format!("there is no view with the id {id}"))),
        }
    }

    /// Returns the sequence with this id, or an internal error.
    pub fn sequence(&self, id: Oid) -> Result<&Arc<Sequence>> {
        match self.object(id) {
            Some(Object::Sequence(found)) => Ok(found),
            _ => Err(Error::internal(format!("there is no sequence with the id {id}"))),
        }
    }

    /// Returns the enum with this id, or an internal error.
    pub fn enumeration(&self, id: Oid) -> Result<&Arc<Enum>> {
        match self.object(id) {
            Some(Object::Enum(found)) => Ok(found),
            _ => Err(Error::internal(format!("there is no enum with the id {id}"))),
        }
    }

    /// Returns the role with this id, or an internal error.
    pub fn role(&self, id: Oid) -> Result<&Arc<Role>> {
        match self.object(id) {
            Some(Object::Role(found)) => Ok(found),
            _ => Err(Error::internal(format!("there is no role with the id {id}"))),
        }
    }

    /// Returns the role with this name, unless it is built in.
    #[must_use]
    pub fn role_named(&self, name: &str) -> Option<&Arc<Role>> {
        self.role(*self.roles.get(name)?).ok()
    }

    /// Returns the roles that are not built in, in the order of their names.
    pub fn roles(&self) -> impl Iterator<Item = &Arc<Role>> {
        self.roles.values().filter_map(|id| self.role(*id).ok())
    }

    /// Returns the table that has an index, a constraint or a column with this oid.
    #[must_use]
    pub fn table_of(&self, id: Oid) -> Option<&Arc<Table>> {
        self.table(*self.parts.get(&id)?).ok()
    }

    /// Returns the index with this id, and its table.
    #[must_use]
    pub fn index(&self, id: Oid) -> Option<(&Arc<Table>, &Index)> {
        let table = self.table_of(id)?;
        Some((table, table.all_indexes().find(|index| index.id == id)?))
    }

    /// Returns the schema with this name. `pg_temp` is the session's temporary schema.
    #[must_use]
    pub fn schema_named(&self, name: &str, path: &SearchPath) -> Option<&Arc<Schema>> {
        let id = if name == "pg_temp" { path.temporary? } else { *self.schemas.get(name)? };
        match self.object(id)? {
            Object::Schema(schema) => Some(schema),
            _ => None,
        }
    }

    /// Returns the ids of the schemas in which to look for a name, in their order. There are none if the name has a
    /// schema that does not exist.
    #[must_use]
    pub fn schemas_for(&self, name: &Name, path: &SearchPath) -> Vec<Oid> {
        match &name.schema {
            Some(schema) => self.schema_named(schema, path).map(|schema| schema.id).into_iter().collect(),
            None => self.searched_schemas(path),
        }
    }

    /// Returns the ids of the schemas in which to look for a name without a schema, in their order.
    #[must_use]
    pub fn searched_schemas(&self, path: &SearchPath) -> Vec<Oid> {
        // These two come first, unless the path gives them a place.
        let implicit = ["pg_temp", "pg_catalog"];
        let implicit = implicit.into_iter().filter(|name| !path.schemas.iter().any(|listed| listed == name));
        let mut ids = Vec::new();
        for name in implicit.chain(path.schemas.iter().map(String::as_str)) {
            if let Some(schema) = self.schema_named(name, path).filter(|schema| !ids.contains(&schema.id)) {
                ids.push(schema.id);
            }
        }
        ids
    }

    /// Returns the tables, views, sequences and indexes of a schema, in the order of their names.
    pub fn relations_in(&self, schema: Oid) -> impl Iterator<Item = (Kind, Oid)> {
        self.relations.0.get(&schema).into_iter().flat_map(|names| names.values().copied())
    }

    /// Returns the table, view, sequence or index with this name in a schema.
    #[must_use]
    pub fn relation_in(&self, schema: Oid, name: &str) -> Option<(Kind, Oid)> {
        self.relations.get(schema, name)
    }

    /// Returns the enum with this name in a schema.
    #[must_use]
    pub fn enum_in(&self, schema: Oid, name: &str) -> Option<&Arc<Enum>> {
        self.enumeration(self.enums.get(schema, name)?).ok()
    }
}
