//! Starts the gateway, accepts its clients, and stops it.

use std::io::{self, Write};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use sql_session::Gateway;
use sql_spill::Scratch;
use sql_txn::Database;
use sql_types::{Budget, Value};
use tokio::net::{TcpListener, TcpSocket};
use tokio::runtime::Handle;
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::Semaphore;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use crate::admin::Admin;
use crate::args::Args;
use crate::connection::{self, Shared};
use crate::databases::Databases;
use crate::failure::Failure;
use crate::metrics::{self, Metrics};
use crate::registry::{Phase, Registry};
use crate::scratch;
use crate::store::ClusterStore;

/// How many sockets may be open beyond the sessions: those of cancel requests, and of clients that are being refused.
const SPARE_SOCKETS: usize = 256;
/// How many clients may wait to be accepted.
const BACKLOG: u32 = 4096;
/// How long to wait after `accept` has failed, which it does when there are no file descriptors left.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);
/// How often the temporary schemas of dead gateways of 0.2.0 are dropped, and the files with passwords are read.
const SWEEP_PERIOD: Duration = Duration::from_secs(10);
/// How often the version of the catalog is read.
const WATCH_PERIOD: Duration = Duration::from_millis(500);
/// How long sessions get to finish a commit and to discard their temporary tables, once they have been told to stop.
const STOP_TIME: Duration = Duration::from_secs(10);
/// How long the gateway tries to tell the others that it has stopped. They find out a little later anyway.
const LEAVE_TIME: Duration = Duration::from_secs(1);
/// How many cancel requests are passed on to other gateways at once.
const FORWARDED_AT_ONCE: usize = 16;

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

/// Serves clients until a signal arrives. Sessions, and all that talks to the cluster, run on `workers`.
pub async fn run(args: Arc<Args>, workers: &Handle) -> Result<(), Failure> {
    let mut signals = StopSignals([signal(SignalKind::terminate())?, signal(SignalKind::interrupt())?]);
    let certificates = args.certificates()?.map(Arc::new);
    let listener = listen(args.listen).map_err(|error| match error.kind() {
        io::ErrorKind::AddrInUse => Failure::PortTaken(args.listen),
        _ => Failure::Listen(args.listen, error),
    })?;
    // The other half is for the program, the catalog, the plans, responses of the store, and what the allocator holds back.
    let budget = Budget::new(args.memory_bytes / 2);
    Value::set_max_bytes_for(args.memory_bytes);
    let scratch = scratch::open(args.scratch_dir.as_deref(), args.scratch_bytes)?;
    let metrics = Arc::new(Metrics::new(budget.clone(), scratch.clone(), args.connections as usize));
    if let Some(address) = args.http_listen {
        let listener = listen(address).map_err(|error| Failure::Listen(address, error))?;
        // Standard output may be closed.
        let _ = writeln!(io::stdout(), "metrics on {}", listener.local_addr()?);
        tokio::spawn(metrics::serve(listener, metrics.clone()));
    }
    let mut tasks = JoinSet::new();
    let mut has_served = false;
    let mut service = loop {
        let service = tokio::select! {
            service = workers.spawn(Service::start(args.clone(), certificates.clone(), budget.clone(), scratch.clone(), metrics.clone())) => {
                service.map_err(io::Error::from)?
            }
            () = signals.next() => return Ok(()),
        };
        let service = match service {
            // A cluster that is being restored or recovered has its id long before it serves.
            Err(failure) if has_served => {
                tracing::warn!("cannot start afresh yet: {failure}");
                sleep(WATCH_PERIOD).await;
                continue;
            }
            service => service?,
        };
        has_served = true;
        metrics.ready.set(1);
        let _ = writeln!(io::stdout(), "listening on {}", listener.local_addr()?);
        tokio::select! {
            () = accept(&listener, &service.shared, args.connections as usize, &mut tasks) => {}
            () = service.store.replaced() => {}
            () = signals.next() => break service,
        }
        metrics.ready.set(0);
        tracing::warn!(
            "the data of SQL has been deleted or replaced; closing all connections, and starting afresh"
        );
        service.shared.registry.enter(Phase::Stopping);
    };

    drop(listener);
    metrics.ready.set(0);
    tracing::info!("stopping as soon as the open transactions have ended");
    service.shared.registry.enter(Phase::Draining);
    tokio::select! {
        _ = timeout(args.shutdown_timeout, join(&mut tasks)) => {}
        () = signals.next() => {}
    }
    service.shared.registry.enter(Phase::Stopping);
    if timeout(STOP_TIME, join(&mut tasks)).await.is_err() {
        tracing::warn!(sessions = tasks.len(), "stopping although sessions are still busy");
    }
    service.chores.abort_all();
    let gateway = service.shared.gateway.clone();
    let _ = timeout(LEAVE_TIME, workers.spawn(async move { gateway.leave().await })).await;
    Ok(())
}

