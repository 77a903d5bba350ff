//! Makes a gRPC call within the process. Messages are passed on as they are, so that a large one is not copied.

use std::convert::Infallible;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::stream::{self, BoxStream};
use futures_util::{StreamExt, TryStreamExt};
use http_body_util::BodyExt;
use tonic::body::Body;
use tonic::codegen::http::header::{AUTHORIZATION, CONTENT_TYPE};
use tonic::codegen::http::request::Parts;
use tonic::codegen::http::{HeaderMap, HeaderName, HeaderValue, Request, Uri, Version};
use tonic::{Code, Status};
use tower::ServiceExt;

use super::Services;
use crate::etcd::errors;
use crate::net::{PREFIX, Responses, Unread};

/// An encoded message of a response.
pub(super) struct Encoded {
    pub(super) bytes: Bytes,
    /// Counts it, if it is large enough for that.
    pub(super) unread: Option<Arc<Unread>>,
}

/// Calls the method at `path` on behalf of the request with this `head`, and returns the messages of the response.
pub(super) fn call(
    services: Services,
    mut head: Parts,
    path: &'static str,
    messages: BoxStream<'static, Bytes>,
) -> BoxStream<'static, Result<Encoded, Status>> {
    (head.uri, head.version, head.headers) =
        (Uri::from_static(path), Version::HTTP_2, metadata(&head.headers));
    // The size of a request is limited far below 4 GiB.
    let frames = messages.map(|message| [&[0][..], &(message.len() as u32).to_be_bytes(), &message].concat());
    let body = Body::new(axum::body::Body::from_stream(frames.map(Ok::<_, Infallible>)));
    let called = async move {
        let Ok(response) = services.oneshot(Request::from_parts(head, body)).await;
        let (mut head, body) = response.into_parts();
        check(&head.headers)?;
        let (responses, unread) = (head.extensions.remove(), head.extensions.remove());
        Ok::<_, Status>(stream::try_unfold(
            ResponseReader { body, responses, frame: Bytes::new(), unread },
            ResponseReader::next,
        ))
    };
    stream::once(called).try_flatten().boxed()
}

/// Returns the headers that are meant for the gRPC call.
fn metadata(headers: &HeaderMap) -> HeaderMap {
    let passed = headers.iter().filter_map(|(name, value)| {
        let name = match name.as_str().strip_prefix("grpc-metadata-") {
            Some(inner) => HeaderName::try_from(inner).ok()?,
            None => (name == AUTHORIZATION || name == "grpc-timeout").then(|| name.clone())?,
        };
        Some((name, value.clone()))
    });
    let mut passed: HeaderMap = passed.collect();
    passed.insert(CONTENT_TYPE, HeaderValue::from_static("application/grpc"));
    passed
}

/// Returns the error in the headers or trailers of a response.
fn check(headers: &HeaderMap) -> Result<(), Status> {
    Status::from_header_map(headers).filter(|status| status.code() != Code::Ok).map_or(Ok(()), Err)
}

/// The rest of a response. The services of a node put only whole messages into a frame.
struct ResponseReader {
    body: Body,
    /// Present if the service wants its frames to count.
    responses: Option<Responses>,
    frame: Bytes,
    /// Counts the current frame, or the first one before it has arrived.
    unread: Option<Arc<Unread>>,
}

impl ResponseReader {
    async fn next(mut self) -> Result<Option<(Encoded, Self)>, Status> {
        while self.frame.is_empty() {
            let Some(frame) = self.body.frame().await else { return Ok(None) };
            match frame?.into_data() {
                Ok(data) => self.frame = data,
                Err(trailers) => trailers.trailers_ref().map_or(Ok(()), check)?,
            }
        }
        let unread = self.unread.take().or_else(|| Some(self.responses.as_ref()?.unread(self.frame.len())));
        let &[_, length @ ..] = self.frame.first_chunk::<PREFIX>().ok_or_else(errors::mismatch)?;
        let end = PREFIX + u32::from_be_bytes(length) as usize;
        if end > self.frame.len() {
            return Err(errors::mismatch());
        }
        let frame = std::mem::take(&mut self.frame);
        if end < frame.len() {
            (self.frame, self.unread) = (frame.slice(end..), unread.clone());
        }
        Ok(Some((Encoded { bytes: frame.slice(PREFIX..end), unread }, self)))
    }
}
