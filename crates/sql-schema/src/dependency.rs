//! What goes away with what.

use std::collections::{BTreeMap, BTreeSet};

use sql_catalog::{Catalog, ColumnDefault, ColumnId, Object, Table, keys};
use sql_types::{Oid, Result, Scalar, Type};

use crate::draft::Draft;

/// Something that can be dropped.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Item {
    /// Anything with a descriptor.
    Object(Oid),
    Column(Oid, ColumnId),
    /// The default of a column.
    Default(Oid, ColumnId),
    /// An index, with its constraint.
    Index(Oid),
    /// A check or a foreign key.
    Constraint(Oid),
}

impl Item {
    /// Returns the object that it is, or is a part of.
    pub fn owner(self, catalog: &Catalog) -> Option<&Object> {
        match self {
            Self::Object(id) | Self::Column(id, _) | Self::Default(id, _) => catalog.object(id),
            Self::Index(id) | Self::Constraint(id) => catalog.object_with(id),
        }
    }
}

/// All that a drop removes.
pub(crate) struct Closure {
    pub items: BTreeSet<Item>,
    /// The items that only go with `CASCADE`, each with one that it depends on.
    pub cascades: Vec<(Item, Item)>,
}

impl Closure {
    pub fn of(catalog: &Catalog, targets: &[Item]) -> Self {
        Self::among(catalog, targets, |_| true)
    }

    /// Like [`Closure::of`], but it follows only the dependencies of the objects whose ids pass a test.
    pub fn among(catalog: &Catalog, targets: &[Item], is_followed: impl Fn(Oid) -> bool) -> Self {
        let mut users = Users::default();
        let mut items: BTreeSet<Item> = targets.iter().copied().collect();
        let (mut implied, mut cascades, mut queue) = (items.clone(), Vec::new(), targets.to_vec());
        while let Some(item) = queue.pop() {
            for part in parts(catalog, item) {
                implied.insert(part);
                queue.extend(items.insert(part).then_some(part));
            }
            for (_, user, is_owned) in users.of(item, catalog).into_iter().filter(|(id, ..)| is_followed(*id))
            {
                implied.extend(is_owned.then_some(user));
                if items.insert(user) {
                    queue.push(user);
                    cascades.push((user, item));
                }
            }
        }
        cascades.retain(|(item, _)| !implied.contains(item));
        Self { items, cascades }
    }

    /// Returns the tables that stay, but lose their primary key.
    pub fn rekeyed(&self, catalog: &Catalog) -> Vec<Oid> {
        let table = |item: &Item| match item {
            Item::Index(id) => {
                catalog.table_of(*id).filter(|table| table.primary.id == *id).map(|table| table.id)
            }
            _ => None,
        };
        self.items.iter().filter_map(table).filter(|id| !self.items.contains(&Item::Object(*id))).collect()
    }

    /// Removes all items, except for the primary keys of tables that stay.
    pub fn remove(&self, draft: &mut Draft) -> Result<()> {
        let mut touched = BTreeSet::new();
        for item in &self.items {
            match *item {
                Item::Object(id) => match draft.object(id).cloned() {
                    Some(Object::Table(_)) => draft.discard(keys::table_prefix(id)),
                    Some(Object::Sequence(sequence)) => draft.discard_sequence(sequence.storage),
                    Some(Object::View(view)) => touched.extend(view.table),
                    _ => {}
                },
                Item::Column(table, _) | Item::Default(table, _) => touched.extend([table]),
                Item::Index(id) | Item::Constraint(id) => {
                    touched.extend(draft.table_of(id).map(|table| table.id))
                }
            }
        }
        let mut parents = BTreeMap::<Oid, BTreeSet<Oid>>::new();
        for id in touched {
            let table = draft.table(id)?.clone();
            table.foreign_keys.iter().for_each(|key| _ = parents.entry(key.parent).or_default().insert(id));
            if !self.items.contains(&Item::Object(id)) {
                let dropped =
                    table.indexes.iter().filter(|index| self.items.contains(&Item::Index(index.id)));
                dropped.for_each(|index| draft.discard(keys::index_prefix(&table, index)));
                let dropped = table.views.iter().filter(|it| self.items.contains(&Item::Object(it.view)));
                dropped.for_each(|view| draft.discard(keys::storage_prefix(id, view.storage)));
                draft.edit_table(id, |table| self.remove_parts(table))?;
            }
        }
        for item in &self.items {
            if let Item::Object(id) = item {
                draft.remove(*id);
            }
        }
        for (parent, mut children) in parents {
            let refers = |child: &Table| child.foreign_keys.iter().any(|key| key.parent == parent);
            children.retain(|child| !draft.table(*child).is_ok_and(|child| refers(child)));
            if !children.is_empty() && draft.object(parent).is_some() {
                draft
                    .edit_table(parent, |parent| parent.referenced_by.retain(|id| !children.contains(id)))?;
            }
        }
        Ok(())
    }

