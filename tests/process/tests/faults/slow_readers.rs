//! Clients that do not read their answers, against a node that the kernel kills if it exceeds its memory. Each kind of
//! client asks for more than that memory in all, and a client that does read has to be served beside them.

use std::net::SocketAddr;
use std::time::Duration;

use etcd_proto::etcdserverpb::*;
use futures_util::future::join_all;
use process_tests::MemoryCap;
use proto::v1;
use proto::v1::kv_client::KvClient;
use serde_json::Value;
use testing::{Cluster, Etcd, NodeProcess, Options, wait_until, wait_within};
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;
use tonic::transport::{Channel, Endpoint};

use crate::etcd::calls::*;
use crate::etcd::json::{Gateway, send};
use crate::faults::alone;

/// The budget that the nodes of tests have.
const MEMORY_BYTES: u64 = 256 << 20;
const VALUE_BYTES: usize = 1_000_000;
const CLIENTS: usize = 300;
/// The keys that begin with `k/`, in JSON.
const ALL_KEYS: &str = r#""key": "ay8=", "range_end": "azA=""#;

/// Runs a scenario on one node, and checks that the node has survived it.
async fn under_a_cap(name: &str, scenario: impl AsyncFnOnce(&NodeProcess)) {
    let _alone = alone().await;
    let Some(cap) = MemoryCap::of(MEMORY_BYTES, name) else { return };
    let options = Options { program: Some(cap.program()), etcd: true, ..Options::default() };
    let mut cluster = Cluster::start(1, options).await;
    cluster.wait_upgraded().await;
    scenario(cluster.node(1)).await;
    assert_eq!(cluster.node_mut(1).ended(), None);
    let status = std::fs::read_to_string(format!("/proc/{}/status", cluster.node(1).id())).unwrap();
    process_tests::say(&format!(
        "{name}: {}",
        status.lines().find(|line| line.starts_with("VmHWM")).unwrap()
    ));
}

/// Returns a new connection that takes 64 KiB of each answer unless it is read. It still answers pings.
fn connection(address: SocketAddr) -> Channel {
    Endpoint::from_shared(format!("http://{address}"))
        .unwrap()
        .initial_stream_window_size(64 << 10)
        .connect_lazy()
}

/// Makes the same call on many connections. The answers are not read until the result is dropped.
async fn on_many<T>(address: SocketAddr, call: impl AsyncFn(Channel) -> T) -> Vec<T> {
    join_all((0..CLIENTS).map(|_| call(connection(address)))).await
}

/// Sends the same JSON on many connections, and reads nothing.
async fn post_on_many(node: &NodeProcess, clients: usize, path: &str, body: &str) -> Vec<TcpStream> {
    let request =
        format!("POST /v3/{path} HTTP/1.1\r\nHost: node\r\nContent-Length: {}\r\n\r\n{body}", body.len());
    let post = async |_| {
        let mut socket = TcpStream::connect(node.etcd_address()).await.unwrap();
        socket.write_all(request.as_bytes()).await.unwrap();
        socket
    };
    join_all((0..clients).map(post)).await
}

async fn wait_until_full(node: &NodeProcess) {
    let is_full = |bytes: &u64| *bytes + 2 * VALUE_BYTES as u64 > MEMORY_BYTES / 32;
    let unread = async || node.metric("kvcluster_unread_answer_bytes").filter(is_full);
    wait_until("the memory for unread answers is full", unread).await;
}

/// Writes large values to keys of etcd that begin with `k/`.
async fn fill(node: &NodeProcess, keys: usize) {
    for key in 0..keys {
        node.etcd().kv().put(put(&format!("k/{key}"), vec![7; VALUE_BYTES])).await.unwrap();
    }
}

fn from_the_start() -> WatchCreateRequest {
    WatchCreateRequest { start_revision: 1, ..watch(list("k")) }
}

async fn put_native(node: &NodeProcess, key: String, bytes: usize) -> u64 {
    let put = v1::PutRequest { key: key.into(), value: vec![7; bytes].into(), ..Default::default() };
    node.kv().put(put).await.unwrap().into_inner().timestamp
}

async fn watch_native(channel: Channel, after: u64) -> tonic::Streaming<v1::WatchResponse> {
    let request =
        v1::WatchRequest { start: "k/".into(), end: "k0".into(), after: Some(after), ..Default::default() };
    KvClient::new(channel).watch(request).await.unwrap().into_inner()
}

async fn read_native(watch: &mut tonic::Streaming<v1::WatchResponse>, mut events: usize) {
    while events > 0 {
        events -= watch.message().await.unwrap().unwrap().events.len();
    }
}

#[tokio::test]
async fn native_watches() {
    under_a_cap("unread native watches", async |node| {
        let after = put_native(node, "first".into(), 1).await;
        for key in 0..5 {
            put_native(node, format!("k/{key}"), VALUE_BYTES).await;
        }
        let _unread =
            on_many(node.client_address(), async |channel| watch_native(channel, after).await).await;
        wait_until_full(node).await;
        soon(read_native(&mut watch_native(connection(node.client_address()), after).await, 5)).await;
    })
    .await;
}

