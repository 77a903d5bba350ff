//! The status of a node.

use bytes::Bytes;
use raft::{Boot, NodeId, RangeId};

use super::{FIRST_RANGE, RangeCounts, Store};
use crate::engine::Engine;
use crate::log_store::{DiskIdentity, FirstVoters};
use crate::range::Policy;
use crate::replica::{Now, Replica, ReplicaStatus};
use crate::transaction::TransactionCounters;

/// A snapshot of the observable state of a node.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct NodeStatus {
    /// The identity of the disk.
    pub identity: DiskIdentity,
    /// The disks that the cluster was bootstrapped on, if known.
    pub first_voters: Option<FirstVoters>,
    /// The cluster has removed this node, which will never serve requests again.
    pub removed: bool,
    /// The current boot.
    pub boot: Boot,
    /// Free space on the disk.
    pub free_bytes: u64,
    /// The node is short of space when less than this is free.
    pub reserve_bytes: u64,
    /// Event counters.
    pub counters: NodeCounters,
    /// The replica of the first range, if there is one.
    pub first: Option<ReplicaStatus>,
    /// The user ranges.
    pub ranges: RangeCounts,
}

/// Where the requests for some keys should go.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Route {
    /// Start key (inclusive).
    pub start: Bytes,
    /// End key (exclusive); empty for no upper bound.
    pub end: Bytes,
    /// The range with these keys.
    pub range: RangeId,
    /// Its leader, if known.
    pub leader: Option<NodeId>,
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
    /// Replicas that were created by a split.
    pub splits: u64,
    /// Questions to the clock of a split cluster.
    pub clock_questions: u64,
    /// Those that got no answer in time.
    pub clock_timeouts: u64,
    /// What was done for transactions.
    pub transactions: TransactionCounters,
}

impl<L, E: Engine> Store<L, E> {
    /// Returns the observable state of this node.
    #[must_use]
    pub fn status(&self, now: Now) -> NodeStatus {
        NodeStatus {
            identity: self.identity,
            first_voters: self.belonging.first_voters().cloned(),
            removed: self.belonging.is_removed(),
            boot: self.boot,
            free_bytes: self.peers.free_bytes(),
            reserve_bytes: self.settings.reserve_bytes,
            counters: NodeCounters { transactions: self.gathered.transactions, ..self.counters },
            first: self.replica_status(now, FIRST_RANGE),
            ranges: self.range_counts(),
        }
    }

    /// Returns the policy that this node has applied, if it has a replica.
    #[must_use]
    pub fn policy(&self) -> Option<&Policy> {
        self.replicas.first().map(|replica| replica.state().policy())
    }

    /// Returns the status of one replica.
    #[must_use]
    pub fn replica_status(&self, now: Now, range: RangeId) -> Option<ReplicaStatus> {
        self.replicas.get(range).map(|replica| replica.status(&self.host(now, range)))
    }

    pub(super) fn range_counts(&self) -> RangeCounts {
        self.replicas.counts(self.directory.has_all_keys())
    }

    /// Returns the ranges that have a replica here, born or not.
    pub fn range_ids(&self) -> impl Iterator<Item = RangeId> {
        self.replicas.ids()
    }

    /// Returns the status of up to `limit` replicas that have the key `from` or higher ones, in the order of their keys.
    #[must_use]
    pub fn ranges(&self, now: Now, from: &[u8], limit: usize) -> Vec<ReplicaStatus> {
        self.directory.from(from).take(limit).filter_map(|range| self.replica_status(now, range)).collect()
    }

    /// Returns the routes that this node knows, in the order of their keys.
    #[must_use]
    pub fn routes(&self) -> Vec<Route> {
        let route = |replica: &Replica| {
            let (range, descriptor) = (replica.state().range(), replica.state().descriptor());
            Route {
                start: descriptor.start.clone(),
                end: descriptor.end.clone(),
                range,
                leader: replica.leader(),
            }
        };
        self.directory.from(&[]).filter_map(|range| self.replicas.get(range)).map(route).collect()
    }

    /// Returns a number that changes with the routes of a split cluster.
    #[must_use]
    pub fn routes_version(&self) -> u64 {
        self.directory.version
    }
}
