//! The status of a replica.

use std::time::Duration;

use keys::Timestamp;
use raft::{LogPosition, NodeId, RangeId, ReplicaId, RoleKind};

use super::Replica;
use super::context::Context;
use super::peers::{MAX_SKEW, Now};
use crate::command::control::InventoryItem;
use crate::command::etcd::Revisions;
use crate::range::{Applied, Descriptor, Merging, RangeKind};
use crate::types::ClusterVersion;

/// The visible state of a replica.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ReplicaStatus {
    /// The range.
    pub range: RangeId,
    /// The kind, bounds and epoch of the range. Meaningless until the replica is initialized.
    pub descriptor: Descriptor,
    /// Whether the replica has data. A user range gets them from its split or from a snapshot.
    pub is_initialized: bool,
    /// Whether the range is idle, and sends no heartbeats.
    pub is_quiescent: bool,
    /// The merge that it takes part in.
    pub merging: Option<Merging>,
    /// Whether this leader is changing the members.
    pub is_changing: bool,
    /// The status of the Raft core.
    pub raft: raft::Status,
    /// The event counters of the Raft core.
    pub counters: raft::Counters,
    /// The applied position.
    pub applied: Applied,
    /// The oldest timestamp that can be read.
    pub gc_threshold: Timestamp,
    /// The cluster version, which determines the effects that may be proposed.
    pub cluster_version: ClusterVersion,
    /// The number of open sessions.
    pub sessions: usize,
    /// The number of transactions with a lock in the range.
    pub locks: usize,
    /// The number of committed transactions that are anchored in the range, and may still have locks.
    pub commits: usize,
    /// The number of transactions that have staged locks in the range.
    pub holders: usize,
    /// The number of leases.
    pub leases: usize,
    /// The revisions of the etcd keyspace, if this is the first range.
    pub etcd_revisions: Revisions,
    /// The number of its leases.
    pub etcd_leases: usize,
    /// The size of the keys and values of all versions, if this replica has counted them.
    pub exact_bytes: Option<u64>,
    /// Whether this replica evaluates writes.
    pub serves_writes: bool,
    /// The number of clients that wait for a write.
    pub waiting_writes: usize,
    /// The number of waiting reads and responses.
    pub waiting_reads: usize,
    /// An upper bound for the staleness of reads on this replica, if known.
    pub staleness: Option<Duration>,
    /// The number of applied entries in the log, and their size in bytes.
    pub log: (u64, u64),
    /// The distance of each voter's clock from the median in milliseconds, where it is known.
    pub clocks: Vec<(NodeId, i64)>,
    /// The voters whose clocks are further off than [`MAX_SKEW`].
    pub skewed: Vec<NodeId>,
    /// The voters that are low on disk space, if writes depend on them. Known only on the leader.
    pub short_of_space: Vec<NodeId>,
    /// Whether a snapshot is replacing the data. No requests are served meanwhile.
    pub installing: bool,
    /// The followers whose snapshots the log outgrew twice in a row. They will not catch up without help.
    pub catch_up_stalled: Vec<NodeId>,
}

/// What the store counts about a user range.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Standing {
    pub(crate) leader: Option<NodeId>,
    pub(crate) leads: bool,
    pub(crate) is_quiescent: bool,
    pub(crate) is_busy: bool,
    pub(crate) is_behind: bool,
    pub(crate) is_leaderless: bool,
    pub(crate) is_merging: bool,
    pub(crate) has_open_install: bool,
    pub(crate) lease_bytes: usize,
    pub(crate) row_lock_bytes: usize,
    pub(crate) waiting_bytes: usize,
}

impl Replica {
    pub(crate) fn standing<L, E>(&self, context: &Context<'_, L, E>) -> Standing {
        let unapplied =
            self.group.raft().commit_index().0.saturating_sub(self.state.applied().position.index.0);
        let me = context.peers.me().node;
        // A replica that is behind may not know of its promotion.
        let seat = || context.system?.state().directory().get(self.state.range())?.seat(me);
        let votes = || {
            !self.state.kind().is_placed()
                || self.group.configuration().is_voter(me)
                || seat().is_some_and(|seat| seat.is_voter)
        };
        let lags = self.group.lags()
            || self.snapshots.is_installing()
            || unapplied > context.settings.raft.caught_up_entries;
        Standing {
            leader: self.group.leader(),
            leads: self.leads(),
            is_quiescent: self.quiescence.is_quiescent(),
            is_busy: self.quiescence.is_busy(context.now.time, context.settings),
            is_behind: lags && votes() && self.state.is_initialized(),
            is_merging: self.state.merging().is_some(),
            has_open_install: self.group.raft().is_installing(),
            lease_bytes: self.state.lease_bytes(),
            row_lock_bytes: self.overlay().map_or(0, |overlay| overlay.row_locks.bytes()),
            waiting_bytes: self.waiting_bytes(),
            is_leaderless: self.group.leader().is_none() && votes(),
        }
    }

