//! Watches, leases and the barrier in a cluster that is upgraded from a release without them.

use process_tests::calls::{changes, keep_alive, open_watch, put_with_ttl, watch};
use process_tests::{Load, refusal};
use proto::v1::error_detail::Kind;
use proto::v1::{
    BeginRequest, Event, GetRequest, GetResponse, RaiseBarrierRequest, WatchRequest, WatchResponse,
};
use store::types::ClusterVersion;
use testing::{Cluster, NodeProcess, wait_until};
use tonic::{Code, Status, Streaming};

/// Keys in the first and the last range, whose leaders may differ in their versions. The load does not write them,
/// but it may delete the second.
const KEYS: [&str; 2] = ["a-lease", "z-lease"];

async fn get(node: &NodeProcess, key: &'static str) -> GetResponse {
    let request = GetRequest { key: key.into(), ..GetRequest::default() };
    wait_until("a read", async || node.kv().get(request.clone()).await.ok()).await.into_inner()
}

async fn present(node: &NodeProcess) -> u64 {
    let begin = async || node.kv().begin(BeginRequest::default()).await.ok();
    wait_until("a timestamp", begin).await.into_inner().timestamp
}

fn raise(barrier: u64) -> RaiseBarrierRequest {
    RaiseBarrierRequest { barrier, ..RaiseBarrierRequest::default() }
}

/// Repeats a call until it is refused for good. It must not succeed.
async fn final_error<T>(call: impl AsyncFn() -> Result<T, Status>) -> Status {
    wait_until("the leader answers", async || {
        let error = call().await.map(drop).expect_err("an older member does not know the call");
        (!matches!(refusal(&error), Some(Kind::NoLeader(_) | Kind::NotLeader(_) | Kind::Busy(_))))
            .then_some(error)
    })
    .await
}

/// Makes each new call through each node, while some of them run the release.
pub async fn are_refused(cluster: &Cluster) {
    for (node, key) in cluster.nodes.iter().flat_map(|node| KEYS.map(|key| (node, key))) {
        let after = present(node).await;
        let watched = final_error(async || open_watch(node.kv(), watch(key)).await).await;
        let read = final_error(async || node.kv().changes(changes(key, after)).await).await;
        let renewed = final_error(async || node.kv().keep_alive(keep_alive(key, after)).await).await;
        let put = final_error(async || node.kv().write(put_with_ttl(key, 60_000)).await).await;
        let raised = final_error(async || node.kv().raise_barrier(raise(1)).await).await;
        if node.options.program.is_some() {
            assert_eq!([watched, read, renewed, raised].map(|error| error.code()), [Code::Unimplemented; 4]);
            assert!(matches!(refusal(&put), Some(Kind::Invalid(_))), "{put:?}");
        } else {
            let (watches, leases) = (ClusterVersion::WATCH, ClusterVersion::LEASES);
            for (error, needed) in [
                (watched, watches),
                (read, watches),
                (renewed, leases),
                (put, leases),
                (raised, ClusterVersion::BARRIER),
            ] {
                let is_clear =
                    matches!(refusal(&error), Some(Kind::NeedsUpgrade(of)) if of.needed == needed.0);
                assert!(is_clear, "{key}: {error:?}");
            }
        }
        assert_eq!(get(node, key).await.value, None);
    }
}

/// Makes each new call through each node, once all of them are upgraded.
pub async fn work(cluster: &Cluster, load: &mut Load) {
    cluster.wait_upgraded().await;
    for (node, barrier) in cluster.nodes.iter().zip(1..) {
        wait_until("the barrier is raised", async || node.kv().raise_barrier(raise(barrier)).await.ok())
            .await;
        for (reader, key) in cluster.nodes.iter().flat_map(|node| KEYS.map(|key| (node, key))) {
            assert_eq!(get(reader, key).await.barrier, barrier, "{key}");
        }
    }
    let (key, before) = (KEYS[0], present(cluster.node(1)).await);
    load.lease(cluster, key).await;
    for node in &cluster.nodes {
        let found = get(node, key).await;
        let version = found.value.unwrap().version;
        assert_ne!(found.ttl_millis, 0);
        let renew = async || node.kv().keep_alive(keep_alive(key, version)).await.ok();
        assert!(wait_until("a keep-alive", renew).await.into_inner().alive);
        let read = async || node.kv().changes(changes(key, before)).await.ok();
        let events = wait_until("a page of changes", read).await.into_inner().events;
        assert_eq!(events.iter().map(|event| event.version).collect::<Vec<_>>(), [version]);
        assert!(Reader::open(node, before).await.read_until(version).await.0.contains(&events[0]));
    }
}

/// Restarts each node while it serves the watch. The pieces must add up to what one stream delivers.
pub async fn a_watch_survives_a_rolling_restart(cluster: &mut Cluster, load: &Load) {
    let start = present(cluster.node(1)).await;
    let (mut pieces, mut checkpoint) = (Vec::new(), start);
    for node in 1..=3 {
        let reader = Reader::open(cluster.node(node), checkpoint).await;
        let restart = async {
            load.more(50).await;
            assert_eq!(cluster.node_mut(node).stop().await.code(), Some(0));
            cluster.node_mut(node).start();
            let is_ready = async || cluster.node(node).status().await.filter(|status| status.ready);
            wait_until("the node is ready", is_ready).await;
        };
        let ((events, reached), ()) = tokio::join!(reader.read_until(u64::MAX), restart);
        pieces.extend(events);
        checkpoint = reached;
    }
    assert!(!pieces.is_empty());
    let (whole, _) = Reader::open(cluster.node(1), start).await.read_until(checkpoint).await;
    assert_eq!(pieces, whole);
}

/// One stream of a watch of all keys.
struct Reader {
    first: WatchResponse,
    stream: Streaming<WatchResponse>,
}

impl Reader {
    async fn open(node: &NodeProcess, after: u64) -> Self {
        let request = WatchRequest { after: Some(after), ..WatchRequest::default() };
        let open = async || open_watch(node.kv(), request.clone()).await.ok();
        let (first, stream) = wait_until("the watch is accepted", open).await;
        Self { first, stream }
    }

    /// Reads up to a timestamp, or until the stream ends. Returns the events, and the timestamp that they reach.
    async fn read_until(mut self, until: u64) -> (Vec<Event>, u64) {
        let WatchResponse { mut events, mut checkpoint } = self.first;
        while checkpoint < until
            && let Ok(Some(response)) = self.stream.message().await
        {
            events.extend(response.events);
            checkpoint = response.checkpoint;
        }
        let reached = checkpoint.min(until);
        events.retain(|event| event.version <= reached);
        (events, reached)
    }
}