    fn remove_parts(&self, table: &mut Table) {
        let (id, stays) = (table.id, |item| !self.items.contains(&item));
        table.columns.retain(|column| stays(Item::Column(id, column.id)));
        table
            .columns
            .iter_mut()
            .filter(|it| !stays(Item::Default(id, it.id)))
            .for_each(|it| it.default = None);
        table.indexes.retain(|index| stays(Item::Index(index.id)));
        table.views.retain(|stored| stays(Item::Object(stored.view)));
        table.checks.retain(|check| stays(Item::Constraint(check.id)));
        table.foreign_keys.retain(|key| stays(Item::Constraint(key.id)));
    }
}

/// Returns the parts of a table that go with it, or with one of its columns.
fn parts(catalog: &Catalog, item: Item) -> Vec<Item> {
    let (table, column) = match item {
        Item::Object(table) => (table, None),
        Item::Column(table, column) => (table, Some(column)),
        _ => return Vec::new(),
    };
    let Ok(table) = catalog.table(table) else { return Vec::new() };
    let concerns = |columns: &[ColumnId]| column.is_none_or(|id| columns.contains(&id));
    let own = match column {
        Some(id) => vec![Item::Default(table.id, id)],
        None => table.columns.iter().map(|column| Item::Column(table.id, column.id)).collect(),
    };
    let indexes =
        table.all_indexes().filter(|index| index.columns.iter().any(|part| concerns(&[part.column])));
    (own.into_iter().chain(indexes.map(|index| Item::Index(index.id))))
        .chain(table.checks.iter().filter(|it| concerns(&it.columns)).map(|it| Item::Constraint(it.id)))
        .chain(table.foreign_keys.iter().filter(|it| concerns(&it.columns)).map(|it| Item::Constraint(it.id)))
        .collect()
}

/// What uses each item. It is filled from the catalog's indexes as far as a drop reaches.
#[derive(Default)]
struct Users {
    /// Each user with the id of its object, and with whether the item owns it, so that it goes without `CASCADE`.
    by_item: BTreeMap<Item, Vec<(Oid, Item, bool)>>,
    /// The objects all of whose users are known.
    complete: BTreeSet<Oid>,
    /// The objects whose uses have been added.
    added: BTreeSet<Oid>,
}

impl Users {
    /// Returns the users of an item. Ask only once for each.
    fn of(&mut self, item: Item, catalog: &Catalog) -> Vec<(Oid, Item, bool)> {
        if !matches!(item, Item::Default(..) | Item::Constraint(_))
            && let Some(owner) = item.owner(catalog).filter(|owner| self.complete.insert(owner.id()))
        {
            for object in
                catalog.dependents(owner).into_iter().filter(|object| self.added.insert(object.id()))
            {
                uses(object, catalog, |user, used, is_owned| {
                    self.by_item.entry(used).or_default().push((object.id(), user, is_owned));
                });
            }
        }
        let mut users = self.by_item.remove(&item).unwrap_or_default();
        users.sort_by_key(|(id, ..)| *id);
        users
    }
}

/// Passes each item of an object to `add`, with an item that it uses, and with whether that owns it.
fn uses(object: &Object, catalog: &Catalog, mut add: impl FnMut(Item, Item, bool)) {
    let named = |id: Oid| if catalog.object(id).is_some() { Item::Object(id) } else { Item::Index(id) };
    let enum_of = |ty: Type| if let Scalar::Enum(id) = ty.scalar { Some(id) } else { None };
    let this = Item::Object(object.id());
    match object {
        Object::Schema(_) | Object::Role(_) | Object::Database(_) => {}
        Object::Enum(ty) => add(this, Item::Object(ty.schema), false),
        Object::Sequence(sequence) => {
            add(this, Item::Object(sequence.schema), false);
            sequence
                .owner
                .into_iter()
                .for_each(|(table, column)| add(this, Item::Column(table, column), true));
        }
        Object::View(view) => {
            let types = view.columns.iter().filter_map(|column| enum_of(column.ty));
            let types = types.chain(view.types.iter().map(|(_, id)| *id));
            types.chain([view.schema]).for_each(|id| add(this, Item::Object(id), false));
            view.keys.iter().for_each(|id| add(this, Item::Index(*id), false));
            for source in &view.sources {
                add(this, named(source.id), false);
                source.used.iter().for_each(|column| add(this, Item::Column(source.id, *column), false));
            }
        }
        Object::Table(table) => {
            add(this, Item::Object(table.schema), false);
            for column in &table.columns {
                if let Some(id) = enum_of(column.ty) {
                    add(Item::Column(table.id, column.id), Item::Object(id), false);
                }
                let used = match &column.default {
                    Some(ColumnDefault::Expression(text)) => catalog.mentioned(text),
                    Some(ColumnDefault::Sequence(id) | ColumnDefault::Identity(_, id)) => vec![*id],
                    None => Vec::new(),
                };
                used.into_iter().for_each(|id| add(Item::Default(table.id, column.id), named(id), false));
            }
            for check in &table.checks {
                let used = catalog.mentioned(&check.expression);
                used.into_iter().for_each(|id| add(Item::Constraint(check.id), named(id), false));
            }
            for key in &table.foreign_keys {
                add(Item::Constraint(key.id), Item::Object(key.parent), false);
                add(Item::Constraint(key.id), Item::Index(key.parent_index), false);
            }
        }
    }
}
