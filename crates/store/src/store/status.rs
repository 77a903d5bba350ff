//! The status of a node.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use raft::{Boot, RangeId};
use storage::FIRST_RANGE;
use storage::engine::Engine;
use storage::log_store::{DiskIdentity, FirstVoters};

use super::{PlacementStatus, RangeCounts, RuleStatus, SetBack, Store, Tolerance};
use crate::command::bookmark::Bookmark;
use crate::command::etcd::Revisions;
use crate::command::layout::Layout;
use crate::command::transaction::TransactionCounters;
use crate::range::{Policy, RangeState};
use crate::replica::{Now, Replica, ReplicaStatus};
use crate::types::ClusterVersion;

/// A snapshot of the observable state of a node.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct NodeStatus {
    /// The identity of the disk.
    pub identity: DiskIdentity,
    /// The disks that the cluster was bootstrapped on, if known.
    pub first_voters: Option<FirstVoters>,
    /// The cluster has removed this node, which will never serve requests again.
    pub removed: bool,
    /// Whether the disks were found to be copies from different moments at the start, and what follows from that.
    pub set_back: Option<SetBack>,
    /// The current boot.
    pub boot: Boot,
    /// Free space on the disk.
    pub free_bytes: u64,
    /// The free space that clients may not use.
    pub reserve_bytes: u64,
    /// Event counters.
    pub counters: NodeCounters,
    /// The replica of the first range, if there is one.
    pub first: Option<ReplicaStatus>,
    /// The user ranges.
    pub ranges: RangeCounts,
    /// The layout that this node has applied, if it has a replica. It may still name former members.
    pub layout: Option<Arc<Layout>>,
    /// The last plan, if this node leads a split cluster.
    pub placement: Option<Arc<PlacementStatus>>,
    /// The failures that the cluster survives, if this node leads it and has judged its current members and layout.
    pub tolerance: Option<Arc<Tolerance>>,
    /// How far each rule is followed, by prefix. Empty where `tolerance` is absent.
    pub rules: BTreeMap<Bytes, RuleStatus>,
    /// The bookmarks that this node has applied, by their id.
    pub bookmarks: BTreeMap<u64, Bookmark>,
    /// Where the cluster got its first data. Empty if it began without any.
    pub origin: Bytes,
}

impl NodeStatus {
    /// Returns whether nothing but the reserve is free.
    #[must_use]
    pub fn is_short_of_space(&self) -> bool {
        self.free_bytes <= self.reserve_bytes
    }

    /// Returns the layout as it is shown: without former members.
    #[must_use]
    pub fn shown_layout(&self) -> Option<Layout> {
        let (_, members) = &self.first.as_ref()?.raft.committed_configuration;
        Some(Layout::clone(self.layout.as_ref()?).only_of(members))
    }
}

/// Event counters for metrics. They never reset while the process runs.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct NodeCounters {
    /// Envelopes dropped because they were not addressed to this disk.
    pub identity_drops: u64,
    /// Messages dropped because they contained a damaged entry.
    pub damaged_messages: u64,
    /// How often the wall clock was found to have been set.
    pub clock_jumps: u64,
    /// Writes that took a prefetched timestamp.
    pub local_writes: u64,
    /// Replicas that were created by a split.
    pub splits: u64,
    /// Merges that were applied.
    pub merges: u64,
    /// Replicas that were removed, because their range has moved or was merged.
    pub removed_replicas: u64,
    /// Requests to the timestamp oracle.
    pub timestamp_requests: u64,
    /// Those that got no answer in time.
    pub timestamp_timeouts: u64,
    /// What was done for transactions.
    pub transactions: TransactionCounters,
}

impl<L, E: Engine> Store<L, E> {
    /// Returns the observable state of this node.
    #[must_use]
    pub fn status(&self, now: Now) -> NodeStatus {
        let first = self.replicas.first();
        let first_status = self.replica_status(now, FIRST_RANGE);
        NodeStatus {
            identity: self.membership.identity(),
            first_voters: self.membership.first_voters().cloned(),
            removed: self.membership.is_removed(),
            set_back: self.set_back(),
            boot: self.membership.boot(),
            free_bytes: self.peers.free_bytes(),
            reserve_bytes: self.settings.reserve_bytes,
            counters: NodeCounters { transactions: self.outbox.transactions, ..self.counters },
            tolerance: first_status.as_ref().and_then(|status| self.tolerance(status)),
            rules: first_status.as_ref().and_then(|status| self.rules(status)).unwrap_or_default(),
            bookmarks: first.map(|of| of.state().bookmarks().clone()).unwrap_or_default(),
            origin: first.map(|of| of.state().cluster_origin().clone()).unwrap_or_default(),
            first: first_status,
            ranges: self.replicas.counts(),
            layout: first.map(|of| Arc::clone(of.state().layout())),
            placement: self.balancer.status().filter(|_| first.is_some_and(Replica::is_ready_to_lead)),
        }
    }

    /// Returns what follows if the disks were found to be copies from different moments.
    #[must_use]
    pub fn set_back(&self) -> Option<SetBack> {
        self.restore_check.verdict()
    }

    /// Returns the policy that this node has applied, if it has a replica.
    #[must_use]
    pub fn policy(&self) -> Option<&Policy> {
        self.replicas.first().map(|replica| replica.state().policy())
    }

    /// Returns the applied revisions of the etcd keyspace.
    #[must_use]
    pub fn etcd_revisions(&self) -> Revisions {
        self.replicas.first().map_or_else(Revisions::default, |first| first.state().etcd().revisions())
    }

    /// Returns the leader of the first range, as far as this node knows it.
    #[must_use]
    pub fn first_leader(&self) -> Option<raft::NodeId> {
        self.replicas.first()?.leader()
    }

    /// Returns the barrier that this node has applied. That is new enough for every fresh timestamp in its outputs so
    /// far, because a node only uses one once its copy of the first range has caught up.
    #[must_use]
    pub fn barrier(&self) -> u64 {
        self.replicas.first().map_or(0, |replica| replica.state().barrier())
    }

    /// Returns the cluster version that this node has applied.
    #[must_use]
    pub fn cluster_version(&self) -> ClusterVersion {
        self.replicas.first().map_or(ClusterVersion::FIRST, |replica| replica.state().cluster_version())
    }

    /// Returns the layout that this node has applied, which is new enough like the barrier.
    #[must_use]
    pub fn layout(&self) -> Option<&Arc<Layout>> {
        self.replicas.first().map(|replica| replica.state().layout())
    }

    /// Returns the status of one replica.
    #[must_use]
    pub fn replica_status(&self, now: Now, range: RangeId) -> Option<ReplicaStatus> {
        self.replicas.get(range).map(|replica| replica.status(&self.context(now, range)))
    }

    /// Returns the states of the replicas here, initialized or not, by range.
    pub fn states(&self) -> impl Iterator<Item = &RangeState> {
        self.replicas.first().into_iter().chain(self.replicas.user_ranges()).map(Replica::state)
    }
}
