//! Serves each connection by itself, so that it can be closed gracefully when its credential ends.

use std::convert::Infallible;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::{Stream, StreamExt};
use hyper::body::Incoming;
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use hyper_util::server::conn::auto::Builder;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::timeout;
use tonic::body::Body;
use tonic::codegen::http::{Request, Response};

use super::front::{Front, Services};
use crate::guard::{GRACE, Pass};
use crate::net::{Accepted, stop_begins};

/// How many calls a client may have cancelled before the node has looked at them. Beyond that, HTTP/2 takes it for an
/// attack and closes the connection. Calls that time out while the node is paused pile up like this.
const CANCELLED_CALLS: usize = 4_096;
/// The time between pings, and for their responses. It limits how long a client or peer that vanished holds its streams.
const KEEP_ALIVE: Duration = Duration::from_secs(10);
/// Limits the headers of a request in HTTP/1.1, and what a connection buffers of a response. Nothing counts that buffer.
const HTTP1_BUFFER_BYTES: usize = 32 << 10;

/// The settings of the connections on one port. tonic's own server would copy the services for every call.
pub(super) type Server = Builder<TokioExecutor>;

/// Returns a server for HTTP/1.1 and HTTP/2.
pub(super) fn server() -> Server {
    let mut server = Server::new(TokioExecutor::new());
    // Without a timer, headers could take for ever to arrive.
    server.http1().timer(TokioTimer::new()).max_buf_size(HTTP1_BUFFER_BYTES);
    server
        .http2()
        .timer(TokioTimer::new())
        .keep_alive_interval(KEEP_ALIVE)
        .keep_alive_timeout(KEEP_ALIVE)
        .auto_date_header(false)
        .max_pending_accept_reset_streams(CANCELLED_CALLS)
        // This limit counts over the whole life of a connection, which may be months.
        .max_local_error_reset_streams(None);
    server
}

/// Serves connections until `drained` becomes true, and then waits for the calls in progress.
pub(super) async fn serve(
    server: Server,
    services: Services,
    connections: impl Stream<Item = Accepted>,
    drained: watch::Receiver<bool>,
) {
    let serve = |Accepted { connection, pass }| {
        let (pass, remote) = (Arc::new(pass), Some(connection.remote()));
        let front = Front { services: services.clone(), pass: Arc::clone(&pass), remote };
        serve_one(server.clone(), connection, pass, drained.clone(), move |request| front.respond(request))
    };
    run_all(connections.map(serve), drained.clone()).await;
}

/// Runs the task of each new connection until `drained` becomes true, and then waits for those tasks.
pub(super) async fn run_all(
    connections: impl Stream<Item = impl Future<Output = ()> + Send + 'static>,
    drained: watch::Receiver<bool>,
) {
    let mut served = JoinSet::new();
    // The port closes at the end of this block.
    {
        let (mut connections, mut stops) = (pin!(connections), pin!(stop_begins(drained)));
        loop {
            tokio::select! {
                Some(serving) = connections.next() => {
                    served.spawn(serving);
                }
                Some(_) = served.join_next() => {}
                () = &mut stops => break,
            }
        }
    }
    while served.join_next().await.is_some() {}
}

/// Answers the calls on a connection until it ends. Asks the caller to go away once `drained` becomes true or the pass
/// lapses.
pub(super) async fn serve_one<A: Future<Output = Result<Response<Body>, Infallible>> + Send + 'static>(
    server: Server,
    connection: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
    pass: Arc<Pass>,
    drained: watch::Receiver<bool>,
    response: impl Fn(Request<Body>) -> A,
) {
    let service = service_fn(move |request: Request<Incoming>| response(request.map(Body::new)));
    let mut serving = pin!(server.serve_connection(TokioIo::new(connection), service));
    // Errors are not logged: any caller can cause them, and most just mean that it has gone.
    let has_lapsed = tokio::select! {
        _ = &mut serving => return pass.close(),
        () = stop_begins(drained) => false,
        () = pass.lapses() => true,
    };
    pass.close();
    serving.as_mut().graceful_shutdown();
    if has_lapsed {
        // A caller can ignore the request to go away.
        drop(timeout(GRACE, serving).await);
    } else {
        drop(serving.await);
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::sync::Semaphore;

    use super::*;
    use crate::net::{Connection, ResponseMemory, Responses};

    /// Sends `request` in pieces of `size` bytes to a port that serves both protocols. Returns how its response starts.
    async fn response_to(request: &'static [u8], size: usize) -> [u8; 12] {
        let (socket, client) = tokio::io::duplex(size);
        let slot = Arc::new(Semaphore::new(1)).try_acquire_owned().unwrap();
        let responses = Responses::new(&Arc::new(ResponseMemory::new(1 << 20)));
        let connection = TokioIo::new(Connection::new(socket, slot, responses).with_http1(true));
        let service = service_fn(async |_| Ok::<_, Infallible>(Response::new(Body::empty())));
        tokio::spawn(server().serve_connection(connection, service).into_owned());
        let (mut reader, mut writer) = tokio::io::split(client);
        tokio::spawn(async move { writer.write_all(request).await });
        let mut start = [0; 12];
        reader.read_exact(&mut start).await.unwrap();
        start
    }

    #[tokio::test]
    async fn both_protocols_are_served_however_their_first_bytes_are_split() {
        const SETTINGS: u8 = 4;
        for size in 1..=32 {
            let response = response_to(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", size).await;
            assert_eq!(response[3], SETTINGS, "pieces of {size}: {}", response.escape_ascii());
            // Both start like HTTP/2's preface, and one is shorter.
            for request in [&b"PUT / HTTP/1.1\r\n\r\n"[..], b"POST /v3/kv/range HTTP/1.1\r\n\r\n"] {
                assert_eq!(&response_to(request, size).await, b"HTTP/1.1 200", "pieces of {size}");
            }
        }
    }
}
