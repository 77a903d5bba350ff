//! Tells HTTP/1.1 from HTTP/2 by the first bytes of a connection.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use tokio::io::{AsyncRead, ReadBuf};

/// What every client of HTTP/2 sends first (RFC 9113, section 3.4).
pub(super) const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

/// Holds back the first bytes until they show the protocol. hyper takes a part of the preface for a bad request in
/// HTTP/1.1.
#[derive(Debug, Default)]
pub(super) struct FirstBytes {
    bytes: [u8; PREFACE.len()],
    arrived: usize,
    passed_on: usize,
}

impl FirstBytes {
    pub(super) fn are_http1(&self) -> bool {
        !PREFACE.starts_with(&self.bytes[..self.arrived])
    }

    /// Reads from `socket`. If it ends within the preface, that part is dropped.
    pub(super) fn poll_read(
        &mut self,
        socket: &mut (impl AsyncRead + Unpin),
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        while self.arrived < PREFACE.len() && !self.are_http1() {
            let mut rest = ReadBuf::new(&mut self.bytes[self.arrived..]);
            ready!(Pin::new(&mut *socket).poll_read(context, &mut rest))?;
            if rest.filled().is_empty() {
                // The client has closed the connection.
                return Poll::Ready(Ok(()));
            }
            self.arrived += rest.filled().len();
        }
        if self.passed_on == self.arrived {
            return Pin::new(socket).poll_read(context, buffer);
        }
        let end = self.arrived.min(self.passed_on + buffer.remaining());
        buffer.put_slice(&self.bytes[self.passed_on..end]);
        self.passed_on = end;
        Poll::Ready(Ok(()))
    }
}
