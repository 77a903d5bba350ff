//! Tests of real nodes under faults: processes, disks and connections fail while clients send requests. Afterwards, the
//! history of the clients is checked against the logs of the nodes.
//!
//! ```text
//!   client      a client that retries each request until its outcome is known
//!   calls       single calls for watches and leases
//!   wire        conversions between requests and their protobuf messages
//!   load        several clients, and the longest time without a successful write
//!   memory_cap  a limit on the memory of a node, which the kernel enforces
//!   proxy       connections between nodes that can be cut, also in one direction
//!   strace      disks that fail or stall
//!   verify      checks the history against the logs, and the logs against each other and against the data
//! ```

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, reason = "for tests only")]

pub mod calls;
mod client;
mod load;
mod memory_cap;
mod proxy;
mod strace;
mod verify;
mod wire;

use std::io::Write;
use std::path::PathBuf;

pub use load::{Load, Seen};
pub use memory_cap::MemoryCap;
pub use proxy::Proxies;
pub use strace::BadSyncs;
pub use verify::{open_installs, unapplied_entries, verify};
pub use wire::refusal;

/// Prints a line that also shows up if the test passes. The test harness would capture the output of `println!`.
pub fn say(line: &str) {
    // The reader of the output may be gone.
    let _ = writeln!(std::io::stdout(), "{line}");
}

/// Returns the kv-node of the last release. If `dev/released` has not built it, prints that the test is skipped.
#[must_use]
pub fn released_node() -> Option<PathBuf> {
    let cache = std::env::var_os("KVCLUSTER_CACHE").map(PathBuf::from);
    let path = cache.map(|cache| cache.join("released/e38aaa30/kv-node")).filter(|path| path.exists());
    if path.is_none() {
        say("kv-node of the last release: SKIPPED, run dev/released to build it");
    }
    path
}
