//! The gRPC servers of a node: which service is on which port, and how they stop.

use std::io;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use etcd_proto::etcdserverpb::kv_server::KvServer as EtcdKvServer;
use futures_util::Stream;
use futures_util::future::join_all;
use proto::admin::v1::admin_server::AdminServer;
use proto::admin::v1::bookmarks_server::BookmarksServer;
use proto::admin::v1::etcd_data_server::EtcdDataServer;
use proto::admin::v1::founding_server::FoundingServer;
use proto::admin::v1::ranges_server::RangesServer;
use proto::admin::v1::security_server::SecurityServer;
use proto::peer::v1::forward_server::ForwardServer;
use proto::peer::v1::raft_server::RaftServer;
use proto::peer::v1::snapshot_server::SnapshotServer;
use proto::v1::cluster_server::ClusterServer;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::timeout;
use tonic::service::Routes;
use tonic_health::ServingStatus;
use tonic_health::server::HealthReporter;

use super::connections::{self, Server};
use super::front::Services;
use super::local;
use crate::admin::{
    AdminService, Beginning, BookmarksService, EtcdDataService, IdleAdmin, RangesService, RecoveryService,
    SecurityService,
};
use crate::api::{ApiSettings, ClusterService, Executor, ForwardService, KvService, RequestTimes, Watching};
use crate::config::{Config, PEER_MESSAGE_BYTES};
use crate::etcd::{self, Etcd};
use crate::health::Readiness;
use crate::net::{Accepted, CLIENT_WINDOW, Listener, MemoryBudgets, RequestMemory, stop_begins};
use crate::process::RuntimeThread;
use crate::store_loop::Handle;
use crate::transport::{AddressBook, Forwarder, RaftService, SnapshotService, TransportCounters};

/// What a client may send on a connection before the node reads it. This is more than all of its streams may hold
/// together, so that a waiting stream does not block the others. HTTP/2 also closes a connection when the overhead of
/// small unread messages reaches half of this; a stream full of the smallest ones takes 1 MiB.
const CLIENT_CONNECTION_WINDOW: u32 = 32 << 20;
/// The window of a stream between peers.
const PEER_WINDOW: u32 = 16 << 20;
/// The window of a connection between peers. It leaves room for heartbeats while forwarded requests wait.
const PEER_CONNECTION_WINDOW: u32 = 4 * PEER_WINDOW;
/// The maximum number of calls on a connection to the port for peers. They need only a few, but anybody can connect.
const PEER_STREAMS: u32 = 1_024;
/// The maximum size of an HTTP/2 frame between peers. Each frame costs the sender a system call.
const PEER_FRAME: u32 = 256 << 10;

/// The limit for the plan of a restore or a recovery, and for the rows of one call.
const RECOVERY_MESSAGE_BYTES: usize = 64 << 20;

/// The parts that the services are made of.
pub struct Parts {
    /// The store.
    pub handle: Handle,
    /// The addresses of the nodes.
    pub book: AddressBook,
    /// Manages the policy.
    pub security: SecurityService,
    /// Lists and splits ranges.
    pub ranges: RangesService,
    /// Surveys and halts this node.
    pub(crate) recovery: RecoveryService,
    /// Whether this node is ready for traffic.
    pub readiness: watch::Receiver<Readiness>,
    /// Counters of the transport between nodes.
    pub transport: Arc<TransportCounters>,
    /// The durations of requests.
    pub times: Arc<RequestTimes>,
    /// The watches.
    pub watching: Watching,
    /// What the services of etcd's API share.
    pub etcd: Arc<etcd::Shared>,
    /// The memory for messages in transit.
    pub budgets: MemoryBudgets,
}

/// The running servers.
pub struct Serving {
    draining: watch::Sender<bool>,
    clients: Vec<JoinHandle<()>>,
    pub(super) times: Arc<RequestTimes>,
    pub(super) etcd: Arc<etcd::Shared>,
}

impl Serving {
    /// Stops accepting connections and calls, and waits at most `most` for the calls of clients that are in progress.
    /// Calls of peers last as long as both processes, so there is no point in waiting for them.
    pub async fn drain(self, most: Duration) {
        self.draining.send_replace(true);
        if timeout(most, join_all(self.clients)).await.is_err() {
            tracing::info!("some calls did not finish in time");
        }
    }
}

