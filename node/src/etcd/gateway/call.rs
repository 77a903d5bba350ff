//! Carries out a JSON request as a gRPC call within the process.

use std::future::{pending, ready};

use bytes::Bytes;
use futures_util::stream::{self, BoxStream};
use futures_util::{FutureExt, StreamExt, TryStreamExt};
use prost_reflect::MessageDescriptor;
use tokio::sync::oneshot;
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::http::header::ORIGIN;
use tonic::codegen::http::{Method, Request, Response, StatusCode};

use super::grpc::{self, Encoded};
use super::requests::Requests;
use super::responses::{self, Form, Json};
use super::{JSON, Services, methods, respond};
use crate::etcd::errors;
use crate::net::RequestMemory;

/// Answers a request for a method of the API.
pub(super) async fn serve(
    request: Request<Body>,
    services: Services,
    memory: RequestMemory,
) -> Response<Body> {
    call(request, services, memory).await.unwrap_or_else(|error| failure(&error, Form::Body))
}

async fn call(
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
    let mut messages = grpc::call(services, head, path, messages);
    if !method.is_server_streaming() {
        let message = messages.next().await.ok_or_else(errors::mismatch)??;
        let mut json = Json::new(method.output(), message, Form::Body);
        let first = json.next().ok_or_else(errors::mismatch)??;
        return Ok(match json.is_complete() {
            true => respond(StatusCode::OK, JSON, first),
            false => {
                let parts = stream::iter(std::iter::once(Ok(first)).chain(json));
                respond(StatusCode::OK, JSON, axum::body::Body::from_stream(parts))
            }
        });
    }
    let messages = messages.map(Some);
    // The stream ends with its messages, or with a request that is not valid.
    let failed = failed.into_stream().filter_map(async |error| Some(Some(Err(error.ok()?))));
    let all = stream::select_with_strategy(failed, messages.chain(stream::iter([None])), |(): &mut ()| {
        stream::PollNext::Left
    });
    let all = all.scan((), |(), message| ready(message));
    Ok(lines(method.output(), all.boxed()).await)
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
    kind: MessageDescriptor,
    messages: BoxStream<'static, Result<Encoded, Status>>,
) -> Response<Body> {
    let mut lines = messages
        .map_ok(move |message| stream::iter(Json::new(kind.clone(), message, Form::Line)))
        .try_flatten()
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
