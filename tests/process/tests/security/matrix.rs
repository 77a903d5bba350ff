//! Every kind of caller against every method, and a search for secrets in all that the nodes say meanwhile.

use std::error::Error;
use std::fs;

use bytes::Bytes;
use etcd_proto::{etcdserverpb as etcd, v3electionpb as election, v3lockpb as lock};
use kvcluster::Tls;
use process_tests::calls::put_with_ttl;
use prost::Message;
use proto::admin::v1::{AccessMode, TlsMode, Verb};
use proto::v1::batch_item::Request;
use proto::v1::batch_result::Result as Answer;
use proto::v1::*;
use testing::{Issuer, NodeProcess, wait_until};
use time::Duration;
use tls::certificates::Purpose;
use tonic::Code;
use tonic::metadata::MetadataMap;

use crate::security::methods::{call, paths};
use crate::security::site::{HOUR, Site, after, channel, member};

/// A caller, and what it gets in each of the columns of [`column`].
struct Row {
    name: &'static str,
    tls: Option<Tls>,
    token: Option<String>,
    /// `y`: admitted, `-`: permission denied, `t`: token refused, `l`: try later, `x`: no connection.
    expected: &'static str,
}

fn rows(site: &Site) -> Vec<Row> {
    let row = |name, tls, expected| Row { name, tls, token: None, expected };
    let holder = |name, authority, common, purpose, expected| {
        row(name, Some(site.certify(authority, common, &purpose, HOUR)), expected)
    };
    let bearer = |name, token, expected| Row { token: Some(token), ..row(name, Some(site.tls()), expected) };
    let token = |claims: &[_]| site.issuer.token(after(600), claims);
    let expired = site.certify("own", "old", &Purpose::Administrator, -Duration::minutes(1));
    vec![
        row("plain", None, "y---xxx"),
        row("anonymous", Some(site.tls()), "y------"),
        holder("client", "own", "app", Purpose::Client, "yy-y---"),
        holder("client without a grant", "own", "nobody", Purpose::Client, "y------"),
        holder("client with admin", "own", "ops", Purpose::Client, "y---yy-"),
        holder("administrator", "own", "ann", Purpose::Administrator, "yyyyyy-"),
        holder("operator", "own", "operator", Purpose::Operator, "y---yy-"),
        holder("member", "own", "", member(2), "y---y-y"),
        holder("removed member", "own", "", member(4), "y---y-l"),
        holder("company's client", "company", "app", Purpose::Client, "yy-yxxx"),
        holder("company's member", "company", "", member(2), "y---xxx"),
        holder("company's administrator", "company", "ann", Purpose::Administrator, "y---xxx"),
        holder("gateway", "own", tls::certificates::GATEWAY, Purpose::Client, "y------"),
        holder("company's gateway", "company", tls::certificates::GATEWAY, Purpose::Client, "xxxxxxx"),
        holder("wrong authority", "other", "app", Purpose::Client, "xxxxxxx"),
        holder("member of another cluster", "other", "", member(2), "xxxxxxx"),
        row("expired certificate", Some(expired), "xxxxxxx"),
        bearer("token", token(&[]), "yy-y---"),
        bearer("token with admin", token(&[("sub", "system:serviceaccount:data:ops".into())]), "y---yy-"),
        bearer("token for another cluster", token(&[("aud", ["other.data.svc"].into())]), "ttttttt"),
        bearer("default token", token(&[("aud", ["https://issuer.test"].into())]), "ttttttt"),
        bearer("expired token", site.issuer.token(after(-1), &[]), "ttttttt"),
        bearer("token of a stranger", Issuer::new("key").token(after(600), &[]), "ttttttt"),
        bearer("token with an unknown key", Issuer::new("new").token(after(600), &[]), "lllllll"),
        Row { tls: None, ..bearer("token in plain", token(&[]), "ttttxxx") },
    ]
}

fn is_of_etcd(path: &str) -> bool {
    ["/etcdserverpb.", "/v3lockpb.", "/v3electionpb."].iter().any(|package| path.starts_with(package))
}

/// The columns: public, keys under app/, other keys, what any grant allows, status, administration, members.
fn column(path: &str, prefix: &str) -> usize {
    match path.rsplit_once('/').unwrap() {
        (
            "/kvcluster.v1.Kv",
            "Begin" | "OpenSession" | "Settle" | "CloseSession" | "Hold" | "ReleaseHold",
        ) => 3,
        ("/kvcluster.v1.Kv", method)
            if prefix == "app/"
                && !matches!(
                    method,
                    "RaiseBarrier" | "Stage" | "Resolve" | "LockRows" | "RenewLocks" | "UnlockRows"
                ) =>
        {
            1
        }
        ("/kvcluster.v1.Kv", _) => 2,
        (_, "MemberList" | "Authenticate") => 0,
        ("/etcdserverpb.Lease" | "/etcdserverpb.Maintenance" | "/etcdserverpb.Auth", _) => 3,
        (_, method) if is_of_etcd(path) => 1 + usize::from(prefix != "app/" || method == "Compact"),
        (_, "NodeStatus") => 4,
        (service, _) if service.contains(".admin.") => 5,
        (service, _) if service.contains(".peer.") => 6,
        _ => 0,
    }
}

