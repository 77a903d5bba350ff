//! All descriptors at one version.

use std::sync::Arc;

use sql_types::{Oid, Result};

use crate::{Enum, Index, Kind, Name, Object, Schema, SearchPath, Sequence, Table, View};

/// The id of the schema `pg_catalog`.
pub const PG_CATALOG: Oid = 11;
/// The id of the schema `public`.
pub const PUBLIC: Oid = 2200;
/// The id of the schema `information_schema`.
pub const INFORMATION_SCHEMA: Oid = 13_000;
/// The lowest id of an object that a user creates.
pub const FIRST_USER_OID: Oid = 16_384;

/// The objects of the database. Clones are cheap, and share what they do not change.
#[derive(Clone, Debug)]
pub struct Catalog {}

impl Catalog {
    /// Returns the catalog of a new database, at version 0. It has the three built-in schemas.
    #[must_use]
    pub fn new() -> Self {
        todo!()
    }

    /// Returns the number of schema changes that have been committed.
    #[must_use]
    pub fn version(&self) -> u64 {
        todo!()
    }

    /// Returns all objects, in the order of their ids.
    pub fn objects(&self) -> impl Iterator<Item = &Object> {
        std::iter::from_fn(|| todo!())
    }

    /// Returns the object with this id.
    #[must_use]
    pub fn object(&self, _id: Oid) -> Option<&Object> {
        todo!()
    }

    /// Returns the schema with this id, or an internal error.
    pub fn schema(&self, _id: Oid) -> Result<&Arc<Schema>> {
        todo!()
    }

    /// Returns the table with this id, or an internal error.
    pub fn table(&self, _id: Oid) -> Result<&Arc<Table>> {
        todo!()
    }

    /// Returns the view with this id, or an internal error.
    pub fn view(&self, _id: Oid) -> Result<&Arc<View>> {
        todo!()
    }

    /// Returns the sequence with this id, or an internal error.
    pub fn sequence(&self, _id: Oid) -> Result<&Arc<Sequence>> {
        todo!()
    }

    /// Returns the enum with this id, or an internal error.
    pub fn enumeration(&self, _id: Oid) -> Result<&Arc<Enum>> {
        todo!()
    }

    /// Returns the index with this id, and its table.
    #[must_use]
    pub fn index(&self, _id: Oid) -> Option<(&Arc<Table>, &Index)> {
        todo!()
    }

    /// Returns the schema with this name. `pg_temp` is the session's temporary schema.
    #[must_use]
    pub fn schema_named(&self, _name: &str, _path: &SearchPath) -> Option<&Arc<Schema>> {
        todo!()
    }

    /// Returns the ids of the schemas in which to look for a name, in their order. There are none if the name has a
    /// schema that does not exist.
    #[must_use]
    pub fn schemas_for(&self, _name: &Name, _path: &SearchPath) -> Vec<Oid> {
        todo!()
    }

    /// Returns the table, view, sequence or index with this name in a schema.
    #[must_use]
    pub fn relation_in(&self, _schema: Oid, _name: &str) -> Option<(Kind, Oid)> {
        todo!()
    }

    /// Returns the enum with this name in a schema.
    #[must_use]
    pub fn enum_in(&self, _schema: Oid, _name: &str) -> Option<&Arc<Enum>> {
        todo!()
    }
}
