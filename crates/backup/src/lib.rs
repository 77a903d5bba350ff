//! Writes and reads backups. A backup is a chain of layers that never change: a *base* has all keys at one timestamp,
//! and a layer of *changes* has every version between two.
//!
//! ```text
//!   worker     takes layers from a cluster, and moves its bookmark
//!   import     writes the keys of a prefix into a cluster that runs
//!   retention  decides which layers can go
//!   choice     finds the layers that give the state at some time
//!   etcd       finds their files with the etcd keyspace
//!   catalog    how the layers of a place fit together
//!   storage    the objects in a bucket or a folder, and their format
//! ```

pub mod canary;
mod catalog;
mod choice;
mod error;
mod etcd;
pub mod import;
pub mod retention;
pub mod storage;
pub mod worker;

pub use catalog::{Base, Branch, Catalog, Chain, Layer, Piece, Unreadable};
pub use choice::{At, Choice, Time};
pub use error::Error;

/// Returns a random id of 32 hexadecimal digits, not all zero.
#[must_use]
pub fn random_id() -> String {
    format!("{:032x}", rand::random::<u128>().max(1))
}
