//! A fake KvCluster node for tests of the load generator. It keeps its keys in memory and can stall.

use std::collections::BTreeMap;
use std::pin::Pin;
use std::sync::{Arc, Mutex, OnceLock};
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures_util::{Stream, StreamExt};
use proto::v1::kv_server::{Kv, KvServer};
use proto::v1::{self, batch_item, batch_result, condition, error_detail};
use tokio::net::TcpListener;
use tokio::sync::watch;
use tonic::transport::server::TcpIncoming;
use tonic::{Request, Response, Status, Streaming};

/// A fake node.
#[derive(Clone, Default, Debug)]
pub struct StandIn {
    keys: Arc<Mutex<BTreeMap<Bytes, (Bytes, u64)>>>,
    /// Number of reads and writes so far.
    served: watch::Sender<usize>,
    stall: Option<(usize, Duration)>,
    stall_start: Arc<OnceLock<Instant>>,
    /// Number of items in each message that arrived on a batch stream.
    pub batches: Arc<Mutex<Vec<usize>>>,
}

impl StandIn {
    /// Starts serving on the current runtime. Returns the address.
    pub async fn serve(self) -> String {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let server = tonic::transport::Server::builder().add_service(KvServer::new(self));
        // As on a real node. With Nagle's algorithm, an answer can wait for the client's next request.
        let incoming = TcpIncoming::from(listener).with_nodelay(Some(true));
        tokio::spawn(server.serve_with_incoming(incoming));
        address
    }

    /// Creates a node that stalls for `length` once it has served `after` operations.
    pub fn stalled(after: usize, length: Duration) -> Self {
        StandIn { stall: Some((after, length)), ..StandIn::default() }
    }

    /// Waits until `enough` accepts the number of operations that were served since this call.
    pub async fn until(&self, enough: impl Fn(usize) -> bool) {
        let mut served = self.served.subscribe();
        let before = *served.borrow();
        let done = served.wait_for(|count| enough(count - before));
        tokio::time::timeout(Duration::from_secs(60), done).await.expect("too few operations").unwrap();
    }

    async fn wait(&self) {
        if let Some((after, length)) = self.stall
            && *self.served.borrow() >= after
        {
            tokio::time::sleep_until((*self.stall_start.get_or_init(Instant::now) + length).into()).await;
        }
    }

    fn set(&self, key: Bytes, value: Bytes) -> u64 {
        let mut keys = self.keys.lock().unwrap();
        let version = keys.values().map(|(_, version)| *version).max().unwrap_or(0) + 1;
        keys.insert(key, (value, version));
        self.served.send_modify(|count| *count += 1);
        version
    }

    fn find(&self, key: &Bytes) -> Option<v1::VersionedValue> {
        let keys = self.keys.lock().unwrap();
        keys.get(key).map(|(value, version)| v1::VersionedValue { value: value.clone(), version: *version })
    }

    fn read(&self, key: &Bytes) -> v1::GetResponse {
        self.served.send_modify(|count| *count += 1);
        v1::GetResponse { value: self.find(key), ..v1::GetResponse::default() }
    }

    fn swap(&self, request: v1::ConditionalPutRequest) -> v1::ConditionalPutResponse {
        let current = self.find(&request.key);
        let wanted = match request.condition.and_then(|condition| condition.test) {
            Some(condition::Test::Version(version)) => version,
            other => panic!("{other:?}"),
        };
        if current.as_ref().map_or(0, |current| current.version) != wanted {
            let failure = Some(v1::ConditionFailure { index: 0, current, conflict: None });
            return v1::ConditionalPutResponse { failure, timestamp: 0 };
        }
        v1::ConditionalPutResponse { failure: None, timestamp: self.set(request.key, request.value) }
    }

    fn result(&self, item: v1::BatchItem) -> v1::BatchResult {
        let result = match item.request {
            Some(batch_item::Request::Put(put)) if put.key.is_empty() => {
                let kind = Some(error_detail::Kind::Busy(v1::Busy { retry_after_millis: 1 }));
                batch_result::Result::Error(v1::ErrorDetail { kind, ..Default::default() })
            }
            Some(batch_item::Request::Put(put)) => {
                batch_result::Result::Put(v1::PutResponse { timestamp: self.set(put.key, put.value) })
            }
            Some(batch_item::Request::Get(get)) => batch_result::Result::Get(self.read(&get.key)),
            Some(batch_item::Request::ConditionalPut(put)) => {
                batch_result::Result::ConditionalPut(self.swap(put))
            }
            other => panic!("{other:?}"),
        };
        v1::BatchResult { id: item.id, result: Some(result) }
    }
}

type Answer<T> = Result<Response<T>, Status>;

#[tonic::async_trait]
impl Kv for StandIn {
    type BatchStream = Pin<Box<dyn Stream<Item = Result<v1::BatchResponse, Status>> + Send>>;
    type WatchStream = Pin<Box<dyn Stream<Item = Result<v1::WatchResponse, Status>> + Send>>;

