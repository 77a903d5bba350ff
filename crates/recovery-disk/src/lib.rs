//! The part of a restore or a recovery that works on the disk of one node. [`recovery`] plans what happens here.
//!
//! ```text
//!   survey   reports what the disk holds
//!   adopt    turns that into the data of a recovered cluster
//!   load     adds the data of a backup
//!   etcd     reads the etcd keyspace as rows, and builds it from them
//!   cluster  makes the disk that of a member of the planned cluster
//!   replay   applies the logs of replicas that do not run
//! ```

mod adopt;
mod cluster;
mod error;
pub mod etcd;
pub mod layout;
mod load;
pub mod mutant;
mod replay;
mod survey;

pub use adopt::adopt;
pub use cluster::{check, found};
pub use error::Error;
pub use load::{digest, load};
pub use survey::{origin, survey};
