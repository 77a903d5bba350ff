//! Admits calls, and dispatches them to their services.

use std::convert::Infallible;
use std::future::ready;
use std::sync::Arc;
use std::time::Duration;

use access::{Audience, Refusal};
use etcd_proto::etcdserverpb::kv_server::KvServer as EtcdKvServer;
use futures_util::future::MapOk;
use futures_util::{FutureExt, TryFutureExt};
use tokio::time::{Instant, sleep, timeout_at};
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::http::header::AUTHORIZATION;
use tonic::codegen::http::{HeaderMap, HeaderValue, Request, Response};
use tonic::codegen::{BoxFuture, Service};
use tonic::service::Routes;
use tower::service_fn;
use tower::util::BoxService;

use crate::api::{KvMethod, KvService};
use crate::errors;
use crate::etcd::{self, Etcd};
use crate::guard::{Call, Pass};
use crate::net::{Bounded, Deadline, Remote, RequestMemory, counted, with_messages};

/// The interval between checks whether the rules of access are known.
const LOOK: Duration = Duration::from_millis(20);

type ResponseFuture = BoxFuture<Response<Body>, Infallible>;
/// A response whose frames count as unread until they are sent.
type CountedResponseFuture = MapOk<ResponseFuture, fn(Response<Body>) -> Response<Body>>;

/// The services on one port.
#[derive(Clone)]
pub struct Services {
    /// The `Kv` service, if it is served on this port. It is called directly, because the router takes longer than a
    /// read.
    pub kv: Option<Arc<KvService>>,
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
    /// `None` on the socket file.
    pub remote: Option<Remote>,
}

impl Front {
    pub fn respond(&self, request: Request<Body>) -> CountedResponseFuture {
        self.remote.iter().for_each(|remote| remote.responses.note_call());
        self.respond_uncounted(request).map_ok(|response| counted(with_messages(response)))
    }

    fn respond_uncounted(&self, mut request: Request<Body>) -> ResponseFuture {
        if let Some((.., gateway)) = &self.services.etcd
            && etcd::is_for_gateway(&request)
        {
            self.name_remote(&mut request);
            let (front, memory) = (self.clone(), self.services.request_memory.clone());
            let call = service_fn(move |request| front.respond_uncounted(request).map_ok(with_messages));
            return Box::pin(gateway.clone().respond_to_http(request, BoxService::new(call), memory));
        }
        let (response, deadline, late): (_, _, fn() -> Status) =
            if let Some((_, timeout, _)) = self.services.etcd {
                let deadline = Deadline::exactly(request.headers());
                (self.dispatch_etcd(request, timeout), deadline, etcd::errors::late)
            } else {
                let deadline = Deadline::of(request.headers());
                let late: fn() -> Status = match is_administrative_change(request.uri().path()) {
                    true => || errors::status(errors::deadline_of_change()),
                    false => || errors::status(errors::deadline(false)),
                };
                (self.dispatch(request, deadline), deadline, late)
            };
        match (response, deadline) {
            (Ok(response), Some(deadline)) => Box::pin(before(deadline, late, response)),
            (Ok(response), None) => response,
            (Err(refused), _) => Box::pin(ready(Ok(refused.into_http()))),
        }
    }

    fn dispatch(&self, request: Request<Body>, deadline: Option<Deadline>) -> Result<ResponseFuture, Status> {
        let path = request.uri().path();
        let audience =
            Audience::of(path).ok_or_else(|| Status::unimplemented("this version has no such method"))?;
        let call =
            Call::admit(&self.pass, path, audience, request.headers()).map_err(errors::not_admitted)?;
        let Some((method, kv)) = KvMethod::of(path).zip(self.services.kv.clone()) else {
            return Ok(self.route(call, request));
        };
        let request = self.bounded(request);
        Ok(match method {
            KvMethod::Unary(method) => {
                let response = kv.unary(method, (call, deadline, self.remote.as_ref()), request)?;
                Box::pin(response.map(|response| Ok(response.unwrap_or_else(Status::into_http))))
            }
            KvMethod::Batch => Box::pin(kv.batch(self.extended(call, request)).map(Ok)),
            KvMethod::Watch => Box::pin(kv.watch(self.extended(call, request)).map(Ok)),
        })
    }

    /// The same with the credentials and errors of etcd. Its clients do not repeat writes, so a node that has just
    /// started holds their calls for up to `timeout`, until it knows what they may do.
    fn dispatch_etcd(&self, mut request: Request<Body>, timeout: Duration) -> Result<ResponseFuture, Status> {
        name_bearer(request.headers_mut());
        let path = request.uri().path();
        let audience = Audience::of(path).filter(|_| !path.starts_with("/kvcluster."));
        let audience = audience.ok_or_else(|| etcd::errors::unimplemented(path))?;
        match Call::admit(&self.pass, path, audience, request.headers()) {
            Err(Refusal::RulesUnknown) if !timeout.is_zero() => {
                let (front, deadline) = (self.clone(), Instant::now() + timeout);
                Ok(Box::pin(async move {
                    while !front.pass.knows_rules() && Instant::now() < deadline {
                        sleep(LOOK).await;
                    }
                    match front.dispatch_etcd(request, Duration::ZERO) {
                        Ok(response) => response.await,
                        Err(refused) => Ok(refused.into_http()),
                    }
                }))
            }
            admitted => Ok(self.route(admitted.map_err(etcd::errors::refused)?, request)),
        }
    }

    fn route(&self, call: Call, request: Request<Body>) -> ResponseFuture {
        let mut request = self.extended(call, self.bounded(request));
        match &self.services.etcd {
            Some((kv, ..)) if request.uri().path().starts_with("/etcdserverpb.KV/") => {
                kv.clone().call(request)
            }
            _ => {
                // `Request::remote_addr` looks for it there.
                if let Some(remote) = &self.remote {
                    request.extensions_mut().insert(remote.address.clone());
                }
                Box::pin(self.services.others.clone().call(request.map(Body::new)))
            }
        }
    }

    fn bounded(&self, request: Request<Body>) -> Request<Bounded<Body>> {
        let (head, body) = request.into_parts();
        let body = self.services.request_memory.bounded(body, head.uri.path());
        Request::from_parts(head, body)
    }

    /// Adds the extensions that services look for.
    fn extended<B>(&self, call: Call, mut request: Request<B>) -> Request<B> {
        request.extensions_mut().insert(call);
        self.name_remote(&mut request);
        request
    }

    fn name_remote<B>(&self, request: &mut Request<B>) {
        if let Some(remote) = &self.remote {
            request.extensions_mut().insert(remote.clone());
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

/// Ends a call at its deadline. A write that is under way gets its error from the `Kv` service, which has the same
/// deadline and is polled first.
async fn before(
    Deadline(deadline): Deadline,
    late: fn() -> Status,
    response: ResponseFuture,
) -> Result<Response<Body>, Infallible> {
    timeout_at(deadline, response).await.unwrap_or_else(|_| Ok(late().into_http()))
}