    async fn get(&self, request: Request<v1::GetRequest>) -> Answer<v1::GetResponse> {
        self.wait().await;
        Ok(Response::new(self.read(&request.into_inner().key)))
    }

    async fn put(&self, request: Request<v1::PutRequest>) -> Answer<v1::PutResponse> {
        self.wait().await;
        let v1::PutRequest { key, value, .. } = request.into_inner();
        if key.is_empty() {
            return Err(Status::resource_exhausted("busy"));
        }
        Ok(Response::new(v1::PutResponse { timestamp: self.set(key, value) }))
    }

    async fn conditional_put(
        &self,
        request: Request<v1::ConditionalPutRequest>,
    ) -> Answer<v1::ConditionalPutResponse> {
        Ok(Response::new(self.swap(request.into_inner())))
    }

    async fn batch(&self, request: Request<Streaming<v1::BatchRequest>>) -> Answer<Self::BatchStream> {
        let server = self.clone();
        let answers = request.into_inner().map(move |message| {
            let items = message?.items;
            server.batches.lock().unwrap().push(items.len());
            // Answers in reverse order, which the protocol allows.
            Ok(v1::BatchResponse {
                results: items.into_iter().rev().map(|item| server.result(item)).collect(),
            })
        });
        Ok(Response::new(Box::pin(answers)))
    }

    async fn write(&self, _: Request<v1::WriteRequest>) -> Answer<v1::WriteResponse> {
        Err(Status::unimplemented("write"))
    }

    async fn scan(&self, _: Request<v1::ScanRequest>) -> Answer<v1::ScanResponse> {
        Err(Status::unimplemented("scan"))
    }

    async fn delete(&self, _: Request<v1::DeleteRequest>) -> Answer<v1::DeleteResponse> {
        Err(Status::unimplemented("delete"))
    }

    async fn delete_range(&self, _: Request<v1::DeleteRangeRequest>) -> Answer<v1::DeleteRangeResponse> {
        Err(Status::unimplemented("delete_range"))
    }

    async fn open_session(&self, _: Request<v1::OpenSessionRequest>) -> Answer<v1::OpenSessionResponse> {
        Err(Status::unimplemented("open_session"))
    }

    async fn begin(&self, _: Request<v1::BeginRequest>) -> Answer<v1::BeginResponse> {
        Err(Status::unimplemented("begin"))
    }

    async fn claim(&self, _: Request<v1::ClaimRequest>) -> Answer<v1::ClaimResponse> {
        Err(Status::unimplemented("claim"))
    }

    async fn release_claims(
        &self,
        _: Request<v1::ReleaseClaimsRequest>,
    ) -> Answer<v1::ReleaseClaimsResponse> {
        Err(Status::unimplemented("release_claims"))
    }

    async fn watch(&self, _: Request<v1::WatchRequest>) -> Answer<Self::WatchStream> {
        Err(Status::unimplemented("watch"))
    }

    async fn changes(&self, _: Request<v1::ChangesRequest>) -> Answer<v1::ChangesResponse> {
        Err(Status::unimplemented("changes"))
    }

    async fn keep_alive(&self, _: Request<v1::KeepAliveRequest>) -> Answer<v1::KeepAliveResponse> {
        Err(Status::unimplemented("keep_alive"))
    }

    async fn hold(&self, _: Request<v1::HoldRequest>) -> Answer<v1::HoldResponse> {
        Err(Status::unimplemented("hold"))
    }

    async fn raise_barrier(&self, _: Request<v1::RaiseBarrierRequest>) -> Answer<v1::RaiseBarrierResponse> {
        Err(Status::unimplemented("raise_barrier"))
    }

    async fn stage(&self, _: Request<v1::StageRequest>) -> Answer<v1::StageResponse> {
        Err(Status::unimplemented("stage"))
    }

    async fn resolve(&self, _: Request<v1::ResolveRequest>) -> Answer<v1::ResolveResponse> {
        Err(Status::unimplemented("resolve"))
    }

    async fn lock_rows(&self, _: Request<v1::LockRowsRequest>) -> Answer<v1::LockRowsResponse> {
        Err(Status::unimplemented("lock_rows"))
    }

    async fn renew_locks(&self, _: Request<v1::RenewLocksRequest>) -> Answer<v1::RenewLocksResponse> {
        Err(Status::unimplemented("renew_locks"))
    }

    async fn unlock_rows(&self, _: Request<v1::UnlockRowsRequest>) -> Answer<v1::UnlockRowsResponse> {
        Err(Status::unimplemented("unlock_rows"))
    }

    async fn release_hold(&self, _: Request<v1::ReleaseHoldRequest>) -> Answer<v1::ReleaseHoldResponse> {
        Err(Status::unimplemented("release_hold"))
    }

    async fn settle(&self, _: Request<v1::SettleRequest>) -> Answer<v1::SettleResponse> {
        Err(Status::unimplemented("settle"))
    }

    async fn close_session(&self, _: Request<v1::CloseSessionRequest>) -> Answer<v1::CloseSessionResponse> {
        Err(Status::unimplemented("close_session"))
    }
}
