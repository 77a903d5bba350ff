//! What clients get from rules. A busy machine makes calls slower, but never faster than the proxies allow. So these tests
//! repeat calls until they are fast, and none fails because of a slow one.

use std::time::{Duration, Instant};

use kvcluster::{Client, Consistency};
use proto::admin::v1::Rule;
use proto::v1::consistency::Level;
use proto::v1::{self, GetRequest};
use testing::network::Region::{A, C};
use testing::network::{Distances, rule};
use testing::{Regions, wait_until};

const TRIP: Duration = Duration::from_millis(100);
const DISTANCES: Distances = Distances([Duration::from_millis(10), TRIP, TRIP]);

/// Waits until this many calls in a row succeed, each faster than `limit`.
async fn until_faster(what: &str, calls: usize, limit: Duration, call: impl AsyncFn() -> bool) {
    wait_until(what, async || {
        for _ in 0..calls {
            let begun = Instant::now();
            (call().await && begun.elapsed() < limit).then_some(())?;
        }
        Some(())
    })
    .await;
}

#[tokio::test]
async fn only_puts_under_a_local_rule_skip_the_trip_to_the_clock() {
    let rules = [Rule { local: true, ..rule("local/", &[C]) }, rule("strict/", &[C])];
    let regions = Regions::start(3, DISTANCES, 1, &rules).await;
    let client = Client::connect(regions.endpoints_in(C)).await.unwrap();
    until_faster("local puts stay in C", 10, TRIP, async || client.put("local/k", "v").await.is_ok()).await;
    for _ in 0..5 {
        let begun = Instant::now();
        client.put("strict/k", "v").await.unwrap();
        assert!(begun.elapsed() >= TRIP);
    }
    let written = client.put("local/k", "last").await.unwrap().timestamp;
    let read = client.get("local/k").await.unwrap().value.unwrap();
    assert_eq!((&read.value[..], read.version), (&b"last"[..], written));
}

#[tokio::test]
async fn a_mebibyte_is_put_from_far_away() {
    let trip = Duration::from_millis(150);
    let regions = Regions::start(3, Distances([Duration::from_millis(10), trip, trip]), 3, &[]).await;
    let value = bytes::Bytes::from(vec![7; 1 << 20]);
    // A new client knows no distances yet, and so goes to the leader.
    let client = Client::connect(regions.endpoints_in(C)).await.unwrap();
    client.put("large", value.clone()).await.unwrap();
    assert!(client.value("large").await.unwrap().unwrap().value == value);
    // Straight to the leader, it takes one round trip for each 64 KiB.
    let put = async || client.put("large", value.clone()).await.is_ok();
    until_faster("the node in C forwards the put", 1, 15 * trip, put).await;
}

#[tokio::test]
async fn every_node_in_the_region_of_a_reader_serves_stale_gets_there() {
    let rules = [Rule { readers: vec![C.name()], ..rule("read/", &[A]) }];
    let regions = Regions::start(6, DISTANCES, 1, &rules).await;
    let client = Client::connect(regions.endpoints_in(C)).await.unwrap();
    client.put("read/k", "v").await.unwrap();
    let bound = Duration::from_secs(5);
    // Only one of them has the copy.
    for node in [3, 6] {
        let consistency =
            Some(v1::Consistency { level: Some(Level::StaleWithinMillis(bound.as_millis() as u64)) });
        let request = GetRequest { key: "read/k".into(), consistency, ..GetRequest::default() };
        let kv = regions.cluster.node(node).kv();
        let get =
            async || kv.clone().get(request.clone()).await.is_ok_and(|got| got.get_ref().value.is_some());
        until_faster(&format!("stale gets at node {node} stay in C"), 10, TRIP, get).await;
    }
    let stale = client.with_consistency(Consistency::Stale(bound));
    let get = async || stale.get("read/k").await.is_ok_and(|got| got.value.is_some());
    until_faster("the stale gets of a client stay in C", 10, TRIP, get).await;
}
