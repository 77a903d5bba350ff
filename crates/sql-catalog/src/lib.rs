//! The descriptors of SQL objects, and the keys of their data.

mod access;
mod build;
mod catalog;
mod copy;
mod database;
mod dependents;
mod footprint;
pub mod keys;
mod layer;
mod layers;
mod lock;
mod lock_modes;
mod mention;
pub mod mutant;
mod object;
mod search;
pub mod slots;
mod stored;
mod table;
mod temporary;
mod term;
mod visits;

pub use access::{
    Access, DATABASE_OWNER, EVERYBODY, FilePasswords, Privileges, Requirement, Role, SUPERUSER,
    SUPERUSER_NAME,
};
pub use build::{Build, JobStatement, Progress, Shadow, Target};
pub use catalog::{Catalog, FIRST_USER_OID, INFORMATION_SCHEMA, PG_CATALOG, PUBLIC, built_in};
pub use copy::Template;
pub use database::{DEFAULT_DATABASE, Database};
pub use footprint::Answers;
pub use lock::Lock;
pub use lock_modes::{IfLocked, RowMode, TableMode};
pub use object::{Class, Enum, Kind, Object, Schema, Sequence, View, ViewColumn, ViewSource};
pub use search::{Name, SearchPath};
pub use stored::session_record;
pub use table::{
    Action, Check, Column, ColumnDefault, ColumnId, Deferral, ForeignKey, Identity, Index, IndexKind,
    KeyColumn, Materialized, OnCommit, OperatorClass, Table,
};
#[cfg(feature = "visits")]
pub use visits::take_visits;
