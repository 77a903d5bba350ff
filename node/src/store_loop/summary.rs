//! A summary of the store's state, which other parts of a node can always read.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use access::Roster;
use keys::Timestamp;
use raft::{Boot, Configuration, NodeId, RoleKind, Term, Time};
use storage::engine::Engine;
use storage::log_store::{DiskIdentity, LogReader};
use store::replica::Now;
use store::store::{NodeStatus, RangeCounts, Routes, SetBack, Store, Tolerance};
use store::types::ClusterVersion;
use tokio::sync::watch;

/// The interval between updates, because creating a summary costs as much as a few requests.
const PERIOD: Duration = Duration::from_millis(20);
/// The interval between updates of the routes, for each replica. Copying its route takes about a fiftieth of that.
const PERIOD_PER_REPLICA: Duration = Duration::from_micros(20);

/// The state of a node, at most a moment old. Replica means the replica of the first range.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Summary {
    /// The identity of the disk.
    pub identity: DiskIdentity,
    /// Whether the node was removed from its cluster.
    pub removed: bool,
    /// The current boot.
    pub boot: Boot,
    /// The role of the replica, if there is one.
    pub role: Option<RoleKind>,
    /// Whether the node takes no part because the others replaced entries that it knows to be committed.
    pub overruled: bool,
    /// What follows if the disks were found to be copies from different moments.
    pub set_back: Option<SetBack>,
    /// The current term.
    pub term: Term,
    /// The leader, if it is known and has not fallen silent.
    pub leader: Option<NodeId>,
    /// The configuration in force, if there is a replica.
    pub configuration: Option<Arc<Configuration>>,
    /// The members that are known to be committed.
    pub roster: Roster,
    /// Whether the replica evaluates requests: it is the leader and has applied its first entry.
    pub serves_writes: bool,
    /// Whether the replica has applied all but a few of the entries that the leader has committed. `None` if no leader
    /// has reported its commit index in this term.
    pub caught_up: Option<bool>,
    /// Whether a snapshot of the first range is being fetched or installed.
    pub receiving_snapshot: bool,
    /// Whether the disk is below its reserve.
    pub is_short_of_space: bool,
    /// The timestamp of the last command that the replica has applied.
    pub applied_timestamp: Timestamp,
    /// The cluster version that the replica has applied, if there is one.
    pub cluster_version: Option<ClusterVersion>,
    /// The counts of the ranges with keys.
    pub ranges: RangeCounts,
    /// Those without a live majority, if this node plans their places.
    pub unavailable_ranges: usize,
    /// The failures that the cluster survives, if this node leads it and has worked them out.
    pub tolerance: Option<Arc<Tolerance>>,
    /// The leaders of the ranges. With thousands of replicas, these are some tenths of a second old.
    pub routes: Arc<Routes>,
    /// The members whose link to this node is cut, each with the member through which it is reached.
    pub detours: BTreeMap<NodeId, NodeId>,
}

impl Summary {
    /// Creates the summary of a node that has no replica yet.
    pub(crate) fn without_replica(identity: DiskIdentity, boot: Boot) -> Self {
        Self {
            identity,
            removed: false,
            boot,
            role: None,
            overruled: false,
            set_back: None,
            term: Term(0),
            leader: None,
            configuration: None,
            roster: Roster::default(),
            serves_writes: false,
            caught_up: None,
            receiving_snapshot: false,
            is_short_of_space: false,
            applied_timestamp: Timestamp::ZERO,
            cluster_version: None,
            ranges: RangeCounts::default(),
            unavailable_ranges: 0,
            tolerance: None,
            routes: Arc::default(),
            detours: BTreeMap::new(),
        }
    }

