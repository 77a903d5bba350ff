//! Schema changes. They are writes like any others, and their commit raises the version of the catalog, unless they
//! concern only temporary objects.

use std::collections::BTreeSet;

use bytes::Bytes;
use sql_catalog::{Catalog, FilePasswords, Object, SUPERUSER, Target, keys};
use sql_types::{Oid, Reservation, Result, bail};

use super::{Mark, Transaction};

/// A change copies the nodes on its paths through the trees of the catalog, which take about this many bytes.
const PATH_BYTES: usize = 16 << 10;
/// A catalog has about one such path for this many objects. Further changes find theirs copied already.
const OBJECTS_PER_PATH: usize = 16;

/// Returns roughly the memory that an object with this descriptor takes in a catalog, in bytes.
pub(super) fn memory_of(descriptor: &[u8]) -> usize {
    2 * descriptor.len() + 1024
}

/// The schema changes of a try.
pub(super) struct Edits {
    /// The catalog with all of them.
    pub catalog: Catalog,
    /// What each has replaced, oldest first.
    undo: Vec<Undo>,
    /// How many of them concern stored objects.
    stored: usize,
    memory: Reservation,
}

struct Undo {
    /// The first mark that sees the change.
    made: Mark,
    id: Oid,
    before: Option<Object>,
    is_temporary: bool,
    bytes: usize,
}

impl Transaction {
    /// Returns its catalog, with the session's temporary objects and the transaction's own schema changes. The lookups in
    /// it and in its clones make up the footprint of the transaction.
    #[must_use]
    pub fn catalog(&self) -> &Catalog {
        self.this.edits.as_ref().map_or(&self.this.base, |edits| &edits.catalog)
    }

    /// Returns its catalog without the transaction's own schema changes. All later commits of others follow that.
    #[must_use]
    pub fn unchanged_catalog(&self) -> &Catalog {
        &self.this.base
    }

    /// Returns the version of its catalog, if that is all that the catalog consists of.
    #[must_use]
    pub fn catalog_version(&self) -> Option<u64> {
        let base = &self.this.base;
        (self.this.edits.is_none() && base.temporary_schema().is_none()).then(|| base.version())
    }

    /// Returns whether its commit raises the version. So does the first table of a database even if it is temporary,
    /// because the version tells this data from any that replaces it.
    pub(super) fn changes_schema(&self) -> bool {
        self.this.edits.as_ref().is_some_and(|edits| edits.stored > 0 || self.this.base.version() == 0)
    }

    /// Returns the ids of the temporary objects that it has changed, or those of the stored ones.
    pub(super) fn changed_ids(&self, is_temporary: bool) -> BTreeSet<Oid> {
        let undo = self.this.edits.iter().flat_map(|edits| &edits.undo);
        undo.filter(|undo| undo.is_temporary == is_temporary).map(|undo| undo.id).collect()
    }

    /// Returns the ids of the stored objects that it has changed after a mark, or at all, and then those of the tables to
    /// which these have gained foreign keys.
    pub(super) fn changed_after(&self, mark: Option<Mark>) -> [BTreeSet<Oid>; 2] {
        let Some(Edits { catalog, undo, .. }) = &self.this.edits else { return Default::default() };
        let later = undo.iter().rev().take_while(|undo| Some(undo.made) > mark);
        let changed = BTreeSet::from_iter(later.filter(|undo| !undo.is_temporary).map(|undo| undo.id));
        let keys = |catalog: &Catalog, id: Oid| {
            let Some(Object::Table(table)) = catalog.object(id) else { return BTreeSet::new() };
            let pending = table.builds.iter().filter_map(|build| match &build.target {
                Target::ForeignKey(key, _) => Some(key),
                _ => None,
            });
            table.foreign_keys.iter().chain(pending).map(|key| (key.id, key.parent)).collect()
        };
        let gained = changed.iter().flat_map(|id| &keys(catalog, *id) - &keys(&self.this.base, *id));
        let parents = gained.map(|(_, parent)| parent).collect();
        [changed, parents]
    }

    /// Returns the stored catalog as its commit leaves it, unless it has no schema changes.
    pub(super) fn committed_catalog(&self, version: u64) -> Option<Catalog> {
        let Edits { catalog, undo, .. } = self.this.edits.as_ref()?;
        let mut catalog = catalog.committed(version);
        if undo
            .iter()
            .any(|undo| matches!(undo.before, Some(Object::Role(_))) && catalog.object(undo.id).is_none())
        {
            catalog.note_dropped_role();
        }
        Some(catalog)
    }

