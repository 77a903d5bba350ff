//! SQL values: their types, order and encodings. All of it follows PostgreSQL 18 with the collation `C`.

pub mod binary;
pub mod datetime;
mod error;
pub mod json;
pub mod key;
mod memory;
mod names;
pub mod network;
pub mod numeric;
pub mod packed;
pub mod row;
mod state;
pub mod text;
mod types;
mod value;

pub use error::{Error, Notice, Result, Severity};
pub use memory::{Budget, Reservation};
pub use names::{Context, Names, NoNames};
pub use numeric::Numeric;
pub use state::SqlState;
pub use types::{Oid, Scalar, Type};
pub use value::{Array, Field, Label, Value};
