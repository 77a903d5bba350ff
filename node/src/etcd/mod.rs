//! The services of etcd's API, which have a port of their own.
//!
//! ```text
//!   kv, lease, watch, cluster   the services
//!   lock, election, lock_queue  the services that run etcd's recipes, and the keys that they share
//!   gateway                     all of them as JSON
//!   client                      the caller of one call; takes its commands to the leader
//!   reads                       reads of this node's copy, within the memory for responses
//!   readers, pool               where they get their views, and their threads
//!   stall                       whether this node still gets entries
//!   wire                        commands on their way to the leader, and outcomes on their way back
//!   convert, rights, errors     what requests mean, what they need, and why they fail
//! ```

mod client;
mod cluster;
mod convert;
mod election;
pub(crate) mod errors;
mod gateway;
mod kv;
mod lease;
mod lock;
mod lock_queue;
mod pool;
mod readers;
mod reads;
mod rights;
mod stall;
mod watch;
pub(crate) mod wire;

pub(crate) use gateway::is_for_gateway;
pub use watch::WatchStream;

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use etcd_proto::etcdserverpb as pb;
use etcd_proto::etcdserverpb::auth_server::AuthServer;
use etcd_proto::etcdserverpb::cluster_server::ClusterServer;
use etcd_proto::etcdserverpb::lease_server::LeaseServer;
use etcd_proto::etcdserverpb::maintenance_server::MaintenanceServer;
use etcd_proto::etcdserverpb::watch_server::WatchServer;
use etcd_proto::v3electionpb::election_server::ElectionServer;
use etcd_proto::v3lockpb::lock_server::LockServer;
use store::command::etcd::{MAX_REQUEST_BYTES, Revision};
use store::range::etcd::Counts;
use store::watch::Status;
use store::watch::etcd::Streams;
use tokio::runtime;
use tonic::service::Routes;

use self::client::Client;
use self::pool::Pool;
use self::readers::Readers;
use crate::api::{Driver, Executor};
use crate::config::{Budget, Config, cpu_limit};
use crate::net::MemoryBudget;
use crate::store_loop::{DISK_THREADS, DiskSampler, Handle, Summary, now};
use crate::transport::AddressBook;

/// The version of etcd whose API is served.
pub(crate) const VERSION: &str = "3.7.0";
/// The maximum number of concurrent calls and streams on one connection.
pub(crate) const STREAMS_PER_CONNECTION: u32 = 4_096;
/// The maximum size of a message, as in etcd. A request that is somewhat too large still gets the error for that.
pub(crate) const MESSAGE_BYTES: usize = MAX_REQUEST_BYTES + (512 << 10);
/// The pause before another attempt, or another look for memory.
const RETRY: Duration = Duration::from_millis(20);

/// What all runtimes of a node share.
pub struct Shared {
    handle: Handle,
    book: AddressBook,
    /// How long a request waits for a leader, for its outcome, or for memory.
    timeout: Duration,
    election_timeout: Duration,
    streams: Driver<Streams>,
    counts: Arc<Mutex<Counts>>,
    spans: Pool,
    /// For single keys, while those come from the disk.
    points: Pool,
    disk: Arc<DiskSampler>,
    /// Watches have their own threads, so that long lists do not delay events.
    history: Pool,
    /// For unusually large responses: one can be made while others of half that size are sent.
    large: MemoryBudget,
    largest_response: usize,
    /// For the requests in progress.
    requests: MemoryBudget,
    /// For the keys and values that the writes in progress may return.
    results: MemoryBudget,
    largest_result: usize,
    /// Whether the node is about to close its port.
    is_leaving: AtomicBool,
}

impl Shared {
    /// Prepares the services of the node of `handle`.
    #[must_use]
    pub fn new(config: &Config, budget: &Budget, handle: Handle, book: AddressBook) -> Self {
        let threads = (cpu_limit().ceil() as u32).clamp(2, 8);
        let largest_response = budget.largest_etcd_response();
        Self {
            handle,
            book,
            timeout: config.etcd_timeout(),
            election_timeout: config.election_timeout,
            streams: Driver::new(Streams::new(config.etcd_watches(budget))),
            counts: Arc::default(),
            spans: Pool::new(threads),
            points: Pool::new(DISK_THREADS as u32),
            disk: Arc::new(DiskSampler::for_reads()),
            history: Pool::new(threads),
            large: MemoryBudget::new(largest_response + largest_response / 2),
            largest_response,
            requests: MemoryBudget::new(largest_response),
            results: MemoryBudget::new(budget.memory / 4),
            largest_result: config.entry_bytes.0,
            is_leaving: AtomicBool::new(false),
        }
    }

    /// Returns the number of streams, and the state of their watches.
    #[must_use]
    pub fn watches(&self) -> (usize, Status) {
        self.streams.with(|state| state.machine.status(now().time))
    }

    /// Asks the clients of HTTP/1.1 to use a new connection for each further request, because the node is about to stop.
    pub fn leave(&self) {
        self.is_leaving.store(true, Ordering::Relaxed);
    }

    /// Waits for the reads on other threads, which keep the data open.
    pub async fn finish_reads(&self) {
        self.spans.idle().await;
        self.points.idle().await;
        self.history.idle().await;
    }
}

/// Implements the services on one runtime; cheap to clone.
#[derive(Clone)]
pub struct Etcd(Arc<OfRuntime>);

struct OfRuntime {
    node: Arc<Shared>,
    executor: Executor,
    summary: tokio::sync::watch::Receiver<Summary>,
    linearizable: Readers,
    serializable: Readers,
}

impl Etcd {
    /// Creates the services for `runtime`, which must be that of `executor`.
    #[must_use]
    pub fn new(node: Arc<Shared>, executor: Executor, runtime: &runtime::Handle) -> Self {
        let [linearizable, serializable] = [Some(executor.requests()), None].map(|catch_up| {
            let (readers, serving) = Readers::new(node.handle.clone(), catch_up);
            runtime.spawn(serving);
            readers
        });
        Self(Arc::new(OfRuntime {
            summary: node.handle.summary(),
            node,
            executor,
            linearizable,
            serializable,
        }))
    }

    /// Returns all services but `KV`, which is called directly.
    #[must_use]
    pub fn routes(&self) -> Routes {
        Routes::new(WatchServer::new(self.clone()))
            .add_service(LeaseServer::new(self.clone()))
            .add_service(ClusterServer::new(self.clone()))
            .add_service(MaintenanceServer::new(self.clone()))
            .add_service(AuthServer::new(self.clone()))
            .add_service(LockServer::new(self.clone()))
            .add_service(ElectionServer::new(self.clone()))
    }

    /// Returns the revision that this node has applied.
    fn revision(&self) -> Revision {
        self.0.node.handle.applied.etcd().revisions.current
    }

    fn header(&self, revision: Revision) -> Option<pb::ResponseHeader> {
        let summary = self.0.summary.borrow();
        let (cluster, node) = summary.identity.member.unwrap_or_default();
        let cluster_id = (cluster.0 >> 64) as u64 ^ cluster.0 as u64;
        Some(pb::ResponseHeader { cluster_id, member_id: node.0, revision, raft_term: summary.term.0 })
    }
}
