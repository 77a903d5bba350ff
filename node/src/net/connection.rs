//! A connection that counts towards the limit on connections, and combines small writes.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::{Buf, BytesMut};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::{Instant, Interval, MissedTickBehavior, interval_at};
use tonic::transport::server::{Connected, TcpConnectInfo};

use super::Responses;
use super::authority::Authorities;
use super::preface::FirstBytes;

/// The maximum number of bytes that wait for the next flush: about ten small responses.
const HELD: usize = 4 << 10;
/// A connection without any data for this long is dead, or was never used for gRPC: gRPC clients answer pings.
const SILENCE: Duration = Duration::from_secs(60);
/// The reason in the GOAWAY frame that disconnects a client which reads no responses.
const UNREAD: &str =
    "answers were not read while other clients needed the memory: read answers, or cancel the call";

/// Encodes a GOAWAY frame (RFC 9113, section 6.8), which closes the connection and blames this client.
fn go_away(reason: &str) -> Vec<u8> {
    const GOAWAY: u8 = 7;
    const ENHANCE_YOUR_CALM: u32 = 11;
    const LAST_STREAM: u32 = u32::MAX >> 1;
    let length = (8 + reason.len() as u32).to_be_bytes();
    let head = [length[1], length[2], length[3], GOAWAY, 0, 0, 0, 0, 0];
    [&head[..], &LAST_STREAM.to_be_bytes(), &ENHANCE_YOUR_CALM.to_be_bytes(), reason.as_bytes()].concat()
}

/// Combines the pieces of a response into one write. If a socket supports vectored writes, HTTP/2 writes each response
/// of a few hundred bytes by itself, and that system call costs more than the rest of a small read. This type claims
/// not to support them, so HTTP/2 gathers several responses, and their pieces are combined here.
#[derive(Debug)]
pub struct Connection<S> {
    socket: S,
    held: BytesMut,
    /// Whether anything was read since the last tick of `look`, which ticks once per maximum silence.
    heard: bool,
    look: Interval,
    /// Whether everything written so far ends with a complete frame.
    flushed: bool,
    responses: Responses,
    /// Only on the port for etcd's clients.
    for_etcd: Option<(FirstBytes, Authorities)>,
    /// Released when the connection is dropped.
    _slot: OwnedSemaphorePermit,
}

impl<S> Connection<S> {
    /// Wraps `socket`. `slot` counts the connection, and `responses` its unread responses.
    pub fn new(socket: S, slot: OwnedSemaphorePermit, responses: Responses) -> Self {
        Self::with_silence(socket, slot, responses, SILENCE)
    }

    fn with_silence(socket: S, slot: OwnedSemaphorePermit, responses: Responses, most: Duration) -> Self {
        let mut look = interval_at(Instant::now() + most, most);
        // While this process is paused, nothing can be heard.
        look.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let held = BytesMut::new();
        Self { socket, held, heard: false, look, flushed: true, responses, for_etcd: None, _slot: slot }
    }

    /// Allows HTTP/1.1, whose clients are silent for as long as they wait for a response, and the authorities
    /// that etcd's clients send in HTTP/2.
    #[must_use]
    pub fn with_http1(self, is_allowed: bool) -> Self {
        Self { for_etcd: is_allowed.then(Default::default), ..self }
    }
}

impl<S: AsyncWrite + Unpin> Connection<S> {
    /// Fails a pending operation if the client is silent for too long, or leaves its responses unread.
    fn unless_silent<T>(
        &mut self,
        context: &mut Context<'_>,
        done: Poll<io::Result<T>>,
    ) -> Poll<io::Result<T>> {
        if done.is_ready() {
            return done;
        }
        let is_http1 = self.for_etcd.as_ref().is_some_and(|(first_bytes, _)| first_bytes.are_http1());
        if self.responses.are_abandoned(context.waker()) {
            if self.flushed && !is_http1 {
                // If the socket does not accept it at once, the connection closes without an explanation.
                let _ = Pin::new(&mut self.socket).poll_write(context, &go_away(UNREAD));
            }
            return Poll::Ready(Err(io::Error::other(UNREAD)));
        }
        while self.look.poll_tick(context).is_ready() {
            if !std::mem::take(&mut self.heard) && !is_http1 {
                return Poll::Ready(Err(io::ErrorKind::TimedOut.into()));
            }
        }
        Poll::Pending
    }

