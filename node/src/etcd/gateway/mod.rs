//! etcd's JSON gateway. It makes gRPC calls on the services of the same connection, so their rights and limits apply.
//!
//! ```text
//!   call       one request, as a gRPC call
//!   grpc       makes that call, and returns its encoded messages
//!   methods    the method of each path
//!   requests   JSON to protobuf
//!   responses  protobuf and errors to JSON
//!   pages      the version and the health of the node
//! ```

mod call;
mod grpc;
mod methods;
mod pages;
mod requests;
mod responses;

use std::convert::Infallible;
use std::sync::atomic::Ordering;

use tonic::body::Body;
use tonic::codegen::http::header::{CONNECTION, CONTENT_TYPE};
use tonic::codegen::http::{HeaderValue, Request, Response, StatusCode, Version};
use tower::util::BoxService;

use super::Etcd;
use crate::net::RequestMemory;

const JSON: &str = "application/json";

/// The gRPC services, as the connection of a request sees them.
type Services = BoxService<Request<Body>, Response<Body>, Infallible>;

/// Returns whether a request is for the gateway. Its clients send any content type, or none.
pub(crate) fn is_for_gateway(request: &Request<Body>) -> bool {
    let is_grpc = |kind: &HeaderValue| kind.as_bytes().starts_with(b"application/grpc");
    request.version() != Version::HTTP_2 || !request.headers().get(CONTENT_TYPE).is_some_and(is_grpc)
}

impl Etcd {
    /// Answers a request for the gateway.
    pub(crate) async fn respond_to_http(
        self,
        request: Request<Body>,
        services: Services,
        memory: RequestMemory,
    ) -> Result<Response<Body>, Infallible> {
        let responses = self.0.executor.responses(request.extensions());
        let is_http1 = request.version() < Version::HTTP_2;
        let mut response = match pages::Page::at(request.uri().path()) {
            Some(page) => page.show(&self, request.into_parts().0).await,
            None => call::serve(request, services, memory).await,
        };
        // A connection that is closed between two requests may lose the second one. So its client is told beforehand.
        if is_http1 && self.0.node.is_leaving.load(Ordering::Relaxed) {
            response.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
        }
        // This has its frames counted until they are sent.
        response.extensions_mut().insert(responses);
        Ok(response)
    }
}

fn respond(status: StatusCode, kind: &'static str, body: impl Into<axum::body::Body>) -> Response<Body> {
    let mut response = Response::new(Body::new(body.into()));
    *response.status_mut() = status;
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(kind));
    response
}
