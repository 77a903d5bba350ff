//! Runs real nodes as processes, for tests. They listen on free ports, keep their data in a temporary folder, and are
//! killed when they are dropped. If the test fails, their last log lines are printed.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, reason = "for tests only")]

mod cluster;
mod disk;
mod etcd;
mod faketime;
mod http;
mod members;
mod placement;
mod ports;
mod process;
mod ranges;
mod regions;
mod s3;
mod signal;
mod tokens;
mod tool;

pub use cluster::Cluster;
pub use disk::{Filler, SmallDisk};
pub use etcd::Etcd;
pub use faketime::faketime;
pub use http::get;
pub use network;
pub use placement::Shares;
pub use ports::free_address;
pub use process::{NodeProcess, Options, built, kv_node, wait_until, wait_within};
pub use regions::Regions;
pub use rustix::process::Signal;
pub use s3::S3;
pub use signal::signal;
pub use tokens::Issuer;
pub use tool::tool_folder;

/// Returns whether the tests that fill disks or tables run at full length, as in `make test-disks`.
#[must_use]
pub fn at_full_length() -> bool {
    std::env::var_os("KVCLUSTER_FULL_LENGTH").is_some()
}
