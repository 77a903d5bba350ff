//! A summary of the store's state, which other parts of a node can always read.

use std::sync::Arc;
use std::time::Duration;

use access::Roster;
use raft::{Boot, Configuration, NodeId, RoleKind, Term, Time};
use store::log_store::DiskIdentity;
use store::store::{FIRST_RANGE, NodeStatus};
use store::timestamp::Timestamp;
use tokio::sync::watch;

/// The interval between updates, because creating a summary costs as much as a few requests.
const PERIOD: Duration = Duration::from_millis(20);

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
    /// The current term.
    pub term: Term,
    /// The leader, if known.
    pub leader: Option<NodeId>,
    /// The configuration in force, if there is a replica.
    pub configuration: Option<Arc<Configuration>>,
    /// The members that are known to be committed.
    pub roster: Roster,
    /// Whether the replica evaluates requests: it is the leader and has applied its first entry.
    pub serves_writes: bool,
    /// Whether the node has applied all but a few of the entries that the leader has committed. `None` if no leader
    /// has reported its commit index in this term.
    pub caught_up: Option<bool>,
    /// Whether a snapshot is being fetched or installed.
    pub receiving_snapshot: bool,
    /// The latest timestamp that can be read here without waiting.
    pub applied_timestamp: Timestamp,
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
            term: Term(0),
            leader: None,
            configuration: None,
            roster: Roster::default(),
            serves_writes: false,
            caught_up: None,
            receiving_snapshot: false,
            applied_timestamp: Timestamp::ZERO,
        }
    }

    pub(crate) fn of(status: NodeStatus, caught_up_entries: u64) -> Self {
        let mut summary = Self::without_replica(status.identity, status.boot);
        summary.removed = status.removed;
        if let Some(replica) = status.replicas.into_iter().find(|replica| replica.range == FIRST_RANGE) {
            let raft = replica.raft;
            let behind = raft.commit.0.saturating_sub(raft.applied.0);
            summary.role = Some(raft.role);
            summary.overruled = raft.overruled;
            summary.term = raft.term;
            summary.leader = raft.leader;
            summary.configuration = Some(raft.configuration);
            let (at, committed) = raft.committed_configuration;
            let nodes = committed.members.keys().chain(&committed.reserved).map(|node| node.0).collect();
            summary.roster = Roster { index: at.index.0, nodes, next_node: committed.next_node.0 };
            summary.serves_writes = replica.serves_writes;
            summary.caught_up = raft.behind.map(|lacks| !lacks && behind <= caught_up_entries);
            summary.receiving_snapshot = raft.receiving_snapshot;
            summary.applied_timestamp = replica.applied.timestamp;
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
}

impl Publisher {
    pub(super) fn new(first: NodeStatus, caught_up_entries: u64) -> Self {
        let summaries = watch::Sender::new(Summary::of(first, caught_up_entries));
        Self { summaries, caught_up_entries, due: None, last: Time::ZERO }
    }

    pub(super) fn subscribe(&self) -> watch::Receiver<Summary> {
        self.summaries.subscribe()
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
    pub(super) fn publish(&mut self, now: Time, status: impl FnOnce() -> NodeStatus) {
        if self.due.take_if(|due| *due <= now).is_none() {
            return;
        }
        self.last = now;
        let summary = Summary::of(status(), self.caught_up_entries);
        self.summaries.send_if_modified(|published| {
            let changed = *published != summary;
            if changed {
                *published = summary;
            }
            changed
        });
    }
}
