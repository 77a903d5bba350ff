//! Rights on a cluster that has been split. The key of a split is as secret as any other.

use certificates::Purpose;
use proto::admin::v1::admin_client::AdminClient;
use proto::admin::v1::ranges_client::RangesClient;
use proto::admin::v1::set_layout_request::Keys;
use proto::admin::v1::{AccessMode, NodeStatusRequest, SetLayoutRequest, TlsMode, Verb};
use proto::v1::cluster_client::ClusterClient;
use proto::v1::condition::Test;
use proto::v1::{ClaimRequest, Condition, GetRoutesRequest, Priority, Route, Unchanged, WriteRequest};
use testing::wait_until;
use tonic::Code;

use crate::security::site::{HOUR, Site, channel, get, member};

#[tokio::test]
async fn callers_only_see_the_keys_and_splits_that_they_may_read() {
    let site = Site::start(3, &[]).await;
    for key in ["app/m", "bank/secret"] {
        site.cluster.split(key).await;
    }
    let mut policy = site.policy(TlsMode::Permissive, AccessMode::Enforced);
    policy.grants[0].prefixes.push("cache/".into());
    policy.grants[1].verbs = vec![Verb::Write.into()];
    site.apply(policy).await;

    let routes = async |name, known_version| {
        let tls = site.certify("own", name, &Purpose::Client, HOUR);
        let mut cluster = ClusterClient::new(channel(site.cluster.node(1).client_address(), Some(&tls)));
        cluster.get_routes(GetRoutesRequest { known_version }).await.unwrap().into_inner()
    };
    let expected = [("app/", 1), ("app/m", 2), ("cache/", 3)]
        .map(|(start, leader)| Route { start: start.into(), leader });
    wait_until("the routes show the leaders, and are not sent twice", async || {
        for (start, node) in [("", 1), ("app/m", 2), ("bank/secret", 3)] {
            site.cluster.lead_range(start, node).await;
        }
        let first = routes("app", 0).await;
        (first.routes == expected && routes("app", first.version).await.routes.is_empty()).then_some(())
    })
    .await;
    assert_eq!(routes("nobody", 0).await.routes, []);

    for node in 1..=3 {
        let mut app = site.kv(node, "app");
        let read = wait_until("a read succeeds", async || app.get(get("cache/a")).await.ok()).await;
        let since = read.into_inner().timestamp;
        assert_eq!(app.get(get("bank/z")).await.unwrap_err().code(), Code::PermissionDenied);
        let test = |key: &'static str, end: &'static str| {
            let test = Some(Test::Unchanged(Unchanged { since, end: Some(end.into()) }));
            Condition { key: key.into(), test }
        };
        let write = |conditions| WriteRequest { conditions, ..Default::default() };
        let around = write(vec![test("app/a", "app/z"), test("cache/a", "cache/z")]);
        assert_eq!(app.write(around).await.unwrap().into_inner().failure, None);
        let through = write(vec![test("app/a", "cache/z")]);
        assert_eq!(app.write(through).await.unwrap_err().code(), Code::PermissionDenied);
        for (name, shown) in [("app", Some("app/m".into())), ("bank", None)] {
            let (key, end) = (format!("{name}/a").into(), Some(format!("{name}/z").into()));
            let priority = Some(Priority { age: since, id: 1 });
            let claim = ClaimRequest { priority, key, end, shared: true, ..Default::default() };
            assert_eq!(site.kv(node, name).claim(claim).await.unwrap().into_inner().resume, shown);
        }
    }
}

#[tokio::test]
async fn the_status_shows_split_keys_to_administrators_but_not_to_former_members() {
    let mut site = Site::enforced(3, &[]).await;
    site.add_and_remove().await;
    let leader = site.cluster.node(site.cluster.leader().await.node);
    let split_keys = Some(Keys { keys: vec!["bank/secret".into()] });
    let request = SetLayoutRequest { split_keys, ..SetLayoutRequest::default() };
    wait_until("the layout is set", async || leader.ranges().set_layout(request.clone()).await.ok()).await;
    for (name, purpose, shown) in [("operator", Purpose::Operator, 1), ("", member(4), 0)] {
        let tls = site.certify("own", name, &purpose, HOUR);
        let mut admin = AdminClient::new(channel(leader.peer_address(), Some(&tls)));
        let status = admin.node_status(NodeStatusRequest {}).await.unwrap().into_inner();
        assert_eq!(status.layout.unwrap().split_keys.len(), shown, "{name}");
    }
}

#[tokio::test]
async fn a_member_cannot_replace_the_split_keys_that_it_does_not_see() {
    let site = Site::start(1, &[]).await;
    let tls = site.certify("own", "", &member(1), HOUR);
    let mut ranges = RangesClient::new(channel(site.cluster.node(1).peer_address(), Some(&tls)));
    let request = SetLayoutRequest { split_keys: Some(Keys::default()), ..SetLayoutRequest::default() };
    assert_eq!(ranges.set_layout(request).await.unwrap_err().code(), Code::PermissionDenied);
}
