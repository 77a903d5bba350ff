//! Descriptors with their index. A clone shares all that it does not change.

use std::sync::Arc;

use imbl::{OrdMap, OrdSet};
use sql_types::Oid;

use crate::Object;
use crate::term::Term;
use crate::visits::count_visit;

/// The stored objects of a database, those that all databases share, or the temporary ones of a session.
#[derive(Clone, Default, Debug)]
pub(crate) struct Layer {
    objects: OrdMap<Oid, Object>,
    index: OrdMap<Term, Ids>,
}

/// The ids of the objects under a term. Most terms have one, and `Many` has at least two.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Ids {
    One(Oid),
    Many(Arc<OrdSet<Oid>>),
}

impl Ids {
    pub fn iter(&self) -> impl Iterator<Item = Oid> {
        let (one, many) = match self {
            Self::One(id) => (Some(*id), None),
            Self::Many(ids) => (None, Some(ids.iter().copied())),
        };
        one.into_iter().chain(many.into_iter().flatten())
    }
}

impl FromIterator<Object> for Layer {
    fn from_iter<T: IntoIterator<Item = Object>>(objects: T) -> Self {
        let mut layer = Self::default();
        for object in objects {
            Term::all_of(&object).into_iter().for_each(|term| layer.list(term, object.id()));
            layer.objects.insert(object.id(), object);
        }
        layer
    }
}

impl Layer {
    pub fn len(&self) -> usize {
        self.objects.len()
    }

    pub fn object(&self, id: Oid) -> Option<&Object> {
        self.objects.get(&id)
    }

    /// Returns all objects, in the order of their ids.
    pub fn objects(&self) -> impl Iterator<Item = &Object> {
        self.objects.values().inspect(|_| count_visit())
    }

    pub fn ids(&self, term: Term) -> Option<&Ids> {
        self.index.get(&term)
    }

    /// Adds, replaces or removes an object. If it is the same as before, the layer stays shared.
    pub fn set(self: &mut Arc<Self>, id: Oid, object: Option<Object>) {
        count_visit();
        if Object::are_same(self.object(id), object.as_ref()) {
            return;
        }
        let [old, new] =
            [self.object(id), object.as_ref()].map(|it| it.map(Term::all_of).unwrap_or_default());
        let layer = Arc::make_mut(self);
        old.iter().filter(|term| new.binary_search(term).is_err()).for_each(|term| layer.unlist(*term, id));
        new.iter().filter(|term| old.binary_search(term).is_err()).for_each(|term| layer.list(*term, id));
        match object {
            Some(object) => layer.objects.insert(id, object),
            None => layer.objects.remove(&id),
        };
    }

    fn list(&mut self, term: Term, id: Oid) {
        let mut ids = match self.index.insert(term, Ids::One(id)) {
            None => return,
            Some(Ids::One(other)) => Arc::new(OrdSet::unit(other)),
            Some(Ids::Many(ids)) => ids,
        };
        Arc::make_mut(&mut ids).insert(id);
        self.index.insert(term, Ids::Many(ids));
    }

    fn unlist(&mut self, term: Term, id: Oid) {
        let Some(Ids::Many(mut ids)) = self.index.remove(&term) else { return };
        Arc::make_mut(&mut ids).remove(&id);
        let only = ids.get_min().copied().filter(|_| ids.len() == 1);
        self.index.insert(term, only.map_or(Ids::Many(ids), Ids::One));
    }
}
