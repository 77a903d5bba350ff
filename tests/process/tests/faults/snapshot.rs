//! Snapshot transfers in which the sender or the receiver is killed.

use std::fs;
use std::time::Duration;

use process_tests::{BadSyncs, Load, verify};
use testing::{Cluster, NodeProcess, Options, wait_until};

use crate::faults::{alone, is_root, lead};

/// The node that sends the snapshot.
const SENDER: u64 = 1;
/// The follower that is so far behind that it needs a snapshot.
const BEHIND: u64 = 2;
/// The node that keeps its whole log, for the checks at the end.
const KEEPER: u64 = 3;

/// Number of large values in the snapshot. They arrive in several files.
const VALUES: usize = 96;
/// Size of each of these values in bytes.
const VALUE: usize = 1 << 20;
/// Delay of each sync. Installing a snapshot takes several.
const SLOW_SYNC: Duration = Duration::from_millis(400);

/// Starts three nodes under load, of which one is down and has missed entries that the leader no longer has in its log.
/// Snapshots are sent slowly, so that there is time to interrupt them.
async fn one_behind() -> (Cluster, Load) {
    let flags = ["--log-bytes", "8MiB", "--log-tail-bytes", "1MiB", "--snapshot-bytes-per-second", "20MiB"];
    let flags = flags.map(str::to_owned).to_vec();
    let mut cluster = Cluster::start(3, Options { flags, ..Options::default() }).await;
    let keeper = cluster.node_mut(KEEPER);
    keeper.kill();
    keeper.options.flags = ["--log-entries", "10000000", "--log-bytes", "1GiB"].map(str::to_owned).to_vec();
    keeper.start();
    lead(&cluster, SENDER).await;
    let missed = cluster.node(BEHIND).status().await.unwrap().commit_index;
    cluster.node_mut(BEHIND).kill();
    let mut load = Load::start(&cluster, 0);
    load.bulk(&cluster, VALUES, VALUE).await;
    wait_until("the leader has truncated its log", async || {
        let base = cluster.node(SENDER).metric("kvcluster_raft_base_index");
        base.filter(|base| *base > missed)
    })
    .await;
    // The load may have caused an election, and the keeper would send no snapshot.
    lead(&cluster, SENDER).await;
    (cluster, load)
}

/// Returns the size of the tables that a node has of a snapshot it is receiving.
fn bytes(node: &NodeProcess) -> u64 {
    let entries = |folder| fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path());
    let files = entries(node.data().join("engine/staged")).flat_map(|area| entries(area.join("db")));
    let tables = files.filter(|file| file.extension() == Some("sst".as_ref()));
    tables.filter_map(|table| Some(table.metadata().ok()?.len())).sum()
}

/// Waits until the follower has more than `before` bytes of a snapshot. Returns how many it has.
async fn receives_more_than(cluster: &Cluster, before: u64) -> u64 {
    wait_until("more of the snapshot arrives", async || {
        Some(bytes(cluster.node(BEHIND))).filter(|bytes| *bytes > before)
    })
    .await
}

async fn caught_up(cluster: &Cluster) {
    let leader = cluster.leader().await.commit_index;
    wait_until("the follower has caught up", async || {
        let status = cluster.node(BEHIND).status().await?;
        (status.applied_index >= leader && !status.receiving_snapshot).then_some(())
    })
    .await;
}

#[tokio::test]
async fn the_receiver_of_a_snapshot_is_killed_repeatedly() {
    let _alone = alone().await;
    let (mut cluster, load) = one_behind().await;
    let mut there = 0;
    for _ in 0..3 {
        cluster.node_mut(BEHIND).start();
        there = receives_more_than(&cluster, there).await;
        load.more(50).await;
        cluster.node_mut(BEHIND).kill();
    }
    cluster.node_mut(BEHIND).start();
    caught_up(&cluster).await;
    let again = cluster.node(BEHIND).metric("kvcluster_snapshot_received_bytes_total").unwrap();
    assert!(
        again + there / 2 < (VALUES * VALUE) as u64,
        "received {again} bytes again, although {there} bytes had already arrived"
    );
    load.more(100).await;
    verify("receiver of a snapshot killed", &mut cluster, &[1, 2, 3], load.stop().await).await;
}

#[tokio::test]
async fn the_sender_of_a_snapshot_is_killed() {
    let _alone = alone().await;
    let (mut cluster, load) = one_behind().await;
    cluster.node_mut(BEHIND).start();
    receives_more_than(&cluster, VALUE as u64).await;
    load.more(50).await;
    cluster.node_mut(SENDER).kill();
    load.more(200).await;
    cluster.node_mut(SENDER).start();
    caught_up(&cluster).await;
    load.more(100).await;
    verify("sender of a snapshot killed", &mut cluster, &[1, 2, 3], load.stop().await).await;
}

#[tokio::test]
async fn a_follower_is_killed_while_it_installs_a_snapshot() {
    let fault = "follower killed during an install";
    let _alone = alone().await;
    if !is_root(fault) {
        return;
    }
    let (mut cluster, load) = one_behind().await;
    cluster.node_mut(BEHIND).start();
    receives_more_than(&cluster, (VALUES * VALUE) as u64 / 2).await;
    let syncs = BadSyncs::that_wait(cluster.node(BEHIND), SLOW_SYNC).await;
    wait_until("the node is installing the snapshot", async || {
        cluster.node(BEHIND).metric("kvcluster_snapshot_installing").filter(|installing| *installing == 1)
    })
    .await;
    cluster.node_mut(BEHIND).kill();
    drop(syncs);
    // The staging area is deleted at the end of the install.
    assert!(bytes(cluster.node(BEHIND)) > 0, "the install was already complete");
    cluster.node_mut(BEHIND).start();
    caught_up(&cluster).await;
    load.more(100).await;
    verify(fault, &mut cluster, &[1, 2, 3], load.stop().await).await;
}
