//! A whole node: its sockets, its threads, its store, and how it fails.

use std::fs::File;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use access::Port;
use raft::NodeId;
use rustix::fs::statvfs;
use store::replica::ExitCode;
use tokio::sync::watch;

use super::http::{self, Shown};
use super::idle;
use super::services::{self, Serving};
use crate::admin::{
    RangesService, RecoveryService, SecurityService, Stage, look_for_removal, look_for_successor,
};
use crate::api::{RequestTimes, Watching};
use crate::config::{Budget, Config, memory_limit};
use crate::guard::Guard;
use crate::halted::Files;
use crate::health::{Readiness, observe};
use crate::metrics::{Scrape, Sources};
use crate::net::{ConnectionLimits, Listener, MemoryBudgets, raise_open_files};
use crate::process::{DamageMark, Restart, RuntimeThread, Termination, limit_huge_pages, lock};
use crate::store_loop::{self, Handle, InboxLimits, Offline, Parts, Running};
use crate::transport::{AddressBook, Mine, PeerAddresses, Senders, TransportCounters, introduce};
use storage_rocks::EngineSettings;
use storage_rocks::log_store::LogSettings;

/// The maximum number of threads that serve clients. There is one for each core; more would not help, because a
/// single thread decides on all requests.
const CLIENT_THREADS: usize = 8;

/// A node may claim a new address once nothing has answered at the old one for this long. Until then it could be a
/// clone of a machine that is just being started.
const MOVED_AFTER: Duration = Duration::from_secs(30);

/// The addresses that a node listens on.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Addresses {
    /// For clients.
    pub client: SocketAddr,
    /// For peers and administrators.
    pub peer: SocketAddr,
    /// For health checks and metrics.
    pub http: SocketAddr,
    /// For etcd's clients, if that port is open.
    pub etcd: Option<SocketAddr>,
}

/// A running node.
pub struct Node {
    pub(crate) config: Config,
    addresses: Addresses,
    pub(crate) readiness: watch::Sender<Readiness>,
    pub(crate) state: State,
    pub(crate) restart: Restart,
    /// Held while the data is open.
    pub(crate) lock: File,
    pub(crate) peers: RuntimeThread,
    pub(crate) clients: Vec<RuntimeThread>,
}

/// Whether a node takes part in its cluster.
#[expect(clippy::large_enum_variant, reason = "a process has one")]
pub(crate) enum State {
    /// The node takes part.
    Running {
        /// The store.
        handle: Handle,
        /// The threads of the store.
        running: Running,
        /// The servers.
        serving: Serving,
        /// The addresses of the other nodes.
        book: AddressBook,
    },
    /// The node runs no store: its data are damaged, or it is halted.
    Idle,
}

struct Listeners {
    client: Listener,
    peer: Listener,
    http: Listener,
    etcd: Option<Listener>,
}

/// Where a running node shows how it is doing.
struct Reports<'a> {
    readiness: &'a watch::Sender<Readiness>,
    scrape: &'a Scrape,
    restart: &'a Restart,
}

impl Node {
    /// Waits until no other process uses the data folder, then opens the data and starts all servers. Health checks
    /// are served before the data is open.
    ///
    /// # Errors
    /// Returns why the process must exit. If the data is damaged, the data folder is marked.
    pub async fn start(config: Config) -> Result<Self, Termination> {
        let guard =
            Guard::new(&config).map_err(|error| Termination::new(ExitCode::Configuration, error, None))?;
        let lock = lock(&config.data_dir, config.lock_timeout).await?;
        let budget = budget(&config, disk_bytes(&config.data_dir)?);
        limit_huge_pages(&budget);
        let most = ConnectionLimits::of(&budget, raise_open_files());
        let client = Listener::open("client_listen", config.client_listen, most.clients)?
            .guarded(&guard, Port::Client);
        let listeners = Listeners {
            etcd: config.etcd_listen.map(|address| client.open_for_etcd(address)).transpose()?,
            client,
            peer: Listener::open("peer_listen", config.peer_listen, most.others)?.guarded(&guard, Port::Peer),
            http: Listener::open("http_listen", config.http_listen, most.others)?,
        };
        let addresses = Addresses {
            client: listeners.client.address(),
            peer: listeners.peer.address(),
            http: listeners.http.address(),
            etcd: listeners.etcd.as_ref().map(Listener::address),
        };
        tracing::info!(
            client = %addresses.client, peer = %addresses.peer, http = %addresses.http,
            data = %config.data_dir.display(), version = env!("CARGO_PKG_VERSION"),
            tls = guard.has_tls(), etcd = addresses.etcd.map(tracing::field::display),
            "kv-node starts"
        );
        let peers = RuntimeThread::start("peers")?;
        peers.runtime().spawn(guard.clone().watch_files());
        let threads = std::thread::available_parallelism().map_or(1, |cores| cores.get().min(CLIENT_THREADS));
        let clients = (0..threads).map(|_| RuntimeThread::start("clients")).collect::<Result<Vec<_>, _>>()?;
        let (readiness, shown) = watch::channel(Readiness::starting());
        let scrape = Arc::new(Scrape::default());
        let pages = http::serve(listeners.http, Shown { readiness: shown, scrape: Arc::clone(&scrape) });
        peers.runtime().spawn(services::report("http", pages));
        let (mark, files) = (DamageMark::of(&config.data_dir), Files::of(&config.data_dir));
        let (book, restart) = (address_book(&config, addresses).guarded(guard), Restart::default());
        files.finish_opening().map_err(idle::file_error)?;
        let state = if let Some(damage) = mark.read() {
            let serving = idle::damaged(&mark, damage, &book, listeners.peer, &readiness);
            peers.runtime().spawn(services::report("peers", serving));
            State::Idle
        } else if files.is_halted().map_err(idle::file_error)? {
            let (offline, settings) = (offline(&config, &budget), config.store(&budget, budget.reserve()));
            let serving = idle::halted(offline, settings, book, restart.clone(), listeners.peer, &readiness)?;
            peers.runtime().spawn(services::report("peers", serving));
            State::Idle
        } else {
            let listeners = (listeners.client, listeners.peer, listeners.etcd);
            let reports = Reports { readiness: &readiness, scrape: &scrape, restart: &restart };
            Self::open(&config, &budget, book, listeners, (&clients, &peers), &reports)?
        };
        Ok(Self { config, addresses, readiness, state, restart, lock, peers, clients })
    }

