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
pub use verify::verify;
pub use wire::refusal;

/// Prints a line that also shows up if the test passes. The test harness would capture the output of `println!`.
pub fn say(line: &str) {
    // The reader of the output may be gone.
    let _ = writeln!(std::io::stdout(), "{line}");
}

/// A released version. Both call themselves 0.1.0.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Release {
    /// The first, which writes format 1.
    OneRange,
    /// The second, which writes format 2: ranges, transactions and policies.
    Ranges,
}

impl Release {
    /// The oldest first.
    pub const ALL: [Release; 2] = [Release::OneRange, Release::Ranges];

    /// Returns the path of one of its programs. If `dev/released` has not built it, prints that the test is skipped.
    #[must_use]
    pub fn program(self, name: &str) -> Option<PathBuf> {
        let commit = match self {
            Release::OneRange => "cbc25bb",
            Release::Ranges => "c61ad86",
        };
        let path = std::env::var_os("KVCLUSTER_CACHE").map(|cache| PathBuf::from(cache).join("released"));
        let path = path.map(|folder| folder.join(commit).join(name)).filter(|path| path.exists());
        if path.is_none() {
            say(&format!("{name} of {commit}: SKIPPED, run dev/released to build it"));
        }
        path
    }
}
