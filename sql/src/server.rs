//! Starts the gateway, accepts its clients, and stops it.

use std::io::{self, Write};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use sql_session::Gateway;
use sql_txn::{Database, Limits};
use sql_types::Budget;
use thiserror::Error;
use tokio::net::{TcpListener, TcpSocket};
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use crate::args::Args;
use crate::connection::{self, Shared};
use crate::registry::{Phase, Registry};
use crate::store::ClusterStore;

/// How many sockets may be open beyond the sessions: those of cancel requests, and of clients that are being refused.
const SPARE_SOCKETS: usize = 256;
/// How many clients may wait to be accepted.
const BACKLOG: u32 = 4096;
/// How long to wait after `accept` has failed, which it does when there are no file descriptors left.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);
/// How often abandoned temporary schemas are dropped.
const SWEEP_PERIOD: Duration = Duration::from_secs(10);
/// How long sessions get to finish a commit and to drop their temporary schemas, once they have been told to stop.
const STOP_TIME: Duration = Duration::from_secs(10);

/// Why the gateway cannot start.
#[derive(Debug, Error)]
pub enum Failure {
    #[error(
        "cannot listen on {0}, because another program does, perhaps PostgreSQL or another kv-sql. Stop that, or choose \
         another port, as in --listen 127.0.0.1:5433"
    )]
    PortTaken(SocketAddr),
    #[error("cannot listen on {0}: {1}")]
    Listen(SocketAddr, io::Error),
    #[error(
        "cannot reach the cluster at {0}: {1}\nStart one with `kv-node dev`, or name its nodes with --endpoints."
    )]
    Cluster(String, Box<client::Error>),
    #[error("cannot read the catalog: {}", .0.message)]
    Catalog(sql_types::Error),
    #[error(transparent)]
    System(#[from] io::Error),
}

/// SIGTERM and SIGINT.
struct StopSignals([Signal; 2]);

impl StopSignals {
    async fn next(&mut self) {
        let [terminate, interrupt] = &mut self.0;
        tokio::select! {
            _ = terminate.recv() => {}
            _ = interrupt.recv() => {}
        }
    }
}

/// Serves clients until a signal arrives.
pub async fn run(args: Args) -> Result<(), Failure> {
    let listener = listen(args.listen).map_err(|error| match error.kind() {
        io::ErrorKind::AddrInUse => Failure::PortTaken(args.listen),
        _ => Failure::Listen(args.listen, error),
    })?;
    let unreachable = |error| Failure::Cluster(args.endpoints().join(","), Box::new(error));
    let client = args.cluster().connect().await.map_err(unreachable)?;
    let database = Database::new(Arc::new(ClusterStore::new(client, Limits::default())), rand::random());
    database.refresh().await.map_err(Failure::Catalog)?;

    // The other half is for the program, the catalog, the plans, answers of the store, and what the allocator holds back.
    let (budget, connections) = (Budget::new(args.memory_bytes / 2), args.connections as usize);
    let gateway = Gateway::new(database.clone(), budget.clone(), args.memory_bytes / 32, connections);
    let shared = Arc::new(Shared { gateway: gateway.clone(), budget, registry: Registry::new(connections) });
    tokio::spawn(async move { database.maintain().await });
    tokio::spawn(sweep(gateway));

    let mut signals = StopSignals([signal(SignalKind::terminate())?, signal(SignalKind::interrupt())?]);
    let mut tasks = JoinSet::new();
    // Standard output may be closed.
    let _ = writeln!(io::stdout(), "listening on {}", listener.local_addr()?);
    loop {
        tokio::select! {
            accepted = listener.accept(), if tasks.len() < connections + SPARE_SOCKETS => match accepted {
                Ok((socket, _)) => drop(tasks.spawn(connection::serve(socket, shared.clone()))),
                Err(error) => {
                    tracing::warn!(%error, "cannot accept a client");
                    sleep(ACCEPT_PAUSE).await;
                }
            },
            Some(_) = tasks.join_next() => {}
            () = signals.next() => break,
        }
    }

    drop(listener);
    tracing::info!("stopping as soon as the open transactions have ended");
    shared.registry.enter(Phase::Draining);
    tokio::select! {
        _ = timeout(args.shutdown_timeout, join(&mut tasks)) => {}
        () = signals.next() => {}
    }
    shared.registry.enter(Phase::Stopping);
    if timeout(STOP_TIME, join(&mut tasks)).await.is_err() {
        tracing::warn!(sessions = tasks.len(), "stopping although sessions still wait for the cluster");
    }
    Ok(())
}

fn listen(address: SocketAddr) -> io::Result<TcpListener> {
    // The usual limit of 1,024 files would come before that of --connections. If it stays, `accept` says so.
    let files = getrlimit(Resource::Nofile);
    let _ = setrlimit(Resource::Nofile, Rlimit { current: files.maximum, ..files });
    let socket = if address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
    socket.set_reuseaddr(true)?;
    socket.bind(address)?;
    socket.listen(BACKLOG)
}

async fn join(tasks: &mut JoinSet<()>) {
    while tasks.join_next().await.is_some() {}
}

async fn sweep(gateway: Arc<Gateway>) {
    loop {
        sleep(SWEEP_PERIOD).await;
        if let Err(error) = gateway.sweep().await {
            tracing::warn!(%error, "cannot drop abandoned temporary tables; trying again later");
        }
    }
}