    fn open(
        config: &Config,
        budget: &Budget,
        book: AddressBook,
        listeners: (Listener, Listener, Option<Listener>),
        runtimes: (&[RuntimeThread], &RuntimeThread),
        Reports { readiness, scrape, restart }: &Reports<'_>,
    ) -> Result<State, Termination> {
        let (_, peers) = runtimes;
        let reserve = budget.reserve();
        let transport = Arc::new(TransportCounters::default());
        let mut senders = Senders::new(peers.runtime().clone(), book.clone(), Arc::clone(&transport));
        let start_fetching = senders.fetching();
        let Offline { data, engine, log } = offline(config, budget);
        let parts = Parts {
            data,
            engine,
            log,
            settings: config.store(budget, reserve),
            snapshot_worker: config.snapshot_worker(budget, reserve),
            threads: config.store_threads,
            // A quarter each for requests, for envelopes, for unread responses, and for partially received requests.
            inbox: InboxLimits {
                foreground_bytes: budget.inboxes / 4,
                system_bytes: budget.inboxes / 4,
                write_wait: config.write_wait,
                ..InboxLimits::default()
            },
            outbound: Box::new(senders),
        };
        let mark = DamageMark::of(&config.data_dir);
        let (handle, running) = store_loop::start(parts).map_err(|fault| mark.end(&fault))?;
        let (requests, responses) = handle.requests();
        peers.runtime().spawn(responses);
        book.guard().follow(&handle, requests.clone(), peers.runtime());
        let ranges = RangesService { handle: handle.clone(), requests: requests.clone(), book: book.clone() };
        let security = SecurityService { requests, book: book.clone() };
        peers.runtime().spawn(security.clone().advance(handle.clone()));
        mark.remember(handle.summary().borrow().identity.disk);
        start_fetching(handle.clone());
        peers.runtime().spawn(introduce(handle.clone(), book.clone(), Arc::clone(&transport)));
        let (times, budgets) = (Arc::<RequestTimes>::default(), MemoryBudgets::of(config, budget));
        let watching = Watching::new(config.watches(budget));
        let etcd = Arc::new(crate::etcd::Shared::new(config, budget, handle.clone(), book.clone()));
        scrape.set(Sources {
            etcd: Arc::clone(&etcd),
            watching: watching.clone(),
            handle: handle.clone(),
            transport: Arc::clone(&transport),
            times: Arc::clone(&times),
            budgets: budgets.clone(),
            ports: [listeners.0.occupancy(), listeners.1.occupancy()],
            guard: book.guard().clone(),
        });
        let election_timeout = config.election_timeout;
        peers.runtime().spawn(observe(handle.summary(), (*readiness).clone(), election_timeout));
        let looks = look_for_removal(handle.clone(), book.clone(), election_timeout);
        peers.runtime().spawn(looks);
        peers.runtime().spawn(obey_successor(handle.clone(), book.clone(), mark, (*restart).clone()));
        let recovery = RecoveryService {
            stage: Stage::Running(handle.clone()),
            files: Files::of(&config.data_dir),
            book: book.clone(),
            restart: (*restart).clone(),
        };
        let parts = services::Parts {
            recovery,
            watching,
            etcd,
            handle: handle.clone(),
            book: book.clone(),
            security,
            ranges,
            readiness: readiness.subscribe(),
            transport,
            times,
            budgets,
        };
        let serving = services::serve(config, listeners, runtimes, parts);
        Ok(State::Running { handle, running, serving, book })
    }

    /// Returns the addresses that the node listens on, with the ports that the system chose.
    #[must_use]
    pub fn addresses(&self) -> Addresses {
        self.addresses
    }

