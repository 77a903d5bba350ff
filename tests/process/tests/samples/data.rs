//! The data folders of three nodes that have stopped at a bad moment. `dev/samples` describes the state of each node.

use kvcluster::Tls;
use process_tests::calls::keep_alive;
use process_tests::{open_installs, unapplied_entries};
use proto::v1::kv_client::KvClient;
use proto::v1::{Attempt, PutRequest};
use serde_json::Value;
use testing::wait_until;
use tls::certificates::{Folder, Purpose};

use super::contents::{assert_same, check_policy, etcd_keys, etcd_leases, keys, scan};
use super::site::Site;
use super::sql::Gateway;
use super::{ONE_RANGE, RANGES, Release, V0_2, list, text};
use crate::faults::bank::locks;
use crate::faults::lead;
use crate::security::site::channel;

#[tokio::test]
async fn the_data_of_the_first_release_open_whole() {
    open_whole(ONE_RANGE).await;
}

#[tokio::test]
async fn the_data_of_the_second_release_open_whole() {
    open_whole(RANGES).await;
}

#[tokio::test]
async fn the_data_of_0_2_open_whole() {
    open_whole(V0_2).await;
}

/// Whether `dev/samples` hits these moments depends on timing, so a new sample could lack one of them.
#[test]
fn the_samples_have_unfinished_work() {
    for release in [ONE_RANGE, RANGES, V0_2] {
        let site = Site::on_data(release.unpack("data.tar.gz"));
        let has_segments = |node| site.cluster.node(node).data().join("log/db/segments").exists();
        assert_eq!([1, 2, 3].map(has_segments), [false, release == V0_2, release == V0_2], "{}", release.0);
        assert!(unapplied_entries(site.cluster.node(2)) > 0, "{}", release.0);
        assert!(open_installs(site.cluster.node(3)) > 0, "{}", release.0);
    }
}

async fn open_whole(release: Release) {
    let (mut site, expected) = (Site::on_data(release.unpack("data.tar.gz")), release.json("contents.json"));
    // Alone, this node cannot resolve its locks.
    site.cluster.node_mut(1).start();
    if release != ONE_RANGE {
        let stored = async || locks(site.cluster.node(1)).filter(|locks| *locks > 0);
        wait_until("the node has read its locks", stored).await;
    }
    site.cluster.nodes[1..].iter_mut().for_each(testing::NodeProcess::start);
    site.wait_ready().await;

    // Leaders serve reads, so this compares the copies of all nodes.
    for node in [3, 2, 1] {
        lead(&site.cluster, node).await;
        for range in site.cluster.node(node).list_ranges().await.unwrap() {
            site.cluster.lead_range(range.start, node).await;
        }
        check_native(&site, node, release, &expected).await;
        if release == V0_2 {
            check_etcd(&site, node, &expected).await;
        }
    }
    if release != ONE_RANGE {
        for node in &site.cluster.nodes {
            wait_until("no lock is left", async || locks(node).filter(|locks| *locks == 0)).await;
        }
    }
    check_session(&site, &expected["session"]).await;
    check_leases(&site, &expected).await;
    if release == V0_2 {
        let gateway = Gateway::start(&site).await;
        gateway.check(&expected["sql"]).await;
        gateway.write_more().await;
        gateway.stop().await;
    }

    // These need the newest cluster version.
    site.cluster.split("new/").await;
    site.kvctl(&["put", "new/lease", "holder", "--ttl=1h"]).await;
    let etcd = site.cluster.node(1).etcd();
    let revision = etcd.put("/new", "value").await;
    assert_eq!(revision, expected["etcd"]["revision"].as_i64().unwrap_or(1) + 1);

    let before = (keys(&site).await, etcd_keys(&etcd, 0).await);
    site.restart().await;
    assert_same(&keys(&site).await, &before.0);
    assert_eq!(etcd_keys(&etcd, 0).await, before.1);
    if release == V0_2 {
        Gateway::start(&site).await.check_new_rows().await;
    }
}

async fn check_native(site: &Site, node: u64, release: Release, expected: &Value) {
    assert_same(&keys(site).await, list(&expected["keys"]));
    let history = &expected["history"];
    let older = scan(site, &["--prefix", "user/", "--at", text(&history["timestamp"])]).await;
    assert_same(&older, list(&history["keys"]));
    if release != ONE_RANGE {
        let ranges = site.cluster.node(node).list_ranges().await.unwrap();
        let starts: Value = ranges.iter().map(|range| str::from_utf8(&range.start).unwrap()).collect();
        assert_eq!(starts, expected["ranges"]);
        check_policy(site.cluster.node(node)).await;
    }
}

async fn check_etcd(site: &Site, node: u64, expected: &Value) {
    let (etcd, history) = (site.cluster.node(node).etcd(), &expected["etcd_history"]);
    assert_eq!(etcd_keys(&etcd, 0).await, expected["etcd"]["keys"]);
    assert_eq!(etcd_keys(&etcd, history["revision"].as_i64().unwrap()).await, history["keys"]);
    assert_eq!(etcd_leases(&etcd).await, expected["etcd"]["leases"]);
}

/// Repeats the write that the client "shop" has made in its session, and then makes another.
async fn check_session(site: &Site, session: &Value) {
    let files = Folder::issue(site.authority(), "shop", &Purpose::Client, time::Duration::HOUR).unwrap();
    let tls = Tls::new().authorities(files.authority).identity(files.certificate, files.key);
    let shop = KvClient::new(channel(site.cluster.node(1).client_address(), Some(&tls)));
    let put = async |number| {
        let attempt =
            Attempt { session: text(&session["id"]).parse().unwrap(), number, ..Attempt::default() };
        let (key, value) = ("session/1".into(), "once".into());
        let request = PutRequest { key, value, attempt: Some(attempt), ..PutRequest::default() };
        let put = async || shop.clone().put(request.clone()).await.ok();
        wait_until("the session accepts the write", put).await.into_inner().timestamp
    };
    let first = text(&session["version"]).parse().unwrap();
    assert_eq!(put(1).await, first, "the write was applied twice");
    assert!(put(2).await > first);
}

async fn check_leases(site: &Site, expected: &Value) {
    for lease in list(&expected["keys"]).iter().filter(|row| row.get("ttl_millis").is_some()) {
        let request = keep_alive(text(&lease["key"]), text(&lease["version"]).parse().unwrap());
        let renew = async || site.cluster.node(1).kv().keep_alive(request.clone()).await.ok();
        assert!(wait_until("a keep-alive", renew).await.into_inner().alive, "{lease}");
    }
}
