//! The tables and views of `pg_catalog` that have rows.

pub(super) mod constraints;
pub(super) mod databases;
pub(super) mod objects;
pub(super) mod relations;
pub(super) mod server;
pub(super) mod types;
pub(super) mod views;

pub(crate) use objects::Description;
pub(crate) use types::COLLATIONS;

use sql_types::Oid;

/// The id of the access method of tables.
const HEAP: Oid = 2;
/// The id of the access method of indexes.
const BTREE: Oid = 403;
const DEFAULT_TABLESPACE: Oid = 1663;

/// The ids of the catalogs, by which `pg_depend` and `pg_description` tell the kind of an object.
pub(crate) mod class {
    use sql_types::Oid;

    pub(crate) const TYPE: Oid = 1247;
    pub(crate) const RELATION: Oid = 1259;
    pub(crate) const DATABASE: Oid = 1262;
    pub(crate) const DEFAULT: Oid = 2604;
    pub(crate) const CONSTRAINT: Oid = 2606;
    pub(crate) const SCHEMA: Oid = 2615;
    pub(crate) const RULE: Oid = 2618;
}