fn expected(row: &Row, path: &str, prefix: &str) -> Option<char> {
    // These also need a verb on all of etcd's keys, which no grant here has.
    let is_beyond_admin = path.contains(".EtcdData/") && row.name != "administrator";
    let letter = row.expected.chars().nth(column(path, prefix))?;
    Some(if letter == 'y' && is_beyond_admin { '-' } else { letter })
}

/// Returns a request for a method. It is harmless for the cluster, and often invalid.
fn message(path: &str, prefix: &str) -> Vec<u8> {
    let get = GetRequest { key: format!("{prefix}a").into(), ..Default::default() };
    match path.rsplit_once('.').unwrap().1 {
        // In all of these, the key is the first field.
        "Kv/Get" | "Kv/Put" | "Kv/ConditionalPut" | "Kv/Delete" => get.encode_to_vec(),
        "Kv/Scan" | "Kv/DeleteRange" | "Kv/Watch" | "Kv/Changes" => {
            DeleteRangeOperation { start: get.key, end: format!("{prefix}z").into() }.encode_to_vec()
        }
        "Kv/Write" => {
            WriteRequest { conditions: vec![Condition { key: get.key, test: None }], ..Default::default() }
                .encode_to_vec()
        }
        "Kv/KeepAlive" => KeepAliveRequest { key: get.key, version: 1, ..Default::default() }.encode_to_vec(),
        "Kv/Claim" => ClaimRequest { key: get.key, ..Default::default() }.encode_to_vec(),
        "Kv/ReleaseClaims" => ReleaseClaimsRequest { key: get.key, ..Default::default() }.encode_to_vec(),
        "Kv/Batch" => {
            BatchRequest { items: vec![BatchItem { request: Some(Request::Get(get)), ..Default::default() }] }
                .encode_to_vec()
        }
        "Admin/TransferLeadership" => proto::admin::v1::TransferLeadershipRequest { to: 99 }.encode_to_vec(),
        "EtcdData/DescribeEtcd" => {
            proto::admin::v1::DescribeEtcdRequest { timestamp: 1 << 63 }.encode_to_vec()
        }
        "Snapshot/Fetch" => {
            proto::peer::v1::FetchRequest { from_node: 2, ..Default::default() }.encode_to_vec()
        }
        _ => Vec::new(),
    }
}

/// The same for etcd's API. There is no lease 1, so no call waits for a lock.
fn etcd_message(path: &str, prefix: &str) -> Vec<u8> {
    let key = Bytes::from(format!("{prefix}a"));
    let leader = Some(election::LeaderKey { key: key.clone(), lease: 1, ..Default::default() });
    match path.rsplit_once('/').unwrap().1 {
        "Range" | "RangeStream" | "Put" | "DeleteRange" | "Unlock" | "Leader" | "Observe" => {
            etcd::RangeRequest { key, ..Default::default() }.encode_to_vec()
        }
        "Txn" => {
            let compare = vec![etcd::Compare { key, ..Default::default() }];
            etcd::TxnRequest { compare, ..Default::default() }.encode_to_vec()
        }
        "Watch" => {
            let create = etcd::WatchCreateRequest { key, ..Default::default() };
            let request_union = Some(etcd::watch_request::RequestUnion::CreateRequest(create));
            etcd::WatchRequest { request_union }.encode_to_vec()
        }
        "Lock" | "Campaign" => lock::LockRequest { name: key, lease: 1 }.encode_to_vec(),
        "Proclaim" | "Resign" => election::ResignRequest { leader }.encode_to_vec(),
        _ => Vec::new(),
    }
}

/// Returns the requests to try for a method.
fn messages(path: &str, prefix: &str) -> Vec<Vec<u8>> {
    if is_of_etcd(path) {
        return vec![etcd_message(path, prefix)];
    }
    let lease = || put_with_ttl(&format!("{prefix}lease"), 3_600_000).encode_to_vec();
    [message(path, prefix)].into_iter().chain(path.ends_with("Kv/Write").then(lease)).collect()
}

