//! `pg_catalog` and `information_schema`, computed from the catalog, and the functions that describe it.

mod constraint;
mod functions;
mod lookup;
mod name;
mod namespace;
mod pretty;
mod procedure;
mod relation;
mod role;
mod selection;
mod table;
mod tables;
mod type_info;
mod unsupported;

pub use functions::FUNCTIONS;
pub use lookup::{Found, find_relation, find_type};
pub use namespace::Namespace;
pub use role::{name as role_name, named as role_named};
pub use selection::Key;
pub use table::SystemTable;
pub use unsupported::missing_setting;
