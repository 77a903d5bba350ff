//! The descriptors of SQL objects, and the keys of their data.

mod catalog;
pub mod keys;
mod mention;
mod object;
mod search;
mod stored;
mod table;

pub use catalog::{Catalog, FIRST_USER_OID, INFORMATION_SCHEMA, PG_CATALOG, PUBLIC};
pub use object::{Enum, Kind, Object, Schema, Sequence, View, ViewColumn, ViewSource};
pub use search::{Name, SearchPath};
pub use table::{
    Action, Build, Check, Column, ColumnDefault, ColumnId, Deferral, ForeignKey, Identity, Index, IndexKind,
    KeyColumn, OnCommit, OperatorClass, Table,
};
