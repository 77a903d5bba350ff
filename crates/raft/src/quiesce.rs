//! Quiescence of idle groups. The caller may stop ticking a group that has nothing to replicate, if it watches the
//! other nodes by other means. This affects only when elections start: a lease runs out while its group is quiescent.

use std::time::Duration;

use crate::progress::{Progress, Sending};
use crate::raft::Raft;
use crate::role::Role;
use crate::types::{LogPosition, NodeId, Time};

impl Raft {
    /// Returns whether this replica leads, and every follower on a live node has the whole log, was told that it is
    /// committed, and has acked the heartbeats. The latest may still be on its way to a far follower.
    pub fn may_quiesce(&self, is_alive: impl Fn(NodeId) -> bool) -> bool {
        let Role::Leader(leader) = &self.role else { return false };
        let last = self.log.last().index;
        let is_level = |p: &Progress| {
            p.matched == last
                && p.commit_sent == last
                && p.round.0 + 1 >= leader.rounds.latest().0
                && matches!(p.sending, Sending::Replicate(_))
        };
        self.applied == last
            && leader.transfer.is_none()
            && leader.change.is_none()
            && leader.majority(true, |p| is_alive(p.node), |p| p.voter)
            && leader.progress.iter().all(|p| is_level(p) || !is_alive(p.node))
    }

    /// Reports that `leader` has quiesced, with a log that ends with `last`. Returns whether this replica follows it
    /// and knows all of that log to be committed, so that it may quiesce as well.
    pub fn quiesce_with(&mut self, leader: NodeId, last: LogPosition) -> bool {
        let is_level = self.known_leader() == Some(leader)
            && self.term() == last.term
            && self.log.last() == last
            && self.commit == last.index
            && self.inbound.is_idle();
        if is_level && let Role::Follower(follower) = &mut self.role {
            follower.behind = Some(false);
        }
        is_level
    }

    /// Ends the quiescence. `heard_at` returns when a node was last known to be alive.
    pub fn resume(&mut self, now: Time, heard_at: impl Fn(NodeId) -> Option<Time>) {
        self.advance(now);
        let (now, timeout) = (self.now, self.settings.election_timeout);
        match &mut self.role {
            Role::Leader(leader) => {
                leader.heartbeat_due = now;
                leader.progress.iter_mut().for_each(|p| p.heard_at = p.heard_at.max(heard_at(p.node)));
            }
            Role::Follower(follower) => {
                let heard = follower.leader.and_then(|leader| heard_at(leader.target.node));
                follower.heard_at = follower.heard_at.max(heard);
                follower.suspects_leader &= heard.is_none();
                let spread = self.rng.below(u64::try_from(timeout.as_nanos()).unwrap_or(u64::MAX));
                let silent_at = follower.heard_at.unwrap_or_default() + timeout;
                self.election_due = silent_at.max(now) + Duration::from_nanos(spread);
            }
            Role::PreCandidate(_) | Role::Candidate(_) | Role::LostDisk => {}
        }
    }
}