#[tokio::test]
async fn watches_of_etcd() {
    under_a_cap("unread watches of etcd", async |node| {
        fill(node, 5).await;
        let open = async |channel| Watches::try_open(&Etcd(channel), from_the_start()).await.unwrap();
        let _unread = on_many(node.etcd_address(), open).await;
        wait_until_full(node).await;
        Watches::open(&node.etcd(), from_the_start()).await.events(5).await;
    })
    .await;
}

/// A watch has to collect all events of a revision, which are more than the memory for unread answers.
#[tokio::test]
async fn watches_of_a_large_revision() {
    under_a_cap("unread watches of a large revision", async |node| {
        fill(node, 10).await;
        let deleted = node.etcd().kv().delete_range(delete(list("k"))).await.unwrap().into_inner();
        let create = WatchCreateRequest {
            start_revision: revision(deleted.header),
            prev_kv: true,
            ..watch(list("k"))
        };
        let open = async |_| {
            Watches::try_open(&Etcd(connection(node.etcd_address())), create.clone()).await.unwrap()
        };
        let _unread = join_all((0..30).map(open)).await;
        wait_until_full(node).await;
        // It is disconnected too if it has to wait long with a part of the revision, and then resumes.
        let read = async || {
            let mut watches = Watches::open(&node.etcd(), create.clone()).await;
            watches.responses.message().await.ok()?
        };
        assert_eq!(
            wait_within(Duration::from_secs(120), "the revision arrives", read).await.events.len(),
            10
        );
    })
    .await;
}

#[tokio::test]
async fn watches_in_json() {
    under_a_cap("unread watches in JSON", async |node| {
        fill(node, 2).await;
        let create = format!(r#"{{"create_request": {{{ALL_KEYS}, "start_revision": 1}}}}"#);
        let _unread = post_on_many(node, CLIENTS, "watch", &create).await;
        wait_until_full(node).await;
        Watches::open(&node.etcd(), from_the_start()).await.events(2).await;
    })
    .await;
}

#[tokio::test]
async fn large_lists_in_json() {
    under_a_cap("unread lists in JSON", async |node| {
        fill(node, 20).await;
        let body = format!("{{{ALL_KEYS}}}");
        let unread = post_on_many(node, 20, "kv/range", &body).await;
        // One of them has its turn, so the others wait.
        soon(futures_util::future::select_all(unread.iter().map(|socket| Box::pin(socket.readable()))))
            .await
            .0
            .unwrap();
        let (status, answer) = send(Gateway::of(node).post("/v3/kv/range", body)).await;
        assert_eq!((status, answer["kvs"].as_array().map(Vec::len)), (200, Some(20)));
    })
    .await;
}

#[tokio::test]
async fn reads_and_writes_in_json() {
    under_a_cap("unread values in JSON", async |node| {
        fill(node, 2).await;
        let body = format!("{{{ALL_KEYS}}}");
        let txn =
            format!(r#"{{"success": [{{"request_put": {{"key": "eA=="}}}}, {{"request_range": {body}}}]}}"#);
        let _reads = post_on_many(node, CLIENTS / 2, "kv/range", &body).await;
        let _writes = post_on_many(node, CLIENTS / 2, "kv/txn", &txn).await;
        wait_until_full(node).await;
        // A read waits for memory only for some seconds.
        let read =
            async || Some(send(Gateway::of(node).post("/v3/kv/range", &body)).await).filter(|of| of.0 == 200);
        assert_eq!(wait_until("a read is answered", read).await.1["count"], Value::from("2"));
        node.etcd().put("small", "does not wait").await;
    })
    .await;
}

/// Such a list is one message.
#[tokio::test]
async fn sorted_streams_of_keys() {
    under_a_cap("unread sorted streams", async |node| {
        fill(node, 20).await;
        let sorted = RangeRequest { sort_target: range_request::SortTarget::Mod.into(), ..list("k") };
        let call = || {
            let (mut kv, sorted) = (Etcd(connection(node.etcd_address())).kv(), sorted.clone());
            tokio::spawn(async move { kv.range_stream(sorted).await })
        };
        let (_first, _, _others) = soon(futures_util::future::select_all((0..20).map(|_| call()))).await;
        let mut chunks = soon(call()).await.unwrap().unwrap().into_inner();
        let chunk = soon(chunks.message()).await;
        assert_eq!(chunk.unwrap().unwrap().range_response.unwrap().kvs.len(), 20);
    })
    .await;
}

#[tokio::test]
async fn watches_that_were_read_keep_no_buffers() {
    under_a_cap("idle watches after a large event", async |node| {
        let after = put_native(node, "first".into(), 1).await;
        put_native(node, "k/0".into(), VALUE_BYTES).await;
        fill(node, 1).await;
        let (mut idle, etcd) = (Vec::new(), node.etcd());
        for _ in 0..CLIENTS / 2 {
            let mut native = watch_native(connection(node.client_address()), after).await;
            soon(read_native(&mut native, 1)).await;
            let mut watches = Watches::open(&etcd, from_the_start()).await;
            watches.events(1).await;
            idle.push((native, watches));
        }
    })
    .await;
}
