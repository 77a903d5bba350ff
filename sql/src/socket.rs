//! The connection of a session, which its reader and its writer share.

use std::future::poll_fn;
use std::io;
use std::os::fd::AsFd;
use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, ready};

use futures_util::FutureExt;
use sql_types::{Error, Result, error};
use tls::{Acceptor, Stream};
use tokio::io::{AsyncRead, AsyncWrite, Interest, ReadBuf};
use tokio::net::TcpStream;

use crate::lock;

pub fn disconnected() -> Error {
    error!(CONNECTION_DOES_NOT_EXIST, "connection to client lost")
}

/// Clones share the connection.
#[derive(Clone)]
pub struct Socket(Arc<Mutex<Shared>>);

struct Shared {
    stream: Stream,
    /// How many bytes TLS has taken, but not yet passed on.
    unflushed: usize,
    /// The hash of the certificate that the client has seen, if a login can be bound to that.
    end_point: Option<Vec<u8>>,
}

impl Socket {
    pub fn new(stream: Stream, certificate: Option<&Acceptor>) -> Self {
        let end_point =
            certificate.filter(|_| !matches!(stream, Stream::Plain(_))).and_then(Acceptor::end_point_hash);
        Self(Arc::new(Mutex::new(Shared { stream, unflushed: 0, end_point })))
    }

    pub fn end_point(&self) -> Option<Vec<u8>> {
        lock(&self.0).end_point.clone()
    }

    /// Has the present runtime poll it from now on, in place of the one that has accepted it.
    pub fn adopt(&self) -> io::Result<()> {
        let stream = &mut lock(&self.0).stream;
        *stream.socket_mut() = TcpStream::from_std(stream.socket().as_fd().try_clone_to_owned()?.into())?;
        Ok(())
    }

    pub fn is_encrypted(&self) -> bool {
        !matches!(lock(&self.0).stream, Stream::Plain(_))
    }

    pub fn is_closed(&self) -> bool {
        let readiness = lock(&self.0).stream.socket().ready(Interest::READABLE).now_or_never();
        readiness.is_some_and(|readiness| readiness.map_or(true, |readiness| readiness.is_read_closed()))
    }

    /// Sends the start of `bytes`, and returns its length. Until it is ready, each call must begin with the same bytes.
    pub fn poll_send(&self, context: &mut Context<'_>, bytes: &[u8]) -> Poll<Result<usize>> {
        let Shared { stream, unflushed, .. } = &mut *lock(&self.0);
        if *unflushed == 0 {
            *unflushed =
                ready!(Pin::new(&mut *stream).poll_write(context, bytes)).map_err(|_| disconnected())?;
        }
        ready!(Pin::new(stream).poll_flush(context)).map_err(|_| disconnected())?;
        Poll::Ready(Ok(std::mem::take(unflushed)))
    }

    pub async fn send(&self, mut bytes: &[u8]) -> Result<()> {
        while !bytes.is_empty() {
            bytes = &bytes[poll_fn(|context| self.poll_send(context, bytes)).await?..];
        }
        Ok(())
    }

    /// Sends a last message, if that needs no waiting.
    pub fn try_send(&self, bytes: &[u8]) {
        if lock(&self.0).unflushed == 0 {
            // A task that has used up its turn would be told to wait.
            tokio::task::unconstrained(self.send(bytes)).now_or_never();
        }
    }

    /// Waits until the runtime has seen that it can take data. Until then, [`Socket::try_send`] would send nothing.
    pub async fn writable(&self) {
        // The next write reports errors.
        let _ = poll_fn(|context| lock(&self.0).stream.socket().poll_write_ready(context)).await;
    }
}

impl AsyncRead for Socket {
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        into: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut lock(&self.0).stream).poll_read(context, into)
    }
}