/// Serves clients on all `clients` runtimes and peers on the `peers` runtime. The sockets are already open.
pub fn serve(
    config: &Config,
    (client, peer, etcd): (Listener, Listener, Option<Listener>),
    (clients, peers): (&[RuntimeThread], &RuntimeThread),
    parts: Parts,
) -> Serving {
    let (draining, drained) = watch::channel(false);
    let [client, peer] =
        [client, peer].map(|listener| listener.with_response_memory(&parts.budgets.response_memory));
    let administration = administration(config, &parts);
    if let Some(first) = clients.first() {
        let (others, request_memory) = (administration.clone(), parts.budgets.request_memory.clone());
        let services = Services { kv: Some(kv(config, first, &parts)), etcd: None, others, request_memory };
        let (data, book) = (config.data_dir.clone(), parts.book.clone());
        let serving = local::serve(
            client_server(config.streams_per_connection).http2_only(),
            services,
            data,
            book,
            drained.clone(),
        );
        first.runtime().spawn(report("socket", serving));
        first.runtime().spawn(parts.watching.clone().drive(forwarding_executor(config, first, &parts)));
    }
    let mut served = serve_clients(config, client, clients, &parts, &drained);
    if let Some(listener) = etcd.map(|listener| listener.with_response_memory(&parts.budgets.response_memory))
    {
        served.extend(serve_etcd(config, listener, clients, &parts, &drained));
    }
    let (times, etcd) = (Arc::clone(&parts.times), Arc::clone(&parts.etcd));
    let serving = serve_peers(config, peer, peers, parts, administration, drained);
    peers.runtime().spawn(report("peers", serving));
    Serving { draining, clients: served, times, etcd }
}

/// Creates an executor for the requests on one runtime.
fn executor(
    config: &Config,
    runtime: &RuntimeThread,
    parts: &Parts,
    forwarder: Option<Forwarder>,
) -> Executor {
    let (requests, responses) = parts.handle.requests();
    runtime.runtime().spawn(responses);
    let Config { deadline, session_expiry, batch_operations, .. } = *config;
    let settings = ApiSettings { deadline, session_expiry, batch_operations };
    Executor::new(
        &parts.handle,
        requests,
        parts.book.clone(),
        forwarder,
        settings,
        Arc::clone(&parts.times),
        Arc::clone(&parts.budgets.response_memory),
    )
}

fn forwarder(config: &Config, parts: &Parts) -> Forwarder {
    let summary = parts.handle.summary();
    let cluster = move || summary.borrow().identity.member.unwrap_or_default().0;
    Forwarder::new(parts.book.clone(), cluster, config.deadline, parts.budgets.forwarding.clone())
}

/// Creates an executor that reaches the leader of every range.
fn forwarding_executor(config: &Config, runtime: &RuntimeThread, parts: &Parts) -> Executor {
    let summary = parts.handle.summary();
    let forwarder =
        forwarder(config, parts).with_detours(move |leader| summary.borrow().detours.get(&leader).copied());
    executor(config, runtime, parts, Some(forwarder))
}

fn kv(config: &Config, runtime: &RuntimeThread, parts: &Parts) -> Arc<KvService> {
    let (most, executor) = (config.message_bytes.0, forwarding_executor(config, runtime, parts));
    Arc::new(KvService::new(executor, parts.watching.clone(), config.streams_per_connection, most))
}

fn serve_clients(
    config: &Config,
    listener: Listener,
    runtimes: &[RuntimeThread],
    parts: &Parts,
    drained: &watch::Receiver<bool>,
) -> Vec<JoinHandle<()>> {
    let (accepting, connections) = listener.by_turns(runtimes.len());
    if let Some(first) = runtimes.first() {
        first.runtime().spawn(report("clients", accepting));
    }
    let serve = |(runtime, connections): (&RuntimeThread, _)| {
        let serving = serve_clients_on(config, runtime, connections, parts, drained.clone());
        runtime.runtime().spawn(report("clients", serving))
    };
    runtimes.iter().zip(connections).map(serve).collect()
}