    pub(crate) fn of(status: NodeStatus, caught_up_entries: u64) -> Self {
        let mut summary = Self::without_replica(status.identity, status.boot);
        summary.removed = status.removed;
        summary.is_short_of_space = status.is_short_of_space();
        summary.set_back = status.set_back;
        summary.ranges = status.ranges;
        summary.unavailable_ranges = status.placement.map_or(0, |placement| placement.plan.unavailable);
        summary.tolerance = status.tolerance;
        if let Some(replica) = status.first {
            let raft = replica.raft;
            let behind = raft.commit.0.saturating_sub(raft.applied.0);
            summary.role = Some(raft.role);
            summary.overruled = raft.overruled;
            summary.term = raft.term;
            // A learner never campaigns, so it knows its last leader for ever.
            summary.leader = raft.leader.filter(|_| !raft.leader_is_silent);
            summary.configuration = Some(raft.configuration);
            let (at, committed) = raft.committed_configuration;
            let nodes = committed.members.keys().chain(&committed.reserved).map(|node| node.0).collect();
            summary.roster = Roster { index: at.index.0, nodes, next_node: committed.next_node.0 };
            summary.serves_writes = replica.serves_writes;
            summary.caught_up = raft.behind.map(|lacks| !lacks && behind <= caught_up_entries);
            summary.receiving_snapshot = raft.receiving_snapshot;
            summary.applied_timestamp = replica.applied.timestamp;
            summary.cluster_version = Some(replica.cluster_version);
        }
        summary
    }
}

/// Publishes summaries at a limited rate.
pub(super) struct Publisher {
    summaries: watch::Sender<Summary>,
    caught_up_entries: u64,
    /// When to publish next, if anything may have changed.
    due: Option<Time>,
    last: Time,
    routes: Arc<Routes>,
    /// The store's version of `routes`, once they have been copied.
    routes_version: Option<u64>,
    /// When they may be copied again.
    routes_due: Time,
}

impl Publisher {
    pub(super) fn new(first: NodeStatus, caught_up_entries: u64) -> Self {
        let summaries = watch::Sender::new(Summary::of(first, caught_up_entries));
        Self {
            summaries,
            caught_up_entries,
            due: None,
            last: Time::ZERO,
            routes: Arc::default(),
            routes_version: None,
            routes_due: Time::ZERO,
        }
    }

    pub(super) fn subscribe(&self) -> watch::Receiver<Summary> {
        self.summaries.subscribe()
    }

    /// Returns whether the last summary has a leader.
    pub(super) fn hears_leader(&self) -> bool {
        self.summaries.borrow().leader.is_some()
    }

    /// Notes that something may have changed.
    pub(super) fn touch(&mut self) {
        self.due = Some(self.last + PERIOD);
    }

    /// Returns when to publish next.
    pub(super) fn due(&self) -> Option<Time> {
        self.due
    }

    /// Publishes a summary if it is due.
    pub(super) fn publish<L: LogReader, E: Engine>(&mut self, now: Now, store: &Store<L, E>) {
        if self.due.take_if(|due| *due <= now.time).is_some() {
            self.update(now, store);
        }
    }

    /// Publishes a summary in the middle of a turn, whose rest may call for another one.
    pub(super) fn publish_now<L: LogReader, E: Engine>(&mut self, now: Now, store: &Store<L, E>) {
        self.update(now, store);
        self.touch();
    }

    fn update<L: LogReader, E: Engine>(&mut self, now: Now, store: &Store<L, E>) {
        self.last = now.time;
        let mut summary = Summary::of(store.status(now), self.caught_up_entries);
        if summary.ranges.is_split && self.routes_version != Some(store.routes_version()) {
            self.copy_routes(now.time, store, summary.ranges.replicas);
        }
        summary.routes = Arc::clone(&self.routes);
        summary.detours = store.detours();
        let before = self.summaries.borrow().detours.clone();
        log_detours(&before, &summary.detours);
        self.summaries.send_if_modified(|published| {
            let changed = *published != summary;
            // Also if it is equal: routes are only compared quickly while both sides share them.
            *published = summary;
            changed
        });
    }

    fn copy_routes<L: LogReader, E: Engine>(&mut self, now: Time, store: &Store<L, E>, replicas: usize) {
        if now < self.routes_due {
            self.due = Some(self.routes_due);
            return;
        }
        self.routes_due = now + PERIOD_PER_REPLICA * u32::try_from(replicas).unwrap_or(u32::MAX);
        (self.routes, self.routes_version) = (Arc::new(store.routes()), Some(store.routes_version()));
    }
}

/// A detour hides a fault of the network, which somebody should repair.
fn log_detours(before: &BTreeMap<NodeId, NodeId>, after: &BTreeMap<NodeId, NodeId>) {
    for (node, via) in after.iter().filter(|(node, _)| !before.contains_key(node)) {
        tracing::info!(%node, %via, "the link to a peer does not work: taking a detour through another member");
    }
    for node in before.keys().filter(|node| !after.contains_key(node)) {
        tracing::info!(%node, "the detour to a peer has ended");
    }
}
