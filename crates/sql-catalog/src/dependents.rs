//! Finds what depends on an object, and what an object depends on.

use std::collections::BTreeMap;
use std::sync::Arc;

use sql_types::Oid;

use crate::term::Term;
use crate::{Build, Catalog, Object, Sequence, Table, Target};

impl Catalog {
    /// Returns the objects whose descriptors have an id: the members of a schema, the views of a relation, the tables with
    /// a foreign key to a table, the objects and the members of a role, and so on.
    pub fn users_of(&self, id: Oid) -> impl Iterator<Item = &Object> {
        self.find(Term::Users(id))
    }

    /// Returns at least the tables whose defaults or checks spell a name of an object.
    #[must_use]
    pub fn mentioning(&self, object: &Object) -> Vec<&Object> {
        let terms = match (object, object.schema().and_then(|id| self.schema(id).ok())) {
            (Object::Schema(schema), _) => vec![Term::mention(&schema.name, None)],
            (_, Some(schema)) => {
                object.names().into_iter().map(|name| Term::mention(&schema.name, Some(name))).collect()
            }
            (_, None) => Vec::new(),
        };
        terms.into_iter().flat_map(|term| self.find(term)).collect()
    }

    /// Returns at least the objects that depend on an object or on a part of it, in the order of their ids.
    #[must_use]
    pub fn dependents(&self, object: &Object) -> Vec<&Object> {
        let mut ids = vec![object.id()];
        if let Object::Table(table) = object {
            ids.extend(table.all_indexes().map(|index| index.id));
        }
        let all = ids.into_iter().flat_map(|id| self.users_of(id)).chain(self.mentioning(object));
        BTreeMap::from_iter(all.map(|user| (user.id(), user))).into_values().collect()
    }

    /// Returns the objects that an object depends on, without roles. A table stands for its indexes.
    #[must_use]
    pub fn needs(&self, object: &Object) -> Vec<&Object> {
        let mut ids = object.used_ids();
        if let Object::Table(table) = object {
            ids.extend(table.expressions().flat_map(|expression| self.mentioned(expression)));
        }
        ids.into_iter().filter_map(|id| self.object_with(id)).collect()
    }

    /// Returns the sequences that the columns of a table own.
    pub fn sequences_of(&self, table: Oid) -> impl Iterator<Item = &Arc<Sequence>> {
        self.ids(Term::Owned(table)).filter_map(|id| self.sequence(id).ok())
    }

    /// Returns all builds, each with its table.
    pub fn builds(&self) -> impl Iterator<Item = (&Arc<Table>, &Build)> {
        self.builds_under(Term::Building)
    }

    /// Returns the builds of a job, each with its table.
    pub fn builds_of(&self, job: u64) -> impl Iterator<Item = (&Arc<Table>, &Build)> {
        self.builds_under(Term::Job(job)).filter(move |(_, build)| build.job == job)
    }

    /// Returns the builds that validate a foreign key to a table, each with its own table.
    pub fn pending_keys_to(&self, parent: Oid) -> impl Iterator<Item = (&Arc<Table>, &Build)> {
        let refers =
            move |build: &Build| matches!(&build.target, Target::ForeignKey(key, _) if key.parent == parent);
        self.builds_under(Term::PendingKeys(parent)).filter(move |(_, build)| refers(build))
    }

    fn builds_under(&self, term: Term) -> impl Iterator<Item = (&Arc<Table>, &Build)> {
        let tables = self.ids(term).filter_map(|id| self.table(id).ok());
        tables.flat_map(|table| table.builds.iter().map(move |build| (table, build)))
    }
}
