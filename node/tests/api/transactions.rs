//! Transactions over plain gRPC, through every node.

use proto::v1::batch_item::Request;
use proto::v1::batch_result::Result as ItemResult;
use proto::v1::condition::Test;
use proto::v1::consistency::Level;
use proto::v1::*;
use testing::{Cluster, wait_until};

use crate::api::ranges::three_ranges;
use crate::api::rig::{batches, condition, get, get_at, item, put, putting};

fn counted(cluster: &Cluster, event: &str) -> u64 {
    let name = format!("kvcluster_transaction_{event}_total");
    cluster.nodes.iter().map(|node| node.metric(&name).unwrap()).sum()
}

async fn a_commit_succeeds_or_names_the_key_that_changed(cluster: &Cluster) {
    // Nearly as much as a request may have. It goes to the other range in one control message.
    let large = "x".repeat(1_000_000);
    let commit = |since| WriteRequest {
        conditions: vec![condition("b", Test::Unchanged(Unchanged { since, end: Some("q".into()) }))],
        operations: ["w", "x", "y", "z"]
            .map(|key| putting(key, &large))
            .into_iter()
            .chain([putting("a", "")])
            .collect(),
        priority: Some(Priority { age: since, id: 1 }),
        ..WriteRequest::default()
    };
    for (node, key) in cluster.nodes.iter().zip(["l", "m", "n"]) {
        let mut kv = node.kv();
        let early = kv.begin(BeginRequest::default()).await.unwrap().into_inner().timestamp;
        let version = kv.put(put(key, "new")).await.unwrap().into_inner().timestamp;
        assert_eq!(
            kv.get(get_at(key, Level::SnapshotTimestamp(early))).await.unwrap().into_inner().value,
            None
        );
        let failure = kv.write(commit(early)).await.unwrap().into_inner().failure.unwrap();
        assert_eq!(failure.conflict, Some(Conflict { key: key.into(), version }));

        let (responses, _) =
            batches(&mut kv, vec![vec![item(1, Request::Begin(BeginRequest::default()))]]).await;
        let ItemResult::Begin(late) = &responses[&1] else { panic!("{responses:?}") };
        let committed = kv.write(commit(late.timestamp)).await.unwrap().into_inner();
        assert_eq!(committed.failure, None);
        for key in ["a", "z"] {
            assert_eq!(
                kv.get(get(key)).await.unwrap().into_inner().value.unwrap().version,
                committed.timestamp
            );
        }
    }
    assert_eq!(counted(cluster, "conflicts"), 3);
}

async fn a_write_waits_until_a_claim_is_released(cluster: &Cluster) {
    for node in &cluster.nodes {
        let (mut kv, mut other, waits) = (node.kv(), node.kv(), counted(cluster, "waits"));
        let age = kv.begin(BeginRequest::default()).await.unwrap().into_inner().timestamp;
        let priority = Some(Priority { age, id: 1 });
        let claim = ClaimRequest { priority, key: "i".into(), end: Some("".into()), ..Default::default() };
        assert_eq!(kv.claim(claim).await.unwrap().into_inner().resume.unwrap(), "p");
        let writing = tokio::spawn(async move { other.put(put("k", "later")).await });
        wait_until("the write waits", async || (counted(cluster, "waits") > waits).then_some(())).await;
        let read = kv.get(get("k")).await.unwrap().into_inner();
        kv.release_claims(ReleaseClaimsRequest { priority, key: "i".into(), ..Default::default() })
            .await
            .unwrap();
        assert!(writing.await.unwrap().unwrap().into_inner().timestamp > read.timestamp);
    }
    assert_eq!(counted(cluster, "claims_expired"), 0);
}

#[tokio::test]
async fn every_node_serves_transactions() {
    let cluster = three_ranges().await;
    a_write_waits_until_a_claim_is_released(&cluster).await;
    a_commit_succeeds_or_names_the_key_that_changed(&cluster).await;
}
