//! Schema changes. They are writes like any others, and their commit raises the version of the catalog.

use bytes::Bytes;
use sql_catalog::{Catalog, FilePasswords, Object, SUPERUSER, keys};
use sql_types::{Oid, Result};

use super::Transaction;

impl Transaction {
    /// Returns the catalog of the snapshot, with the transaction's own schema changes.
    #[must_use]
    pub fn catalog(&self) -> &Catalog {
        self.this.catalogs.last().map_or(&self.this.base, |(_, catalog)| catalog)
    }

    /// Returns whether it has changed the schema, so that the version of its catalog does not identify that.
    #[must_use]
    pub fn changes_schema(&self) -> bool {
        !self.this.catalogs.is_empty()
    }

    /// Creates or replaces a descriptor.
    pub fn put_object(&mut self, object: Object) -> Result<()> {
        let before = self.growth();
        self.put(keys::descriptor(object.id()), object.encode()?)?;
        // Somebody has to be able to log in to free space, and to lock out whoever fills the disks.
        if matches!(&object, Object::Role(role) if role.is_superuser || self.catalog().role(role.id).is_ok())
        {
            self.excuse_since(before);
        }
        if let Some(Object::Enum(committed)) = self.this.base.object(object.id()).cloned() {
            self.change_catalog(|catalog| catalog.keep_committed(committed));
        }
        self.change_catalog(|catalog| catalog.put(object));
        Ok(())
    }

    /// Records the passwords of the first superuser's file. Like that role, they can be written while the disks are full.
    pub fn put_file_passwords(&mut self, passwords: &FilePasswords) -> Result<()> {
        self.set(keys::FILE_PASSWORDS.into(), Some(passwords.encode()?))
    }

    /// Removes a descriptor.
    pub fn remove_object(&mut self, id: Oid) -> Result<()> {
        if self.catalog().role(id).is_ok() {
            // Otherwise the database would look new once its last role is gone, and let any name in as a superuser.
            self.set(keys::descriptor(SUPERUSER), Object::tombstone(SUPERUSER))?;
            self.change_catalog(Catalog::note_dropped_role);
        }
        self.set(keys::descriptor(id), Object::tombstone(id))?;
        self.change_catalog(|catalog| catalog.remove(id));
        Ok(())
    }

    /// Leaves a job that deletes all keys with this prefix after the commit.
    pub fn delete_later(&mut self, prefix: Bytes) -> Result<()> {
        self.put(keys::job(&prefix), Bytes::new())
    }

    fn change_catalog(&mut self, change: impl FnOnce(&mut Catalog)) {
        let now = self.this.now;
        let unseen = self.this.catalogs.pop_if(|(made, _)| *made == now);
        let mut catalog = unseen.map_or_else(|| self.catalog().clone(), |(_, catalog)| catalog);
        change(&mut catalog);
        self.this.catalogs.push((now, catalog));
    }
}