fn serve_clients_on<C: Stream<Item = Accepted> + Send>(
    config: &Config,
    runtime: &RuntimeThread,
    connections: C,
    parts: &Parts,
    drained: watch::Receiver<bool>,
) -> impl Future<Output = io::Result<()>> + Send + use<C> {
    let most = config.message_bytes.0;
    let kv = kv(config, runtime, parts);
    let cluster = ClusterService::new(&parts.handle, parts.book.clone(), config);
    let cluster = ClusterServer::new(cluster).max_decoding_message_size(most);
    let (reporter, health) = tonic_health::server::health_reporter();
    let health = health.max_decoding_message_size(most);
    runtime.runtime().spawn(show_health(
        reporter,
        &["", "kvcluster.v1.Kv", "kvcluster.v1.Cluster"],
        parts.readiness.clone(),
        drained.clone(),
    ));
    let request_memory = parts.budgets.request_memory.clone();
    let server = client_server(config.streams_per_connection).http2_only();
    async move {
        let v1 = reflection().build_v1().map_err(io::Error::other)?;
        let v1alpha = reflection().build_v1alpha().map_err(io::Error::other)?;
        let others = Routes::new(cluster)
            .add_service(health)
            // Older tools use the older version of the protocol.
            .add_service(v1.max_decoding_message_size(most))
            .add_service(v1alpha.max_decoding_message_size(most))
            .prepare();
        connections::serve(
            server,
            Services { kv: Some(kv), etcd: None, others, request_memory },
            connections,
            drained,
        )
        .await;
        Ok(())
    }
}

fn serve_etcd(
    config: &Config,
    listener: Listener,
    runtimes: &[RuntimeThread],
    parts: &Parts,
    drained: &watch::Receiver<bool>,
) -> Vec<JoinHandle<()>> {
    let (accepting, connections) = listener.by_turns(runtimes.len());
    let mut accepting = Some(accepting);
    let server = client_server(etcd::STREAMS_PER_CONNECTION);
    let serve = |(thread, connections): (&RuntimeThread, _)| {
        let runtime = thread.runtime();
        let etcd = Etcd::new(Arc::clone(&parts.etcd), forwarding_executor(config, thread, parts), runtime);
        if let Some(accepting) = accepting.take() {
            runtime.spawn(report("etcd", accepting));
            runtime.spawn(etcd.clone().drive());
        }
        let (reporter, health) = tonic_health::server::health_reporter();
        runtime.spawn(show_health(reporter, &[""], parts.readiness.clone(), drained.clone()));
        let services = Services {
            kv: None,
            others: etcd.routes().add_service(health).prepare(),
            etcd: Some((EtcdKvServer::new(etcd.clone()), config.etcd_timeout(), etcd)),
            request_memory: parts
                .budgets
                .request_memory
                .with_limit(etcd::MESSAGE_BYTES, etcd::errors::message_too_large),
        };
        runtime.spawn(connections::serve(server.clone(), services, connections, drained.clone()))
    };
    runtimes.iter().zip(connections).map(serve).collect()
}

/// Lists only the services on the port for clients.
fn reflection<'a>() -> tonic_reflection::server::Builder<'a> {
    tonic_reflection::server::Builder::configure()
        .with_service_name("kvcluster.v1.Kv")
        .with_service_name("kvcluster.v1.Cluster")
        .with_service_name("grpc.health.v1.Health")
        .register_encoded_file_descriptor_set(proto::DESCRIPTORS)
        .register_encoded_file_descriptor_set(tonic_health::pb::FILE_DESCRIPTOR_SET)
}

/// Publishes the readiness over gRPC. At shutdown, it also ends the calls that watch it, which would otherwise last
/// as long as the node. The service with the empty name is the server as a whole.
async fn show_health(
    mut reporter: HealthReporter,
    services: &[&str],
    mut readiness: watch::Receiver<Readiness>,
    drained: watch::Receiver<bool>,
) {
    let mut stops = pin!(stop_begins(drained));
    let mut serves = true;
    while serves {
        let ready = readiness.borrow_and_update().ready;
        let status = if ready { ServingStatus::Serving } else { ServingStatus::NotServing };
        for service in services {
            reporter.set_service_status(service, status).await;
        }
        serves = tokio::select! {
            changed = readiness.changed() => changed.is_ok(),
            () = &mut stops => false,
        };
    }
    for service in services {
        reporter.set_service_status(service, ServingStatus::NotServing).await;
        reporter.clear_service_status(service).await;
    }
}

