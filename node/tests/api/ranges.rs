//! A cluster that has been split still looks like one store, from every node.

use proto::admin::v1::{ListRangesRequest, SplitRangeRequest, TransferRangeRequest};
use proto::v1::consistency::Level;
use proto::v1::error_detail::Kind;
use proto::v1::{Consistency, DeleteRangeRequest, GetRequest, ScanRequest};
use testing::{Cluster, Options, wait_until};
use tonic::Code;

use crate::api::rig::{detail, get, put};

/// A key in each range.
const KEYS: [&str; 3] = ["a", "k", "z"];

/// Starts three nodes, each of which leads a range. They have no elections, even on a busy machine.
pub async fn three_ranges() -> Cluster {
    let flags = vec!["--election-timeout=3s".into()];
    let cluster = Cluster::start(3, Options { flags, ..Options::default() }).await;
    for key in ["h", "p"] {
        cluster.split(key).await;
    }
    for (start, node) in [("", 1), ("h", 2), ("p", 3)] {
        cluster.lead_range(start, node).await;
    }
    write_all(&cluster, "first").await;
    cluster
}

/// Writes to every range through every node.
async fn write_all(cluster: &Cluster, value: &str) {
    for (node, key) in cluster.nodes.iter().flat_map(|node| KEYS.map(|key| (node, key))) {
        wait_until("a write succeeds", async || {
            let Err(refused) = node.kv().put(put(key, value)).await else { return Some(()) };
            assert!(!matches!(detail(&refused).0.kind, Some(Kind::NotLeader(_))), "{refused:?}");
            None
        })
        .await;
    }
}

#[tokio::test]
async fn every_node_serves_all_ranges_while_their_leaders_move() {
    let cluster = three_ranges().await;
    for to in [1, 3, 2] {
        let value = to.to_string();
        tokio::join!(cluster.lead_range("h", to), write_all(&cluster, &value));
    }
    write_all(&cluster, "last").await;
    for (node, key) in cluster.nodes.iter().flat_map(|node| KEYS.map(|key| (node, key))) {
        let elsewhere = node.kv().put(put("b", "1")).await.unwrap().into_inner().timestamp;
        let got = node.kv().get(get(key)).await.unwrap().into_inner();
        assert!(got.timestamp >= elsewhere);
        let plain =
            node.kv().get(GetRequest { omit_timestamp: true, ..get(key) }).await.unwrap().into_inner();
        assert_eq!((&plain.value, plain.timestamp), (&got.value, 0));
        assert_eq!(plain.value.unwrap().value, "last");
    }
    for node in &cluster.nodes {
        write_all(&cluster, "again").await;
        let across = DeleteRangeRequest { start: "c".into(), ..Default::default() };
        assert_eq!(node.kv().delete_range(across).await.unwrap().into_inner().deleted, 2);
        assert_eq!(node.kv().get(get("z")).await.unwrap().into_inner().value, None);
    }
}

#[tokio::test]
async fn the_pages_of_a_scan_show_one_moment_despite_writes_and_splits() {
    let cluster = three_ranges().await;
    for (reverse, split) in [(false, "t"), (true, "c")] {
        write_all(&cluster, "before").await;
        let (mut request, mut rows) = (ScanRequest { reverse, ..ScanRequest::default() }, Vec::new());
        for node in cluster.nodes.iter().cycle() {
            let page =
                wait_until("a page", async || node.kv().scan(request.clone()).await.ok()).await.into_inner();
            rows.extend(page.rows.into_iter().map(|row| (row.key, row.value)));
            let Some(resume) = page.resume else { break };
            *if reverse { &mut request.end } else { &mut request.start } = resume;
            request.consistency = Some(Consistency { level: Some(Level::SnapshotTimestamp(page.timestamp)) });
            cluster.split(split).await;
            write_all(&cluster, "after").await;
        }
        if reverse {
            rows.reverse();
        }
        assert_eq!(rows, KEYS.map(|key| (key.into(), "before".into())));
    }
}

#[tokio::test]
async fn a_node_that_stops_hands_over_its_ranges() {
    let mut cluster = three_ranges().await;
    let stopped = cluster.leader().await.node % 3 + 1;
    assert_eq!(cluster.node_mut(stopped).stop().await.code(), Some(0));
    let mut led = Vec::new();
    for node in &cluster.nodes {
        let ranges = node.list_ranges().await.unwrap_or_default();
        led.push(ranges.iter().filter(|range| range.leader == stopped).count());
    }
    // The third node may not have heard from the successor yet.
    assert!(led.iter().sum::<usize>() <= 1, "{led:?}");
}

#[tokio::test]
async fn ranges_are_listed_in_pages_and_counted() {
    let cluster = Cluster::start(1, Options::default()).await;
    let (node, mut ranges) = (cluster.node(1), cluster.node(1).ranges());
    let whole = node.list_ranges().await.unwrap();
    assert!(matches!(&whole[..], [one] if one.id == 1 && one.start.is_empty() && one.end.is_empty()));
    for key in ["p", "h", "p"] {
        cluster.split(key).await;
    }
    let listed = async || node.list_ranges().await.filter(|ranges| ranges.len() == 3);
    let pinned: Vec<_> =
        wait_until("all are listed", listed).await.iter().map(|range| range.pinned).collect();
    assert_eq!(pinned[1..], [true, true]);
    for key in [Vec::new(), vec![b'x'; 5_000]] {
        let refused = ranges.split_range(SplitRangeRequest { key: key.into() }).await.unwrap_err();
        assert_eq!(refused.code(), Code::InvalidArgument, "{refused:?}");
    }
    let refused = ranges.transfer_range(TransferRangeRequest { range: 0, to: 0 }).await.unwrap_err();
    assert!(refused.message().contains("has no range 0"), "{refused:?}");
    for (start, starts, resume) in [("", ["", "h"], Some("p")), ("k", ["h", "p"], None)] {
        let request = ListRangesRequest { start: start.into(), limit: 2 };
        let page = ranges.list_ranges(request).await.unwrap().into_inner();
        assert_eq!(page.ranges.iter().map(|range| range.start.clone()).collect::<Vec<_>>(), starts);
        assert_eq!(page.resume, resume.map(Into::into));
    }
    write_all(&cluster, "1").await;
    let counted = async || node.status().await?.ranges.filter(|counts| counts.total == 3);
    let counts = wait_until("all are counted", counted).await;
    assert_eq!((counts.split, counts.total, counts.replicas, counts.led), (true, 3, 3, 3));
    assert_eq!(node.metric("kvcluster_ranges"), Some(3));
    let (_, page) = testing::get(node.http_address(), "/metrics").unwrap();
    let won: Vec<_> =
        page.lines().filter_map(|line| line.strip_prefix("kvcluster_raft_elections_won_total")).collect();
    assert_eq!(won, [r#"{range="1"} 1.0"#, r#"{range="user"} 3.0"#]);
}
