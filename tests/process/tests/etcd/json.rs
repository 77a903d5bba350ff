//! The JSON gateway, over HTTP/1.1.

use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use reqwest::{Client, ClientBuilder, RequestBuilder, Response};
use serde_json::{Value, json};
use testing::{NodeProcess, wait_until};

use super::calls::*;

/// An HTTP client for one node.
pub struct Gateway {
    pub client: Client,
    pub url: String,
}

pub fn http_client() -> ClientBuilder {
    // Another test may have installed it.
    #[expect(deprecated, reason = "all programs use ring, like the crate tls")]
    let _ = rustls::crypto::ring::default_provider().install_default();
    Client::builder().no_proxy().http1_only().tls_certs_only([]).timeout(Duration::from_secs(30))
}

/// Returns the status and the JSON of an answer.
pub async fn send(request: RequestBuilder) -> (u16, Value) {
    let response = request.send().await.unwrap();
    assert_eq!(response.headers()["content-type"], "application/json");
    (response.status().as_u16(), serde_json::from_slice(&response.bytes().await.unwrap()).unwrap())
}

impl Gateway {
    pub fn of(node: &NodeProcess) -> Self {
        Self { client: http_client().build().unwrap(), url: format!("http://{}", node.etcd_address()) }
    }

    pub fn get(&self, path: &str) -> RequestBuilder {
        self.client.get(format!("{}{path}", self.url))
    }

    pub fn post(&self, path: &str, body: impl ToString) -> RequestBuilder {
        self.client.post(format!("{}{path}", self.url)).body(body.to_string())
    }

    /// Makes a call that succeeds, and returns the answer without its header.
    async fn call(&self, path: &str, body: Value) -> Value {
        let (status, mut answer) = send(self.post(path, body)).await;
        assert_eq!(status, 200, "{answer}");
        assert!(answer.as_object_mut().unwrap().remove("header").unwrap()["revision"].is_string());
        answer
    }

    async fn lines(&self, path: &str, body: &str) -> Lines {
        Lines { response: self.post(path, body).send().await.unwrap(), rest: Vec::new() }
    }
}

struct Lines {
    response: Response,
    rest: Vec<u8>,
}

impl Lines {
    async fn next(&mut self) -> Option<Value> {
        loop {
            if let Some(end) = self.rest.iter().position(|byte| *byte == b'\n') {
                return Some(serde_json::from_slice(self.rest.drain(..=end).as_slice()).unwrap());
            }
            self.rest.extend(self.response.chunk().await.unwrap()?);
        }
    }

    async fn result(&mut self) -> Value {
        self.next().await.unwrap()["result"].take()
    }
}