/// Makes a call. Returns the letter for its outcome, and the whole answer as text.
async fn outcome(node: &NodeProcess, row: &Row, path: &str, message: Vec<u8>) -> (char, String) {
    let address = match column(path, "") {
        _ if is_of_etcd(path) => node.etcd_address(),
        ..4 => node.client_address(),
        _ => node.peer_address(),
    };
    let mut metadata = MetadataMap::new();
    if let Some(token) = &row.token {
        let (name, scheme) = if is_of_etcd(path) { ("token", "") } else { ("authorization", "Bearer ") };
        metadata.insert(name, format!("{scheme}{token}").parse().unwrap());
    }
    if row.name != "member" {
        // Only members may relay calls.
        metadata.insert("kvcluster-relayed", "local".parse().unwrap());
    }
    let answer = call(channel(address, row.tls.as_ref()), path, metadata, message).await;
    let letter = match &answer {
        Ok(answer) if path.ends_with("Kv/Batch") => {
            match BatchResponse::decode(&answer[..]).unwrap().results.remove(0).result {
                Some(Answer::Error(ErrorDetail {
                    denied: Some(_),
                    kind: Some(error_detail::Kind::Invalid(_)),
                    ..
                })) => '-',
                _ => 'y',
            }
        }
        Ok(answer)
            if path.ends_with("Watch/Watch")
                && etcd::WatchResponse::decode(&answer[..]).unwrap().canceled =>
        {
            '-'
        }
        Ok(_) => 'y',
        Err(status) if status.source().is_some() => 'x',
        Err(status) => match status.code() {
            Code::PermissionDenied => '-',
            Code::Unauthenticated => 't',
            Code::Unavailable
                if kvcluster::status_detail::<ErrorDetail>(status, "kvcluster.v1.ErrorDetail").is_some() =>
            {
                'l'
            }
            Code::Unavailable if is_of_etcd(path) => 'l',
            Code::Unimplemented if path.ends_with("AuthEnable") => 'y',
            Code::Unimplemented | Code::Internal => '?',
            _ => 'y',
        },
    };
    (letter, format!("{answer:?}"))
}

#[tokio::test]
async fn each_caller_gets_only_what_it_may_and_no_secret_is_repeated() {
    let mut site = Site::start(3, &["--log-level=debug"]).await;
    let mut policy = site.policy(TlsMode::Permissive, AccessMode::Enforced);
    policy.grants[0].verbs.extend([Verb::EtcdRead, Verb::EtcdWrite].map(i32::from));
    site.apply(policy).await;
    let leader = site.cluster.leader().await;
    // Observe waits until an election has a leader.
    for candidate in ["app/a/1", "bank/a/1"] {
        site.cluster.node(leader.node).etcd().put(candidate, "").await;
    }
    site.add_and_remove().await;
    let rows = rows(&site);
    let (mut said, leaders_port) = (String::new(), site.cluster.node(leader.node).etcd_address());
    for node in [leader.node, leader.node % 3 + 1].map(|node| site.cluster.node(node)) {
        let removed = rows.iter().find(|row| row.name == "removed member").unwrap();
        let is_refused = async || {
            (outcome(node, removed, "/kvcluster.peer.v1.Raft/Send", Vec::new()).await.0 == 'l').then_some(())
        };
        wait_until("the node knows of the removal", is_refused).await;
        // A follower checks etcd's calls as a leader does, and its writes are checked by both.
        for path in
            paths().into_iter().filter(|path| !is_of_etcd(path) || node.etcd_address() != leaders_port)
        {
            let prefixes: &[&str] = if column(&path, "") == 2 { &["app/", "bank/"] } else { &[""] };
            for (row, prefix) in rows.iter().flat_map(|row| prefixes.iter().map(move |prefix| (row, prefix)))
            {
                for message in messages(&path, prefix) {
                    let (letter, answer) = outcome(node, row, &path, message).await;
                    assert_eq!(
                        Some(letter),
                        expected(row, &path, prefix),
                        "{}, {path} {prefix}: {answer}",
                        row.name
                    );
                    said += &answer;
                }
            }
        }
        assert!(node.metric("kvcluster_access_refusals_total").unwrap() > 100);
        said += &testing::get(node.http_address(), "/metrics").unwrap().1;
        said += &fs::read_to_string(node.log()).unwrap();
    }
    let is_audited = |words: [&str; 3]| {
        said.lines().any(|line| line.contains(" audit") && words.iter().all(|word| line.contains(word)))
    };
    assert!(is_audited(["administrator:CN=ann", "Admin/Remove", "127.0.0.1"]));
    for method in [
        "Ranges/SplitRange",
        "Ranges/UnpinRange",
        "Ranges/SetLayout",
        "Ranges/SetRegions",
        "Ranges/DrainNode",
    ] {
        assert!(is_audited(["administrator:CN=ann", method, "127.0.0.1"]), "{method}");
    }
    assert!(is_audited(["serviceaccount:data/app", "Security/SetPolicy", "not_granted"]));

    let keys =
        (1..=3).map(|node| fs::read_to_string(site.path(&format!("own/member-{node}/tls.key"))).unwrap());
    for secret in keys.chain(rows.into_iter().filter_map(|row| row.token)) {
        for part in secret.split(['.', '\n']).filter(|part| part.len() > 20) {
            assert!(!said.contains(part), "{part} has leaked");
        }
    }
}
