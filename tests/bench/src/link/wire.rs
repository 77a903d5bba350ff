//! A minimal gRPC client directly on top of HTTP/2. The load generator shares the cores with the servers, and with a
//! more expensive client, half of what a call costs the server would go unnoticed.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;

use bytes::{BufMut, Bytes, BytesMut};
use h2::client::{Builder, SendRequest};
use h2::{Reason, RecvStream};
use http::uri::{Authority, PathAndQuery, Scheme};
use http::{HeaderMap, Method, Request, Response, Uri};
use prost::Message;
use tokio::net::TcpStream;
use tokio::time::timeout;

use super::gathered::Gathered;
use super::{Failure, code};
use crate::error::BenchError;

/// Time limit for opening a connection.
const CONNECT: Duration = Duration::from_secs(1);
/// Flow-control windows of a stream and of a connection, large enough that no answer has to wait for them.
const WINDOWS: (u32, u32) = (2 << 20, 8 << 20);
/// Length of the gRPC message prefix: the compression flag and the message length.
const PREFIX: usize = 5;

/// A connection that opens at the first call and reopens after it breaks; clones share it.
#[derive(Clone, Debug)]
pub struct Wire(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    authority: Authority,
    tls: Option<Arc<tls::Client>>,
    open: Mutex<Option<SendRequest<Bytes>>>,
    /// Lets one call at a time connect. Calls on an open connection must not take it: it passes from task to task in
    /// order, so on a busy thread, a queue that has formed once can grow for seconds.
    connecting: tokio::sync::Mutex<()>,
}

impl Shared {
    fn open(&self) -> MutexGuard<'_, Option<SendRequest<Bytes>>> {
        self.open.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Wire {
    /// Creates a connection to `address` (host:port).
    ///
    /// # Errors
    /// Fails if the address is invalid.
    pub fn new(address: &str, tls: Option<&Arc<tls::Client>>) -> Result<Self, BenchError> {
        let authority = address.parse().map_err(|error: http::uri::InvalidUri| BenchError::Address {
            address: address.to_owned(),
            reason: error.to_string(),
        })?;
        let (open, connecting) = Default::default();
        Ok(Wire(Arc::new(Shared { authority, tls: tls.cloned(), open, connecting })))
    }

    /// Makes a unary call to the method `path`, such as `/package.Service/Method`.
    ///
    /// # Errors
    /// Returns the kind of the failure. The server may still have executed the call.
    pub async fn call<A: Message + Default>(
        &self,
        path: &'static str,
        message: &impl Message,
    ) -> Result<A, Failure> {
        self.attempt(path, message).await.unwrap_or(Err("unavailable"))
    }

    /// Like [`Wire::call`], but returns `None` if the call has certainly not reached the server. gRPC's clients send
    /// those to another one, even if they are writes.
    pub async fn attempt<A: Message + Default>(
        &self,
        path: &'static str,
        message: &impl Message,
    ) -> Option<Result<A, Failure>> {
        let request = match self.request(path) {
            Ok(request) => request,
            Err(failure) => return Some(Err(failure)),
        };
        let mut sender = self.sender().await.ok()?.ready().await.ok()?;
        let (answer, mut body) = sender.send_request(request, false).ok()?;
        body.send_data(framed(message), true).ok()?;
        match answer.await {
            Ok(answer) => Some(Self::read(answer).await),
            // A server that shuts down says which streams it has not taken.
            Err(error) if error.is_go_away() && error.is_remote() => None,
            Err(error) if error.reason() == Some(Reason::REFUSED_STREAM) => None,
            Err(error) => Some(Err(broken(error))),
        }
    }

    async fn read<A: Message + Default>(answer: Response<RecvStream>) -> Result<A, Failure> {
        let (head, mut body) = answer.into_parts();
        if head.headers.contains_key("grpc-status") {
            return Err(refusal(&head.headers).unwrap_or("malformed answer"));
        }
        let mut received = BytesMut::new();
        while let Some(chunk) = body.data().await {
            let chunk = chunk.map_err(broken)?;
            body.flow_control().release_capacity(chunk.len()).map_err(broken)?;
            received.extend_from_slice(&chunk);
        }
        let trailers = body.trailers().await.map_err(broken)?.unwrap_or_default();
        match refusal(&trailers) {
            Some(failure) => Err(failure),
            None if received.len() < PREFIX => Err("malformed answer"),
            None => A::decode(received.split_off(PREFIX).freeze()).map_err(|_| "malformed answer"),
        }
    }

    fn request(&self, path: &'static str) -> Result<Request<()>, Failure> {
        let uri = Uri::builder()
            .scheme(Scheme::HTTP)
            .authority(self.0.authority.clone())
            .path_and_query(PathAndQuery::from_static(path))
            .build();
        Request::builder()
            .method(Method::POST)
            .uri(uri.map_err(|_| "malformed request")?)
            .header("te", "trailers")
            .header("content-type", "application/grpc")
            .body(())
            .map_err(|_| "malformed request")
    }

    async fn sender(&self) -> Result<SendRequest<Bytes>, Failure> {
        let open = || self.0.open().clone();
        if let Some(sender) = open() {
            return Ok(sender);
        }
        let _turn = self.0.connecting.lock().await;
        if let Some(sender) = open() {
            return Ok(sender);
        }
        let connecting = connect(&self.0);
        let sender = timeout(CONNECT, connecting).await.unwrap_or(Err("unavailable"))?;
        Ok(self.0.open().insert(sender).clone())
    }
}

async fn connect(shared: &Arc<Shared>) -> Result<SendRequest<Bytes>, Failure> {
    let socket = TcpStream::connect(shared.authority.as_str()).await.map_err(|_| "unavailable")?;
    socket.set_nodelay(true).map_err(|_| "unavailable")?;
    let stream = match &shared.tls {
        None => tls::Stream::Plain(socket),
        Some(tls) => tls.connect(shared.authority.host(), socket).await.map_err(|_| "unavailable")?,
    };
    let (each, all) = WINDOWS;
    let (sender, connection) = Builder::new()
        .initial_window_size(each)
        .initial_connection_window_size(all)
        .handshake(Gathered::new(stream))
        .await
        .map_err(broken)?;
    let shared: Weak<Shared> = Arc::downgrade(shared);
    tokio::spawn(async move {
        // The error, if any, is also returned to the calls in flight.
        let _ = connection.await;
        if let Some(shared) = shared.upgrade() {
            *shared.open() = None;
        }
    });
    Ok(sender)
}

fn framed(message: &impl Message) -> Bytes {
    let length = message.encoded_len();
    let mut frame = BytesMut::with_capacity(PREFIX + length);
    frame.put_u8(0);
    frame.put_u32(u32::try_from(length).unwrap_or(u32::MAX));
    message.encode_raw(&mut frame);
    frame.freeze()
}

/// Returns the failure that the `grpc-status` header reports, or `None` for success.
fn refusal(headers: &HeaderMap) -> Option<Failure> {
    match headers.get("grpc-status") {
        Some(status) if status == "0" => None,
        Some(status) => Some(code(tonic::Code::from_bytes(status.as_bytes()))),
        None => Some("malformed answer"),
    }
}

fn broken(_: h2::Error) -> Failure {
    "unavailable"
}

#[cfg(test)]
mod tests {
    use std::task::{Context, Waker};

