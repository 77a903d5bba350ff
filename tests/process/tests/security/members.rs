//! Members that are new, behind, restarted, or have the wrong certificate.

use std::fs;

use prost::Message;
use proto::admin::v1::admin_client::AdminClient;
use proto::admin::v1::{AccessMode, NodeStatusRequest, Policy, ReserveMemberRequest, TlsMode, Verb};
use proto::peer::v1::{FetchRequest, ForwardRequest, Hello, RaftFrame};
use proto::v1::batch_item::Request;
use proto::v1::batch_result::Result as Answer;
use proto::v1::consistency::Level;
use proto::v1::kv_client::KvClient;
use proto::v1::{BatchItem, BatchResponse, Consistency, EtcdCommand, GetRequest, PutRequest};
use rustix::process::Signal;
use testing::{NodeProcess, Options, wait_until};
use tonic::Code;
use tonic::metadata::MetadataMap;

use crate::security::methods::call;
use crate::security::site::{HOUR, Site, after, channel, get, member};

async fn accepts_plain(node: &NodeProcess) -> bool {
    AdminClient::new(channel(node.peer_address(), None)).node_status(NodeStatusRequest {}).await.is_ok()
}

#[tokio::test]
async fn a_cluster_that_is_open_to_clients_lets_no_stranger_administer_or_pose_as_a_member() {
    let site = Site::start(1, &[]).await;
    let node = site.cluster.node(1);
    wait_until("the port of members is closed", async || (!accepts_plain(node).await).then_some(())).await;
    for tls in [TlsMode::Permissive, TlsMode::Off] {
        site.apply(site.policy(tls, AccessMode::Open)).await;
        KvClient::new(channel(node.client_address(), None)).get(get("any")).await.unwrap();
        assert_eq!(accepts_plain(node).await, tls == TlsMode::Off);
        let reserve = async |tls, token: Option<String>| {
            let mut request = tonic::Request::new(ReserveMemberRequest::default());
            if let Some(token) = token {
                request.metadata_mut().insert("authorization", format!("Bearer {token}").parse().unwrap());
            }
            AdminClient::new(channel(node.peer_address(), tls))
                .reserve_member(request)
                .await
                .unwrap_err()
                .code()
        };
        let nameless = site.tls();
        assert_eq!(reserve(Some(&nameless), None).await, Code::PermissionDenied);
        assert_eq!(
            reserve(Some(&nameless), Some(site.issuer.token(after(600), &[]))).await,
            Code::PermissionDenied
        );
        if tls == TlsMode::Off {
            assert_eq!(reserve(None, None).await, Code::PermissionDenied);
        }
    }
}

#[tokio::test]
async fn the_leader_checks_what_members_send() {
    let site = Site::enforced(1, &[]).await;
    let cluster_id = site.cluster.leader().await.cluster_id;
    let channel =
        channel(site.cluster.node(1).peer_address(), Some(&site.certify("own", "", &member(2), HOUR)));
    let mut metadata = MetadataMap::new();
    metadata.insert("kvcluster-receiver", format!("{cluster_id}/1").parse().unwrap());
    let send = async |method, message| {
        call(channel.clone(), &format!("/kvcluster.peer.v1.{method}"), metadata.clone(), message).await
    };
    for (caller, is_allowed) in
        [(Some("certificate:CN=app"), true), (Some("certificate:CN=bank"), false), (None, false)]
    {
        let items = vec![BatchItem { request: Some(Request::Get(get("app/k"))), ..Default::default() }];
        let forwarded = ForwardRequest { items, callers: caller.into_iter().map(String::from).collect() };
        let answer =
            BatchResponse::decode(send("Forward/Batch", forwarded.encode_to_vec()).await.unwrap()).unwrap();
        assert_eq!(matches!(answer.results[0].result, Some(Answer::Get(_))), is_allowed, "{answer:?}");
    }
    // A put of "app/k" as the first operation of a transaction.
    let put =
        EtcdCommand { encoded: b"\x0a\x0b\x12\x09\x12\x07\x0a\x05app/k"[..].into(), is_keep_alive: false };
    let items = vec![BatchItem { request: Some(Request::Etcd(put)), ..Default::default() }];
    let mut policy = site.policy(TlsMode::Permissive, AccessMode::Enforced);
    policy.grants.iter_mut().for_each(|grant| grant.verbs.push(Verb::EtcdWrite.into()));
    site.apply(policy).await;
    for (caller, is_allowed) in [("certificate:CN=app", true), ("certificate:CN=bank", false)] {
        let forwarded = ForwardRequest { items: items.clone(), callers: vec![caller.into()] };
        let answer =
            BatchResponse::decode(send("Forward/Batch", forwarded.encode_to_vec()).await.unwrap()).unwrap();
        assert_eq!(matches!(answer.results[0].result, Some(Answer::Etcd(_))), is_allowed, "{answer:?}");
    }
    // Node 2 claims to be node 3.
    let (from_disk, to_disk) = (cluster_id.clone(), cluster_id.clone());
    let hello = Some(Hello { cluster_id, from_node: 3, from_disk, to_disk, ..Default::default() });
    let raft = send("Raft/Send", RaftFrame { hello, ..Default::default() }.encode_to_vec()).await;
    let fetch =
        send("Snapshot/Fetch", FetchRequest { from_node: 3, ..Default::default() }.encode_to_vec()).await;
    assert_eq!([raft, fetch].map(|answer| answer.unwrap_err().code()), [Code::PermissionDenied; 2]);
}

