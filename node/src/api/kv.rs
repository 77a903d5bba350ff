//! The `Kv` service.

use proto::peer::v1::ForwardRequest;
use proto::v1::batch_item::Request as ProtoRequest;
use proto::v1::batch_result::Result as ProtoResult;
use proto::v1::kv_server::Kv;
use proto::v1::{
    BatchItem, BatchRequest, BeginRequest, BeginResponse, ChangesRequest, ChangesResponse, ClaimRequest,
    ClaimResponse, CloseSessionRequest, CloseSessionResponse, ConditionalPutRequest, ConditionalPutResponse,
    DeleteRangeRequest, DeleteRangeResponse, DeleteRequest, DeleteResponse, GetRequest, GetResponse,
    HoldRequest, HoldResponse, KeepAliveRequest, KeepAliveResponse, OpenSessionRequest, OpenSessionResponse,
    PutRequest, PutResponse, RaiseBarrierRequest, RaiseBarrierResponse, ReleaseClaimsRequest,
    ReleaseClaimsResponse, ReleaseHoldRequest, ReleaseHoldResponse, ScanRequest, ScanResponse, SettleRequest,
    SettleResponse, WatchRequest, WriteRequest, WriteResponse,
};
use tokio::sync::oneshot;
use tokio::time::{Instant, timeout_at};
use tonic::{Request, Response, Status, Streaming};

use super::batch::{Batches, check_cluster};
use super::executor::Executor;
use super::method::Method;
use super::watch::{WatchStream, Watching};
use crate::errors;
use crate::guard::Call;
use crate::net::Deadline;

/// Implements `kvcluster.v1.Kv`.
pub struct KvService {
    executor: Executor,
    watching: Watching,
    watches_per_connection: usize,
}

impl KvService {
    /// Serves requests with this executor. Watches get half of a connection's `streams`, so that they never block a
    /// keep-alive.
    #[must_use]
    pub fn new(executor: Executor, watching: Watching, streams: u32) -> Self {
        Self { executor, watching, watches_per_connection: streams as usize / 2 }
    }

    /// Executes one request. It is executed even if the client goes away.
    async fn call(
        &self,
        call: Call,
        deadline: Instant,
        request: ProtoRequest,
    ) -> Result<ProtoResult, Status> {
        let patience = deadline.saturating_duration_since(Instant::now());
        let deadline_millis = u32::try_from(patience.as_millis()).unwrap_or(u32::MAX).max(1);
        let is_write = Method::of(&request).is_write();
        let (responded, response) = oneshot::channel();
        self.executor.execute(
            &call,
            "",
            BatchItem { id: 0, deadline_millis, request: Some(request) },
            |result| {
                // The caller may have gone away.
                let _ = responded.send(result);
            },
        );
        let result = match timeout_at(deadline, response).await {
            Ok(Ok(result)) => result.result,
            Ok(Err(_)) => Some(ProtoResult::Error(errors::lost(is_write))),
            Err(_) => Some(ProtoResult::Error(errors::deadline(is_write))),
        };
        match result {
            Some(ProtoResult::Error(detail)) => Err(errors::status(detail)),
            Some(response) => Ok(response),
            None => Err(mismatch()),
        }
    }

    fn deadline<T>(&self, request: &Request<T>) -> Instant {
        match request.extensions().get() {
            Some(Deadline(deadline)) => *deadline,
            None => Instant::now() + self.executor.default_deadline(),
        }
    }
}

fn mismatch() -> Status {
    Status::internal("the answer does not fit the request: this is a bug, please report it")
}

/// Implements the whole service, because `async_trait` does not look into macros. All unary calls are alike.
macro_rules! serve {
    ($($name:ident: $request:ident -> $response:ident as $variant:ident;)*) => {
        #[tonic::async_trait]
        impl Kv for KvService {
            type BatchStream = Batches;
            type WatchStream = WatchStream;

            async fn watch(&self, request: Request<WatchRequest>) -> Result<Response<WatchStream>, Status> {
                check_cluster(&self.executor, request.metadata())?;
                WatchStream::open(&self.watching, &self.executor, self.watches_per_connection, request)
            }

            async fn batch(
                &self,
                request: Request<Streaming<BatchRequest>>,
            ) -> Result<Response<Batches>, Status> {
                check_cluster(&self.executor, request.metadata())?;
                let unpack = |BatchRequest { items }| ForwardRequest { items, callers: Vec::new() };
                Batches::answer(&self.executor, request, unpack)
            }

            $(async fn $name(&self, mut request: Request<$request>) -> Result<Response<$response>, Status> {
                let deadline = self.deadline(&request);
                let answers = self.executor.answers(request.extensions());
                let call = Call::of(request.extensions_mut())?;
                match self.call(call, deadline, ProtoRequest::$variant(request.into_inner())).await? {
                    ProtoResult::$variant(response) => answers.answer(response),
                    _ => Err(mismatch()),
                }
            })*
        }
    };
}

serve! {
    get: GetRequest -> GetResponse as Get;
    put: PutRequest -> PutResponse as Put;
    conditional_put: ConditionalPutRequest -> ConditionalPutResponse as ConditionalPut;
    delete: DeleteRequest -> DeleteResponse as Delete;
    delete_range: DeleteRangeRequest -> DeleteRangeResponse as DeleteRange;
    scan: ScanRequest -> ScanResponse as Scan;
    write: WriteRequest -> WriteResponse as Write;
    open_session: OpenSessionRequest -> OpenSessionResponse as OpenSession;
    hold: HoldRequest -> HoldResponse as Hold;
    release_hold: ReleaseHoldRequest -> ReleaseHoldResponse as ReleaseHold;
    settle: SettleRequest -> SettleResponse as Settle;
    close_session: CloseSessionRequest -> CloseSessionResponse as CloseSession;
    begin: BeginRequest -> BeginResponse as Begin;
    claim: ClaimRequest -> ClaimResponse as Claim;
    release_claims: ReleaseClaimsRequest -> ReleaseClaimsResponse as ReleaseClaims;
    changes: ChangesRequest -> ChangesResponse as Changes;
    keep_alive: KeepAliveRequest -> KeepAliveResponse as KeepAlive;
    raise_barrier: RaiseBarrierRequest -> RaiseBarrierResponse as RaiseBarrier;
}