    /// Writes the held bytes and, in the same call, as much of `more` as the socket accepts. Returns how much of
    /// `more` was written.
    fn poll_write_held(&mut self, context: &mut Context<'_>, more: &[u8]) -> Poll<io::Result<usize>> {
        while !self.held.is_empty() {
            let pieces = [io::IoSlice::new(&self.held), io::IoSlice::new(more)];
            let written = ready!(Pin::new(&mut self.socket).poll_write_vectored(context, &pieces))?;
            if written == 0 {
                return Poll::Ready(Err(io::ErrorKind::WriteZero.into()));
            }
            let of_held = written.min(self.held.len());
            self.held.advance(of_held);
            if written > of_held {
                return Poll::Ready(Ok(written - of_held));
            }
        }
        Poll::Ready(Ok(0))
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Connection<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        data: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.flushed = false;
        if self.held.len() + data.len() <= HELD {
            self.held.extend_from_slice(data);
            return Poll::Ready(Ok(data.len()));
        }
        let written = match self.poll_write_held(context, data) {
            Poll::Ready(Ok(0)) => Pin::new(&mut self.socket).poll_write(context, data),
            written => written,
        };
        self.unless_silent(context, written)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let written = self.poll_write_held(context, &[]);
        ready!(self.unless_silent(context, written))?;
        self.flushed = true;
        Pin::new(&mut self.socket).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.poll_write_held(context, &[]))?;
        Pin::new(&mut self.socket).poll_shutdown(context)
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncRead for Connection<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let Self { socket, for_etcd, .. } = &mut *self;
        let read = if let Some((first_bytes, authorities)) = for_etcd {
            let before = buffer.filled().len();
            let read = first_bytes.poll_read(socket, context, buffer);
            if !first_bytes.are_http1() {
                authorities.overwrite(&mut buffer.filled_mut()[before..]);
            }
            read
        } else {
            Pin::new(socket).poll_read(context, buffer)
        };
        self.heard |= read.is_ready();
        self.unless_silent(context, read)
    }
}

/// The client of a connection, as services see it.
#[derive(Clone, Debug)]
pub struct Remote {
    /// Its address.
    pub address: TcpConnectInfo,
    /// The responses that it has not read yet.
    pub responses: Responses,
}

impl Connection<tls::Stream> {
    /// Returns its client.
    #[must_use]
    pub fn remote(&self) -> Remote {
        Remote { address: self.socket.socket().connect_info(), responses: self.responses.clone() }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use proptest::prelude::*;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::sync::Semaphore;

    use super::*;
    use crate::net::ResponseMemory;
    use crate::net::preface::PREFACE;

    /// Accepts at most `takes` bytes of each write, in turns, and records them.
    struct Socket {
        takes: Vec<usize>,
        writes: Vec<Vec<u8>>,
    }

    impl AsyncWrite for Socket {
        fn poll_write(
            self: Pin<&mut Self>,
            context: &mut Context<'_>,
            data: &[u8],
        ) -> Poll<io::Result<usize>> {
            self.poll_write_vectored(context, &[io::IoSlice::new(data)])
        }

        fn poll_write_vectored(
            mut self: Pin<&mut Self>,
            _: &mut Context<'_>,
            pieces: &[io::IoSlice<'_>],
        ) -> Poll<io::Result<usize>> {
            let all: Vec<u8> = pieces.iter().flat_map(|piece| piece.iter().copied()).collect();
            let turn = self.writes.len() % self.takes.len().max(1);
            let taken = self.takes.get(turn).map_or(all.len(), |most| all.len().min(*most));
            self.writes.push(all[..taken].to_vec());
            Poll::Ready(Ok(taken))
        }

        fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
            Poll::Ready(Ok(()))
        }

        fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
            Poll::Ready(Ok(()))
        }
    }

    fn slot() -> OwnedSemaphorePermit {
        Arc::new(Semaphore::new(1)).try_acquire_owned().unwrap()
    }

    fn responses() -> Responses {
        Responses::new(&Arc::new(ResponseMemory::new(1 << 20)))
    }

    fn connection(takes: Vec<usize>) -> Connection<Socket> {
        Connection::new(Socket { takes, writes: Vec::new() }, slot(), responses())
    }

    #[tokio::test]
    async fn a_silent_connection_ends() {
        let (socket, mut client) = tokio::io::duplex(10);
        let mut connection = Connection::with_silence(socket, slot(), responses(), Duration::from_millis(10));
        client.write_all(&[1]).await.unwrap();
        assert_eq!(connection.read_u8().await.unwrap(), 1);
        let ended = connection.read_u8().await.unwrap_err();
        assert_eq!(ended.kind(), io::ErrorKind::TimedOut);
        // The client does not read either.
        let ended = connection.write_all(&[7; 2 * HELD]).await.unwrap_err();
        assert_eq!(ended.kind(), io::ErrorKind::TimedOut);
    }