    /// Creates or replaces a descriptor.
    pub fn put_object(&mut self, object: Object) -> Result<()> {
        let (before, descriptor) = (self.growth(), object.encode()?);
        let (bytes, is_temporary) = (memory_of(&descriptor), self.catalog().would_be_temporary(&object));
        let most = self.database.limits().value_bytes;
        if !is_temporary {
            self.put(self.catalog().key_for(&object), descriptor)?;
        } else if descriptor.len() > most {
            bail!(
                PROGRAM_LIMIT_EXCEEDED,
                "definition is too big: size {}, maximum size {most}",
                descriptor.len()
            );
        }
        self.this.growth.note(self.this.now);
        // Somebody has to be able to log in to free space, and to lock out whoever fills the disks.
        if matches!(&object, Object::Role(role) if role.is_superuser || self.catalog().role(role.id).is_ok())
        {
            self.excuse_since(before);
        }
        self.edit(object.id(), Some(object), is_temporary, bytes)
    }

    /// Records the passwords that a file has had. Like a role, they can be written while the disks are full.
    pub fn put_file_passwords(&mut self, key: Bytes, passwords: &FilePasswords) -> Result<()> {
        self.set(key, Some(passwords.encode()?))
    }

    /// Removes a descriptor.
    pub fn remove_object(&mut self, id: Oid) -> Result<()> {
        if self.catalog().role(id).is_ok() {
            // Otherwise the database would look new once its last role is gone, and let any name in as a superuser.
            self.set(keys::descriptor(SUPERUSER), Object::tombstone(SUPERUSER))?;
        }
        let is_temporary = self.catalog().is_temporary(id);
        if !is_temporary {
            self.set(self.catalog().key_of(id), Object::tombstone(id))?;
        }
        self.edit(id, None, is_temporary, 0)
    }

    /// Deletes whatever is stored in place of a built-in object.
    pub fn restore_built_in(&mut self, object: Object) -> Result<()> {
        self.delete(self.catalog().key_for(&object))?;
        self.edit(object.id(), Some(object), false, 0)
    }

    /// Lets the rest of this try see and change another database, in order to fill or to empty that. It must not have
    /// changed the schema yet, and its session must run nothing else in it.
    pub fn enter_database(&mut self, database: Oid) {
        self.this.base = self.this.base.clone().with_temporaries_of(&Catalog::new()).seen_from(database);
    }

    /// Leaves a job that deletes all keys with this prefix after the commit.
    pub fn delete_later(&mut self, prefix: Bytes) -> Result<()> {
        self.put(keys::job(&prefix), Bytes::new())
    }

    fn edit(&mut self, id: Oid, object: Option<Object>, is_temporary: bool, bytes: usize) -> Result<()> {
        self.check_may_write()?;
        let base = &self.this.base;
        let new = || Edits {
            catalog: base.clone(),
            undo: Vec::new(),
            stored: 0,
            memory: self.workspace.budget.reserve(),
        };
        let edits = self.this.edits.get_or_insert_with(new);
        let copies_paths = !is_temporary && edits.stored * OBJECTS_PER_PATH < base.size();
        let bytes = bytes + 2 * size_of::<Undo>() + if copies_paths { PATH_BYTES } else { 0 };
        if let Err(error) = edits.memory.grow(bytes) {
            self.this.edits.take_if(|edits| edits.undo.is_empty());
            return Err(error);
        }
        if let Some(Object::Enum(committed)) = base.object(id) {
            edits.catalog.keep_committed(committed.clone());
        }
        let before = edits.catalog.object(id).cloned();
        edits.undo.push(Undo { made: self.this.now, id, before, is_temporary, bytes });
        edits.stored += usize::from(!is_temporary);
        edits.catalog.set(id, object, is_temporary);
        Ok(())
    }

    /// Returns whether it has schema changes that a mark does not see.
    pub(super) fn has_edits_after(&self, mark: Mark) -> bool {
        self.this.edits.as_ref().and_then(|edits| edits.undo.last()).is_some_and(|undo| undo.made > mark)
    }

    /// Undoes the schema changes that a mark does not see.
    pub(super) fn undo_edits(&mut self, mark: Mark) {
        let Some(edits) = &mut self.this.edits else { return };
        while let Some(Undo { id, before, is_temporary, bytes, .. }) =
            edits.undo.pop_if(|undo| undo.made > mark)
        {
            edits.catalog.set(id, before, is_temporary);
            edits.stored -= usize::from(!is_temporary);
            edits.memory.shrink(bytes);
        }
        self.this.edits.take_if(|edits| edits.undo.is_empty());
    }
}