/// Returns the services that the port for peers shares with the socket file.
fn administration(config: &Config, parts: &Parts) -> Routes {
    let (handle, addresses, readiness) = (parts.handle.clone(), parts.book.clone(), parts.readiness.clone());
    let cluster = ClusterService::new(&handle, addresses.clone(), config);
    Routes::new(AdminServer::new(AdminService {
        handle,
        addresses,
        readiness,
        beginning: Beginning::default(),
        files: parts.recovery.files.clone(),
    }))
    .add_service(BookmarksServer::new(BookmarksService {
        handle: parts.handle.clone(),
        requests: parts.ranges.requests.clone(),
        book: parts.book.clone(),
    }))
    .add_service(EtcdDataServer::new(EtcdDataService {
        handle: parts.handle.clone(),
        requests: parts.ranges.requests.clone(),
        book: parts.book.clone(),
        limits: config.limits(),
    }))
    .add_service(FoundingServer::new(parts.recovery.clone()))
    .add_service(SecurityServer::new(parts.security.clone()))
    .add_service(RangesServer::new(parts.ranges.clone()))
    .add_service(ClusterServer::new(cluster))
}

fn serve_peers(
    config: &Config,
    listener: Listener,
    runtime: &RuntimeThread,
    parts: Parts,
    administration: Routes,
    drained: watch::Receiver<bool>,
) -> impl Future<Output = io::Result<()>> + Send + use<> {
    let most = config.message_bytes.0.max(2 * PEER_MESSAGE_BYTES);
    let passing_on = executor(config, runtime, &parts, Some(forwarder(config, &parts)));
    let forward = ForwardService::new(executor(config, runtime, &parts, None), passing_on);
    let Parts { handle, book, transport, .. } = parts;
    let raft = RaftService::new(handle.clone(), book, Arc::clone(&transport), config);
    let snapshot = SnapshotService::new(handle, transport);
    let others = administration
        .add_service(RaftServer::new(raft).max_decoding_message_size(most))
        .add_service(
            SnapshotServer::new(snapshot).max_decoding_message_size(most).max_encoding_message_size(most),
        )
        .add_service(
            ForwardServer::new(forward).max_decoding_message_size(most).max_encoding_message_size(most),
        )
        .prepare();
    let services = Services { kv: None, etcd: None, others, request_memory: RequestMemory::of_peers(most) };
    async move {
        connections::serve(peer_server(), services, listener.incoming()?, drained).await;
        Ok(())
    }
}

fn client_server(streams_per_connection: u32) -> Server {
    let mut server = connections::server();
    server
        .http2()
        .max_concurrent_streams(streams_per_connection)
        .initial_stream_window_size(CLIENT_WINDOW)
        .initial_connection_window_size(CLIENT_CONNECTION_WINDOW);
    server
}

fn peer_server() -> Server {
    let mut server = connections::server().http2_only();
    // One stream carries frames with several appends. A window of one append would block it after each of them.
    server
        .http2()
        .max_concurrent_streams(PEER_STREAMS)
        .initial_stream_window_size(PEER_WINDOW)
        .initial_connection_window_size(PEER_CONNECTION_WINDOW)
        .max_frame_size(PEER_FRAME);
    server
}

/// Serves the administration of a node that runs no store. A halted one also takes the steps of a restore or a recovery.
pub(crate) async fn idle(
    peer: Listener,
    admin: IdleAdmin,
    recovery: Option<RecoveryService>,
) -> io::Result<()> {
    let (mut others, mut most) = (Routes::new(AdminServer::new(admin)), PEER_MESSAGE_BYTES);
    if let Some(recovery) = recovery {
        most = RECOVERY_MESSAGE_BYTES;
        others = others.add_service(FoundingServer::new(recovery).max_decoding_message_size(most));
    }
    let services = Services { kv: None, etcd: None, others, request_memory: RequestMemory::of_peers(most) };
    let (_never, drained) = watch::channel(false);
    connections::serve(peer_server(), services, peer.incoming()?, drained).await;
    Ok(())
}

/// Waits for a server, and logs an error if it fails.
pub async fn report(name: &'static str, serving: impl Future<Output = io::Result<()>>) {
    if let Err(error) = serving.await {
        tracing::error!(server = name, %error, "a server failed");
    }
}
