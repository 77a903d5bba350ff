//! Injects faults into real nodes under load. `.config/nextest.toml` says which of these tests may overlap.

pub mod bank;
mod disk;
mod failover;
mod full;
mod growth;
mod kill;
mod leases;
mod mirror;
mod partition;
mod pause;
mod placement;
mod ranges;
mod regions;
mod slow_readers;
mod snapshot;
mod sync;
mod upgrade;

use std::path::Path;
use std::process::Command;

use proto::admin::v1::TransferLeadershipRequest;
use testing::{Cluster, Options, wait_until};
use tokio::sync::{Mutex, MutexGuard};

/// The documented exit code of a node whose disk is full, fails, or stops answering.
const SYNC_ERROR: Option<i32> = Some(71);

static MACHINE: Mutex<()> = Mutex::const_new(());

/// Waits until no other test of this process is running, for `cargo test`, which would start one for each core.
pub async fn alone() -> MutexGuard<'static, ()> {
    MACHINE.lock().await
}

/// Starts a cluster of `voters` voters that keep their whole logs.
async fn cluster_of(voters: usize) -> Cluster {
    let flags = ["--log-entries", "10000000", "--log-bytes", "1GiB"].map(str::to_owned).to_vec();
    Cluster::start(voters, Options { flags, ..Options::default() }).await
}

async fn three() -> Cluster {
    cluster_of(3).await
}

/// Returns a follower.
async fn follower(cluster: &Cluster) -> u64 {
    cluster.leader().await.node % 3 + 1
}

/// Transfers the leadership to a node.
pub async fn lead(cluster: &Cluster, node: u64) {
    wait_until("the node leads", async || {
        let leader = cluster.leader().await.node;
        if leader != node {
            // The leader refuses until the node has caught up.
            let request = TransferLeadershipRequest { to: node };
            let _ = cluster.node(leader).admin().transfer_leadership(request).await;
        }
        (leader == node).then_some(())
    })
    .await;
}

/// Returns whether a test may mount file systems and trace processes. If not, prints that the test is skipped.
fn is_root(fault: &str) -> bool {
    let is_root = rustix::process::geteuid().is_root();
    if !is_root {
        process_tests::say(&format!("{fault}: SKIPPED, needs root"));
    }
    is_root
}

fn copy(from: &Path, to: &Path) {
    let copied = Command::new("cp").arg("-a").args([from, to]).status().unwrap();
    assert!(copied.success(), "cp -a {} {}", from.display(), to.display());
}
