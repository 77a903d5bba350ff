//! All descriptors at one version.

use std::sync::Arc;

use imbl::OrdMap;
use sql_types::{Error, Oid, Result};

use crate::footprint::Footprint;
use crate::layer::Layer;
use crate::layers::{Layers, Viewpoint};
use crate::mutant::{Mutant, planted};
use crate::term::Term;
use crate::visits::count_visit;
use crate::{
    Access, Class, DATABASE_OWNER, Database, Enum, Index, Kind, Lock, Name, Object, Privileges, Role, Schema,
    SearchPath, Sequence, Table, View,
};

/// The id of the schema `pg_catalog`.
pub const PG_CATALOG: Oid = 11;
/// The id of the schema `public`.
pub const PUBLIC: Oid = 2200;
/// The id of the schema `information_schema`.
pub const INFORMATION_SCHEMA: Oid = 13_000;
/// The lowest id of an object that a user creates.
pub const FIRST_USER_OID: Oid = 16_384;

/// The schemas that each database has without storing them, each with its id and its comment.
pub(crate) const BUILT_IN: [(Oid, &str, Option<&str>); 3] = [
    (PG_CATALOG, "pg_catalog", Some("system catalog schema")),
    (PUBLIC, "public", Some("standard public schema")),
    (INFORMATION_SCHEMA, "information_schema", None),
];

/// The objects of all databases. Clones are cheap, and share what they do not change.
///
/// A session gets it as it is [seen from](Catalog::seen_from) its database. Only the background work of a gateway sees it
/// whole, and must not look up names in it.
///
/// All lookups go through [`Catalog::object`] or through an index, and note what they ask for in the footprint.
#[derive(Clone, Debug)]
pub struct Catalog {
    version: u64,
    pub(crate) stored: Arc<Layers>,
    pub(crate) viewpoint: Viewpoint,
    /// The temporary objects of one session, if it has any.
    pub(crate) temporary: Option<Arc<Layer>>,
    pub(crate) has_dropped_role: bool,
    /// The enums that have been changed since this version, as they are in it.
    committed_enums: OrdMap<Oid, Arc<Enum>>,
    pub(crate) lock: Option<Arc<Lock>>,
    pub(crate) footprint: Option<Arc<Footprint>>,
}

/// Returns the built-in schema or database with this id, if there is one.
#[must_use]
pub fn built_in(id: Oid) -> Option<Object> {
    if let Some(database) = Database::built_in(id) {
        return Some(Object::Database(Arc::new(database)));
    }
    let (_, name, comment) = BUILT_IN.into_iter().find(|schema| schema.0 == id)?;
    let (name, comment) = (name.to_owned(), comment.map(str::to_owned));
    let access = if id == PUBLIC { Access::of(DATABASE_OWNER) } else { Access::default() };
    let access = access.public(Privileges::USAGE);
    Some(Object::Schema(Arc::new(Schema { id, name, gateway: None, comment, access })))
}

impl Default for Catalog {
    fn default() -> Self {
        Self::new()
    }
}

impl Catalog {
    /// Returns the catalog of a new cluster, at version 0. It has the built-in databases.
    #[must_use]
    pub fn new() -> Self {
        Self::of(Layers::new(), None)
    }

    pub(crate) fn of(stored: Layers, viewpoint: Viewpoint) -> Self {
        let (version, temporary, has_dropped_role, committed_enums, lock, footprint) = Default::default();
        let stored = Arc::new(stored);
        Self { version, stored, viewpoint, temporary, has_dropped_role, committed_enums, lock, footprint }
    }

    /// Returns the stored objects of all databases as the catalog of a version, in which they count as committed. That has
    /// no footprint.
    #[must_use]
    pub fn committed(&self, version: u64) -> Self {
        let (viewpoint, temporary, committed_enums, footprint) = Default::default();
        Self { version, viewpoint, temporary, committed_enums, footprint, ..self.clone() }
    }

    /// Returns a later catalog with the database, the temporary objects and the footprint of this one, and with its descriptors for the
    /// `changed` ids.
    #[must_use]
    pub fn moved_to(&self, later: &Self, changed: impl IntoIterator<Item = Oid>) -> Self {
        let Self { version, mut stored, has_dropped_role, lock, .. } = later.clone();
        changed.into_iter().for_each(|id| stored.set(self.viewpoint, id, self.stored_object(id).cloned()));
        Self { version, stored, has_dropped_role, lock, ..self.clone() }
    }

    /// Returns the lock of the large commit that is under way.
    #[must_use]
    pub fn lock(&self) -> Option<&Arc<Lock>> {
        self.lock.as_ref()
    }

    /// Returns whether a role has ever been created, even if all have been dropped since.
    #[must_use]
    pub fn has_had_roles(&self) -> bool {
        self.has_dropped_role || self.ids(Term::Class(Class::Role)).next().is_some()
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
        let is_temporary = self.would_be_temporary(&object);
        self.set(object.id(), Some(object), is_temporary);
    }

    /// Removes the object with this id, if there is one.
    pub fn remove(&mut self, id: Oid) {
        self.set(id, None, self.is_temporary(id));
    }

    /// Adds, replaces or removes a temporary object or a stored one.
    pub fn set(&mut self, id: Oid, object: Option<Object>, is_temporary: bool) {
        // Of two transactions that change the same object, the second has to start over.
        self.note(Term::Object(id));
        if is_temporary {
            self.set_temporary(id, object)
        } else {
            self.stored.set(self.viewpoint, id, object)
        }
    }

    /// Returns the version, which grows with each schema change.
    #[must_use]
    pub fn version(&self) -> u64 {
        self.version
    }