    /// Returns the node id, if the node has one.
    #[must_use]
    pub fn id(&self) -> Option<NodeId> {
        let State::Running { handle, .. } = &self.state else { return None };
        handle.summary().borrow().identity.member.map(|(_, node)| node)
    }

    /// Waits for a fault, and returns why the process must exit at once. If the data is damaged, marks the data
    /// folder.
    pub fn fault(&self) -> impl Future<Output = Termination> + Send + 'static {
        let told = match &self.state {
            State::Running { running, handle, book, .. } => {
                Some((running.fault(), handle.summary(), book.clone()))
            }
            State::Idle => None,
        };
        let mark = DamageMark::of(&self.config.data_dir);
        async move {
            let Some((told, summary, book)) = told else { return std::future::pending().await };
            let fault = tokio::select! {
                biased;
                fault = told => Ok(fault),
                why = book.displaced() => Err(why),
            };
            let node = summary.borrow().identity.member.map(|(_, node)| node.0);
            let termination = match &fault {
                Ok(fault) => Termination::of(fault, node),
                Err(why) => Termination::new(ExitCode::Configuration, displaced(why), node),
            };
            tracing::error!(
                reason = termination.reason,
                exit_code = termination.exit_code,
                node,
                message = termination.message,
                "this process exits"
            );
            if let Ok(fault) = &fault {
                mark.leave(fault, &termination);
            }
            termination
        }
    }
}

/// Stops taking part for good, once a recovery turns out to have replaced the cluster of this node.
async fn obey_successor(handle: Handle, book: AddressBook, mark: DamageMark, restart: Restart) {
    loop {
        let successor = look_for_successor(handle.clone(), book.clone()).await;
        let node = handle.summary().borrow().identity.member.map(|(_, node)| node.0);
        match mark.supersede(node, successor) {
            Ok(()) => return restart.ask(),
            Err(error) => tracing::error!(%error, "a recovery has replaced this cluster: stop this node"),
        }
    }
}

fn offline(config: &Config, budget: &Budget) -> Offline {
    Offline {
        data: config.data_dir.clone(),
        engine: EngineSettings {
            memtable_bytes: budget.data_memtable,
            cache_bytes: budget.block_cache,
            table_bytes: budget.table,
            max_scale: budget.max_scale(),
            reserve_bytes: budget.reserve(),
            is_throttled: false,
        },
        log: LogSettings {
            segment_bytes: budget.log_segment(),
            flush_bytes: (budget.data_memtable as f64 * budget.max_scale()) as usize,
            memtable_bytes: budget.log_buffers,
        },
    }
}

/// Explains what to do if two processes use copies of one disk.
fn displaced(why: &str) -> String {
    format!(
        "{why}. This process exits and leaves its data folder as it is. A copy of a cluster must not reach the \
         original: start it in a separate network, or with peer_addresses that list only its own nodes"
    )
}

fn budget(config: &Config, disk: u64) -> Budget {
    let limit = memory_limit();
    let budget = Budget::of(config, limit.size, disk);
    tracing::info!(
        memory_bytes = budget.memory,
        from = if config.memory_bytes.is_some() { "the configuration" } else { limit.from },
        block_cache_bytes = budget.block_cache,
        data_memtable_bytes = budget.data_memtable,
        data_max_scale = budget.max_scale(),
        log_buffer_bytes = budget.log_buffers,
        inbox_bytes = budget.inboxes,
        uncommitted_bytes = budget.uncommitted,
        disk_bytes = budget.disk,
        reserve_bytes = budget.reserve(),
        "the budget of memory and disk"
    );
    budget
}

fn disk_bytes(data_dir: &Path) -> Result<u64, Termination> {
    match statvfs(data_dir) {
        Ok(disk) => Ok(disk.f_blocks.saturating_mul(disk.f_frsize)),
        Err(error) => {
            let what =
                format!("the size of the disk at {} cannot be determined: {error}", data_dir.display());
            Err(Termination::new(ExitCode::Sync, what, None))
        }
    }
}

/// Returns the addresses that this node advertises.
fn mine(config: &Config, addresses: Addresses) -> Mine {
    let mine = |advertised: &Option<String>, listened: SocketAddr| {
        advertised.clone().unwrap_or_else(|| listened.to_string())
    };
    let beside_clients =
        |port| Some(format!("{}:{port}", config.client_advertise.as_ref()?.rsplit_once(':')?.0));
    let etcd = |listened: SocketAddr| {
        mine(&config.etcd_advertise.clone().or_else(|| beside_clients(listened.port())), listened)
    };
    Mine {
        etcd: addresses.etcd.map(etcd),
        peer: mine(&config.peer_advertise, addresses.peer),
        client: mine(&config.client_advertise, addresses.client),
    }
}

fn address_book(config: &Config, addresses: Addresses) -> AddressBook {
    let mine = mine(config, addresses);
    let (known, template) = (config.peer_addresses.clone(), config.peer_address_template.clone());
    let configured = PeerAddresses { known, template, timeout: MOVED_AFTER };
    AddressBook::kept_in(config.data_dir.join("addresses.json"), mine, configured)
}
