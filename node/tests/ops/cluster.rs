//! Clusters of several real nodes: they start, grow and shrink without losing data, and hand over leadership.

use std::time::Duration;

use proto::admin::v1::{MemberRequest, NodeState};
use proto::v1::{GetRequest, PutRequest};
use rustix::process::Signal;
use testing::{Cluster, Options, wait_until};

async fn put(cluster: &Cluster, node: u64, key: &'static str) {
    let request = || PutRequest { key: key.into(), value: "v".into(), ..PutRequest::default() };
    // An election may be in progress. Writing the same value again is harmless.
    wait_until("a write succeeds", async || cluster.node(node).kv().put(request()).await.ok()).await;
}

async fn has(cluster: &Cluster, node: u64, key: &'static str) {
    let request = || GetRequest { key: key.into(), ..GetRequest::default() };
    let got = wait_until("a read succeeds", async || cluster.node(node).kv().get(request()).await.ok()).await;
    assert_eq!(got.into_inner().value.unwrap().value, "v", "{key} on {node}");
}

#[tokio::test]
async fn every_node_serves_requests_and_the_data_survives_a_full_restart() {
    let mut cluster = Cluster::start(3, Options::default()).await;
    put(&cluster, 2, "key").await;
    for node in 1..=3 {
        has(&cluster, node, "key").await;
    }
    for node in &mut cluster.nodes {
        node.kill();
    }
    for node in &mut cluster.nodes {
        node.start();
    }
    cluster.leader().await;
    has(&cluster, 3, "key").await;
}

#[tokio::test]
async fn a_cluster_grows_and_shrinks_with_its_data() {
    let mut cluster = Cluster::start(1, Options::default()).await;
    put(&cluster, 1, "before").await;
    let new = cluster.add_process().await;
    let node = cluster.add_learner(new).await.unwrap();
    let mut admin = cluster.node(1).admin();
    let request = MemberRequest { planned_on: cluster.leader().await.configuration_at, node };
    let promoted = wait_until("the learner has caught up", async || admin.promote(request).await.ok()).await;
    assert_eq!(promoted.into_inner().committed, 1);
    has(&cluster, 2, "before").await;

    let planned_on = cluster.leader().await.configuration_at;
    admin.remove(MemberRequest { planned_on, node: 1 }).await.unwrap();
    wait_until("the remaining node leads", async || {
        cluster.node(2).status().await.filter(|status| status.state() == NodeState::Leader)
    })
    .await;
    put(&cluster, 2, "after").await;
    has(&cluster, 2, "before").await;
}

#[tokio::test]
async fn a_stopping_leader_hands_over_without_an_election_timeout() {
    let mut cluster = Cluster::start(3, Options::default()).await;
    let leader = cluster.leader().await.node;
    // From here on, only the leader could begin an election before this test gives up.
    for follower in (1..=3).filter(|node| *node != leader) {
        let follower = cluster.node_mut(follower);
        follower.options.flags.push("--election-timeout=10m".to_owned());
        follower.kill();
        follower.start();
        follower.wait_live().await;
    }
    put(&cluster, leader, "before").await;
    let before = cluster.leader().await;
    assert_eq!(cluster.node_mut(before.node).stop().await.code(), Some(0));
    let after = cluster.leader().await;
    assert_eq!((after.term, after.node == before.node), (before.term + 1, false));
    has(&cluster, after.node, "before").await;
}

#[tokio::test]
async fn a_paused_cluster_keeps_its_leader() {
    let cluster = Cluster::start(3, Options::default()).await;
    put(&cluster, 1, "before").await;
    let before = cluster.leader().await;
    for node in 1..=3 {
        cluster.node(node).signal(Signal::STOP);
    }
    tokio::time::sleep(Duration::from_secs(3)).await;
    for node in 1..=3 {
        cluster.node(node).signal(Signal::CONT);
    }
    put(&cluster, 1, "after").await;
    let after = cluster.leader().await;
    assert_eq!((after.node, after.term), (before.node, before.term));
}

#[tokio::test]
async fn a_learner_without_a_leader_is_not_ready() {
    let mut cluster = Cluster::start(1, Options::default()).await;
    let new = cluster.add_process().await;
    cluster.add_learner(new).await.unwrap();
    let is_ready = async |cluster: &Cluster, ready| {
        wait_until("the readiness changes", async || {
            cluster.node(2).status().await.filter(|of| of.ready == ready)
        })
        .await
    };
    is_ready(&cluster, true).await;
    cluster.node_mut(1).kill();
    let status = is_ready(&cluster, false).await;
    assert!(status.not_ready_reason.contains("leader"), "{status:?}");
    cluster.node_mut(1).start();
    is_ready(&cluster, true).await;
}
