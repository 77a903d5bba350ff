//! The interface of the store loop to the other parts of a node.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use raft::{Header, NodeId, RangeId};
use store::command::request::RequestError;
use store::range::Policy;
use store::range::SkippingView;
use store::range::etcd::Reader;
use store::replica::{ReplicaStatus, StoreFault};
use store::snapshot::{ChunkContent, ChunkRequest, ChunkResponse};
use store::store::{AdminError, AdminRequest, AdminResponse, Listed, NodeEnvelope, NodeStatus, Roster};
use thiserror::Error;
use tokio::sync::{oneshot, watch};

use super::applied::Applied;
use super::fault::Faults;
use super::prefetch::Prefetcher;
use super::surveyor::Surveyor;
use super::{
    Counters, Inbox, Input, Mailbox, Queue, RequestSender, SnapshotSummary, Summary, Task, distribute,
    folders,
};
use storage_rocks::{Gauge, RocksView};

/// The maximum number of snapshot pieces, requested or received, in the queue of the background thread.
const MAX_CHUNKS: usize = 64;
/// The maximum number of ranges on a page. The loop does nothing else while it describes them, and their bounds have to
/// fit into a message.
const PAGE_RANGES: usize = 256;

/// Reads the etcd keyspace as it was at one moment, on any thread.
pub(crate) type EtcdReader = Reader<SkippingView<RocksView>>;

