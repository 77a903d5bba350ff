//! Serves one client.

use std::future::poll_fn;
use std::sync::Arc;
use std::sync::atomic::Ordering::SeqCst;
use std::task::Poll;
use std::time::{Duration, Instant};

use socket2::{SockRef, TcpKeepalive};
use sql_session::{Event, Gateway, Login, Session};
use sql_txn::Database;
use sql_types::{Budget, Error, Reservation, Result, SqlState, error};
use sql_wire::{Greeting, Kind, Request, Response, Startup};
use tokio::net::TcpStream;
use tokio::runtime::Handle;
use tokio::sync::Semaphore;
use tokio::time::timeout;

use crate::authentication::authenticate;
use crate::handshake;
use crate::link::Link;
use crate::metrics::Metrics;
use crate::reader::{Incoming, Reader};
use crate::registry::{Registry, Seat, Signals, shutdown, terminated};
use crate::socket::Socket;

/// How long a client may take to say who it is, and then to prove that.
const STARTUP_TIME: Duration = Duration::from_secs(10);
/// The interval between TCP keep-alives. By Linux's defaults, a client that has vanished is found after ten of them.
const PROBE: Duration = Duration::from_secs(30);
/// The memory of an idle session with its buffers, in bytes.
const SESSION_BYTES: usize = 96 << 10;

/// What all connections use.
pub struct Shared {
    pub gateway: Arc<Gateway>,
    pub database: Database,
    /// If present, clients need TLS and a password.
    pub certificates: Option<Arc<tls::Server>>,
    /// Whether the built-in superuser may log in although another superuser has a password.
    pub trusts_postgres: bool,
    /// Gives users that do not exist a salt that lasts, like those of real ones.
    pub secret: Vec<u8>,
    pub budget: Budget,
    pub registry: Registry,
    pub metrics: Arc<Metrics>,
    /// Limits the cancel requests that are being passed on. Anybody can send one, and each takes writes to the cluster.
    pub forwarding: Semaphore,
    /// The runtime of the sessions.
    pub workers: Handle,
}

/// Answers a cancel request, or starts a session and waits for its end.
pub async fn serve(socket: TcpStream, shared: Arc<Shared>) {
    // Without this, responses are only slower.
    let _ = socket.set_nodelay(true);
    // A client whose machine is gone would otherwise keep its place, its temporary tables and its memory for good.
    let probes = TcpKeepalive::new().with_time(PROBE).with_interval(PROBE);
    if let Err(error) = SockRef::from(&socket).set_tcp_keepalive(&probes) {
        tracing::debug!(%error, "a connection is not probed");
    }
    let (socket, greeting) =
        match timeout(STARTUP_TIME, handshake::greet(socket, shared.certificates.as_deref())).await {
            Ok(Ok(greeted)) => greeted,
            Ok(Err(error)) => return tracing::debug!(%error, "closing a connection"),
            Err(_) => return,
        };
    match greeting {
        // The runtime has reported a panic already.
        Ok(Greeting::Start(startup)) => {
            drop(shared.workers.spawn(run_session(socket, startup, shared.clone())).await)
        }
        Ok(Greeting::Cancel { process_id, secret }) => {
            // A client takes the end of this connection as the sign that its request has arrived.
            if !shared.gateway.cancel_here(process_id, secret) {
                drop(shared.workers.spawn(forward_cancel(process_id, secret, shared.clone())).await);
            }
        }
        Err(error) => say_why(&socket, &error),
    }
}

async fn forward_cancel(process_id: i32, secret: i32, shared: Arc<Shared>) {
    let forward = async {
        let _turn = shared.forwarding.acquire().await;
        shared.gateway.cancel(process_id, secret).await
    };
    if let Ok(Err(error)) = timeout(STARTUP_TIME, forward).await {
        tracing::debug!(%error, "cannot pass a cancel request on");
    }
}

