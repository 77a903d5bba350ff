//! Disks whose syncs fail or stall.

use std::time::Duration;

use process_tests::{BadSyncs, Load, verify};
use testing::{Cluster, wait_until};
use tokio::time::sleep;

use crate::faults::{SYNC_ERROR, alone, follower, is_root, three};

/// Delay of each sync: longer than an election, but too short for a node to give up on its disk.
const STALL: Duration = Duration::from_secs(6);
/// How long the disk stays slow: longer than a node would wait for a disk that does not answer at all.
const STALLED: Duration = Duration::from_secs(25);
/// Delay of each sync: longer than a node waits for its disk.
const NO_ANSWER: Duration = Duration::from_secs(120);

#[derive(Clone, Copy, PartialEq, Eq)]
enum Whose {
    Leader,
    Follower,
}

/// Starts three nodes under load. Returns also the node whose syncs will fail or stall.
async fn under_load(whose: Whose) -> (Cluster, Load, u64) {
    let cluster = three().await;
    let load = Load::start(&cluster, 0);
    load.more(200).await;
    let node = match whose {
        Whose::Leader => cluster.leader().await.node,
        Whose::Follower => follower(&cluster).await,
    };
    (cluster, load, node)
}

/// Makes the syncs of a node fail, or stall for `delay`, until the node exits. Then restarts it with a healthy disk.
async fn exits(fault: &str, whose: Whose, delay: Option<Duration>) {
    let _alone = alone().await;
    if !is_root(fault) {
        return;
    }
    let (mut cluster, load, node) = under_load(whose).await;
    let syncs = match delay {
        Some(delay) => BadSyncs::that_wait(cluster.node(node), delay).await,
        None => BadSyncs::that_fail(cluster.node(node)).await,
    };
    load.more(200).await;
    let reason = cluster.node(node).termination_log();
    wait_until("the node writes its termination message", async || reason.exists().then_some(())).await;
    // The node can only exit after this, since strace holds the threads that wait for a sync.
    drop(syncs);
    assert_eq!(cluster.node_mut(node).wait().await.code(), SYNC_ERROR);
    load.more(200).await;
    cluster.node_mut(node).start();
    load.more(200).await;
    verify(fault, &mut cluster, &[1, 2, 3], load.stop().await).await;
}

/// Makes the syncs of a node stall temporarily. The node recovers without a restart.
async fn stalls(fault: &str, whose: Whose) {
    let _alone = alone().await;
    if !is_root(fault) {
        return;
    }
    let (mut cluster, load, node) = under_load(whose).await;
    let syncs = BadSyncs::that_wait(cluster.node(node), STALL).await;
    load.more(200).await;
    if whose == Whose::Leader {
        wait_until("the leader steps down", async || {
            let status = cluster.node(node).status().await?;
            (status.leader != node).then_some(())
        })
        .await;
    }
    sleep(STALLED).await;
    load.more(200).await;
    drop(syncs);
    load.more(200).await;
    verify(fault, &mut cluster, &[1, 2, 3], load.stop().await).await;
}

#[tokio::test]
async fn a_sync_of_a_follower_fails() {
    exits("sync of a follower fails", Whose::Follower, None).await;
}

#[tokio::test]
async fn a_sync_of_the_leader_fails() {
    exits("sync of the leader fails", Whose::Leader, None).await;
}

#[tokio::test]
async fn the_disk_of_the_leader_does_not_answer() {
    exits("disk of the leader does not answer", Whose::Leader, Some(NO_ANSWER)).await;
}

#[tokio::test]
async fn the_disk_of_a_follower_stalls() {
    stalls("disk of a follower stalls", Whose::Follower).await;
}

#[tokio::test]
async fn the_disk_of_the_leader_stalls() {
    stalls("disk of the leader stalls", Whose::Leader).await;
}
