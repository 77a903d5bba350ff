//! The status of a node.

use raft::{Boot, RangeId};

use super::{FIRST_RANGE, Store};
use crate::engine::Engine;
use crate::log_store::{DiskIdentity, FirstVoters};
use crate::range::Policy;
use crate::replica::{Host, Now, ReplicaStatus};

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
    /// The replicas, by range.
    pub replicas: Vec<ReplicaStatus>,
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
}

impl<L, E: Engine> Store<L, E> {
    /// Returns the observable state of this node.
    #[must_use]
    pub fn status(&self, now: Now) -> NodeStatus {
        let host = self.host(now);
        NodeStatus {
            identity: self.identity,
            first_voters: self.belonging.first_voters().cloned(),
            removed: self.belonging.is_removed(),
            boot: self.boot,
            free_bytes: self.peers.free_bytes(),
            reserve_bytes: self.settings.reserve_bytes,
            counters: self.counters,
            replicas: self.replicas.values().map(|replica| replica.status(&host)).collect(),
        }
    }

    /// Returns the policy that this node has applied, if it has a replica.
    #[must_use]
    pub fn policy(&self) -> Option<&Policy> {
        self.replicas.get(&FIRST_RANGE).map(|replica| replica.state().policy())
    }

    /// Returns the status of one replica.
    #[must_use]
    pub fn replica_status(&self, now: Now, range: RangeId) -> Option<ReplicaStatus> {
        self.replicas.get(&range).map(|replica| replica.status(&self.host(now)))
    }

    pub(super) fn host(&self, now: Now) -> Host<'_, L, E> {
        let Self { log, engine, settings, peers, .. } = self;
        Host { now, log, engine, settings, peers }
    }
}