    pub(crate) fn last_position(&self) -> LogPosition {
        self.group.raft().last_position()
    }

    /// Returns how far this replica has got, if it has data.
    pub(crate) fn inventory_item(&self, now: Now, replica: ReplicaId) -> Option<InventoryItem> {
        let (_, members) = self.group.raft().status(now.time).committed_configuration;
        let voters = members.members.iter().filter(|(node, _)| members.is_voter(**node));
        (self.state.is_initialized() && !self.has_open_install()).then(|| InventoryItem {
            range: self.state.range(),
            replica,
            committed: self.group.raft().commit_position(),
            last: self.last_position(),
            voters: voters.map(|(node, member)| (*node, member.replica)).collect(),
        })
    }

    /// Returns the visible state.
    #[must_use]
    pub fn status<L, E>(&self, context: &Context<'_, L, E>) -> ReplicaStatus {
        let mut raft = self.group.raft().status(context.now.time);
        match self.state.kind() {
            // Its followers stand for whole nodes.
            RangeKind::System => {
                for of in &mut raft.followers {
                    of.caught_up &= context.peers.liveness.is_caught_up(of.node);
                }
            }
            RangeKind::Unsplit | RangeKind::User => {}
        }
        let clocks = offsets(context.peers.clocks(context.now, &raft.configuration));
        let is_skewed = |offset: &i64| Duration::from_millis(offset.unsigned_abs()) > MAX_SKEW;
        let skewed = clocks.iter().filter(|(_, offset)| is_skewed(offset)).map(|(node, _)| *node).collect();
        let window = context.settings.raft.election_timeout;
        // Only the leader hears from all voters.
        let leads = raft.role == RoleKind::Leader;
        let short = leads.then(|| context.peers.short_of_space(context.now, &raft.configuration, window));
        ReplicaStatus {
            range: self.state.range(),
            descriptor: self.state.descriptor().clone(),
            is_initialized: self.state.is_initialized(),
            is_quiescent: self.quiescence.is_quiescent(),
            merging: self.state.merging(),
            is_changing: self.group.raft().is_changing(),
            counters: *self.group.raft().counters(),
            applied: self.state.applied(),
            gc_threshold: self.state.gc_threshold(),
            cluster_version: self.state.cluster_version(),
            sessions: self.state.sessions().len(),
            locks: self.state.locks().iter().len(),
            commits: self.state.commits().len(),
            holders: self.state.holders().iter().len(),
            leases: self.state.leases().len(),
            etcd_revisions: self.state.etcd().revisions(),
            etcd_leases: self.state.etcd().leases().len(),
            exact_bytes: self.size.exact(),
            serves_writes: self.is_ready_to_lead() && !self.is_raising_version(),
            waiting_writes: self.pending.waiting_writes(),
            waiting_reads: self.pending.waiting_reads(),
            staleness: self.pending.staleness(context.now.time),
            log: self.log_size.size(),
            clocks,
            skewed,
            short_of_space: short.flatten().unwrap_or_default(),
            installing: self.snapshots.is_installing(),
            catch_up_stalled: self.snapshots.stalled(),
            raft,
        }
    }
}

/// Returns the distance of each clock from the lower median.
fn offsets(clocks: Vec<(NodeId, u64)>) -> Vec<(NodeId, i64)> {
    let mut millis: Vec<_> = clocks.iter().map(|(_, millis)| *millis).collect();
    millis.sort_unstable();
    let Some(median) = millis.get(millis.len().saturating_sub(1) / 2).copied() else { return Vec::new() };
    let distance = |clock: u64| {
        let distance = i64::try_from(clock.abs_diff(median)).unwrap_or(i64::MAX);
        if clock < median { -distance } else { distance }
    };
    clocks.into_iter().map(|(node, millis)| (node, distance(millis))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_wrong_clock_does_not_move_the_median() {
        let found = offsets(vec![(NodeId(1), 5_000), (NodeId(2), 900_000), (NodeId(3), 4_000)]);
        assert_eq!(found, [(NodeId(1), 0), (NodeId(2), 895_000), (NodeId(3), -1_000)]);
        assert!(offsets(Vec::new()).is_empty());
    }
}
