//! Serves one client.

use std::future::poll_fn;
use std::sync::Arc;
use std::sync::atomic::Ordering::SeqCst;
use std::task::Poll;
use std::time::Duration;

use bytes::BytesMut;
use sql_session::{Gateway, Login, Session, fatal_message};
use sql_types::{Budget, Error, Reservation, Result, SqlState, error};
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;
use tokio::net::tcp::OwnedWriteHalf;
use tokio::runtime::Handle;
use tokio::time::timeout;

use crate::handshake::{self, Greeting, Startup};
use crate::link::{Link, disconnected};
use crate::reader::{Incoming, Reader};
use crate::registry::{Registry, Seat, Signals, shutdown, terminated};

/// How long a client may take to say who it is.
const STARTUP_TIME: Duration = Duration::from_secs(10);
/// The memory of an idle session with its buffers, in bytes.
const SESSION_BYTES: usize = 96 << 10;

/// What all connections use.
pub struct Shared {
    pub gateway: Arc<Gateway>,
    pub budget: Budget,
    pub registry: Registry,
    /// The runtime of the sessions.
    pub workers: Handle,
}

/// Answers a cancel request, or starts a session and waits for its end.
pub async fn serve(socket: TcpStream, shared: Arc<Shared>) {
    // Without this, answers are only slower.
    let _ = socket.set_nodelay(true);
    let (reader, mut socket) = socket.into_split();
    let mut reader = Reader::new(reader, BytesMut::new(), &shared.budget);
    let startup = match timeout(STARTUP_TIME, handshake::greeting(&mut reader, &mut socket)).await {
        Ok(Ok(Greeting::Start(startup))) => startup,
        Ok(Ok(Greeting::Cancel { process_id, secret })) => return shared.registry.cancel(process_id, secret),
        Ok(Err(error)) => return say_why(&socket, &error),
        Err(_) => return,
    };
    // A socket is polled by the runtime that has created it. Moving it only fails if it is broken.
    let (reader, unread) = reader.into_parts();
    if let Ok(Ok(socket)) = reader.reunite(socket).map(TcpStream::into_std) {
        // The runtime has reported a panic already.
        let _ = shared.workers.spawn(run_session(socket, unread, startup, shared.clone())).await;
    }
}

async fn run_session(socket: std::net::TcpStream, unread: BytesMut, startup: Startup, shared: Arc<Shared>) {
    let Ok((reader, mut socket)) = TcpStream::from_std(socket).map(TcpStream::into_split) else { return };
    // Until the runtime has seen the socket to be ready, `say_why` would write nothing. The next write reports errors.
    let _ = socket.writable().await;
    let mut reader = Reader::new(reader, unread, &shared.budget);
    let (seat, login, _memory) = match admit(&startup, &mut socket, &shared).await {
        Ok(admitted) => admitted,
        Err(error) => return say_why(&socket, &error),
    };
    let link = Arc::new(Link::new(socket, seat.signals.clone()));
    let mut session = match Session::new(shared.gateway.clone(), link.clone(), login) {
        Ok(session) => session,
        Err(error) => return say_why(&link.socket, &error),
    };
    if let Err(error) = converse(&mut session, &mut reader, &seat.signals).await
        && !session.is_sending()
    {
        say_why(&link.socket, &error);
    }
    // A client that connects again at once must find its place free.
    drop((seat, reader));
    session.close().await;
}

async fn admit<'a>(
    startup: &Startup,
    socket: &mut OwnedWriteHalf,
    shared: &'a Shared,
) -> Result<(Seat<'a>, Login, Reservation)> {
    let (seat, mut memory) = (shared.registry.admit()?, shared.budget.reserve());
    memory.grow(SESSION_BYTES).map_err(|_| {
        error!(TOO_MANY_CONNECTIONS, "sorry, too many clients already").with_hint(
            "The other sessions use all memory. Try again later, or raise --memory-bytes of kv-sql.",
        )
    })?;
    socket.write_all(&handshake::welcome(startup, &seat)).await.map_err(|_| disconnected())?;
    let login = handshake::login(startup, seat.process_id)?;
    Ok((seat, login, memory))
}

/// Answers requests until the client leaves.
async fn converse(session: &mut Session, reader: &mut Reader, signals: &Signals) -> Result<()> {
    session.flush().await?;
    loop {
        let must_wait = reader.is_empty();
        let incoming = next(session, reader, signals).await?;
        if must_wait {
            // A cancel request that found the session idle is not for the next statement.
            signals.is_canceled.store(false, SeqCst);
        }
        match incoming {
            Incoming::Request(request) if request.kind == b'X' => return Ok(()),
            Incoming::Request(request) => session.handle(request).await?,
            Incoming::Refused(kind, error) => Box::pin(session.refuse(kind, error)).await?,
        }
    }
}

/// Waits for the next message, unless the gateway stops or the client is silent for too long.
async fn next(session: &mut Session, reader: &mut Reader, signals: &Signals) -> Result<Incoming> {
    let must_end = if session.is_idle() { &signals.is_draining } else { &signals.is_stopping };
    let stopped = poll_fn(|context| {
        signals.waker.register(context.waker());
        if signals.is_terminated.load(SeqCst) {
            return Poll::Ready(terminated());
        }
        if must_end.load(SeqCst) { Poll::Ready(shutdown()) } else { Poll::Pending }
    });
    let idle_timeout = session.idle_timeout();
    let incoming = async {
        match idle_timeout {
            Some((duration, error)) => timeout(duration, reader.next()).await.unwrap_or(Err(error)),
            None => reader.next().await,
        }
    };
    tokio::select! {
        biased;
        error = stopped => Err(error),
        incoming = incoming => incoming,
    }
}

/// Tells a client why its connection ends, if it is still there and that needs no waiting.
fn say_why(socket: &OwnedWriteHalf, error: &Error) {
    tracing::debug!(%error, "closing a connection");
    if error.state != SqlState::CONNECTION_DOES_NOT_EXIST {
        let _ = socket.try_write(&fatal_message(error));
    }
}
