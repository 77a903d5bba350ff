//! TLS, the verbs for etcd's API, and the owners of leases.

use etcd_proto::etcdserverpb::request_op::Request;
use etcd_proto::etcdserverpb::*;
use etcd_proto::v3lockpb::LockRequest;
use etcd_proto::v3lockpb::lock_client::LockClient;
use proto::admin::v1::{AccessMode, TlsMode, Verb};
use serde_json::json;
use testing::Etcd;
use tls::certificates::Purpose;
use tonic::{Code, Status};

use super::calls::*;
use super::json::{Gateway, http_client, send};
use crate::security::site::{HOUR, Site, after, channel};

const DENIED: &str = "etcdserver: permission denied";

#[track_caller]
fn assert_denied<T: std::fmt::Debug>(answer: Result<T, Status>) {
    assert_refused(answer, Code::PermissionDenied, DENIED);
}

/// Gives "bank" both verbs for its prefix, and "app" these for its own.
async fn allow(site: &Site, verbs: &[Verb]) {
    let mut policy = site.policy(TlsMode::Required, AccessMode::Enforced);
    policy.grants[0].verbs = verbs.iter().map(|verb| i32::from(*verb)).collect();
    policy.grants[1].verbs = vec![Verb::EtcdRead.into(), Verb::EtcdWrite.into()];
    site.apply(policy).await;
}

#[tokio::test]
async fn callers_need_the_verbs_for_their_keys_and_own_their_leases() {
    let site = Site::start(1, &[]).await;
    let (address, administrator) = (site.cluster.node(1).etcd_address(), site.cluster.node(1).etcd());
    let [app, bank] = ["app", "bank"]
        .map(|name| Etcd(channel(address, Some(&site.certify("own", name, &Purpose::Client, HOUR)))));

    allow(&site, &[Verb::Read, Verb::Write]).await;
    assert_denied(app.kv().range(get("app/k")).await);
    assert_denied(app.kv().put(put("app/k", "")).await);
    Etcd(channel(address, None)).kv().range(get("app/k")).await.expect_err("TLS is required");

    allow(&site, &[Verb::EtcdRead]).await;
    let mut watches = Watches::open(&app, watch(list("app"))).await;
    administrator.put("app/k", "1").await;
    watches.expect(&["app/k=1@2"]).await;
    assert_eq!(app.get("app/k").await.unwrap().value, "1");
    assert_denied(app.kv().range(RangeRequest { range_end: "bank/z".into(), ..get("app/k") }).await);
    let failure = vec![operation(Request::RequestPut(put("app/k", "")))];
    assert_denied(app.kv().txn(TxnRequest { failure, ..Default::default() }).await);
    let refused = Watches::try_open(&app, watch(list("bank"))).await.unwrap().next().await;
    assert!(refused.canceled && refused.cancel_reason.contains(DENIED), "{refused:?}");

    allow(&site, &[Verb::EtcdRead, Verb::EtcdWrite]).await;
    assert_denied(compact(&app, 2).await);
    let lease = app.grant(600).await;
    let lock = async |name: &'static str| {
        LockClient::new(app.0.clone()).lock(LockRequest { name: name.into(), lease }).await
    };
    lock("app/lock").await.unwrap();
    assert_denied(lock("bank/lock").await);
    assert_denied(revoke(&bank, lease).await);
    assert_denied(keep_alive(&bank, lease).await);
    assert_denied(bank.kv().put(PutRequest { lease, ..put("bank/k", "") }).await);
    revoke(&app, lease).await.unwrap();

    tokens_in_json(&site).await;

    // A watch ends with its right.
    watches.events(2).await;
    allow(&site, &[Verb::EtcdWrite]).await;
    app.put("app/k", "2").await;
    let last = soon(watches.responses.message()).await;
    assert!(!matches!(&last, Ok(Some(response)) if !response.canceled), "{last:?}");
}

async fn tokens_in_json(site: &Site) {
    let authority = reqwest::Certificate::from_pem(&std::fs::read(site.path("own/ca.crt")).unwrap()).unwrap();
    let client = http_client().tls_certs_only([authority]).build().unwrap();
    let gateway = Gateway { client, url: format!("https://{}", site.cluster.node(1).etcd_address()) };
    let read = |key| gateway.post("/v3/kv/range", json!({"key": key}));
    let (own, foreign, token) = ("YXBwL2s=", "YmFuay9r", site.issuer.token(after(600), &[]));
    for header in [token.clone(), format!("Bearer {token}")] {
        assert_eq!(send(read(own).header("authorization", header)).await.1["count"], "1");
    }
    assert_eq!(send(read(foreign).bearer_auth(&token)).await, (403, json!({"code": 7, "message": DENIED})));
    assert_eq!(send(read(own).bearer_auth("forged")).await.0, 401);
    assert_eq!(send(read(own)).await.0, 403);
    assert_eq!(send(gateway.get("/health")).await.0, 200, "probes have no credentials");
}