    #[tokio::test]
    async fn only_clients_of_http1_may_stay_silent() {
        const MOST: Duration = Duration::from_millis(5);
        let after = async |sent: &[u8]| {
            // The bytes arrive one by one.
            let (socket, mut client) = tokio::io::duplex(1);
            let mut connection = Connection::new(socket, slot(), responses()).with_http1(true);
            let mut received = vec![0; sent.len()];
            tokio::try_join!(client.write_all(sent), connection.read_exact(&mut received)).unwrap();
            assert_eq!(received, sent);
            connection.look = tokio::time::interval(MOST);
            (connection, client)
        };
        let (mut connection, _client) = after(b"POST").await;
        tokio::time::timeout(10 * MOST, connection.read_u8()).await.unwrap_err();
        let (mut connection, _client) = after(PREFACE).await;
        assert_eq!(connection.read_u8().await.unwrap_err().kind(), io::ErrorKind::TimedOut);
    }

    #[tokio::test]
    async fn other_protocols_than_http2_are_left_alone() {
        let received = async |sent: &[u8]| {
            let socket = tokio::io::join(sent, tokio::io::sink());
            let mut data = Vec::new();
            Connection::new(socket, slot(), responses())
                .with_http1(true)
                .read_to_end(&mut data)
                .await
                .unwrap();
            data
        };
        // A HEADERS frame with nothing but an authority of 20 bytes.
        let http2 = |letter| [PREFACE, &[0, 0, 22, 1, 0, 0, 0, 0, 1, 0x41, 20], &[letter; 20]].concat();
        let mut sent = http2(b'#');
        assert_eq!(received(&sent).await, http2(b'x'));
        sent[1] = b'O';
        assert_eq!(received(&sent).await, sent);
    }

    #[tokio::test]
    async fn a_connection_may_end_within_the_preface() {
        let (socket, mut client) = tokio::io::duplex(PREFACE.len());
        let mut connection = Connection::new(socket, slot(), responses()).with_http1(true);
        client.write_all(&PREFACE[..12]).await.unwrap();
        drop(client);
        assert_eq!(connection.read_u8().await.unwrap_err().kind(), io::ErrorKind::UnexpectedEof);
    }

    #[tokio::test]
    async fn a_client_that_reads_no_answers_is_disconnected_with_a_reason() {
        let (socket, mut client) = tokio::io::duplex(1 << 10);
        let memory = Arc::new(ResponseMemory::new(1 << 20));
        let (responses, other) = (Responses::new(&memory), Responses::new(&memory));
        let unread = responses.unread(1 << 20);
        let mut connection = Connection::new(socket, slot(), responses);
        // The client is alive: its gRPC library answers pings.
        let heard = async {
            while !other.has_room(1, true) {
                let _ = client.write_all(&[1]).await;
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
        };
        let ended = async {
            loop {
                if let Err(ended) = connection.read_u8().await {
                    drop((connection, unread));
                    return ended;
                }
            }
        };
        let ((), ended) = tokio::join!(heard, ended);
        assert_eq!(ended.to_string(), UNREAD);
        let mut told = Vec::new();
        client.read_to_end(&mut told).await.unwrap();
        assert_eq!(told, go_away(UNREAD));
    }

    #[tokio::test]
    async fn a_flush_writes_everything_at_once() {
        let mut connection = connection(Vec::new());
        for piece in [&[1; 300][..], &[2; 20], &[3; 16 << 10]] {
            connection.write_all(piece).await.unwrap();
        }
        connection.flush().await.unwrap();
        connection.write_all(&[4; 10]).await.unwrap();
        connection.shutdown().await.unwrap();
        let lengths: Vec<_> = connection.socket.writes.iter().map(Vec::len).collect();
        assert_eq!(lengths, [320 + (16 << 10), 10]);
    }

    proptest! {
        #[test]
        fn nothing_is_lost_or_reordered(
            lengths in prop::collection::vec(0..3 * HELD, 0..20),
            takes in prop::collection::vec(1..2 * HELD, 1..5),
            flushed in 1_usize..5,
        ) {
            let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap();
            let mut sent = Vec::new();
            runtime.block_on(async {
                let mut connection = connection(takes);
                for (number, length) in lengths.into_iter().enumerate() {
                    let piece: Vec<u8> = (0..length).map(|at| (at * 31 + number) as u8).collect();
                    connection.write_all(&piece).await.unwrap();
                    sent.extend(piece);
                    if number % flushed == 0 {
                        connection.flush().await.unwrap();
                        assert_eq!(connection.socket.writes.concat(), sent);
                    }
                }
                connection.shutdown().await.unwrap();
                assert_eq!(connection.socket.writes.concat(), sent);
            });
        }
    }
}
