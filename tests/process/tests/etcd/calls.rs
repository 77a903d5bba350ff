//! Clusters, requests and assertions that the tests share.

use std::fmt::Debug;
use std::time::Duration;

use etcd_proto::etcdserverpb::request_op::Request;
use etcd_proto::etcdserverpb::watch_request::RequestUnion;
use etcd_proto::etcdserverpb::*;
use etcd_proto::mvccpb::event::EventType;
use etcd_proto::mvccpb::{Event, KeyValue};
use testing::{Cluster, Etcd, Options};
use tokio::sync::mpsc;
use tokio_stream::wrappers::UnboundedReceiverStream;
use tonic::{Code, Status, Streaming};

pub const NO_LEASE: &str = "etcdserver: requested lease not found";

/// Starts nodes that serve etcd's API.
pub async fn start(voters: usize, flags: &[&str]) -> Cluster {
    let flags = flags.iter().map(ToString::to_string).collect();
    Cluster::start(voters, Options { flags, etcd: true, ..Options::default() }).await
}

/// Fails the test if something does not happen.
pub async fn soon<T>(event: impl Future<Output = T>) -> T {
    tokio::time::timeout(Duration::from_secs(30), event).await.expect("it happens within 30 s")
}

#[track_caller]
pub fn assert_refused<T: Debug>(answer: Result<T, Status>, code: Code, text: &str) {
    let error = answer.unwrap_err();
    assert_eq!((error.code(), error.message()), (code, text));
}

pub fn put(key: &str, value: impl AsRef<[u8]>) -> PutRequest {
    PutRequest { key: key.to_owned().into(), value: value.as_ref().to_vec().into(), ..Default::default() }
}

pub fn get(key: &str) -> RangeRequest {
    RangeRequest { key: key.to_owned().into(), ..Default::default() }
}

/// Returns a request for the keys that begin with `name` and a slash.
pub fn list(name: &str) -> RangeRequest {
    RangeRequest { range_end: format!("{name}0").into(), ..get(&format!("{name}/")) }
}

pub fn delete(RangeRequest { key, range_end, .. }: RangeRequest) -> DeleteRangeRequest {
    DeleteRangeRequest { key, range_end, prev_kv: false }
}

pub fn watch(RangeRequest { key, range_end, .. }: RangeRequest) -> WatchCreateRequest {
    WatchCreateRequest { key, range_end, ..Default::default() }
}

pub fn operation(request: Request) -> RequestOp {
    RequestOp { request: Some(request) }
}

pub fn put_all(puts: impl IntoIterator<Item = PutRequest>) -> TxnRequest {
    let success = puts.into_iter().map(|put| operation(Request::RequestPut(put))).collect();
    TxnRequest { success, ..Default::default() }
}

pub fn revision(header: Option<ResponseHeader>) -> i64 {
    header.unwrap().revision
}

pub async fn compact(etcd: &Etcd, revision: i64) -> Result<(), Status> {
    etcd.kv().compact(CompactionRequest { revision, physical: true }).await.map(drop)
}

pub async fn revoke(etcd: &Etcd, id: i64) -> Result<i64, Status> {
    Ok(revision(etcd.leases().lease_revoke(LeaseRevokeRequest { id }).await?.into_inner().header))
}

pub async fn time_to_live(etcd: &Etcd, id: i64) -> LeaseTimeToLiveResponse {
    etcd.leases().lease_time_to_live(LeaseTimeToLiveRequest { id, keys: true }).await.unwrap().into_inner()
}

/// Renews a lease once. Returns its TTL, which is 0 if it has ended.
pub async fn keep_alive(etcd: &Etcd, id: i64) -> Result<i64, Status> {
    let requests = tokio_stream::iter([LeaseKeepAliveRequest { id }]);
    let response = etcd.leases().lease_keep_alive(requests).await?.into_inner().message().await?;
    Ok(response.ok_or_else(|| Status::unavailable("the stream has ended"))?.ttl)
}

/// Shows a key as `key=value@revision`.
pub fn shown(kv: &KeyValue) -> String {
    format!("{}={}@{}", kv.key.escape_ascii(), kv.value.escape_ascii(), kv.mod_revision)
}

/// Shows a put like a key, and a delete as `-key@revision`.
pub fn shown_event(event: &Event) -> String {
    let kv = event.kv.as_ref().unwrap();
    match event.r#type() {
        EventType::Put => shown(kv),
        EventType::Delete => format!("-{}@{}", kv.key.escape_ascii(), kv.mod_revision),
    }
}

/// A stream of watches.
pub struct Watches {
    requests: mpsc::UnboundedSender<WatchRequest>,
    pub responses: Streaming<WatchResponse>,
}

impl Watches {
    /// Opens a stream, and asks for a watch.
    pub async fn try_open(etcd: &Etcd, create: WatchCreateRequest) -> Result<Self, Status> {
        let (requests, sent) = mpsc::unbounded_channel();
        requests.send(WatchRequest { request_union: Some(RequestUnion::CreateRequest(create)) }).unwrap();
        let responses = etcd.watches().watch(UnboundedReceiverStream::new(sent)).await?.into_inner();
        Ok(Self { requests, responses })
    }

    /// Opens a stream, and waits until its watch is created.
    pub async fn open(etcd: &Etcd, create: WatchCreateRequest) -> Self {
        let mut watches = Self::try_open(etcd, create).await.unwrap();
        let first = watches.next().await;
        assert!(first.created && !first.canceled, "{first:?}");
        watches
    }

    /// Sends a request, and returns the next response.
    pub async fn ask(&mut self, request: RequestUnion) -> WatchResponse {
        self.requests.send(WatchRequest { request_union: Some(request) }).unwrap();
        self.next().await
    }

    pub async fn next(&mut self) -> WatchResponse {
        soon(self.responses.message()).await.unwrap().expect("the stream goes on")
    }

    /// Reads responses until they have at least this many events.
    pub async fn events(&mut self, count: usize) -> Vec<Event> {
        let mut events = Vec::new();
        while events.len() < count {
            events.extend(self.next().await.events);
        }
        events
    }

    pub async fn expect(&mut self, expected: &[&str]) {
        assert_eq!(self.events(expected.len()).await.iter().map(shown_event).collect::<Vec<_>>(), expected);
    }
}