    /// Returns the number of stored objects in all databases.
    #[must_use]
    pub fn size(&self) -> usize {
        self.stored.len()
    }

    /// Returns the objects of its database: the stored ones, and then the temporary ones. This counts as a lookup of all.
    pub fn objects(&self) -> impl Iterator<Item = &Object> {
        self.stored_objects().chain(self.temporary_objects())
    }

    pub(crate) fn note_walk(&self) {
        if !planted(Mutant::WalkIsNotNoted) {
            self.note(Term::Walk(self.viewpoint));
        }
    }

    /// Returns the ids of the objects that an index has under a term.
    pub(crate) fn ids(&self, term: Term) -> impl Iterator<Item = Oid> {
        if !planted(Mutant::MissIsNotNoted) || self.stored.ids(self.viewpoint, term).next().is_some() {
            self.note(term);
        }
        self.ids_by_layer(term).flat_map(|ids| ids.iter())
    }

    pub(crate) fn find(&self, term: Term) -> impl Iterator<Item = &Object> {
        self.ids(term).filter_map(|id| self.object(id))
    }

    /// Returns the objects of a class.
    pub fn objects_of(&self, class: Class) -> impl Iterator<Item = &Object> {
        self.find(Term::Class(class))
    }

    /// Returns at least the schemas with a name, and the objects in any schema that have it among their
    /// [names](Object::names).
    pub fn named(&self, name: &str) -> impl Iterator<Item = &Object> + use<'_> {
        self.find(Term::anywhere(name))
    }

    /// Returns the highest id that a descriptor has taken from the counter, if any has.
    #[must_use]
    pub fn highest_id(&self) -> Option<Oid> {
        let highest = |object: &Object| match object {
            Object::Table(table) => {
                let built = table.builds.iter().filter_map(|build| build.storages.clone().next_back());
                table.storages().chain(built).chain(table.parts()).fold(table.id, Oid::max)
            }
            Object::Sequence(sequence) => sequence.id.max(sequence.storage),
            Object::Enum(ty) => ty.id.saturating_add(1),
            Object::Schema(_) | Object::View(_) | Object::Role(_) | Object::Database(_) => object.id(),
        };
        self.objects().map(highest).max().filter(|id| *id >= FIRST_USER_OID)
    }

    /// Returns the object with this id.
    #[must_use]
    pub fn object(&self, id: Oid) -> Option<&Object> {
        self.note(Term::Object(id));
        self.unnoted(id)
    }

    pub(crate) fn unnoted(&self, id: Oid) -> Option<&Object> {
        count_visit();
        self.stored_object(id).or_else(|| self.temporary.as_ref()?.object(id))
    }

    pub(crate) fn stored_object(&self, id: Oid) -> Option<&Object> {
        self.stored.object(self.viewpoint, id)
    }

    /// Returns the object that has this id, or a part with it.
    #[must_use]
    pub fn object_with(&self, id: Oid) -> Option<&Object> {
        self.object(id).or_else(|| self.find(Term::Part(id)).next())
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
        self.ids(Term::role(name)).filter_map(|id| self.role(id).ok()).find(|role| role.name == name)
    }

    /// Returns the roles that are not built in, in the order of their names.
    pub fn roles(&self) -> impl Iterator<Item = &Arc<Role>> {
        let mut roles =
            Vec::from_iter(self.ids(Term::Class(Class::Role)).filter_map(|id| self.role(id).ok()));
        roles.sort_unstable_by(|a, b| a.name.cmp(&b.name));
        roles.into_iter()
    }

    /// Returns the table that has an index, a constraint or a column with this oid.
    #[must_use]
    pub fn table_of(&self, id: Oid) -> Option<&Arc<Table>> {
        self.table(self.ids(Term::Part(id)).next()?).ok()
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
        if name == "pg_temp" {
            return self.schema(path.temporary?).ok();
        }
        self.ids(Term::schema(name)).filter_map(|id| self.schema(id).ok()).find(|schema| schema.name == name)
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
        let members = self.users_of(schema).filter(|object| object.schema() == Some(schema));
        let mut relations = Vec::from_iter(members.flat_map(Object::relations));
        relations.sort_unstable_by_key(|(name, _)| *name);
        relations.into_iter().map(|(_, relation)| relation)
    }

    /// Returns the table, view, sequence or index with this name in a schema.
    #[must_use]
    pub fn relation_in(&self, schema: Oid, name: &str) -> Option<(Kind, Oid)> {
        let mut relations = self.members(schema, name).flat_map(Object::relations);
        relations.find(|(other, _)| *other == name).map(|(_, relation)| relation)
    }

    /// Returns the enum with this name in a schema.
    #[must_use]
    pub fn enum_in(&self, schema: Oid, name: &str) -> Option<&Arc<Enum>> {
        self.members(schema, name).find_map(|object| match object {
            Object::Enum(ty) if ty.name == name => Some(ty),
            _ => None,
        })
    }

    /// Returns the tables of a schema that have a constraint with this name.
    #[must_use]
    pub fn tables_with_constraint(&self, schema: Oid, name: &str) -> Vec<&Arc<Table>> {
        let tables = self.members(schema, name).filter_map(|object| match object {
            Object::Table(table) if table.constraint_names().any(|other| other == name) => Some(table),
            _ => None,
        });
        tables.collect()
    }

    fn members(&self, schema: Oid, name: &str) -> impl Iterator<Item = &Object> + use<'_> {
        self.find(Term::member(schema, name)).filter(move |object| object.schema() == Some(schema))
    }
}
