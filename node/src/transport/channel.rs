//! Connections to other nodes.

use std::io;
use std::net::IpAddr;
use std::pin::pin;
use std::time::Duration;

use futures_util::future::{Either, select};
use hyper_util::rt::TokioIo;
use raft::NodeId;
use tokio::net::TcpStream;
use tokio::time::sleep;
use tonic::codegen::Service;
use tonic::codegen::http::Uri;
use tonic::transport::{Channel, Endpoint, Error};

use super::AddressBook;

/// The timeout for connecting. The node is tried again later.
const CONNECT: Duration = Duration::from_secs(1);
/// How long to try the address of a node before also trying the IP address that it last connected from.
const HEAD_START: Duration = Duration::from_millis(100);
/// An idle connection is pinged after this time.
const KEEP_ALIVE: Duration = Duration::from_secs(2);
/// A connection is closed if a ping is not answered within this time.
const ALIVE: Duration = Duration::from_secs(2);
/// The HTTP/2 window. It has room for several appends of the maximum size.
const WINDOW: u32 = 16 << 20;

fn endpoint(address: &str) -> Result<Endpoint, Error> {
    let endpoint = Endpoint::from_shared(format!("http://{address}"))?;
    Ok(endpoint
        .connect_timeout(CONNECT)
        .http2_keep_alive_interval(KEEP_ALIVE)
        .keep_alive_timeout(ALIVE)
        .keep_alive_while_idle(true)
        .initial_stream_window_size(WINDOW)
        .initial_connection_window_size(WINDOW))
}

/// When a connection is encrypted.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Encrypt {
    /// If the members use TLS.
    ByPolicy,
    Always,
}

/// Connects to `node` at `address`, a host:port.
pub(crate) async fn connect(
    address: &str,
    node: NodeId,
    book: &AddressBook,
    encrypt: Encrypt,
) -> Result<Channel, Error> {
    endpoint(address)?.connect_with_connector(connector(address, Some(node), book, encrypt)).await
}

/// Like [`connect`], but connects on first use, and again after the connection breaks.
pub(super) fn connect_later(address: &str, node: NodeId, book: &AddressBook) -> Result<Channel, Error> {
    Ok(endpoint(address)?.connect_with_connector_lazy(connector(
        address,
        Some(node),
        book,
        Encrypt::ByPolicy,
    )))
}

/// Connects to whichever node is at `address`, a host:port.
pub(crate) async fn connect_to(
    address: &str,
    book: &AddressBook,
    encrypt: Encrypt,
) -> Result<Channel, Error> {
    endpoint(address)?.connect_with_connector(connector(address, None, book, encrypt)).await
}

/// Describes an error with its causes. By itself, that of a connection only says "transport error".
pub(crate) fn with_causes(error: &(dyn std::error::Error + 'static)) -> String {
    let mut texts: Vec<_> =
        std::iter::successors(Some(error), |error| error.source()).map(ToString::to_string).collect();
    texts.dedup();
    texts.join(": ")
}

fn connector(
    address: &str,
    node: Option<NodeId>,
    book: &AddressBook,
    encrypt: Encrypt,
) -> impl Service<Uri, Response = TokioIo<tls::Stream>, Error = io::Error, Future: Send> + Send + use<> {
    let (address, book) = (address.to_owned(), book.clone());
    tower::service_fn(move |_| {
        let (address, seen, guard) =
            (address.clone(), node.and_then(|node| book.seen(node)), book.guard().clone());
        async move {
            let socket = reach(&address, seen).await?;
            // Messages are small and must not wait for more data.
            socket.set_nodelay(true)?;
            if encrypt == Encrypt::ByPolicy && !guard.uses_tls() {
                return Ok(TokioIo::new(tls::Stream::Plain(socket)));
            }
            guard.connect(node, socket).await.map(TokioIo::new)
        }
    })
}

/// Connects to `address`, or to the same port at the IP address `seen`. A node that moved to another machine keeps
/// its name, but resolvers may return the old IP address for some time. If another node answers there, the first
/// message reveals it.
async fn reach(address: &str, seen: Option<IpAddr>) -> io::Result<TcpStream> {
    let named = pin!(TcpStream::connect(address));
    let port = address.rsplit_once(':').and_then(|(_, port)| port.parse::<u16>().ok());
    let Some(target) = seen.zip(port) else { return named.await };
    let seen = pin!(async {
        sleep(HEAD_START).await;
        TcpStream::connect(target).await
    });
    match select(named, seen).await {
        Either::Left((Err(error), seen)) => seen.await.map_err(|_| error),
        Either::Right((Err(_), named)) => named.await,
        Either::Left((reached, _)) | Either::Right((reached, _)) => reached,
    }
}
