//! The `Kv` service.

use std::time::Duration;

use proto::peer::v1::ForwardRequest;
use proto::v1::batch_item::Request as ProtoRequest;
use proto::v1::batch_result::Result as ProtoResult;
use proto::v1::kv_server::Kv;
use proto::v1::{
    BatchItem, BatchRequest, BeginRequest, BeginResponse, ClaimRequest, ClaimResponse, CloseSessionRequest,
    CloseSessionResponse, ConditionalPutRequest, ConditionalPutResponse, DeleteRangeRequest,
    DeleteRangeResponse, DeleteRequest, DeleteResponse, GetRequest, GetResponse, HoldRequest, HoldResponse,
    OpenSessionRequest, OpenSessionResponse, PutRequest, PutResponse, ReleaseClaimsRequest,
    ReleaseClaimsResponse, ReleaseHoldRequest, ReleaseHoldResponse, ScanRequest, ScanResponse, SettleRequest,
    SettleResponse, WriteRequest, WriteResponse,
};
use tokio::sync::oneshot;
use tokio::time::timeout;
use tonic::{Request, Response, Status, Streaming};

use super::batch::{Batches, check_cluster};
use super::executor::Executor;
use super::method::Method;
use crate::errors;
use crate::guard::Call;

/// The node gives up at most this much earlier than the client, so that its error still arrives in time.
const WAY_BACK: Duration = Duration::from_millis(20);

/// Implements `kvcluster.v1.Kv`.
pub struct KvService {
    executor: Executor,
}

impl KvService {
    /// Serves requests with this executor.
    #[must_use]
    pub fn new(executor: Executor) -> Self {
        Self { executor }
    }

    /// Executes one request. It is executed even if the client goes away.
    async fn call(
        &self,
        call: Call,
        patience: Duration,
        request: ProtoRequest,
    ) -> Result<ProtoResult, Status> {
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
        let result = match timeout(patience, response).await {
            Ok(Ok(result)) => result.result,
            Ok(Err(_)) => Some(ProtoResult::Error(errors::lost(is_write))),
            Err(_) => Some(ProtoResult::Error(errors::deadline())),
        };
        match result {
            Some(ProtoResult::Error(detail)) => Err(errors::status(detail)),
            Some(response) => Ok(response),
            None => Err(mismatch()),
        }
    }

    fn patience<T>(&self, request: &Request<T>) -> Duration {
        let asked = request.metadata().get("grpc-timeout").and_then(|text| text.to_str().ok());
        match asked.and_then(parse_timeout) {
            Some(patience) => patience - WAY_BACK.min(patience / 10),
            None => self.executor.default_deadline(),
        }
    }
}

fn mismatch() -> Status {
    Status::internal("the answer does not fit the request: this is a bug, please report it")
}

/// Parses a timeout in the format of gRPC: digits and a unit.
fn parse_timeout(text: &str) -> Option<Duration> {
    let (digits, unit) = text.split_at_checked(text.len().checked_sub(1)?)?;
    let count: u64 = digits.parse().ok()?;
    match unit {
        "H" => Some(Duration::from_secs(count.checked_mul(3_600)?)),
        "M" => Some(Duration::from_secs(count.checked_mul(60)?)),
        "S" => Some(Duration::from_secs(count)),
        "m" => Some(Duration::from_millis(count)),
        "u" => Some(Duration::from_micros(count)),
        "n" => Some(Duration::from_nanos(count)),
        _ => None,
    }
}

/// Implements the whole service, because `async_trait` does not look into macros. All unary calls are alike.
macro_rules! serve {
    ($($name:ident: $request:ident -> $response:ident as $variant:ident;)*) => {
        #[tonic::async_trait]
        impl Kv for KvService {
            type BatchStream = Batches;

            async fn batch(
                &self,
                request: Request<Streaming<BatchRequest>>,
            ) -> Result<Response<Batches>, Status> {
                check_cluster(&self.executor, request.metadata())?;
                let unpack = |BatchRequest { items }| ForwardRequest { items, callers: Vec::new() };
                Batches::answer(&self.executor, request, unpack)
            }

            $(async fn $name(&self, mut request: Request<$request>) -> Result<Response<$response>, Status> {
                let patience = self.patience(&request);
                let answers = self.executor.answers(request.extensions());
                let call = Call::of(request.extensions_mut())?;
                match self.call(call, patience, ProtoRequest::$variant(request.into_inner())).await? {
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
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn grpc_timeouts_are_parsed() {
        assert_eq!(parse_timeout("5S"), Some(Duration::from_secs(5)));
        assert_eq!(parse_timeout("250m"), Some(Duration::from_millis(250)));
        assert_eq!(parse_timeout("1H"), Some(Duration::from_secs(3_600)));
        for wrong in ["", "S", "5", "5x", "-1S", "é", "99999999999999999999H", "18446744073709551615H"] {
            assert_eq!(parse_timeout(wrong), None, "{wrong}");
        }
    }
}
