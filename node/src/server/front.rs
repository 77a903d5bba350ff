//! Admits calls, and dispatches them to their services.

use std::convert::Infallible;
use std::future::ready;
use std::sync::Arc;
use std::task::{Context, Poll};

use access::Audience;
use futures_util::TryFutureExt;
use futures_util::future::MapOk;
use proto::v1::kv_server::KvServer;
use tokio::time::timeout_at;
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::http::{Request, Response};
use tonic::codegen::{BoxFuture, Service};
use tonic::service::Routes;

use crate::api::KvService;
use crate::errors;
use crate::guard::{Call, Pass};
use crate::net::{Deadline, Remote, RequestMemory, Shape, counted};

/// The services on one port.
#[derive(Clone)]
pub struct Services {
    /// The `Kv` service, if it is served on this port. It is called directly, because the router takes longer than a
    /// read.
    pub kv: Option<KvServer<KvService>>,
    /// The router for all other services.
    pub others: Routes,
    /// Limits the memory held by partially received requests.
    pub request_memory: RequestMemory,
}

/// The only way from a connection to a service.
#[derive(Clone)]
pub struct Front {
    pub services: Services,
    pub pass: Arc<Pass>,
}

impl Front {
    fn dispatch(
        &mut self,
        mut request: Request<Body>,
    ) -> Result<BoxFuture<Response<Body>, Infallible>, Status> {
        let path = request.uri().path();
        let audience =
            Audience::of(path).ok_or_else(|| Status::unimplemented("this version has no such method"))?;
        let call =
            Call::admit(&self.pass, path, audience, request.headers()).map_err(errors::not_admitted)?;
        let (Services { kv, others, request_memory }, shape) = (&mut self.services, Shape::of(path));
        let is_for_kv = path.starts_with("/kvcluster.v1.Kv/");
        request.extensions_mut().insert(call);
        let request = request.map(|body| request_memory.bounded(body, shape));
        Ok(match kv {
            Some(kv) if is_for_kv => kv.call(request),
            _ => {
                let mut request = request.map(Body::new);
                // `Request::remote_addr` looks for it there.
                if let Some(Remote { address, .. }) = request.extensions().get().cloned() {
                    request.extensions_mut().insert(address);
                }
                Box::pin(others.call(request))
            }
        })
    }
}

impl Service<Request<Body>> for Front {
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = MapOk<BoxFuture<Response<Body>, Infallible>, fn(Response<Body>) -> Response<Body>>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Service::<Request<Body>>::poll_ready(&mut self.services.others, context)
    }

    fn call(&mut self, mut request: Request<Body>) -> Self::Future {
        let deadline = Deadline::of(request.headers());
        if let Some(deadline) = deadline {
            request.extensions_mut().insert(deadline);
        }
        let changes = is_administrative_change(request.uri().path());
        let answer = match (self.dispatch(request), deadline) {
            (Ok(answer), Some(deadline)) => Box::pin(before(deadline, changes, answer)),
            (Ok(answer), None) => answer,
            (Err(refused), _) => Box::pin(ready(Ok(refused.into_http()))),
        };
        answer.map_ok(counted)
    }
}

/// Returns whether the method at this path changes the cluster. A new one is taken to, until it is listed here.
fn is_administrative_change(path: &str) -> bool {
    path.strip_prefix("/kvcluster.admin.v1.").is_some_and(|method| {
        !matches!(
            method,
            "Admin/NodeStatus"
                | "Founding/Survey"
                | "Ranges/ListRanges"
                | "Security/GetPolicy"
                | "Security/GetReport"
        )
    })
}

/// Ends a call at its deadline, before tonic would report it as `CANCELLED`. A write that is under way gets its error
/// from the `Kv` service, which has the same deadline and is polled first.
async fn before(
    Deadline(deadline): Deadline,
    is_administrative_change: bool,
    answer: BoxFuture<Response<Body>, Infallible>,
) -> Result<Response<Body>, Infallible> {
    let late = |_| {
        let error =
            if is_administrative_change { errors::deadline_of_change() } else { errors::deadline(false) };
        Ok(errors::status(error).into_http())
    };
    timeout_at(deadline, answer).await.unwrap_or_else(late)
}
