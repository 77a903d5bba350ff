//! Early elections. The caller may know that a leader is down long before its followers time out, for example because
//! its port refuses connections. That is only a hint: it affects when elections start, and every promise still holds.

use std::time::Duration;

use crate::mutant::Mutant;
use crate::promise::Promises;
use crate::raft::Raft;
use crate::role::Role;
use crate::types::{NodeId, Time};

/// The voters campaign this part of a heartbeat after each other, so that they do not split the vote.
const TURN: u32 = 3;
/// The first one waits for this part of a heartbeat, because the promises of the others may end slightly later.
const HEAD_START: u32 = 10;

impl Raft {
    /// Reports that `node` seems to be down. If this replica follows it, it campaigns and helps other candidates as
    /// soon as its promises allow. The next message from that leader ends the suspicion.
    pub fn suspect(&mut self, now: Time, node: NodeId) {
        self.advance(now);
        let Role::Follower(follower) = &mut self.role else { return };
        if follower.leader.is_none_or(|leader| leader.target.node != node) {
            return;
        }
        follower.suspects_leader = true;
        if self.planted(Mutant::SuspicionEndsPromise) {
            self.promises = Promises::after_restart(self.now, Duration::ZERO);
        }
        let (me, heartbeat) = (self.me.peer.node, self.settings.heartbeat);
        let before_me = self.configuration().voters().filter(|voter| *voter < me && *voter != node);
        let turn = before_me.map(|_| heartbeat / TURN).sum::<Duration>() + heartbeat / HEAD_START;
        self.election_due = self.election_due.min(self.promises.free_at(me).max(self.now) + turn);
        self.early_retry = Some(heartbeat);
    }

    /// Lets a candidate that has this replica's pre-vote go first. Early campaigns start so close together that they
    /// would often split the vote. Of two that have crossed, the one of the lower id goes on.
    pub(crate) fn give_way(&mut self, candidate: NodeId) {
        let goes_on = matches!(self.role, Role::PreCandidate(_)) && self.me.peer.node < candidate;
        if self.early_retry.is_some() && !goes_on {
            self.abandon_pre_vote();
            self.election_due = self.election_due.max(self.now + self.settings.heartbeat);
        }
    }

    /// Repeats an early pre-vote after `pause`, because the other voters may not suspect the leader yet. The pauses
    /// double until they reach the election timeout.
    pub(crate) fn retry_early(&mut self, pause: Duration) {
        if matches!(self.role, Role::PreCandidate(_)) && pause < self.settings.election_timeout {
            self.election_due = self.now + pause;
            self.early_retry = Some(2 * pause);
        }
    }
}