/// The databases of a node, by name.
pub(crate) type Databases = Arc<[(&'static str, Gauge)]>;

/// Returns the database with the keys and values.
pub(super) fn engine_among(databases: &Databases) -> Option<&Gauge> {
    databases.iter().find(|(name, _)| *name == folders::ENGINE).map(|(_, engine)| engine)
}

/// Sends requests to the store loop; cheap to clone.
#[derive(Clone)]
pub struct Handle {
    pub(crate) inbox: Arc<Inbox>,
    pub(crate) prefetcher: Arc<Prefetcher>,
    pub(crate) summary: watch::Receiver<Summary>,
    pub(crate) policy: watch::Receiver<Policy>,
    pub(crate) applied: Arc<Applied>,
    pub(crate) counters: Arc<Counters>,
    pub(crate) background: Arc<Queue<Task>>,
    pub(crate) snapshots: watch::Receiver<SnapshotSummary>,
    pub(crate) databases: Databases,
    pub(crate) surveyor: Surveyor,
    pub(super) faults: Faults,
}

/// Why an administration call failed, or why its result is unknown.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum AdminCallError {
    /// Nothing was done.
    #[error(transparent)]
    Refused(#[from] AdminError),
    /// The response was lost: the call may have been executed.
    #[error("this node is stopping: the call may have been executed, ask another node for the status")]
    Stopping,
}

impl Handle {
    /// Returns a sender for the requests of one runtime, and a future that delivers their responses. Spawn the future on
    /// that runtime; it ends when the loop does. Call this once for each runtime: the loop keeps the mailbox for good.
    pub fn requests(&self) -> (RequestSender, impl Future<Output = ()> + Send + 'static) {
        let responses = Arc::new(Mailbox::default());
        let mailbox = self.inbox.add_mailbox(&responses);
        (RequestSender { prefetcher: Arc::clone(&self.prefetcher), mailbox }, distribute(responses))
    }

    /// Passes on an envelope from a peer. Waits while too many envelopes are queued, and drops it if the process is
    /// stopping.
    pub async fn receive(&self, envelope: NodeEnvelope) {
        self.inbox.send(Input::Envelope(envelope)).await;
    }

    /// Reports that a peer opened a new connection. Waits as [`Handle::receive`] does.
    pub async fn connected(&self, header: Header) {
        self.inbox.send(Input::Connected(header)).await;
    }

    /// Reports that a peer seems to be down: see [`Store::suspect`](store::store::Store::suspect).
    pub async fn suspect(&self, node: NodeId, unless_heard_within: Duration) {
        self.inbox.send(Input::Suspect { node, unless_heard_within }).await;
    }

    /// Executes the call of an administrator.
    ///
    /// # Errors
    /// The store refused the call, or the process is stopping.
    pub async fn admin(&self, request: AdminRequest) -> Result<AdminResponse, AdminCallError> {
        let (answered, response) = oneshot::channel();
        self.inbox.send(Input::Admin(request, answered)).await;
        response.await.unwrap_or(Err(AdminCallError::Stopping))
    }

    /// Returns the current status, or `None` if the process is stopping.
    pub async fn status(&self) -> Option<NodeStatus> {
        let (answered, response) = oneshot::channel();
        self.inbox.send(Input::Status(answered)).await;
        response.await.ok()
    }

    /// Returns the status of a replica, or `None` if there is none or the process is stopping.
    pub async fn replica(&self, range: RangeId) -> Option<ReplicaStatus> {
        let (answered, response) = oneshot::channel();
        self.inbox.send(Input::Replica(range, answered)).await;
        response.await.ok()?
    }

    /// Returns a page of the cluster's ranges, from the one that has `from`, and where the next page begins. A `limit`
    /// of 0 asks for a full page. Returns `None` if the process is stopping.
    pub async fn ranges(&self, from: Bytes, limit: usize) -> Option<(Vec<Listed>, Option<Bytes>)> {
        let limit = if limit == 0 { PAGE_RANGES } else { limit.min(PAGE_RANGES) };
        let (answered, response) = oneshot::channel();
        self.inbox.send(Input::Ranges { from, limit: limit + 1, answered }).await;
        let mut page = response.await.ok()?;
        let resume = page.get(limit).map(|next| next.start.clone());
        page.truncate(limit);
        Some((page, resume))
    }

    /// Returns a reader of this node's copy of the etcd keyspace. It keeps the data open.
    pub(crate) async fn etcd_reader(&self) -> Result<EtcdReader, RequestError> {
        let (answered, response) = oneshot::channel();
        self.inbox.send(Input::EtcdReader(answered)).await;
        response.await.unwrap_or(Err(RequestError::NoLeader))
    }

    /// Ends the node, because a read on another thread has failed.
    pub(crate) fn fail(&self, fault: StoreFault) {
        self.faults.raise(fault.into());
    }

    /// Passes on the list of members that another node of the cluster reported.
    pub async fn told_members(&self, roster: Roster) {
        self.inbox.send(Input::Members(roster)).await;
    }

    /// Returns a summary that is updated within some tens of milliseconds, and before each response of
    /// [`Self::status`].
    #[must_use]
    pub fn summary(&self) -> watch::Receiver<Summary> {
        self.summary.clone()
    }

    /// Returns the applied policy. It is updated before any response that depends on a later entry.
    #[must_use]
    pub fn policy(&self) -> watch::Receiver<Policy> {
        self.policy.clone()
    }

    /// Reads a piece of a snapshot for the peer `from`. Returns `None` if too many requests are queued or the process
    /// is stopping; the peer will ask again. This can take as long as the disk needs; drop the future to cancel it.
    pub async fn chunk(&self, from: NodeId, request: ChunkRequest) -> Option<ChunkContent> {
        let (answered, response) = oneshot::channel();
        self.background.push(Task::Serve(from, request, answered), MAX_CHUNKS)?;
        response.await.ok()
    }

    /// Passes on a piece of a snapshot that the peer `from` sent in response to
    /// [`Outbound::fetch`](crate::store_loop::Outbound::fetch). It is dropped if too many are queued, and requested
    /// again.
    pub fn chunk_response(&self, from: NodeId, response: ChunkResponse) {
        self.background.push(Task::Response(from, response), MAX_CHUNKS);
    }

    /// Returns the state of snapshot transfers, which is updated every second.
    #[must_use]
    pub fn snapshots(&self) -> watch::Receiver<SnapshotSummary> {
        self.snapshots.clone()
    }

    /// Returns the databases by name. Do not hold on to them, because that keeps them open.
    #[must_use]
    pub fn databases(&self) -> &[(&'static str, Gauge)] {
        &self.databases
    }

    /// Returns the database with the keys and values.
    pub(crate) fn engine(&self) -> Option<&Gauge> {
        engine_among(&self.databases)
    }

    /// Returns the counters of the threads.
    #[must_use]
    pub fn counters(&self) -> &Counters {
        &self.counters
    }
}
