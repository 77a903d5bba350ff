//! The catalog as a statement has changed it so far.

use std::collections::BTreeSet;
use std::mem::take;
use std::ops::Deref;
use std::sync::Arc;

use bytes::Bytes;
use sql_catalog::{
    Access, Build, Catalog, Column, ColumnId, Database, Enum, Index, Object, Role, Schema, Sequence, Table,
    Target, View, keys,
};
use sql_txn::Transaction;
use sql_types::{Error, Oid, Result};

/// A catalog with edits. A descriptor is encoded once, however often a statement edits it.
pub(crate) struct Draft {
    catalog: Catalog,
    changed: BTreeSet<Oid>,
    /// The prefixes of the keys that are no longer needed.
    garbage: Vec<Bytes>,
    /// The storage ids of the sequences whose state is no longer needed.
    sequences: Vec<Oid>,
}

/// Declares methods that edit a descriptor, and return what the closure does.
macro_rules! editors {
    ($($name:ident: $getter:ident -> $variant:ident;)*) => {$(
        pub fn $name<T>(&mut self, id: Oid, edit: impl FnOnce(&mut $variant) -> T) -> Result<T> {
            let mut descriptor = $variant::clone(self.catalog.$getter(id)?);
            let result = edit(&mut descriptor);
            self.put(Object::$variant(Arc::new(descriptor)));
            Ok(result)
        }
    )*};
}

impl Draft {
    pub fn new(catalog: &Catalog) -> Self {
        Self {
            catalog: catalog.clone(),
            changed: BTreeSet::new(),
            garbage: Vec::new(),
            sequences: Vec::new(),
        }
    }

    pub fn put(&mut self, object: Object) {
        self.changed.insert(object.id());
        self.catalog.put(object);
    }

    /// Returns the ids of the objects that it has changed since the last flush.
    pub fn changed(&self) -> impl Iterator<Item = Oid> {
        self.changed.iter().copied()
    }

    pub fn remove(&mut self, id: Oid) {
        self.changed.insert(id);
        self.catalog.remove(id);
    }

    /// Has all keys with a prefix deleted after the commit.
    pub fn discard(&mut self, prefix: impl Into<Bytes>) {
        self.garbage.push(prefix.into());
    }

    /// Has the state of a sequence deleted.
    pub fn discard_sequence(&mut self, storage: Oid) {
        self.sequences.push(storage);
    }

    editors! {
        edit_schema: schema -> Schema;
        edit_table: table -> Table;
        edit_view: view -> View;
        edit_sequence: sequence -> Sequence;
        edit_enum: enumeration -> Enum;
        edit_role: role -> Role;
        edit_database: database -> Database;
    }

    pub fn edit_access<T>(&mut self, id: Oid, edit: impl FnOnce(&mut Access) -> T) -> Result<T> {
        let mut object = self.object(id).cloned();
        let result = object.as_mut().and_then(Object::access_mut).map(edit);
        object.into_iter().for_each(|object| self.put(object));
        result.ok_or_else(|| Error::internal(format!("object {id} has no owner")))
    }

    pub fn edit_column(&mut self, table: Oid, id: ColumnId, edit: impl FnOnce(&mut Column)) -> Result<()> {
        self.edit_table(table, |table| table.columns.iter_mut().find(|column| column.id == id).map(edit))?
            .ok_or_else(|| Error::internal(format!("table {table} has no column {id}")))
    }

    pub fn edit_index(&mut self, id: Oid, edit: impl FnOnce(&mut Index)) -> Result<()> {
        let table = self.owner(id)?.id;
        self.edit_table(table, |table| indexes_mut(table).find(|index| index.id == id).map(edit))?
            .ok_or_else(|| Error::internal(format!("there is no index {id}")))
    }

    /// Gives a table the storage ids from `first` on, and discards those of its descriptor `old`.
    pub fn move_storage(&mut self, old: &Table, first: Oid) -> Result<()> {
        let storages = old.storages().chain([keys::storage_of_chunks(old.primary.storage)]);
        storages.for_each(|storage| self.discard(keys::storage_prefix(old.id, storage)));
        self.edit_table(old.id, |table| *table = table.with_storage(first))
    }

