//! Disks that lose data.

use std::fs;
use std::time::{Duration, Instant};

use process_tests::{Load, verify};
use proto::admin::v1::NodeState;
use proto::v1::consistency::Level;
use proto::v1::{Consistency, GetRequest, Linearizable, PutRequest};
use testing::{NodeProcess, wait_until};

use crate::faults::{alone, copy, follower, three};

/// How long to check that the node answers nothing.
const WATCHED: Duration = Duration::from_secs(4);

async fn answers_nothing(node: &NodeProcess) {
    let mut kv = node.kv();
    for level in [Level::Linearizable(Linearizable {}), Level::StaleWithinMillis(600_000)] {
        let consistency = Some(Consistency { level: Some(level) });
        let request = GetRequest { key: "key-01".into(), consistency, ..GetRequest::default() };
        let answer = kv.get(request).await;
        assert!(answer.is_err(), "a node without its data answered {answer:?}");
    }
    let request = PutRequest { key: "other".into(), value: "lost".into(), ..PutRequest::default() };
    let answer = kv.put(request).await;
    assert!(answer.is_err(), "a node without its data answered {answer:?}");
}

/// The store knows it first. Until the readiness shows it too, the node may still forward writes to the leader.
async fn has_lost_disk(node: &NodeProcess) -> Option<()> {
    let status = node.status().await?;
    (status.state() == NodeState::LostDisk && status.not_ready_reason.contains("the disk lost")).then_some(())
}

fn others(of: u64) -> Vec<u64> {
    (1..=3).filter(|node| *node != of).collect()
}

#[tokio::test]
async fn a_node_with_a_wiped_disk_does_not_rejoin() {
    let _alone = alone().await;
    let mut cluster = three().await;
    let load = Load::start(&cluster, 0);
    load.more(300).await;
    let lost = follower(&cluster).await;
    let node = cluster.node_mut(lost);
    node.kill();
    fs::remove_dir_all(node.data()).unwrap();
    node.start();
    node.wait_live().await;
    let begun = Instant::now();
    while begun.elapsed() < WATCHED {
        let status = cluster.node(lost).status().await.expect("the node is running");
        assert_eq!((status.state(), status.node, status.ready), (NodeState::Waiting, 0, false));
        answers_nothing(cluster.node(lost)).await;
        load.more(50).await;
    }
    verify("follower wiped", &mut cluster, &others(lost), load.stop().await).await;
}

#[tokio::test]
async fn a_node_with_a_rolled_back_disk_does_not_rejoin() {
    let _alone = alone().await;
    let mut cluster = three().await;
    let load = Load::start(&cluster, 0);
    load.more(300).await;
    let lost = follower(&cluster).await;
    let node = cluster.node_mut(lost);
    let (data, older) = (node.data(), node.data().with_extension("older"));
    node.kill();
    copy(&data, &older);
    node.start();
    node.wait_live().await;
    load.more(300).await;
    // The others only notice the rollback if they have heard from this boot, which they have once they send it entries.
    let committed = cluster.leader().await.commit_index;
    let caught_up =
        async || cluster.node(lost).status().await.filter(|status| status.applied_index >= committed);
    wait_until("the node has caught up", caught_up).await;
    let node = cluster.node_mut(lost);
    node.kill();
    fs::remove_dir_all(&data).unwrap();
    fs::rename(&older, &data).unwrap();
    node.start();
    wait_until("the node learns that its disk lost data", async || has_lost_disk(cluster.node(lost)).await)
        .await;
    let begun = Instant::now();
    while begun.elapsed() < WATCHED {
        answers_nothing(cluster.node(lost)).await;
        load.more(50).await;
    }
    // The node still knows this after a restart.
    let node = cluster.node_mut(lost);
    node.kill();
    node.start();
    wait_until("the node remembers that its disk lost data", async || {
        has_lost_disk(cluster.node(lost)).await
    })
    .await;
    answers_nothing(cluster.node(lost)).await;
    verify("follower rolled back", &mut cluster, &others(lost), load.stop().await).await;
}
