//! Plans a new cluster that begins with data. A restore takes them from a backup, and a recovery from the disks that
//! have survived the loss of a majority. Nothing here does I/O.
//!
//! ```text
//!   recovery  judges the surveys of disks, and plans from that
//!   restore   plans where the ranges of a backup go
//!   plan      what both kinds of plans have in common
//!   digest    a hash of rows that does not depend on their order
//!   etcd      the etcd keyspace as rows
//!   keys      spans of keys
//! ```

mod digest;
pub mod etcd;
mod keys;
pub mod mutant;
pub mod plan;
pub mod recovery;
pub mod restore;

pub use digest::Digest;
pub use keys::Keys;
