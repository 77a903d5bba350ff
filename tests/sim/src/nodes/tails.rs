//! Followers that have installed a snapshot but lack the entries after it. Their leader keeps the log for
//! them.

use std::collections::{BTreeMap, BTreeSet};

use raft::{LogIndex, NodeId, RangeId, RoleKind, Term};
use store::replica::ReplicaStatus;

use super::world::World;
use crate::kit::Violation;

/// A leader: its host and range, its process and term.
type Leader = ((usize, RangeId), u64, Term);

/// The matching index of each follower.
type Matched = Vec<(NodeId, LogIndex)>;

/// Everything observed of these followers.
#[derive(Debug, Default)]
pub struct Tails {
    /// Followers for which a leader has wanted a snapshot. A snapshot worker also remembers those of earlier terms.
    wanted: BTreeSet<(Leader, NodeId)>,
    /// Followers that still lack entries after their snapshots, by leader.
    behind: BTreeSet<(Leader, NodeId)>,
    /// The applied index of each leader at its last tick, and the matching indexes of its followers.
    seen: BTreeMap<(usize, RangeId), (LogIndex, Matched)>,
}

impl Tails {
    /// A leader is about to compact its log. Followers that lack at most `tail` entries no longer need
    /// special care.
    fn look(&mut self, leader: Leader, status: &ReplicaStatus, tail: u64) {
        let applied = status.applied.position.index;
        let has: Vec<_> = status.raft.followers.iter().map(|of| (of.node, of.matched)).collect();
        self.behind.retain(|(of, node)| *of != leader || is_behind(&has, *node, applied, tail));
        self.seen.insert(leader.0, (applied, has));
    }

    /// A leader no longer sends snapshots to a follower.
    fn unwanted(&mut self, leader: Leader, node: NodeId, tail: u64) {
        if let Some((applied, has)) = self.seen.get(&leader.0)
            && self.wanted.contains(&(leader, node))
            && is_behind(has, node, *applied, tail)
        {
            self.behind.insert((leader, node));
        }
    }

    /// Returns a follower that still needs entries that a leader has removed, now that its log begins after
    /// `base`.
    fn left_behind(&self, leader: Leader, status: &ReplicaStatus, base: LogIndex) -> Option<NodeId> {
        let lacks =
            |node: &NodeId| status.raft.followers.iter().any(|of| of.node == *node && of.matched < base);
        self.behind.iter().filter(|(of, _)| *of == leader).map(|(_, node)| *node).find(lacks)
    }
}

fn is_behind(has: &[(NodeId, LogIndex)], node: NodeId, applied: LogIndex, tail: u64) -> bool {
    has.iter().any(|(of, matched)| *of == node && matched.0 + tail < applied.0)
}

impl World {
    /// Returns the status of a leader. Only used where the log kept for a transfer never exceeds its limit.
    fn leader_with_tails(&self, host: usize, range: RangeId) -> Option<(Leader, ReplicaStatus)> {
        if self.plan.settings.raft.transfer_log_bytes < 1 << 20 {
            return None;
        }
        let status = self.replica(host, range).filter(|status| status.raft.role == RoleKind::Leader)?;
        Some((((host, range), self.hosts[host].process, status.raft.term), status))
    }

    /// The timer of a host is about to fire.
    pub(super) fn look_at_tails(&mut self, host: usize) {
        for range in self.monitor.ranges.keys().copied() {
            if let Some((leader, status)) = self.leader_with_tails(host, range) {
                self.tails.look(leader, &status, self.plan.settings.compaction.tail_entries);
            }
        }
    }

    pub(super) fn wants_snapshot(&mut self, host: usize, range: RangeId, node: NodeId) {
        let leader = self.leader_with_tails(host, range);
        self.tails.wanted.extend(leader.map(|(leader, _)| (leader, node)));
    }

    /// A host no longer sends snapshots to a follower.
    pub(super) fn follows_by_log(&mut self, host: usize, range: RangeId, node: NodeId) {
        let Some((leader, status)) = self.leader_with_tails(host, range) else { return };
        // With several ranges, a leader also gives up transfers, so that other ranges get their turn.
        let has_installed =
            status.raft.followers.iter().any(|of| {
                of.node == node && of.answers && !of.held_back && of.matched >= status.raft.base.index
            });
        if has_installed || !self.monitor.is_split() {
            self.tails.unwanted(leader, node, self.plan.settings.compaction.tail_entries);
        }
    }

    /// Checks the followers after a host has cut its log.
    pub(super) fn check_tails(&self, host: usize, range: RangeId, base: LogIndex) -> Result<(), Violation> {
        let Some((leader, status)) = self.leader_with_tails(host, range) else { return Ok(()) };
        match self.tails.left_behind(leader, &status, base) {
            None => Ok(()),
            Some(node) => {
                let detail =
                    format!("h{host} cuts the log of range {range} at {base}, which {node} still needs");
                Err(Violation::new("the log is kept until what followed a snapshot arrived", detail))
            }
        }
    }
}