async fn run_session(mut socket: Socket, startup: Startup, shared: Arc<Shared>) {
    if let Err(error) = socket.adopt() {
        return tracing::warn!(%error, "cannot accept a client");
    }
    socket.writable().await;
    let (seat, login, _memory) = match admit(&startup, &mut socket, &shared).await {
        Ok(admitted) => admitted,
        Err(error) => {
            shared.metrics.note(Event::Error(error.state));
            return say_why(&socket, &error);
        }
    };
    let link = Arc::new(Link::new(socket.clone(), seat.signals.clone(), shared.metrics.clone()));
    let mut session = match Session::new(shared.gateway.clone(), link, login) {
        Ok(session) => session,
        Err(error) => return say_why(&socket, &error),
    };
    let mut reader = Reader::new(socket.clone(), &shared.budget);
    shared.metrics.connections.inc();
    if let Err(error) = converse(&mut session, &mut reader, &seat.signals, &shared.metrics).await
        && !session.is_sending()
    {
        say_why(&socket, &error);
    }
    // A client that connects again at once must find its place free.
    drop((seat, reader));
    shared.metrics.connections.dec();
    session.close().await;
}

async fn admit<'a>(
    startup: &Startup,
    socket: &mut Socket,
    shared: &'a Shared,
) -> Result<(Seat<'a>, Login, Reservation)> {
    socket.send(&startup.negotiation()).await?;
    let identify = async {
        let role = authenticate(startup.user()?, socket, shared).await?;
        Ok::<_, Error>((role, shared.gateway.new_process_id().await?))
    };
    let (role, process_id) = timeout(STARTUP_TIME, identify).await.map_err(|_| {
        error!(CANNOT_CONNECT_NOW, "the login has taken too long")
            .with_hint("kvctl status shows whether the cluster is available.")
    })??;
    let (seat, mut memory) = (shared.registry.admit(process_id)?, shared.budget.reserve());
    memory.grow(SESSION_BYTES).map_err(|_| {
        error!(TOO_MANY_CONNECTIONS, "sorry, too many clients already").with_hint(
            "The other sessions use all memory. Try again later, or raise --memory-bytes of kv-sql.",
        )
    })?;
    // PostgreSQL also sends this before it looks at the database and the settings.
    socket.send(&Response::AuthenticationOk.to_vec()).await?;
    let database = shared.database.latest_catalog().admit(role.id, startup.database()?)?;
    let login = handshake::login(startup, &role, database, socket, process_id)?;
    let key = Response::BackendKeyData { process_id, secret: login.secret.unwrap_or_default() }.to_vec();
    socket.send(&key).await?;
    Ok((seat, login, memory))
}

/// Answers requests until the client leaves.
async fn converse(
    session: &mut Session,
    reader: &mut Reader,
    signals: &Signals,
    metrics: &Metrics,
) -> Result<()> {
    session.flush().await?;
    let mut began = None;
    loop {
        let must_wait = reader.is_empty() && !session.is_receiving();
        let incoming = next(session, reader, signals).await?;
        if must_wait {
            // A cancel request that found the session idle is not for the next statement.
            signals.is_canceled.store(false, SeqCst);
        }
        match incoming {
            Incoming::Request { request: Request::Terminate, .. } => return Ok(()),
            Incoming::Request { request, precedes_sync } => {
                let (kind, since) = (request.kind(), *began.get_or_insert_with(Instant::now));
                session.handle(request, precedes_sync).await?;
                if matches!(kind, Kind::Query | Kind::Sync | Kind::CopyDone | Kind::CopyFail)
                    && !session.is_receiving()
                {
                    metrics.request_seconds.observe(since.elapsed().as_secs_f64());
                    began = None;
                }
            }
            Incoming::Refused(kind, error) => Box::pin(session.refuse(kind, error)).await?,
        }
    }
}

/// Waits for the next message, unless the gateway stops or the client is silent for too long. Meanwhile it sends
/// notifications.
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
        error = session.send_notifications() => Err(error),
    }
}

/// Tells a client why its connection ends, if it is still there and that needs no waiting.
fn say_why(socket: &Socket, error: &Error) {
    tracing::debug!(%error, "closing a connection");
    if error.state != SqlState::CONNECTION_DOES_NOT_EXIST {
        socket.try_send(&Response::Fatal(error).to_vec());
    }
}
