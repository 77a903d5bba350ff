//! Reads the contents of a cluster, in the form in which `dev/samples` records them.

use etcd_proto::etcdserverpb::{LeaseLeasesRequest, RangeRequest};
use proto::admin::v1::{AccessMode, GetPolicyRequest, Grant, TlsMode, Verb};
use proto::v1::GetRequest;
use proto::v1::kv_client::KvClient;
use serde_json::{Value, json};
use testing::{Etcd, NodeProcess, wait_until};
use tonic::Code;

use super::site::Site;
use crate::etcd::calls::time_to_live;

/// Returns the rows without one of their fields.
pub fn without(field: &str, rows: &[Value]) -> Vec<Value> {
    let mut rows = rows.to_vec();
    for row in &mut rows {
        row.as_object_mut().unwrap().remove(field);
    }
    rows
}

/// Runs `kvctl scan` with these arguments, and returns the rows.
pub async fn scan(site: &Site, arguments: &[&str]) -> Vec<Value> {
    without("timestamp", &site.kvctl(&[&["scan"], arguments].concat()).await)
}

/// Returns all native keys, including those of SQL. Leaves out the write that was in flight when the nodes stopped,
/// which must have taken effect either in both of its ranges or in none.
pub async fn keys(site: &Site) -> Vec<Value> {
    let is_in_doubt = |row: &Value| row["key"].as_str().is_some_and(|key| key.ends_with("/in-doubt"));
    let (in_doubt, rows): (Vec<_>, _) = scan(site, &["--all"]).await.into_iter().partition(is_in_doubt);
    assert!([0, 2].contains(&in_doubt.len()), "a transaction is torn: {in_doubt:?}");
    rows
}

/// Compares row by row, so that a failure shows only the first difference.
pub fn assert_same(found: &[Value], expected: &[Value]) {
    for index in 0..found.len().max(expected.len()) {
        assert_eq!(found.get(index), expected.get(index), "row {index}");
    }
}

/// Returns etcd's keys at a revision, or the current keys for 0.
pub async fn etcd_keys(etcd: &Etcd, revision: i64) -> Value {
    let request = RangeRequest { key: "\0".into(), range_end: "\0".into(), revision, ..Default::default() };
    let found =
        wait_until("etcd's keys are read", async || etcd.kv().range(request.clone()).await.ok()).await;
    let rows = found.into_inner().kvs.into_iter().map(|row| {
        json!({
            "key": str::from_utf8(&row.key).unwrap(),
            "value": str::from_utf8(&row.value).unwrap(),
            "create_revision": row.create_revision,
            "mod_revision": row.mod_revision,
            "version": row.version,
            "lease": row.lease,
        })
    });
    rows.collect()
}

/// Returns the ids of etcd's leases, and the TTLs with which they were granted.
pub async fn etcd_leases(etcd: &Etcd) -> Value {
    let listed = etcd.leases().lease_leases(LeaseLeasesRequest {}).await.unwrap().into_inner();
    let mut ids: Vec<_> = listed.leases.iter().map(|lease| lease.id).collect();
    ids.sort_unstable();
    let mut leases = Vec::new();
    for id in ids {
        leases.push(json!({ "id": id, "ttl": time_to_live(etcd, id).await.granted_ttl }));
    }
    leases.into()
}

/// Checks that a node has the access policy of the samples, and enforces it.
pub async fn check_policy(node: &NodeProcess) {
    let grant = |name: &str, subject: &str, prefixes: &[&'static str], verbs: &[Verb]| Grant {
        name: name.into(),
        subjects: vec![subject.into()],
        prefixes: prefixes.iter().map(|prefix| (*prefix).into()).collect(),
        verbs: verbs.iter().map(|verb| i32::from(*verb)).collect(),
    };
    let found = node.security().get_policy(GetPolicyRequest {}).await.unwrap().into_inner();
    let mut policy = found.policy.unwrap();
    assert_eq!((policy.tls(), policy.access()), (TlsMode::Permissive, AccessMode::Enforced));
    policy.grants.sort_by(|one, other| one.name.cmp(&other.name));
    let public = grant("public", "anonymous", &["user/"], &[Verb::Read]);
    let shop = grant("shop", "certificate:CN=shop", &["order/", "session/"], &[Verb::Read, Verb::Write]);
    assert_eq!(policy.grants, [public, shop]);

    let anonymous = KvClient::connect(format!("http://{}", node.client_address())).await.unwrap();
    let get = async |key: &'static str| {
        anonymous.clone().get(GetRequest { key: key.into(), ..GetRequest::default() }).await
    };
    wait_until("a granted key is read", async || get("user/01").await.ok()).await;
    assert_eq!(get("order/01").await.unwrap_err().code(), Code::PermissionDenied);
}
