//! `pg_catalog` and `information_schema`, computed from the catalog, and the functions that describe it.

use std::sync::Arc;

use sql_catalog::{Catalog, Kind, Name, SearchPath};
use sql_functions::{Environment, Function};
use sql_types::{Label, Names, Oid, Result, Scalar, Type};

/// The functions that describe the catalog, such as `format_type`.
pub static FUNCTIONS: &[&[Function]] = &[];

/// A table whose rows are computed.
#[derive(Debug)]
pub struct SystemTable {
    /// The id.
    pub id: Oid,
    /// The id of its schema.
    pub schema: Oid,
    /// The name.
    pub name: &'static str,
    /// The names and types of the columns.
    pub columns: &'static [(&'static str, Type)],
}

impl SystemTable {
    /// Returns the table with this id.
    #[must_use]
    pub fn with_id(_id: Oid) -> Option<&'static Self> {
        todo!()
    }

    /// Returns all rows.
    pub fn rows(&self, _environment: &dyn Environment) -> Result<Vec<Vec<sql_types::Value>>> {
        todo!()
    }
}

/// What the name of a relation means.
#[derive(Clone, Copy, Debug)]
pub enum Found {
    /// An object of the catalog.
    User(Kind, Oid),
    /// A computed table.
    System(&'static SystemTable),
}

/// The catalog, as one session sees it.
#[derive(Clone, Debug)]
pub struct Namespace {
    /// The objects.
    pub catalog: Catalog,
    /// Where to look for names.
    pub search_path: Arc<SearchPath>,
}

/// Looks up a relation. One that only PostgreSQL's own catalogs have gets `0A000`.
pub fn find_relation(_catalog: &Catalog, _path: &SearchPath, _name: &Name) -> Result<Option<Found>> {
    todo!()
}

/// Looks up a built-in type or an enum by its `typname`. One that only PostgreSQL has gets `0A000`.
pub fn find_type(_catalog: &Catalog, _path: &SearchPath, _name: &Name) -> Result<Option<Type>> {
    todo!()
}

impl Names for Namespace {
    fn labels(&self, _ty: Oid) -> &[Arc<Label>] {
        todo!()
    }

    fn enum_name(&self, _ty: Oid) -> Option<&str> {
        todo!()
    }

    fn name_of(&self, _kind: Scalar, _oid: Oid) -> Option<String> {
        todo!()
    }

    fn oid_of(&self, _kind: Scalar, _name: &str) -> Result<Oid> {
        todo!()
    }
}