#[tokio::test]
async fn a_follower_that_is_behind_shows_nothing_written_after_a_revocation() {
    let site = Site::enforced(3, &[]).await;
    for round in 0..5 {
        site.apply(site.policy(TlsMode::Permissive, AccessMode::Enforced)).await;
        let leader = site.cluster.leader().await.node;
        let (follower, mut app) = (site.cluster.node(leader % 3 + 1), site.kv(leader % 3 + 1, "app"));
        app.get(get("app/k")).await.unwrap();
        follower.signal(Signal::STOP);
        site.set(leader, &Policy::default()).await;
        let read = tokio::spawn(async move { app.get(get("app/k")).await });
        site.cluster
            .node(leader)
            .kv()
            .put(PutRequest { key: "app/k".into(), ..Default::default() })
            .await
            .unwrap();
        follower.signal(Signal::CONT);
        assert!(read.await.unwrap().is_err(), "round {round}");
    }
}

#[tokio::test]
async fn a_node_that_restarts_alone_stays_closed() {
    let mut site = Site::enforced(3, &[]).await;
    let timestamp = site.kv(1, "app").get(get("app/k")).await.unwrap().into_inner().timestamp;
    for node in &mut site.cluster.nodes {
        node.stop().await;
    }
    site.cluster.node_mut(1).start();
    site.cluster.node_mut(1).wait_live().await;
    assert!(!accepts_plain(site.cluster.node(1)).await);
    let read = GetRequest {
        consistency: Some(Consistency { level: Some(Level::SnapshotTimestamp(timestamp)) }),
        ..get("app/k")
    };
    let mut app = site.kv(1, "app");
    assert!(app.get(read.clone()).await.unwrap_err().message().contains("current access rules"));
    site.cluster.node_mut(2).start();
    wait_until("the rules are confirmed", async || app.get(read.clone()).await.ok()).await;
}

#[tokio::test]
async fn a_new_member_gets_the_rules_with_its_snapshot() {
    let mut site =
        Site::enforced(1, &["--log-entries=100", "--log-tail-bytes=1KiB", "--log-bytes=1MiB"]).await;
    let mut app = site.kv(1, "app");
    wait_until("the log is cut", async || {
        app.put(PutRequest { key: "app/k".into(), value: vec![7; 1 << 19].into(), ..Default::default() })
            .await
            .unwrap();
        site.cluster.node(1).metric("kvcluster_raft_base_index").filter(|base| *base > 5)
    })
    .await;
    site.cluster.add_process().await;
    let certified = async |node| {
        let reported = async || {
            site.cluster.node(2).status().await?.security.filter(|status| status.certified_node == node)
        };
        wait_until("the certificate is read", reported).await
    };
    fs::write(site.path("own/member-2/access-enforced"), "").unwrap();
    for file in ["tls.crt", "tls.key"] {
        fs::copy(site.path("own/member-1").join(file), site.path("own/member-2").join(file)).unwrap();
    }
    certified(1).await;
    assert!(!accepts_plain(site.cluster.node(2)).await);
    assert!(site.add_learner().await.unwrap_err().message().contains("--member 2"));
    site.certify("own", "", &member(2), HOUR);
    certified(2).await;
    site.add_learner().await.unwrap();
    let (mut app, mut bank) = (site.kv(2, "app"), site.kv(2, "bank"));
    wait_until("the new member serves", async || {
        bank.get(get("app/k")).await.unwrap_err();
        app.get(get("app/k")).await.ok()
    })
    .await;
}

