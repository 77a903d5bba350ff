//! Clusters that are split into ranges under load.

use std::time::Duration;

use process_tests::{Load, verify};
use proto::admin::v1::{AddLearnerRequest, MemberRequest, NodeStatusResponse, ReserveMemberRequest};
use testing::{Cluster, wait_until, wait_within};

use crate::{alone, three};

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
async fn all_ranges_follow_when_a_member_replaces_the_leader() {
    let _alone = alone().await;
    let mut cluster = three().await;
    let mut load = Load::start(&cluster, 0);
    load.bulk(&cluster, 10, 100_000).await;
    for key in ["bulk-2", "bulk-4", "bulk-6", "bulk-8", "c", "key-08", "key-16", "z"] {
        cluster.split(key).await;
    }
    let NodeStatusResponse { disk_id, boot_counter, peer_address, .. } = cluster.add_process().await;
    let old = cluster.leader().await;
    let mut admin = cluster.node(old.node).admin();
    let reserve = ReserveMemberRequest { planned_on: old.configuration_at, abandon: 0 };
    let planned_on = admin.reserve_member(reserve).await.unwrap().into_inner().configuration_at;
    admin
        .add_learner(AddLearnerRequest { planned_on, node: 4, disk_id, boot_counter, peer_address })
        .await
        .unwrap();
    // Each range needs a snapshot, and on a busy machine those only get what the load leaves.
    wait_within(Duration::from_secs(120), "the new member is promoted", async || {
        let leader = cluster.leader().await;
        let request = MemberRequest { planned_on: leader.configuration_at, node: 4 };
        cluster.node(leader.node).admin().promote(request).await.ok()
    })
    .await;
    let counts = cluster.node(4).status().await.unwrap().ranges.unwrap();
    assert!(counts.has_all_keys && counts.total == 9, "promoted too early: {counts:?}");
    load.more(BETWEEN).await;

    wait_until("the old leader is removed", async || {
        let leader = cluster.leader().await;
        let request = MemberRequest { planned_on: leader.configuration_at, node: old.node };
        cluster.node(leader.node).admin().remove(request).await.ok()
    })
    .await;
    cluster.node_mut(old.node).kill();
    let members: Vec<u64> = (1..=4).filter(|node| *node != old.node).collect();
    wait_until("all ranges have the new members", async || {
        let ranges = cluster.node(4).list_ranges().await?;
        ranges.iter().all(|range| range.voters == members && range.learners.is_empty()).then_some(())
    })
    .await;
    // The new member serves what it has copied.
    cluster.lead_range("key-08", 4).await;
    load.more(BETWEEN).await;
    verify("member replaced in all ranges", &mut cluster, &members, load.stop().await).await;
}
