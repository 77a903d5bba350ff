//! A rolling upgrade from the last release.

use std::time::Duration;

use process_tests::{Load, released_node, verify};
use testing::{Cluster, Options, wait_until, wait_within};

use crate::faults::{alone, lead};

/// The node that keeps its whole log, for the checks at the end. It is upgraded last.
const KEEPER: u64 = 3;
/// Number of acknowledged writes between two steps.
const BETWEEN: u64 = 100;

async fn wait_ready(cluster: &Cluster, node: u64) {
    let is_ready = async || cluster.node(node).status().await.filter(|status| status.ready);
    wait_until("the node is ready", is_ready).await;
}

/// Restarts a node with the current program.
async fn upgrade(cluster: &mut Cluster, node: u64) {
    let process = cluster.node_mut(node);
    assert_eq!(process.stop().await.code(), Some(0));
    process.options.program = None;
    process.start();
    wait_ready(cluster, node).await;
}

/// Stops `receiver` until the log of `sender` no longer has the entries that it lacks, and lets it catch up.
async fn send_snapshot(cluster: &mut Cluster, load: &mut Load, sender: u64, receiver: u64) {
    // An election could make the keeper the leader, which would send its log instead. Then this starts over.
    for _ in 0..5 {
        lead(cluster, sender).await;
        assert_eq!(cluster.node_mut(receiver).stop().await.code(), Some(0));
        let missed = cluster.leader().await.last_index;
        wait_within(Duration::from_mins(2), "the sender has truncated its log", async || {
            // A log is only truncated up to what the engine has flushed, and large values make it flush.
            load.bulk(cluster, 1, 1 << 20).await;
            cluster.node(sender).metric("kvcluster_raft_base_index").filter(|base| *base > missed)
        })
        .await;
        cluster.node_mut(receiver).start();
        wait_until("the receiver has caught up", async || {
            cluster
                .node(receiver)
                .status()
                .await
                .filter(|status| status.ready && status.applied_index > missed)
        })
        .await;
        if cluster.node(receiver).metric("kvcluster_snapshot_received_bytes_total") > Some(0) {
            return;
        }
    }
    panic!("node {receiver} has received no snapshot");
}

/// While the versions are mixed, each of them sends a snapshot to the other, leads the cluster and a range, and splits.
#[tokio::test]
async fn a_cluster_is_upgraded_node_by_node_under_load() {
    let _alone = alone().await;
    let Some(program) = released_node() else { return };
    let flags = ["--log-entries=100", "--log-tail-bytes=1KiB"].map(str::to_owned).to_vec();
    let mut cluster =
        Cluster::start(3, Options { flags, program: Some(program), ..Options::default() }).await;
    let keeper = cluster.node_mut(KEEPER);
    keeper.kill();
    keeper.options.flags = ["--log-entries=10000000", "--log-bytes=1GiB"].map(str::to_owned).to_vec();
    keeper.start();
    wait_ready(&cluster, KEEPER).await;
    let mut load = Load::start(&cluster, 0);
    load.bulk(&cluster, 10, 100_000).await;
    load.lease(&cluster, "a-lease").await;
    load.more(BETWEEN).await;

    let (new, old) = (1, 2);
    upgrade(&mut cluster, new).await;
    send_snapshot(&mut cluster, &mut load, old, new).await;
    send_snapshot(&mut cluster, &mut load, new, old).await;
    for (leads_cluster, leads_range, split) in [(old, new, "key-12"), (new, old, "key-20")] {
        lead(&cluster, leads_cluster).await;
        cluster.split(split).await;
        cluster.lead_range(split, leads_range).await;
        load.more(BETWEEN).await;
    }

    for node in [old, KEEPER] {
        upgrade(&mut cluster, node).await;
        load.more(BETWEEN).await;
    }
    cluster.wait_upgraded().await;
    cluster.split("bulk-5").await;
    load.more(BETWEEN).await;
    verify("rolling upgrade", &mut cluster, &[1, 2, 3], load.stop().await).await;
}