    /// Drops some builds of a table. Their statements then run again.
    pub fn cancel_builds(&mut self, table: Oid, is_cancelled: impl Fn(&Build) -> bool) -> Result<()> {
        let table = self.table(table)?.clone();
        for build in table.builds.iter().filter(|build| is_cancelled(build)) {
            let chunks =
                matches!(build.target, Target::PrimaryKey(_)).then(|| keys::storage_of_chunks(build.id()));
            build
                .storages
                .clone()
                .chain(chunks)
                .for_each(|storage| self.discard(keys::storage_prefix(table.id, storage)));
            self.edit_table(table.id, |table| table.builds.retain(|other| other != build))?;
        }
        Ok(())
    }

    /// Returns the table of an index, a constraint or a column.
    pub fn owner(&self, part: Oid) -> Result<&Arc<Table>> {
        self.table_of(part).ok_or_else(|| Error::internal(format!("no table has the part {part}")))
    }

    /// Hands the edits to the transaction, and drops the builds that they have spoiled.
    pub fn flush(&mut self, transaction: &mut Transaction) -> Result<()> {
        for old in self.changed.clone().into_iter().filter_map(|id| transaction.catalog().table(id).ok()) {
            for build in &old.builds {
                if self.table(old.id).is_ok_and(|new| is_spoiled(build, old, new)) {
                    self.cancel_builds(old.id, |other| other.id() == build.id())?;
                }
            }
        }
        self.check_persistence()?;
        let (before, frees_space) = (transaction.growth(), self.frees_space(transaction.catalog()));
        for id in take(&mut self.changed) {
            match (self.catalog.object(id), transaction.catalog().object(id)) {
                (new, old) if new == old => {}
                (Some(object), _) => transaction.put_object(object.clone())?,
                (None, _) => transaction.remove_object(id)?,
            }
        }
        self.sequences.drain(..).try_for_each(|storage| transaction.discard_sequence(storage))?;
        self.garbage.drain(..).try_for_each(|prefix| transaction.delete_later(prefix))?;
        if frees_space {
            transaction.excuse_since(before);
        }
        Ok(())
    }

    /// Refuses a stored object that depends on a temporary one, which other sessions would not find.
    fn check_persistence(&self) -> Result<()> {
        let stored = self.changed().filter(|id| self.temporary_schema().is_some() && !self.is_temporary(*id));
        let mut needed = stored.filter_map(|id| self.object(id)).flat_map(|object| self.needs(object));
        if needed.any(|object| self.is_temporary(object.id())) {
            return Err(Error::unsupported(
                "a temporary object in a default or a check of a permanent table",
            ));
        }
        Ok(())
    }

    /// Returns whether the edits of the `old` catalog remove objects or discard keys, and create no object.
    fn frees_space(&self, old: &Catalog) -> bool {
        let gains = |from: &Catalog, to: &Catalog| {
            self.changed.iter().any(|id| from.object(*id).is_none() && to.object(*id).is_some())
        };
        (!self.garbage.is_empty() || gains(&self.catalog, old)) && !gains(old, &self.catalog)
    }
}

impl Deref for Draft {
    type Target = Catalog;

    fn deref(&self) -> &Catalog {
        &self.catalog
    }
}

/// Returns whether the work of a build no longer fits its table.
pub(crate) fn is_spoiled(build: &Build, old: &Table, new: &Table) -> bool {
    let stays = |column: &Column| {
        new.column(column.id).is_some_and(|it| (&it.name, it.ty) == (&column.name, column.ty))
    };
    let is_copy_outdated = || old.columns.len() != new.columns.len() || old.storages().ne(new.storages());
    old.primary.storage != new.primary.storage
        || !old.columns.iter().all(stays)
        || matches!(build.target, Target::PrimaryKey(_)) && is_copy_outdated()
}

/// Like [`Table::all_indexes`], to change them.
fn indexes_mut(table: &mut Table) -> impl Iterator<Item = &mut Index> {
    std::iter::once(&mut table.primary).chain(&mut table.indexes)
}
