//! The descriptors of SQL objects, and the keys of their data.

mod access;
mod build;
mod catalog;
pub mod keys;
mod lock;
mod mention;
mod object;
mod search;
pub mod slots;
mod stored;
mod table;

pub use access::{
    Access, EVERYBODY, FilePasswords, Privileges, Requirement, Role, SUPERUSER, SUPERUSER_NAME,
};
pub use build::{Build, JobStatement, Progress, Shadow, Target};
pub use catalog::{Catalog, FIRST_USER_OID, INFORMATION_SCHEMA, PG_CATALOG, PUBLIC};
pub use lock::Lock;
pub use object::{Enum, Kind, Object, Schema, Sequence, View, ViewColumn, ViewSource};
pub use search::{Name, SearchPath};
pub use table::{
    Action, Check, Column, ColumnDefault, ColumnId, Deferral, ForeignKey, Identity, Index, IndexKind,
    KeyColumn, Materialized, OnCommit, OperatorClass, Table,
};
