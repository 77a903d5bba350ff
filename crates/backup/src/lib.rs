//! Writes and reads backups. A state is given by a chain of backups that never change: a *base* has all keys at one
//! timestamp, and a backup of *changes* has every version between two.
//!
//! ```text
//!   worker     takes backups from a cluster, and moves its bookmark
//!   import     writes the keys of a prefix into a cluster that runs
//!   retention  decides which backups can go
//!   choice     finds the backups that give the state at some time
//!   chain      reads their manifests, and finds their files
//!   etcd       finds their files with the etcd keyspace
//!   lineage    how the clusters of a destination descend from each other
//!   catalog    how the backups of a destination fit together
//!   backup      what a catalog keeps of each
//!   parts      loads the parts of folded backups that matter
//!   storage    the objects in a bucket or a folder, and their format
//! ```

mod backup;
mod catalog;
mod chain;
mod choice;
mod error;
mod etcd;
pub mod import;
mod lineage;
pub mod mutant;
mod parts;
pub mod retention;
pub mod storage;
pub mod worker;

pub use backup::Backup;
pub use catalog::{Base, Branch, Catalog, Unreadable};
pub use chain::{Chain, Piece};
pub use choice::{At, Choice, Time};
pub use error::Error;

/// Returns a random id of 32 hexadecimal digits, not all zero.
#[must_use]
pub fn random_id() -> String {
    format!("{:032x}", rand::random::<u128>().max(1))
}
