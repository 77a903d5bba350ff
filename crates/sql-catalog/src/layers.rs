//! The stored objects of all databases: a layer for each, and one for the roles and the databases themselves.

use std::sync::{Arc, LazyLock};

use imbl::OrdMap;
use sql_types::Oid;

use crate::catalog::{BUILT_IN, built_in};
use crate::layer::{Ids, Layer};
use crate::mutant::{Mutant, planted};
use crate::term::Term;
use crate::{DEFAULT_DATABASE, FIRST_USER_OID, Object, database};

/// The database from which a catalog is seen. Without one, it has the objects of all, and only their ids tell them apart.
pub(crate) type Viewpoint = Option<Oid>;

/// The layer of a database that has nothing stored.
static EMPTY_DATABASE: LazyLock<Arc<Layer>> = LazyLock::new(|| layer_of(BUILT_IN.map(|(id, ..)| id)));

fn layer_of(built_in_ids: [Oid; 3]) -> Arc<Layer> {
    let objects = built_in_ids.into_iter().filter_map(built_in);
    Arc::new(objects.collect())
}

#[derive(Clone, Debug)]
pub(crate) struct Layers {
    shared: Arc<Layer>,
    /// Those that differ from [`EMPTY_DATABASE`], so nothing is left of a database that has been dropped.
    databases: OrdMap<Oid, Arc<Layer>>,
    /// The database of each object that is neither built in nor in the default database.
    homes: OrdMap<Oid, Oid>,
}

impl Layers {
    /// Returns what exists without being stored.
    pub fn new() -> Self {
        let shared = layer_of(database::BUILT_IN.map(|(id, ..)| id));
        Self { shared, databases: OrdMap::new(), homes: OrdMap::new() }
    }

    /// Returns layers in which nothing can be seen from a viewpoint.
    pub fn empty(viewpoint: Viewpoint) -> Self {
        let databases = OrdMap::unit(viewpoint.unwrap_or(DEFAULT_DATABASE), Arc::default());
        Self { shared: Arc::default(), databases, homes: OrdMap::new() }
    }

    /// Returns the number of objects in all databases.
    pub fn len(&self) -> usize {
        self.shared.len() + self.of(DEFAULT_DATABASE).len() + self.homes.len()
    }

    pub fn shared(&self) -> &Arc<Layer> {
        &self.shared
    }

    pub fn of(&self, database: Oid) -> &Arc<Layer> {
        self.databases.get(&database).unwrap_or(&EMPTY_DATABASE)
    }

    /// Returns the databases that can be seen and may have something stored, with their layers.
    pub fn visible(&self, viewpoint: Viewpoint) -> impl Iterator<Item = (Oid, &Arc<Layer>)> {
        let first = viewpoint.unwrap_or(DEFAULT_DATABASE);
        let others = viewpoint.is_none().then(|| self.databases.iter()).into_iter().flatten();
        let others = others.filter(move |(id, _)| **id != first).map(|(id, layer)| (*id, layer));
        std::iter::once((first, self.of(first))).chain(others)
    }

    pub fn lacks(&self, viewpoint: Viewpoint) -> bool {
        viewpoint.is_some_and(|database| self.shared.object(database).is_none())
    }

    /// Returns the database that has an object or would get it, unless that is shared.
    pub fn home(&self, viewpoint: Viewpoint, id: Oid) -> Oid {
        viewpoint.or_else(|| self.homes.get(&id).copied()).unwrap_or(DEFAULT_DATABASE)
    }

    pub fn object(&self, viewpoint: Viewpoint, id: Oid) -> Option<&Object> {
        self.of(self.home(viewpoint, id)).object(id).or_else(|| self.shared.object(id))
    }

    /// Returns the objects of a database, or else all objects.
    pub fn objects(&self, viewpoint: Viewpoint) -> impl Iterator<Item = &Object> {
        let shared = viewpoint.is_none().then_some(&self.shared);
        self.visible(viewpoint).map(|(_, layer)| layer).chain(shared).flat_map(|layer| layer.objects())
    }

    /// Returns what the layers have under a term.
    pub fn ids(&self, viewpoint: Viewpoint, term: Term) -> impl Iterator<Item = &Ids> {
        let is_global = matches!(term, Term::Holdings(_)) && !planted(Mutant::RoleHoldsOnlyWhatIsSeen);
        let layers = self.visible(viewpoint.filter(|_| !is_global)).map(|(_, layer)| layer);
        layers.chain([&self.shared]).filter_map(move |layer| layer.ids(term))
    }

    /// Adds, replaces or removes an object. If it is the same as before, the layers stay shared.
    pub fn set(self: &mut Arc<Self>, viewpoint: Viewpoint, id: Oid, object: Option<Object>) {
        let old = self.object(viewpoint, id);
        if Object::are_same(old, object.as_ref()) {
            return;
        }
        let (is_shared, home) =
            (object.as_ref().or(old).is_some_and(Object::is_shared), self.home(viewpoint, id));
        let layers = Arc::make_mut(self);
        if is_shared {
            return layers.shared.set(id, object);
        }
        if object.is_none() {
            layers.homes.remove(&id);
        } else if id >= FIRST_USER_OID && home != DEFAULT_DATABASE {
            layers.homes.insert(id, home);
        }
        let layer = layers.databases.entry(home).or_insert_with(|| EMPTY_DATABASE.clone());
        layer.set(id, object);
        if layer.len() == EMPTY_DATABASE.len() && layer.objects().eq(EMPTY_DATABASE.objects()) {
            layers.databases.remove(&home);
        }
    }
}
