//! Processes that are killed.

use process_tests::{Load, verify};

use crate::faults::{alone, cluster_of, three};

/// Number of acknowledged writes between two faults.
const BETWEEN: u64 = 200;

#[tokio::test]
async fn followers_are_killed_repeatedly() {
    let _alone = alone().await;
    let mut cluster = three().await;
    let load = Load::start(&cluster, 0);
    for round in 0..4 {
        load.more(BETWEEN).await;
        let leader = cluster.leader().await.node;
        let follower = (leader + round % 2) % 3 + 1;
        cluster.node_mut(follower).kill();
        load.more(BETWEEN).await;
        cluster.node_mut(follower).start();
    }
    load.more(BETWEEN).await;
    verify("follower killed", &mut cluster, &[1, 2, 3], load.stop().await).await;
}

#[tokio::test]
async fn the_leader_is_killed_repeatedly() {
    let _alone = alone().await;
    let mut cluster = three().await;
    let load = Load::start(&cluster, 0);
    for _ in 0..4 {
        load.more(BETWEEN).await;
        let leader = cluster.leader().await.node;
        cluster.node_mut(leader).kill();
        load.more(BETWEEN).await;
        cluster.node_mut(leader).start();
    }
    load.more(BETWEEN).await;
    verify("leader killed", &mut cluster, &[1, 2, 3], load.stop().await).await;
}

#[tokio::test]
async fn all_nodes_are_killed_at_once() {
    let _alone = alone().await;
    let mut cluster = three().await;
    let load = Load::start(&cluster, 0);
    for _ in 0..3 {
        load.more(BETWEEN).await;
        for node in &mut cluster.nodes {
            node.kill();
        }
        for node in &mut cluster.nodes {
            node.start();
        }
    }
    load.more(BETWEEN).await;
    verify("all killed", &mut cluster, &[1, 2, 3], load.stop().await).await;
}

/// Five voters survive the loss of two.
#[tokio::test]
async fn the_leader_and_a_follower_of_five_are_killed_together() {
    let _alone = alone().await;
    let mut cluster = cluster_of(5).await;
    let load = Load::start(&cluster, 0);
    load.more(BETWEEN).await;
    let leader = cluster.leader().await.node;
    let killed = [leader, leader % 5 + 1];
    for node in killed {
        cluster.node_mut(node).kill();
    }
    load.more(BETWEEN).await;
    for node in killed {
        cluster.node_mut(node).start();
    }
    load.more(BETWEEN).await;
    let fault = "leader and follower of five killed";
    verify(fault, &mut cluster, &[1, 2, 3, 4, 5], load.stop().await).await;
}
