//! Clusters that are split into ranges under load.

use process_tests::{Load, verify};
use testing::{Cluster, wait_until};

use crate::faults::{alone, three};

/// Number of acknowledged writes between two faults.
const BETWEEN: u64 = 60;

/// Returns the leader of the last range.
async fn last_leader(cluster: &Cluster) -> u64 {
    let look = async || Some(cluster.node(1).list_ranges().await?.pop()?.leader).filter(|node| *node > 0);
    wait_until("the last range has a leader", look).await
}

#[tokio::test]
async fn nodes_are_killed_right_after_splits() {
    let _alone = alone().await;
    let mut cluster = three().await;
    let load = Load::start(&cluster, 0);
    load.more(BETWEEN).await;
    cluster.split("key-08").await;
    // The data engines lose the split, and only the logs have it.
    cluster.nodes.iter_mut().for_each(testing::NodeProcess::kill);
    cluster.nodes.iter_mut().for_each(testing::NodeProcess::start);
    load.more(BETWEEN).await;
    for (key, missed, has_clock) in [("key-16", "key-04", true), ("key-20", "key-22", false)] {
        let clock = cluster.leader().await.node;
        cluster.split(key).await;
        cluster.lead_range(key, clock % 3 + 1).await;
        let killed = if has_clock { clock } else { last_leader(&cluster).await };
        cluster.node_mut(killed).kill();
        cluster.split(missed).await;
        load.more(BETWEEN).await;
        cluster.node_mut(killed).start();
        load.more(BETWEEN).await;
    }
    verify("killed after splits", &mut cluster, &[1, 2, 3], load.stop().await).await;
}

#[tokio::test]
async fn all_ranges_move_when_a_member_replaces_the_leader() {
    let _alone = alone().await;
    let mut cluster = three().await;
    let mut load = Load::start(&cluster, 0);
    load.bulk(&cluster, 10, 100_000).await;
    for key in ["bulk-2", "bulk-4", "bulk-6", "bulk-8", "c", "key-08", "key-16", "z"] {
        cluster.split(key).await;
    }
    let old = cluster.leader().await.node;
    cluster.add_voter().await;
    cluster.remove(old).await;
    cluster.node_mut(old).kill();
    let members: Vec<u64> = (1..=4).filter(|node| *node != old).collect();
    let ranges = cluster.node(cluster.leader().await.node).list_ranges().await.unwrap();
    assert!(ranges.iter().all(|range| !range.voters.contains(&old)), "removed too early: {ranges:?}");
    cluster.wait_placed("all ranges have the new members", 9, |shares| shares.len() == 3).await;
    let counts = cluster.node(4).status().await.unwrap().ranges.unwrap();
    assert_eq!((counts.total, counts.replicas), (9, 9), "{counts:?}");
    // The new member serves what it has copied.
    cluster.lead_range("key-08", 4).await;
    load.more(BETWEEN).await;
    verify("member replaced in all ranges", &mut cluster, &members, load.stop().await).await;
}
