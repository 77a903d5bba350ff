//! The `Kv` service.

use std::future::ready;
use std::sync::Arc;

use bytes::Bytes;
use prost::{DecodeError, Message};
use proto::peer::v1::ForwardRequest;
use proto::v1::batch_item::Request as ProtoRequest;
use proto::v1::batch_result::Result as ProtoResult;
use proto::v1::{BatchItem, BatchRequest, WatchRequest};
use tokio::sync::oneshot;
use tokio::time::{Instant, timeout_at};
use tonic::body::Body;
use tonic::codegen::http;
use tonic::server::Grpc;
use tonic::{Request, Status, Streaming};
use tonic_prost::ProstCodec;
use tower::service_fn;

use super::batch::{Batches, check_cluster};
use super::executor::Executor;
use super::method::Method;
use super::unary;
use super::watch::{WatchStream, Watching};
use crate::errors;
use crate::guard::Call;
use crate::net::{Bounded, Deadline, Remote, Responses};

type Response = http::Response<Body>;

/// A method of `kvcluster.v1.Kv`.
#[derive(Clone, Copy)]
pub(crate) enum KvMethod {
    Unary(UnaryMethod),
    Batch,
    Watch,
}

/// What one unary method does not share with the others.
#[derive(Clone, Copy)]
pub(crate) struct UnaryMethod {
    decode: fn(Bytes) -> Result<ProtoRequest, DecodeError>,
    /// Takes the unread responses of the connection, and the maximum size of a message.
    respond: fn(ProtoResult, &Responses, usize) -> Result<Response, Status>,
}

impl KvMethod {
    /// Returns the method at this path, if it is one of this service.
    pub(crate) fn of(path: &str) -> Option<Self> {
        // A unary method has the name of its request and its result in a batch.
        macro_rules! unary {
            ($name:expr, $($method:ident)*) => {
                match $name {
                    $(stringify!($method) => Some(UnaryMethod {
                        decode: |message| Message::decode(message).map(ProtoRequest::$method),
                        respond: |result, responses, most| match result {
                            ProtoResult::$method(response) => unary::respond(responses.respond(response)?, most),
                            _ => Err(mismatch()),
                        },
                    }),)*
                    _ => None,
                }
            };
        }
        match path.strip_prefix("/kvcluster.v1.Kv/")? {
            "Batch" => Some(Self::Batch),
            "Watch" => Some(Self::Watch),
            name => unary!(
                name,
                Get Put ConditionalPut Delete DeleteRange Scan Write Begin Claim ReleaseClaims Changes KeepAlive
                OpenSession Settle CloseSession Hold ReleaseHold RaiseBarrier Stage Resolve LockRows RenewLocks
                UnlockRows
            )
            .map(Self::Unary),
        }
    }
}

/// Implements `kvcluster.v1.Kv`.
pub struct KvService {
    executor: Executor,
    watching: Watching,
    watches_per_connection: usize,
    message_bytes: usize,
}

impl KvService {
    /// Serves requests with this executor. Watches get half of a connection's `streams`, so that they never block a
    /// keep-alive.
    #[must_use]
    pub fn new(executor: Executor, watching: Watching, streams: u32, message_bytes: usize) -> Self {
        Self { executor, watching, watches_per_connection: streams as usize / 2, message_bytes }
    }

    /// Serves a unary call. The future does not hold the headers, because it is moved several times.
    pub(crate) fn unary(
        self: Arc<Self>,
        method: UnaryMethod,
        (mut call, deadline, remote): (Call, Option<Deadline>, Option<&Remote>),
        request: http::Request<Bounded<Body>>,
    ) -> Result<impl Future<Output = Result<Response, Status>> + use<>, Status> {
        unary::check_encoding(request.headers())?;
        let (responses, body) = (self.executor.responses_of(remote), request.into_body());
        Ok(async move {
            let message = unary::receive(body).await?;
            let request = (method.decode)(message).map_err(|error| Status::internal(error.to_string()))?;
            // A caller can hold back its message after the headers.
            call.refresh().map_err(errors::not_admitted)?;
            let deadline =
                deadline.map_or_else(|| Instant::now() + self.executor.default_deadline(), |Deadline(at)| at);
            let result = self.execute(&call, deadline, request).await?;
            (method.respond)(result, &responses, self.message_bytes)
        })
    }

    pub(crate) async fn batch(self: Arc<Self>, request: http::Request<Bounded<Body>>) -> Response {
        let open = |request: Request<Streaming<BatchRequest>>| {
            check_cluster(&self.executor, request.metadata())?;
            let unpack = |BatchRequest { items }| ForwardRequest { items, callers: Vec::new() };
            Batches::respond(&self.executor, request, unpack)
        };
        self.grpc().streaming(service_fn(|request| ready(open(request))), request).await
    }

    pub(crate) async fn watch(self: Arc<Self>, request: http::Request<Bounded<Body>>) -> Response {
        let open = |request: Request<WatchRequest>| {
            check_cluster(&self.executor, request.metadata())?;
            WatchStream::open(&self.watching, &self.executor, self.watches_per_connection, request)
        };
        self.grpc().server_streaming(service_fn(|request| ready(open(request))), request).await
    }

    fn grpc<Out, In>(&self) -> Grpc<ProstCodec<Out, In>>
    where
        Out: Message + 'static,
        In: Message + Default + 'static,
    {
        Grpc::new(ProstCodec::default()).max_decoding_message_size(self.message_bytes)
    }

    /// Executes one request, even if the client goes away.
    fn execute(
        &self,
        call: &Call,
        deadline: Instant,
        request: ProtoRequest,
    ) -> impl Future<Output = Result<ProtoResult, Status>> + use<> {
        let timeout = deadline.saturating_duration_since(Instant::now());
        let deadline_millis = u32::try_from(timeout.as_millis()).unwrap_or(u32::MAX).max(1);
        let is_write = Method::of(&request).is_write();
        let (responded, response) = oneshot::channel();
        self.executor.execute(
            call,
            "",
            BatchItem { id: 0, deadline_millis, request: Some(request) },
            |result| {
                // The caller may have gone away.
                let _ = responded.send(result);
            },
        );
        async move {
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
    }
}

fn mismatch() -> Status {
    Status::internal("the answer does not fit the request: this is a bug, please report it")
}

#[cfg(test)]
mod tests {
    use prost_reflect::DescriptorPool;

    use super::*;

    #[test]
    fn every_method_of_the_service_is_served() {
        let service =
            DescriptorPool::decode(proto::DESCRIPTORS).unwrap().get_service_by_name("kvcluster.v1.Kv");
        for method in service.unwrap().methods() {
            let served = KvMethod::of(&format!("/kvcluster.v1.Kv/{}", method.name()));
            let is_unary = served.map(|served| matches!(served, KvMethod::Unary(_)));
            assert_eq!(is_unary, Some(!method.is_server_streaming()), "{}", method.name());
        }
    }
}
