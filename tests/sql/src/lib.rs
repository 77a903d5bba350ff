//! Tests of SQL against PostgreSQL, its clients and a simulated store.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test may fail")]

pub mod bench;
mod connection;
pub mod corpus;
mod gateway;
pub mod generate;
mod oracle;
mod postgres;
pub mod recording;
mod response;
pub mod script;
pub mod sim;

pub use connection::{Connection, Protocol};
pub use gateway::{Gateway, kv_sql};
pub use oracle::{Oracle, Pair};
pub use postgres::{Postgres, program};
pub use response::{Column, Failure, Response};
