//! Idle children rest: they send no heartbeats and start no elections. The store wakes them when a node falls silent
//! or returns.

use std::time::Duration;

use raft::{LogPosition, NodeId, Target};

use super::host::{Gathered, Host};
use super::{Replica, UNASKED};

use crate::note::Note;

/// How many resting ranges of a node get their upkeep in each interval.
const UPKEEPS: usize = 100;

impl Replica {
    /// Notes that there is something to do, and ends a rest.
    pub(super) fn wake<L, E>(&mut self, host: &Host<'_, L, E>) {
        self.active_at = host.now.time;
        if std::mem::take(&mut self.is_resting) {
            self.raft.resume(host.now.time, |node| host.peers.presence.heard_at(node));
            self.upkeep_due = self.upkeep_due.min(host.now.time + host.settings.upkeep);
        }
    }

    /// Ends a rest, unless another node is known to lead. Returns whether it did.
    pub(crate) fn wake_unless_led<L, E>(&mut self, host: &Host<'_, L, E>) -> bool {
        let is_due = self.leader.is_none() || self.leads();
        let wakes = is_due && self.is_resting;
        if is_due {
            self.wake(host);
        }
        wakes
    }

    pub(crate) fn is_resting(&self) -> bool {
        self.is_resting
    }

    fn has_clients(&self) -> bool {
        self.reads.len() + self.awaited.len() > 0
            || !self.surveys.is_empty()
            || self.transactions_due().is_some()
    }

    /// Lets the range rest if this replica leads it, and it has had nothing to do for an election timeout.
    pub(super) fn rest_if_idle<L, E>(&mut self, host: &Host<'_, L, E>, out: &mut Gathered) {
        let (Some(system), Some(leadership)) = (host.system, &self.leadership) else { return };
        self.is_resting = host.now.time.since(self.active_at) >= host.settings.raft.election_timeout
            && leadership.jobs.is_empty()
            && !self.has_clients()
            && self.transfers.is_empty()
            && self.is_described(host)
            && self.state.merging().is_none()
            && self.raft.may_rest(|node| host.peers.presence.is_alive(node))
            && self.state.unreported(system.state()).next().is_none();
        if self.is_resting {
            let note = Note::Rest { range: self.state.range(), last: self.raft.last_position() };
            let members =
                self.configuration.members.iter().filter(|(node, _)| host.peers.presence.is_alive(**node));
            out.notes
                .extend(members.map(|(&node, member)| (Target { node, disk: member.disk }, note.clone())));
        }
    }

    /// Follows a leader into its rest. A replica that cannot will miss the heartbeats, and wake it with a campaign.
    pub(crate) fn rest_with<L, E>(&mut self, host: &Host<'_, L, E>, leader: NodeId, last: LogPosition) {
        self.is_resting |= self.state.is_child()
            && host.peers.presence.is_alive(leader)
            && !self.has_clients()
            && self.raft.rest_with(leader, last);
        self.role_may_differ = true;
    }

    /// Wakes a leader that may be resting without this learner, which cannot campaign. Any message does that.
    pub(super) fn nudge_leader<L, E>(&mut self, host: &Host<'_, L, E>) {
        if self.leadership.is_none() && !self.configuration.is_voter(host.peers.me().node) {
            let _ = self.raft.read_index(host.now.time, UNASKED);
        }
    }

    /// Returns the time until the next upkeep. The total work for resting ranges does not depend on their number.
    pub(super) fn upkeep_interval<L, E>(&self, host: &Host<'_, L, E>) -> Duration {
        let turns = if self.is_resting { host.children.div_ceil(UPKEEPS).max(1) } else { 1 };
        host.settings.upkeep.saturating_mul(u32::try_from(turns).unwrap_or(u32::MAX))
    }
}
