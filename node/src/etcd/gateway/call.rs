//! Carries out a JSON request as a gRPC call within the process.

use std::future::{pending, ready};

use bytes::{Buf, BufMut, Bytes};
use futures_util::stream::{self, BoxStream};
use futures_util::{FutureExt, StreamExt, TryStreamExt};
use prost_reflect::MessageDescriptor;
use tokio::sync::oneshot;
use tonic::Status;
use tonic::body::Body;
use tonic::client::Grpc;
use tonic::codec::{Codec, DecodeBuf, Decoder, EncodeBuf, Encoder};
use tonic::codegen::http::header::{AUTHORIZATION, ORIGIN};
use tonic::codegen::http::uri::PathAndQuery;
use tonic::codegen::http::{HeaderMap, HeaderName, Method, Request, Response, StatusCode};
use tonic::metadata::MetadataMap;

use super::requests::Requests;
use super::responses::{self, Form};
use super::{JSON, Services, methods, respond};
use crate::etcd::Etcd;
use crate::net::RequestMemory;

/// Answers a request for a method of the API.
pub(super) async fn answer(
    etcd: Etcd,
    request: Request<Body>,
    services: Services,
    memory: RequestMemory,
) -> Response<Body> {
    call(etcd, request, services, memory).await.unwrap_or_else(|error| failure(&error, Form::Body))
}

async fn call(
    etcd: Etcd,
    request: Request<Body>,
    services: Services,
    memory: RequestMemory,
) -> Result<Response<Body>, Status> {
    let (head, body) = request.into_parts();
    let (path, method) = methods::find(head.uri.path())?;
    if head.method != Method::POST {
        return Err(Status::unimplemented("Method Not Allowed"));
    }
    // Any web page can make a browser send a POST to any address, such as that of `kv-node dev`.
    if head.headers.contains_key(ORIGIN) {
        return Err(Status::permission_denied("requests from web pages are refused: send no Origin header"));
    }
    let requests = Requests::new(body, method.input(), memory);
    let (fail, failed) = oneshot::channel();
    let messages = if method.is_client_streaming() {
        until_error(requests, fail)
    } else {
        stream::iter([requests.only().await?]).boxed()
    };
    let request = tonic::Request::from_parts(metadata(&head.headers), head.extensions, messages);
    let mut client = Grpc::new(services).max_decoding_message_size(usize::MAX);
    let path = PathAndQuery::from_static(path);
    if !method.is_server_streaming() {
        let message = client.client_streaming(request, path, Encoded).await?.into_inner();
        return Ok(respond(
            StatusCode::OK,
            JSON,
            responses::message(etcd, method.output(), message, Form::Body).await?,
        ));
    }
    let messages = stream::once(async move { client.streaming(request, path, Encoded).await });
    let messages = messages.map_ok(tonic::Response::into_inner).try_flatten().map(Some);
    // The stream ends with its messages, or with a request that is not valid.
    let failed = failed.into_stream().filter_map(async |error| Some(Some(Err(error.ok()?))));
    let all = stream::select_with_strategy(failed, messages.chain(stream::iter([None])), |(): &mut ()| {
        stream::PollNext::Left
    });
    let all = all.scan((), |(), message| ready(message));
    Ok(lines(etcd, method.output(), all.boxed()).await)
}

/// Returns the messages of a body. After an error, which goes to `fail`, they do not end, since the service
/// would take that for success.
fn until_error(requests: Requests, fail: oneshot::Sender<Status>) -> BoxStream<'static, Bytes> {
    let messages = stream::unfold((requests, fail), |(mut requests, fail)| async {
        match requests.next().await {
            Ok(message) => Some((message?, (requests, fail))),
            Err(error) => {
                // The response may have ended already.
                let _ = fail.send(error);
                pending().await
            }
        }
    });
    messages.fuse().boxed()
}

/// Returns a line for each message, and for the error that ends them. The first of them decides the HTTP status.
async fn lines(
    etcd: Etcd,
    kind: MessageDescriptor,
    messages: BoxStream<'static, Result<Bytes, Status>>,
) -> Response<Body> {
    let mut lines = messages
        .and_then(move |message| responses::message(etcd.clone(), kind.clone(), message, Form::Line))
        .boxed();
    let first = match lines.next().await {
        Some(Ok(first)) => first,
        Some(Err(error)) => return failure(&error, Form::Line),
        None => return respond(StatusCode::OK, JSON, Bytes::new()),
    };
    let others = stream::unfold(Some(lines), |lines| async {
        let mut lines = lines?;
        Some(match lines.next().await? {
            Ok(line) => (line, Some(lines)),
            Err(error) => (responses::error(&error, Form::Line), None),
        })
    });
    let all = stream::iter([first]).chain(others).map(Ok::<_, Status>);
    respond(StatusCode::OK, JSON, axum::body::Body::from_stream(all))
}

fn failure(error: &Status, form: Form) -> Response<Body> {
    respond(responses::http_status(error.code()), JSON, responses::error(error, form))
}

/// Returns the headers that are meant for the gRPC call.
fn metadata(headers: &HeaderMap) -> MetadataMap {
    let passed = headers.iter().filter_map(|(name, value)| {
        let name = match name.as_str().strip_prefix("grpc-metadata-") {
            Some(inner) => HeaderName::try_from(inner).ok()?,
            None => (name == AUTHORIZATION || name == "grpc-timeout").then(|| name.clone())?,
        };
        Some((name, value.clone()))
    });
    MetadataMap::from_headers(passed.collect())
}

/// Passes on messages that are encoded already.
struct Encoded;

impl Codec for Encoded {
    type Encode = Bytes;
    type Decode = Bytes;
    type Encoder = Self;
    type Decoder = Self;

    fn encoder(&mut self) -> Self {
        Self
    }

    fn decoder(&mut self) -> Self {
        Self
    }
}

impl Encoder for Encoded {
    type Item = Bytes;
    type Error = Status;

    fn encode(&mut self, message: Bytes, buffer: &mut EncodeBuf<'_>) -> Result<(), Status> {
        buffer.put(message);
        Ok(())
    }
}

impl Decoder for Encoded {
    type Item = Bytes;
    type Error = Status;

    fn decode(&mut self, buffer: &mut DecodeBuf<'_>) -> Result<Option<Bytes>, Status> {
        Ok(Some(buffer.copy_to_bytes(buffer.remaining())))
    }
}
