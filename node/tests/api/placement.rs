//! Ranges live on some of the nodes, and every node still serves all of them.

use proto::admin::v1::set_layout_request::{Keys, Sites};
use proto::admin::v1::{
    DrainNodeRequest, Range, SetLayoutRequest, Site, TransferRangeRequest, UnpinRangeRequest,
};
use proto::v1::GetProgressRequest;
use proto::v1::cluster_client::ClusterClient;
use proto::v1::consistency::Level;
use testing::{Cluster, Options, wait_until};
use tonic::Code;

use crate::api::rig::{get, get_at, put};

#[tokio::test]
async fn a_drained_node_is_ready_and_serves_all_keys() {
    let cluster = Cluster::start(3, Options::default()).await;
    cluster.split("m").await;
    let leader = cluster.leader().await.node;
    let drained = leader % 3 + 1;
    cluster.set_replication(1).await;
    cluster.drain(drained).await;
    cluster.wait_placed("the node is empty", 2, |shares| shares[&drained] == 0).await;
    let node = cluster.node(drained);
    let is_empty = async || node.status().await.filter(|status| status.ranges.unwrap().replicas == 0);
    let status = wait_until("its replicas are deleted", is_empty).await;
    assert_eq!(status.layout.unwrap().draining, [drained]);
    wait_until("it is ready", async || node.status().await.filter(|status| status.ready)).await;

    for key in ["a", "z"] {
        let written = wait_until("a write succeeds", async || node.kv().put(put(key, "1")).await.ok()).await;
        let version = written.into_inner().timestamp;
        let (snapshot, stale) = (Level::SnapshotTimestamp(version), Level::StaleWithinMillis(60_000));
        for read in [get(key), get_at(key, snapshot), get_at(key, stale)] {
            let got = wait_until("a read succeeds", async || node.kv().get(read.clone()).await.ok()).await;
            assert_eq!(got.into_inner().value.unwrap().version, version, "{read:?}");
        }
    }

    let ranges = node.list_ranges().await.unwrap();
    assert!(ranges.len() == 2 && ranges.iter().all(|range| range.applied_index == 0), "{ranges:?}");
    let transfer = TransferRangeRequest { range: ranges[1].id, to: 0 };
    let refused = node.ranges().transfer_range(transfer).await.unwrap_err();
    assert!(refused.message().contains("ask its leader"), "{refused:?}");
    let mut view = ClusterClient::connect(format!("http://{}", node.client_address())).await.unwrap();
    let progress = view.get_progress(GetProgressRequest {}).await.unwrap().into_inner();
    assert_eq!((progress.split, progress.ranges, progress.ranges_behind), (true, 2, 0));
    let metrics = ["cluster_ranges", "ranges", "draining", "replicas_removed_total"];
    assert_eq!(metrics.map(|name| node.metric(&format!("kvcluster_{name}")).unwrap()), [2, 0, 1, 2]);
}

#[tokio::test]
async fn the_layout_is_checked_and_only_changes_in_the_fields_that_are_present() {
    let cluster = Cluster::start(1, Options::default()).await;
    let (node, mut ranges) = (cluster.node(1), cluster.node(1).ranges());
    cluster.set_replication(3).await;
    let keys = |keys: Vec<Vec<u8>>| SetLayoutRequest {
        split_keys: Some(Keys { keys: keys.into_iter().map(Into::into).collect() }),
        ..SetLayoutRequest::default()
    };
    let sites = |nodes: &[u64]| {
        let sites = nodes.iter().map(|node| Site { node: *node, zone: "west".into(), host: String::new() });
        SetLayoutRequest { sites: Some(Sites { sites: sites.collect() }), ..SetLayoutRequest::default() }
    };
    for (wrong, why) in [
        (SetLayoutRequest { replication: Some(2), ..SetLayoutRequest::default() }, "1, 3, 5 or 7"),
        (keys(vec![Vec::new()]), "empty"),
        (keys(vec![vec![b'k'; 4_000]; 300]), "use shorter keys"),
        (sites(&[1, 1]), "several sites"),
        (sites(&[0]), "ids start at 1"),
    ] {
        let refused = ranges.set_layout(wrong).await.unwrap_err();
        assert!(refused.code() == Code::InvalidArgument && refused.message().contains(why), "{refused:?}");
    }
    for node in [0, 2] {
        let refused = ranges.drain_node(DrainNodeRequest { node, cancel: false }).await.unwrap_err();
        assert_eq!(refused.code(), Code::InvalidArgument, "{refused:?}");
    }
    assert_eq!(
        ranges.unpin_range(UnpinRangeRequest::default()).await.unwrap_err().code(),
        Code::InvalidArgument
    );

    ranges.set_layout(sites(&[1, 2])).await.unwrap();
    ranges.set_layout(keys(vec!["p".into(), "h".into()])).await.unwrap();
    let layout = node.status().await.unwrap().layout.unwrap();
    assert_eq!((layout.replication, layout.merges, layout.sites.len()), (3, true, 1));
    assert_eq!(layout.split_keys, ["h", "p"]);
    let is_split = async || node.list_ranges().await.filter(|ranges| ranges.len() == 3);
    assert_eq!(wait_until("the cluster splits itself", is_split).await[2].start, "p");
}

/// RocksDB keeps large values in files of their own, and does not know which keys they belong to.
#[tokio::test]
async fn the_sizes_of_ranges_with_small_and_large_values_are_right() {
    const RANGES: [(&str, usize, usize); 3] = [("a", 30, 200_000), ("m", 1_000, 10), ("t", 100, 10_000)];
    let cluster = Cluster::start(1, Options::default()).await;
    cluster.split("m").await;
    for (prefix, keys, bytes) in RANGES {
        let (mut kv, value) = (cluster.node(1).kv(), "v".repeat(bytes));
        for number in 0..keys {
            kv.put(put(&format!("{prefix}{number}"), &value)).await.unwrap();
        }
    }
    cluster.split("t").await;
    // Changes below 256 KiB are not reported.
    let is_near = |(range, (_, keys, bytes)): (&Range, (_, usize, usize))| {
        range.approximate_bytes.abs_diff((keys * bytes) as u64) < 400_000
    };
    let are_near = |ranges: &Vec<Range>| ranges.len() == 3 && ranges.iter().zip(RANGES).all(is_near);
    wait_until("the sizes are right", async || cluster.node(1).list_ranges().await.filter(are_near)).await;
}
