//! Rights on a cluster that has been split. The key of a split is as secret as any other.

use proto::admin::v1::admin_client::AdminClient;
use proto::admin::v1::ranges_client::RangesClient;
use proto::admin::v1::set_layout_request::Keys;
use proto::admin::v1::{AccessMode, NodeStatusRequest, SetLayoutRequest, SetRegionsRequest, TlsMode, Verb};
use proto::v1::cluster_client::ClusterClient;
use proto::v1::condition::Test;
use proto::v1::{
    ClaimRequest, Condition, DeleteRangeRequest, GetRoutesRequest, Operation, Priority, PutOperation, Route,
    Unchanged, WriteRequest, operation,
};
use testing::network::{Region, layout, rule};
use testing::{Signal, wait_until};
use tls::certificates::Purpose;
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

#[tokio::test]
async fn a_member_neither_changes_regions_and_rules_nor_sees_rules() {
    let site = Site::start(1, &[]).await;
    let node = site.cluster.node(1);
    let request = layout(1, &[rule("bank/secret", &[Region::A])]);
    wait_until("the rules are set", async || node.ranges().set_regions(request.clone()).await.ok()).await;

    let as_member = channel(node.peer_address(), Some(&site.certify("own", "", &member(1), HOUR)));
    let mut ranges = RangesClient::new(as_member.clone());
    let mut members = request.members;
    members[0].region = Region::B.name();
    let moved = SetRegionsRequest { members: members.clone(), ..SetRegionsRequest::default() };
    for refused in [
        SetRegionsRequest { rules: vec![rule("app/", &[Region::A])], ..moved.clone() },
        SetRegionsRequest { removed_rules: vec!["bank/secret".into()], ..moved.clone() },
        moved.clone(),
    ] {
        assert_eq!(ranges.set_regions(refused).await.unwrap_err().code(), Code::PermissionDenied);
    }
    node.ranges().set_regions(moved).await.unwrap();

    wait_until("an administrator sees the new region, and both rules", async || {
        let status = node.status().await?;
        let layout = status.layout?;
        (layout.regions == members && layout.rules.len() == 2 && status.rules.len() == 2).then_some(())
    })
    .await;
    let status = AdminClient::new(as_member).node_status(NodeStatusRequest {}).await.unwrap().into_inner();
    let layout = status.layout.unwrap();
    assert_eq!((layout.regions, layout.rules, status.rules), (members, vec![], vec![]));
}

#[tokio::test]
async fn a_stranded_lock_only_names_its_key_to_callers_who_may_read_it() {
    let mut site = Site::start(3, &[]).await;
    let mut policy = site.policy(TlsMode::Permissive, AccessMode::Enforced);
    policy.grants[0].prefixes.push("bank/".into());
    policy.grants[1].verbs = vec![Verb::Write.into()];
    site.apply(policy).await;
    for key in ["bank/h", "bank/x"] {
        site.cluster.split(key).await;
    }
    let ranges = site.cluster.place_one_range_on_each_node().await;
    let [coordinator, locked, slow] = [0, 1, 2].map(|at| ranges[at].voters[0]);
    // A write needs a timestamp before it locks anything, so the oracle must not be on the node that is stopped.
    crate::faults::lead(&site.cluster, locked).await;

    let put = |key: &'static str| operation::Kind::Put(PutOperation { key: key.into(), value: "v".into() });
    let write = |keys: [_; 3]| WriteRequest {
        operations: keys.map(|key| Operation { kind: Some(put(key)) }).to_vec(),
        ..Default::default()
    };
    let mut app = site.kv(coordinator, "app");
    // Nothing repeats the second write, so the first one has to show that the ranges work together.
    let works = async || app.write(write(["bank/b", "bank/h", "bank/y"])).await.ok();
    wait_until("a write reaches all ranges", works).await;
    let left = || site.cluster.node(locked).metric("kvcluster_transaction_locks_left_total");
    let left_before = left().unwrap();

    // The commit waits for the vote of the third range, and loses its coordinator meanwhile.
    site.cluster.node(slow).signal(Signal::STOP);
    let request = write(["bank/a", "bank/secret", "bank/z"]);
    tokio::spawn(async move { app.write(request).await });
    wait_until("the lock is laid", async || left().filter(|count| *count > left_before)).await;
    site.cluster.node_mut(coordinator).kill();
    site.cluster.node(slow).signal(Signal::CONT);

    for (name, is_shown) in [("app", true), ("bank", false)] {
        let mut kv = site.kv(locked, name);
        let refused = wait_until("the lock is met", async || {
            let delete =
                DeleteRangeRequest { start: "bank/i".into(), end: "bank/w".into(), ..Default::default() };
            kv.delete_range(delete).await.err().filter(|refused| refused.message().contains("is locked"))
        })
        .await;
        assert_eq!(refused.code(), Code::ResourceExhausted);
        for told in [refused.message(), &String::from_utf8_lossy(refused.details())] {
            assert_eq!(told.contains("secret"), is_shown, "{name}: {told}");
        }
    }
}
