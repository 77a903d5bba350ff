//! Admits calls, and dispatches them to their services.

use std::convert::Infallible;
use std::future::ready;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use access::{Audience, Refusal};
use etcd_api::etcdserverpb::kv_server::KvServer as EtcdKvServer;
use futures_util::TryFutureExt;
use futures_util::future::MapOk;
use proto::v1::kv_server::KvServer;
use tokio::time::{Instant, sleep, timeout_at};
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::http::header::AUTHORIZATION;
use tonic::codegen::http::{HeaderMap, HeaderValue, Request, Response};
use tonic::codegen::{BoxFuture, Service};
use tonic::service::Routes;
use tower::util::BoxService;

use crate::api::KvService;
use crate::errors;
use crate::etcd::{self, Etcd};
use crate::guard::{Call, Pass};
use crate::net::{Deadline, Remote, RequestMemory, Shape, counted};

/// The interval between checks whether the rules of access are known.
const LOOK: Duration = Duration::from_millis(20);

type Answer = BoxFuture<Response<Body>, Infallible>;

/// The services on one port.
#[derive(Clone)]
pub struct Services {
    /// The `Kv` service, if it is served on this port. It is called directly, because the router takes longer than a
    /// read.
    pub kv: Option<KvServer<KvService>>,
    /// On the port for etcd's clients: their `KV` service, how long a call may wait for the rules of access, and what
    /// answers JSON.
    pub etcd: Option<(EtcdKvServer<Etcd>, Duration, Etcd)>,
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
    fn dispatch(&mut self, request: Request<Body>) -> Result<Answer, Status> {
        let path = request.uri().path();
        let audience =
            Audience::of(path).ok_or_else(|| Status::unimplemented("this version has no such method"))?;
        let call =
            Call::admit(&self.pass, path, audience, request.headers()).map_err(errors::not_admitted)?;
        Ok(self.route(call, request))
    }

    /// The same with the credentials and errors of etcd. Its clients do not repeat writes, so a node that has just
    /// started holds their calls for up to `patience`, until it knows what they may do.
    fn dispatch_etcd(&mut self, mut request: Request<Body>, patience: Duration) -> Result<Answer, Status> {
        name_bearer(request.headers_mut());
        let path = request.uri().path();
        let audience = Audience::of(path).filter(|_| !path.starts_with("/kvcluster."));
        let audience = audience.ok_or_else(|| etcd::errors::unimplemented(path))?;
        match Call::admit(&self.pass, path, audience, request.headers()) {
            Err(Refusal::RulesUnknown) if !patience.is_zero() => {
                let (mut front, deadline) = (self.clone(), Instant::now() + patience);
                Ok(Box::pin(async move {
                    while !front.pass.knows_rules() && Instant::now() < deadline {
                        sleep(LOOK).await;
                    }
                    match front.dispatch_etcd(request, Duration::ZERO) {
                        Ok(answer) => answer.await,
                        Err(refused) => Ok(refused.into_http()),
                    }
                }))
            }
            admitted => Ok(self.route(admitted.map_err(etcd::errors::refused)?, request)),
        }
    }

    fn route(&mut self, call: Call, mut request: Request<Body>) -> Answer {
        let path = request.uri().path();
        let (Services { kv, etcd, others, request_memory }, shape) = (&mut self.services, Shape::of(path));
        let kv = kv.as_mut().filter(|_| path.starts_with("/kvcluster.v1.Kv/"));
        let etcd = etcd.as_mut().filter(|_| path.starts_with("/etcdserverpb.KV/"));
        request.extensions_mut().insert(call);
        let request = request.map(|body| request_memory.bounded(body, shape));
        match (kv, etcd) {
            (Some(kv), _) => kv.call(request),
            (_, Some((kv, ..))) => kv.call(request),
            _ => {
                let mut request = request.map(Body::new);
                // `Request::remote_addr` looks for it there.
                if let Some(Remote { address, .. }) = request.extensions().get().cloned() {
                    request.extensions_mut().insert(address);
                }
                Box::pin(others.call(request))
            }
        }
    }
}

/// etcd's clients send a token under either of two names, and without a scheme.
fn name_bearer(headers: &mut HeaderMap) {
    let Some(token) = headers.remove("token").or_else(|| headers.remove(AUTHORIZATION)) else { return };
    let scheme: &[u8] = if token.as_bytes().contains(&b' ') { b"" } else { b"Bearer " };
    headers.insert(
        AUTHORIZATION,
        HeaderValue::from_bytes(&[scheme, token.as_bytes()].concat()).unwrap_or(token),
    );
}

impl Service<Request<Body>> for Front {
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = MapOk<Answer, fn(Response<Body>) -> Response<Body>>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Service::<Request<Body>>::poll_ready(&mut self.services.others, context)
    }

    fn call(&mut self, mut request: Request<Body>) -> Self::Future {
        if let Some((.., gateway)) = &self.services.etcd
            && etcd::is_for_gateway(&request)
        {
            let (front, memory) = (BoxService::new(self.clone()), self.services.request_memory.clone());
            let answer: Answer = Box::pin(gateway.clone().answer_http(request, front, memory));
            return answer.map_ok(counted);
        }
        let (answer, deadline, late): (_, _, fn() -> Status) =
            if let Some((_, patience, _)) = self.services.etcd {
                let deadline = Deadline::exactly(request.headers());
                (self.dispatch_etcd(request, patience), deadline, etcd::errors::late)
            } else {
                let deadline = Deadline::of(request.headers());
                if let Some(deadline) = deadline {
                    request.extensions_mut().insert(deadline);
                }
                let late: fn() -> Status = match is_administrative_change(request.uri().path()) {
                    true => || errors::status(errors::deadline_of_change()),
                    false => || errors::status(errors::deadline(false)),
                };
                (self.dispatch(request), deadline, late)
            };
        let answer = match (answer, deadline) {
            (Ok(answer), Some(deadline)) => Box::pin(before(deadline, late, answer)),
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
                | "Founding/ReadEtcd"
                | "EtcdData/DescribeEtcd"
                | "EtcdData/ScanEtcd"
                | "EtcdData/ReadEtcdChanges"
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
    late: fn() -> Status,
    answer: Answer,
) -> Result<Response<Body>, Infallible> {
    timeout_at(deadline, answer).await.unwrap_or_else(|_| Ok(late().into_http()))
}
