//! The descriptors of a copy of a database. Ids are unique across databases, so the copy gets new ones.

use std::collections::BTreeSet;
use std::sync::Arc;

use sql_types::{Oid, Scalar, Type};

use crate::term::Term;
use crate::{Catalog, ColumnDefault, FIRST_USER_OID, Object, Table, View};

/// The objects of a database that is being copied.
pub struct Template {
    objects: Vec<Object>,
    /// All ids that they have taken, in their order. The copy keeps that order, so consecutive ids stay consecutive.
    ids: Vec<Oid>,
}

impl Catalog {
    /// Returns the objects of any database, without unfinished builds and without the temporary objects of version 0.2.0.
    /// This counts as a lookup of them all.
    #[must_use]
    pub fn template(&self, database: Oid) -> Template {
        self.note(Term::Walk(Some(database)));
        let layer = self.stored.of(database);
        let is_temporary = |object: &Object| {
            let schema = layer.object(object.schema().unwrap_or(object.id()));
            matches!(schema, Some(Object::Schema(schema)) if schema.gateway.is_some())
        };
        let mut objects = Vec::from_iter(layer.objects().filter(|object| !is_temporary(object)).cloned());
        let mut ids = BTreeSet::new();
        for object in &mut objects {
            ids.insert(object.id());
            match object {
                Object::Table(table) => {
                    Arc::make_mut(table).builds.clear();
                    // An index keeps the next id for the constraint that it may get.
                    let spare = table.all_indexes().map(|index| index.id.saturating_add(1));
                    ids.extend(table.parts().chain(table.storages()).chain(spare));
                }
                Object::Sequence(sequence) => _ = ids.insert(sequence.storage),
                Object::Enum(ty) => _ = ids.insert(ty.id.saturating_add(1)),
                Object::Schema(_) | Object::View(_) | Object::Role(_) | Object::Database(_) => {}
            }
        }
        Template { objects, ids: ids.into_iter().filter(|id| *id >= FIRST_USER_OID).collect() }
    }
}

impl Template {
    /// Returns how many ids a copy needs.
    #[must_use]
    pub fn id_count(&self) -> u32 {
        self.ids.len() as u32
    }

    /// Returns each object with its copy, whose ids begin at `first`.
    pub fn copies(&self, first: Oid) -> impl Iterator<Item = (&Object, Object)> {
        // The other ids are those of roles and of built-in schemas.
        let renumber =
            move |id: &mut Oid| self.ids.binary_search(id).into_iter().for_each(|at| *id = first + at as u32);
        self.objects.iter().map(move |object| (object, copy(object, &renumber)))
    }
}

fn copy(object: &Object, renumber: &impl Fn(&mut Oid)) -> Object {
    let mut object = object.clone();
    match &mut object {
        Object::Schema(schema) => renumber(&mut Arc::make_mut(schema).id),
        Object::Table(table) => renumber_table(Arc::make_mut(table), renumber),
        Object::View(view) => renumber_view(Arc::make_mut(view), renumber),
        Object::Sequence(sequence) => {
            let sequence = Arc::make_mut(sequence);
            [&mut sequence.id, &mut sequence.schema, &mut sequence.storage].into_iter().for_each(renumber);
            sequence.owner.iter_mut().for_each(|(table, _)| renumber(table));
        }
        Object::Enum(ty) => {
            let ty = Arc::make_mut(ty);
            [&mut ty.id, &mut ty.schema].into_iter().for_each(renumber);
        }
        Object::Role(_) | Object::Database(_) => {}
    }
    object
}

/// It names every field, so that one that is added has to be considered here.
fn renumber_table(table: &mut Table, renumber: &impl Fn(&mut Oid)) {
    let Table {
        id,
        schema,
        columns,
        primary,
        indexes,
        views,
        checks,
        foreign_keys,
        referenced_by,
        name: _,
        next_column: _,
        builds: _,
        on_commit: _,
        unlogged: _,
        options: _,
        comment: _,
        access: _,
    } = table;
    [id, schema].into_iter().chain(referenced_by).for_each(renumber);
    for column in columns {
        renumber(&mut column.oid);
        renumber_type(&mut column.ty, renumber);
        if let Some(ColumnDefault::Sequence(id) | ColumnDefault::Identity(_, id)) = &mut column.default {
            renumber(id);
        }
    }
    indexes
        .iter_mut()
        .chain([primary])
        .flat_map(|index| [&mut index.id, &mut index.storage])
        .for_each(renumber);
    views.iter_mut().flat_map(|view| [&mut view.view, &mut view.storage]).for_each(renumber);
    checks.iter_mut().for_each(|check| renumber(&mut check.id));
    foreign_keys
        .iter_mut()
        .flat_map(|key| [&mut key.id, &mut key.parent, &mut key.parent_index])
        .for_each(renumber);
}

fn renumber_view(view: &mut View, renumber: &impl Fn(&mut Oid)) {
    let View {
        id,
        schema,
        columns,
        sources,
        types,
        literals,
        keys,
        table,
        name: _,
        query: _,
        comment: _,
        access: _,
    } = view;
    [id, schema].into_iter().chain(keys).chain(table).for_each(renumber);
    sources
        .iter_mut()
        .map(|source| &mut source.id)
        .chain(types.iter_mut().map(|(_, id)| id))
        .for_each(renumber);
    let types =
        columns.iter_mut().map(|column| &mut column.ty).chain(literals.iter_mut().map(|(_, ty, _)| ty));
    types.for_each(|ty| renumber_type(ty, renumber));
}

fn renumber_type(ty: &mut Type, renumber: &impl Fn(&mut Oid)) {
    if let Scalar::Enum(id) = &mut ty.scalar {
        renumber(id);
    }
}