/// All that the gateway knows about a cluster.
struct Service {
    store: Arc<ClusterStore>,
    shared: Arc<Shared>,
    /// They end when this is dropped.
    chores: JoinSet<()>,
}

impl Service {
    async fn start(
        args: Arc<Args>,
        certificates: Option<Arc<tls::Server>>,
        budget: Budget,
        scratch: Scratch,
        metrics: Arc<Metrics>,
    ) -> Result<Self, Failure> {
        if args.trust_postgres {
            tracing::warn!(
                "every user of this machine can log in as the superuser postgres, without a password"
            );
        }
        let mut admin = args.admin_password_file.as_deref().map(Admin::new).transpose()?;
        let mut databases = args.databases_file.as_deref().map(Databases::new).transpose()?;
        let store = Arc::new(
            ClusterStore::new(args.cluster().keep_cluster().connect().await?, args.max_snapshot_age).await,
        );
        let database = Database::new(store.clone(), scratch, rand::random());
        metrics.saw(Some(&database.refresh().await.map_err(Failure::Catalog)?));
        let connections = args.connections as usize;
        let gateway = Gateway::new(database.clone(), budget.clone(), args.memory_bytes / 32, connections);
        let mut chores = JoinSet::new();
        chores.spawn(sweep(gateway.clone()));
        chores.spawn(watch(database.clone(), metrics.clone()));
        chores.spawn(watch_jobs(gateway.clone()));
        let serving = gateway.clone();
        chores.spawn(async move { serving.serve().await });
        let maintained = database.clone();
        chores.spawn(async move { maintained.maintain().await });
        // An empty database stays empty, so that an import can fill it.
        if database.latest_catalog().version() > 0 && !secure_counters(&database).await {
            let database = database.clone();
            chores.spawn(async move {
                while !secure_counters(&database).await {
                    sleep(SWEEP_PERIOD).await;
                }
            });
        }
        apply_files(&mut admin, &mut databases, &database, &budget).await;
        chores.spawn(follow(admin, databases, database.clone(), budget.clone()));
        let (registry, workers) = (Registry::new(connections), Handle::current());
        let shared = Arc::new(Shared {
            gateway,
            database,
            certificates,
            trusts_postgres: args.trust_postgres,
            secret: args.secret()?,
            budget,
            registry,
            metrics,
            forwarding: Semaphore::new(FORWARDED_AT_ONCE),
            workers,
        });
        Ok(Self { store, shared, chores })
    }
}

/// Repairs the counters before clients come, if the data is new to the cluster. A failure must not keep the gateway from
/// starting, because it may be needed to free disk space. Returns whether it has succeeded.
async fn secure_counters(database: &Database) -> bool {
    let mut securing = std::pin::pin!(database.secure_counters());
    let result = loop {
        match timeout(SWEEP_PERIOD, &mut securing).await {
            Ok(result) => break result,
            Err(_) => {
                tracing::info!("still comparing the counters of ids and sequences with the stored rows")
            }
        }
    };
    if let Err(error) = &result {
        tracing::warn!(
            "cannot compare the counters of ids and sequences with the stored rows yet: {}",
            error.message
        );
    }
    result.is_ok()
}

/// Starts a task for each client. It never returns.
async fn accept(listener: &TcpListener, shared: &Arc<Shared>, connections: usize, tasks: &mut JoinSet<()>) {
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
        }
    }
}

/// Reads the catalog's version even while no client does, so that replaced data is noticed, and logs outages.
async fn watch(database: Database, metrics: Arc<Metrics>) {
    let mut was_readable = true;
    loop {
        sleep(WATCH_PERIOD).await;
        let result = database.refresh().await;
        metrics.saw(result.as_ref().ok());
        metrics.large_commit.set((database.staged_commits() > 0).into());
        match (&result, was_readable) {
            (Err(error), true) => tracing::warn!("cannot read the catalog: {}", error.message),
            (Ok(_), false) => tracing::info!("the catalog can be read again"),
            _ => {}
        }
        was_readable = result.is_ok();
    }
}

async fn watch_jobs(gateway: Arc<Gateway>) {
    let report = |statement: &str, outcome: sql_types::Result<()>| match outcome {
        Ok(()) => tracing::info!(?statement, "completed a statement whose gateway has fallen silent"),
        Err(error) => {
            tracing::warn!(?statement, %error, "cannot complete a statement whose gateway has fallen silent")
        }
    };
    gateway.watch_jobs(report).await;
}

async fn apply_files(
    admin: &mut Option<Admin>,
    databases: &mut Option<Databases>,
    database: &Database,
    budget: &Budget,
) {
    if let Some(admin) = admin {
        admin.update(database, budget).await;
    }
    if let Some(databases) = databases {
        databases.update(database, budget).await;
    }
}

async fn follow(
    mut admin: Option<Admin>,
    mut databases: Option<Databases>,
    database: Database,
    budget: Budget,
) {
    loop {
        sleep(SWEEP_PERIOD).await;
        apply_files(&mut admin, &mut databases, &database, &budget).await;
    }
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