/// The log leads the new member through a time when TLS was required, while the leader calls it without.
#[tokio::test]
async fn a_new_member_catches_up_after_tls_was_turned_off() {
    let mut site = Site::enforced(1, &[]).await;
    for _ in 0..12 {
        site.kv(1, "app")
            .put(PutRequest { key: "app/k".into(), value: vec![7; 1 << 19].into(), ..Default::default() })
            .await
            .unwrap();
    }
    site.apply(site.policy(TlsMode::Off, AccessMode::Open)).await;
    for (node, has_certificate) in [(2, true), (3, false)] {
        site.cluster.add_process().await;
        if !has_certificate {
            let mut plain = NodeProcess::new(&site.path("plain"), Options::default());
            plain.start();
            plain.wait_live().await;
            *site.cluster.node_mut(node) = plain;
        }
        site.add_learner().await.unwrap();
        wait_until("the new member serves", async || site.cluster.node(node).kv().get(get("any")).await.ok())
            .await;
        assert!(accepts_plain(site.cluster.node(node)).await);
    }
}

#[tokio::test]
async fn a_removed_member_is_refused_right_after_a_restart() {
    let mut site = Site::enforced(1, &[]).await;
    site.add_and_remove().await;
    site.cluster.node_mut(1).stop().await;
    site.cluster.node_mut(1).start();
    site.cluster.node_mut(1).wait_live().await;
    let removed =
        channel(site.cluster.node(1).peer_address(), Some(&site.certify("own", "", &member(2), HOUR)));
    let refused =
        call(removed, "/kvcluster.peer.v1.Raft/Send", MetadataMap::new(), Vec::new()).await.unwrap_err();
    assert!(refused.message().contains("was removed"), "{refused}");
}

#[tokio::test]
async fn a_member_keeps_its_certificate_when_it_is_given_that_of_somebody_else() {
    let site = Site::start(1, &[]).await;
    site.certify("own", "", &member(2), HOUR);
    for (other, problem) in [("member-2", "CN=member-2"), ("admin-test", "CN=test")] {
        for file in ["tls.crt", "tls.key"] {
            fs::copy(site.path("own").join(other).join(file), site.path("own/member-1").join(file)).unwrap();
        }
        let reported = async || {
            site.cluster
                .node(1)
                .status()
                .await?
                .security
                .filter(|status| status.certificate_problem.contains(problem))
        };
        assert_eq!(wait_until("the problem is reported", reported).await.certified_node, 1);
    }
}

#[tokio::test]
async fn a_node_that_waits_for_a_policy_is_not_added_to_a_cluster_without_one() {
    let mut site = Site::start(1, &["--tls-mode=required"]).await;
    fs::create_dir(site.path("own/member-2")).unwrap();
    fs::write(site.path("own/member-2/access-enforced"), "").unwrap();
    site.cluster.add_process().await;
    assert!(site.add_learner().await.unwrap_err().message().contains("access-enforced"));
}

#[tokio::test]
async fn modes_wait_for_a_member_without_a_certificate() {
    let mut site = Site::start(3, &[]).await;
    site.apply(site.policy(TlsMode::Off, AccessMode::Open)).await;
    let leader = site.cluster.leader().await.node;
    let other = site.cluster.node_mut(leader % 3 + 1);
    other.stop().await;
    let flags = std::mem::take(&mut other.options.flags);
    other.start();
    let policy = site.policy(TlsMode::Required, AccessMode::Enforced);
    site.set(leader, &policy).await;
    let waits = async || {
        site.cluster
            .node(leader)
            .status()
            .await?
            .security
            .filter(|status| status.waiting_for.contains("does not use TLS"))
    };
    assert!(!wait_until("the leader says what it waits for", waits).await.access_enforced);
    let other = site.cluster.node_mut(leader % 3 + 1);
    other.stop().await;
    other.options.flags = flags;
    other.start();
    site.apply(policy).await;
}
