//! A socket on which HTTP/2 sends many small requests with one system call, as the gRPC libraries of Go and C do.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};

use tokio::io::{AsyncRead, AsyncWrite, BufWriter, ReadBuf};

/// Holds a frame of the default maximum size, and whatever was gathered before it.
const BUFFER_BYTES: usize = 32 << 10;

/// Hides that a socket supports vectored writes. With those, HTTP/2 writes every request of 256 bytes or more by itself,
/// which takes a third of the load generator's time.
pub(super) struct Gathered<S>(BufWriter<S>);

impl<S: AsyncWrite> Gathered<S> {
    pub(super) fn new(socket: S) -> Self {
        Self(BufWriter::with_capacity(BUFFER_BYTES, socket))
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Gathered<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        data: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.0).poll_write(context, data)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_shutdown(context)
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncRead for Gathered<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_read(context, buffer)
    }
}
