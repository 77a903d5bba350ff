//! The temporary objects of a session, which lie on top of the stored ones.
//!
//! No other session knows of them, so it may drop or alter the stored objects that they depend on. Between its
//! transactions, a session therefore keeps them in a small catalog together with those stored objects, as they were.

use std::sync::Arc;

use sql_types::Oid;

use crate::layers::Layers;
use crate::term::Term;
use crate::{Catalog, Class, Object, PG_CATALOG};

impl Catalog {
    /// Returns the id of the session's temporary schema, if it has one.
    #[must_use]
    pub fn temporary_schema(&self) -> Option<Oid> {
        self.temporary.as_ref()?.ids(Term::Class(Class::Schema))?.iter().next()
    }

    /// Returns whether an object is one of the session's temporary objects.
    #[must_use]
    pub fn is_temporary(&self, id: Oid) -> bool {
        self.temporary.as_ref().is_some_and(|layer| layer.object(id).is_some())
    }

    /// Returns whether an object would be one of them if it were put into the catalog. Version 0.2.0 stores temporary
    /// objects like any others, and these stay stored.
    #[must_use]
    pub fn would_be_temporary(&self, object: &Object) -> bool {
        match object {
            Object::Schema(schema) => schema.gateway.is_some() && self.stored_object(schema.id).is_none(),
            _ => object.schema().is_some_and(|schema| self.is_temporary(schema)),
        }
    }

    /// Returns the session's temporary objects, in the order of their ids.
    pub fn temporary_objects(&self) -> impl Iterator<Item = &Object> {
        self.temporary.iter().flat_map(|layer| layer.objects())
    }

    /// Returns the stored objects of its database, in the order of their ids. This counts as a lookup of them all.
    pub fn stored_objects(&self) -> impl Iterator<Item = &Object> {
        self.note_walk();
        self.stored.objects(self.viewpoint)
    }

    /// Returns the same catalog with the temporary objects of another.
    #[must_use]
    pub fn with_temporaries_of(mut self, other: &Self) -> Self {
        self.temporary.clone_from(&other.temporary);
        self
    }

    /// Returns a catalog with the temporary objects, and with enough of the stored ones to bind their defaults and checks.
    #[must_use]
    pub fn temporary_part(&self) -> Self {
        let mut part = Self::of(Layers::empty(self.viewpoint), self.viewpoint).with_temporaries_of(self);
        let needed = self.temporary_objects().flat_map(|object| self.needs(object));
        let mut pending = Vec::from_iter(needed.chain(self.object(PG_CATALOG)));
        while let Some(object) = pending.pop() {
            if part.unnoted(object.id()).is_none() {
                let more = object.schema().into_iter().chain(object.column_enums());
                pending.extend(more.filter_map(|id| self.object(id)));
                part.stored.set(self.viewpoint, object.id(), Some(object.clone()));
            }
        }
        part
    }

    /// Returns whether it has all stored objects of a [temporary part](Catalog::temporary_part) unchanged.
    #[must_use]
    pub fn upholds(&self, part: &Self) -> bool {
        part.stored
            .objects(part.viewpoint)
            .all(|object| Object::are_same(Some(object), self.object(object.id())))
    }

    pub(crate) fn set_temporary(&mut self, id: Oid, object: Option<Object>) {
        self.temporary.get_or_insert_with(Arc::default).set(id, object);
        self.temporary.take_if(|layer| layer.len() == 0);
    }
}
