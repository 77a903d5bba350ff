//! Links between nodes are cut, while clients can still reach all of them.

use std::collections::BTreeSet;
use std::time::Duration;

use process_tests::{Load, Proxies, verify};
use proto::v1::{Operation, PutOperation, WriteRequest, operation};
use testing::{Cluster, Options, wait_until};
use tokio::time::timeout;

use crate::faults::{alone, three};

#[derive(Clone, Copy)]
enum Cut {
    ToPeers,
    FromPeers,
    Both,
}

async fn cut_off(fault: &str, cut: Cut) {
    let _alone = alone().await;
    let mut cluster = three().await;
    let proxies = Proxies::between(&mut cluster).await;
    let set = |node: u64, on: bool| {
        if matches!(cut, Cut::ToPeers | Cut::Both) {
            proxies.cut_from(node, on);
        }
        if matches!(cut, Cut::FromPeers | Cut::Both) {
            proxies.cut_to(node, on);
        }
    };
    let load = Load::start(&cluster, 0);
    for _ in 0..2 {
        load.more(200).await;
        let old = cluster.leader().await.node;
        set(old, true);
        wait_until("another node leads", async || {
            for node in (1..=3).filter(|node| *node != old) {
                let status = cluster.node(node).status().await?;
                if status.leader == status.node {
                    return Some(());
                }
            }
            None
        })
        .await;
        load.more(200).await;
        set(old, false);
        load.more(200).await;
        cluster.leader().await;
    }
    verify(fault, &mut cluster, &[1, 2, 3], load.stop().await).await;
}

#[tokio::test]
async fn the_leader_cannot_send_to_its_peers() {
    cut_off("leader cut off, to its peers", Cut::ToPeers).await;
}

#[tokio::test]
async fn the_leader_cannot_receive_from_its_peers() {
    cut_off("leader cut off, from its peers", Cut::FromPeers).await;
}

#[tokio::test]
async fn the_leader_is_isolated() {
    cut_off("leader cut off, both ways", Cut::Both).await;
}

#[tokio::test]
async fn every_node_serves_writes_over_two_ranges_while_their_leaders_are_cut_apart() {
    let _alone = alone().await;
    let flags = ["--spread-ranges", "3"].map(str::to_owned).to_vec();
    let mut cluster = Cluster::start(3, Options { flags, ..Options::default() }).await;
    let proxies = Proxies::between(&mut cluster).await;
    cluster.split("k").await;
    cluster.split("z").await;
    for (start, node) in [("k", 2), ("z", 3), ("", 1)] {
        cluster.lead_range(start, node).await;
    }
    wait_until("each node leads a range", async || {
        let leaders: BTreeSet<_> = cluster.node(1).list_ranges().await?.iter().map(|of| of.leader).collect();
        (leaders == [1, 2, 3].into()).then_some(())
    })
    .await;
    let putting = |key: &'static str| Operation {
        kind: Some(operation::Kind::Put(PutOperation { key: key.into(), value: "v".into() })),
    };
    // Two of the three links are those of the clock.
    for (one, other) in [(1, 2), (2, 3), (3, 1)] {
        proxies.cut_between(one, other, true);
        for node in &cluster.nodes {
            for keys in [["a", "k"], ["k", "z"], ["a", "z"]] {
                let write = WriteRequest { operations: keys.map(putting).into(), ..WriteRequest::default() };
                let attempt =
                    async || timeout(Duration::from_secs(1), node.kv().write(write.clone())).await.ok()?.ok();
                wait_until(&format!("{keys:?} are written while {one} and {other} are apart"), attempt).await;
            }
        }
        proxies.cut_between(one, other, false);
    }
}