#[tokio::test]
async fn calls_and_errors_have_the_json_of_etcd() {
    let cluster = start(1, &[]).await;
    let gateway = Gateway::of(cluster.node(1));
    assert_eq!(gateway.call("/v3/kv/put", json!({"key": "YQ==", "value": "MQ", "new": 1})).await, json!({}));
    let kv =
        json!({"key": "YQ==", "value": "MQ==", "create_revision": "2", "mod_revision": "2", "version": "1"});
    let found = json!({"kvs": [kv], "count": "1"});
    for (path, all) in [
        ("/v3/kv/range", json!({"key": "AA==", "range_end": "AA==", "limit": "5", "sort_order": "DESCEND"})),
        (
            "/v3beta/kv/range",
            json!({"key": "AA==", "rangeEnd": "AA==", "limit": 5, "sortOrder": 2, "revision": null}),
        ),
    ] {
        assert_eq!(gateway.call(path, all).await, found);
    }
    // A zero in a oneof is not a default.
    let is_new = json!({"target": "CREATE", "key": "Yg==", "createRevision": "0"});
    let txn = json!({"compare": [is_new], "success": [{"requestDeleteRange": {"key": "YQ=="}}]});
    let done = gateway.call("/v3/kv/txn", txn).await;
    assert_eq!(done["succeeded"], true);
    assert_eq!(done["responses"][0]["response_delete_range"]["deleted"], "1");
    let large = STANDARD.encode(vec![7; 1_500_000]);
    gateway.call("/v3/kv/put", json!({"key": "YQ==", "value": large})).await;
    assert!(gateway.call("/v3/kv/range", json!({"key": "YQ=="})).await["kvs"][0]["value"] == large);
    assert_eq!(send(gateway.post("/v3/maintenance/status", "")).await.1["version"], "3.7.0");
    assert_eq!(send(gateway.post("/v3/maintenance/defragment", "")).await, (200, json!({})));

    let error = |code, message| json!({"code": code, "message": message});
    let revoke = gateway.post("/v3/kv/lease/revoke", json!({"ID": 7}));
    assert_eq!(send(revoke).await, (404, error(5, NO_LEASE)));
    assert_eq!(
        send(gateway.post("/v3/kv/put", "")).await,
        (400, error(3, "etcdserver: key is not provided"))
    );
    assert_eq!(send(gateway.post("/v3/kv/get", "")).await, (404, error(5, "Not Found")));
    assert_eq!(send(gateway.get("/v3/kv/range")).await, (501, error(12, "Method Not Allowed")));
    assert_eq!(send(gateway.post("/v3/auth/user/add", "{}")).await.0, 501);
    let put = r#"{"key":"Yw=="}"#;
    assert_eq!(send(gateway.post("/v3/kv/put", put).header("origin", "http://page.test")).await.0, 403);
    let deep = format!("{}{{}}{}", r#"{"success":[{"request_txn":"#.repeat(500), "}]}".repeat(500));
    let endless = format!(r#"{{"key":"{}"#, "A".repeat(4 << 20));
    for body in [r#"{"compare":[{"key":"?"}]}"#, r#"{"compare":7}"#, "{", "[]", "{}{}", &deep, &endless] {
        let (status, refused) = send(gateway.post("/v3/kv/txn", body)).await;
        assert_eq!((status, &refused["code"]), (400, &json!(3)), "{body:.50}: {refused}");
    }
    assert_eq!(revision(cluster.node(1).etcd().all().await.header), 4);
}

#[tokio::test]
async fn streams_are_lines_and_a_closed_connection_ends_a_wait() {
    let cluster = start(1, &[]).await;
    let (gateway, etcd) = (Gateway::of(cluster.node(1)), cluster.node(1).etcd());
    let two = r#"{"create_request":{"key":"YQ=="}} {"create_request":{"key":"Yg==","watch_id":5}}"#;
    let mut watches = gateway.lines("/v3/watch", two).await;
    assert_eq!(watches.result().await["created"], true);
    assert_eq!(watches.result().await["watch_id"], "5");
    let granted = gateway.call("/v3/lease/grant", json!({"TTL": 600, "ID": "7"})).await;
    assert_eq!(granted, json!({"ID": "7", "TTL": "600"}));
    etcd.put_leased("b", "", 7).await;
    assert_eq!(watches.result().await["events"][0]["kv"]["lease"], "7");
    etcd.kv().delete_range(delete(get("b"))).await.unwrap();
    let deleted = json!([{"type": "DELETE", "kv": {"key": "Yg==", "mod_revision": "3"}}]);
    assert_eq!(watches.result().await["events"], deleted);

    let mut renewals = gateway.lines("/v3/lease/keepalive", "{\"ID\":7}\n{\"ID\":8}\n").await;
    assert_eq!(renewals.result().await["TTL"], "600");
    assert_eq!(renewals.result().await["TTL"], Value::Null);
    assert_eq!(renewals.next().await, None);
    for path in ["/v3/watch", "/v3/lease/keepalive"] {
        let (status, refused) = send(gateway.post(path, "{]}")).await;
        assert_eq!((status, &refused["error"]["code"]), (400, &json!(3)), "{path}");
    }

    let held = gateway.call("/v3/lock/lock", json!({"name": "bA==", "lease": 7})).await;
    assert_eq!(held, json!({"key": STANDARD.encode("l/7")}));
    let mut queue = Watches::open(&etcd, watch(list("l"))).await;
    let waiter = tokio::spawn(gateway.post("/v3/lock/lock", json!({"name": "bA=="})).send());
    let key = queue.events(1).await.remove(0).kv.unwrap().key;
    waiter.abort();
    queue.expect(&[&format!("-{}@6", key.escape_ascii())]).await;
    let mut leaders = gateway.lines("/v3/election/observe", r#"{"name":"bA=="}"#).await;
    assert_eq!(leaders.result().await["kv"]["key"], held["key"]);

    cluster.node(1).signal(testing::Signal::TERM);
    assert_eq!(watches.next().await.unwrap()["error"]["code"], 14);
    assert_eq!(watches.next().await, None);
}

#[tokio::test]
async fn a_node_without_a_leader_is_live_but_not_healthy() {
    let mut cluster = start(2, &[]).await;
    let gateway = Gateway::of(cluster.node(1));
    let status = async |path| gateway.get(path).send().await.unwrap().status().as_u16();
    let versions = json!({"etcdserver": "3.7.0", "etcdcluster": "3.7.0", "storage": "3.7.0"});
    assert_eq!(send(gateway.get("/version")).await, (200, versions));
    assert_eq!(send(gateway.get("/health")).await, (200, json!({"health": "true", "reason": ""})));
    assert_eq!([status("/livez").await, status("/readyz").await], [200, 200]);

    cluster.node_mut(2).kill();
    let is_leaderless = async || cluster.node(1).status().await.filter(|status| status.leader == 0);
    wait_until("the node knows no leader", is_leaderless).await;
    assert_eq!(
        send(gateway.get("/health")).await,
        (503, json!({"health": "false", "reason": "RAFT NO LEADER"}))
    );
    let paths = ["/livez", "/health?serializable=true", "/readyz?exclude=linearizable_read", "/readyz"];
    for (path, expected) in paths.into_iter().zip([200, 200, 200, 503]) {
        assert_eq!(status(path).await, expected, "{path}");
    }
    let read = || gateway.post("/v3/kv/range", json!({"key": "YQ==", "serializable": true}));
    let refused = wait_until("a read that requires a leader is refused", async || {
        Some(send(read().header("grpc-metadata-hasleader", "true")).await)
            .filter(|(status, _)| *status != 200)
    });
    assert_eq!(refused.await, (503, json!({"code": 14, "message": "etcdserver: no leader"})));
    assert_eq!(send(read()).await.0, 200);
}