    use proto::v1::{GetRequest, GetResponse, PutRequest, PutResponse};

    use super::*;
    use crate::stand_in::StandIn;

    #[tokio::test]
    async fn calls_return_answers_of_any_size_and_errors() {
        let wire = Wire::new(&StandIn::default().serve().await, None).unwrap();
        for length in [0, 1, 300, 100_000, 3 << 20] {
            let value = Bytes::from(vec![7; length]);
            let put = PutRequest { key: "k".into(), value: value.clone(), ..PutRequest::default() };
            wire.call::<PutResponse>("/kvcluster.v1.Kv/Put", &put).await.unwrap();
            let get = GetRequest { key: "k".into(), ..GetRequest::default() };
            let found: GetResponse = wire.call("/kvcluster.v1.Kv/Get", &get).await.unwrap();
            assert_eq!(found.value.unwrap().value, value);
        }
        let unknown = wire.call::<GetResponse>("/kvcluster.v1.Kv/Nothing", &GetRequest::default()).await;
        assert_eq!(unknown, Err("unimplemented"));
    }

    #[tokio::test]
    async fn calls_on_an_open_connection_do_not_wait_for_each_other() {
        let wire = Wire::new(&StandIn::default().serve().await, None).unwrap();
        let request = GetRequest::default();
        let get = || Box::pin(wire.call::<GetResponse>("/kvcluster.v1.Kv/Get", &request));
        let (mut connecting, mut waiting) = (get(), get());
        for call in [&mut connecting, &mut waiting] {
            assert!(call.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_pending());
        }
        connecting.await.unwrap();
        timeout(Duration::from_secs(10), get())
            .await
            .expect("it waits for a call that gets no turn")
            .unwrap();
        waiting.await.unwrap();
    }

    #[tokio::test]
    async fn broken_connections_are_reopened() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let wire = Wire::new(&listener.local_addr().unwrap().to_string(), None).unwrap();
        let request = GetRequest::default();
        let get = || wire.call::<GetResponse>("/kvcluster.v1.Kv/Get", &request);
        for _ in 0..3 {
            let (failed, accepted) = tokio::join!(get(), async { drop(listener.accept().await.unwrap()) });
            assert_eq!((failed, accepted), (Err("unavailable"), ()));
        }
    }
}
