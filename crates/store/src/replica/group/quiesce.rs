//! Idle user ranges quiesce: they send no heartbeats and start no elections. The store wakes them when a node falls
//! silent or returns.
//!
//! TiKV calls these hibernated regions.

use raft::{LogPosition, NodeId, Target};

use crate::command::control::ControlMessage;
use crate::replica::{Context, Outbox, Replica};

impl Replica {
    /// Notes that there is something to do, and wakes a quiescent range.
    pub(in crate::replica) fn wake<L, E>(&mut self, context: &Context<'_, L, E>) {
        if self.quiescence.wake(context.now.time, context.settings) {
            let (now, liveness) = (context.now.time, &context.peers.liveness);
            // A suspicion may be wrong, so it must not make a leader step down before the election timeout.
            let leads = self.leads();
            let heard_at =
                |node| liveness.heard_at(node).or(liveness.suspected_since(node).filter(|_| leads));
            self.group.resume(now, heard_at);
            liveness.suspected().for_each(|node| self.group.suspect(now, node));
        }
    }

    /// Wakes a quiescent range, unless another node is known to lead. Returns whether it did.
    pub(crate) fn wake_unless_led<L, E>(&mut self, context: &Context<'_, L, E>) -> bool {
        let is_due = self.group.leader().is_none() || self.leads();
        let wakes = is_due && self.quiescence.is_quiescent();
        if is_due {
            self.wake(context);
        }
        wakes
    }

    pub(crate) fn is_quiescent(&self) -> bool {
        self.quiescence.is_quiescent()
    }

    fn has_clients(&self) -> bool {
        !self.pending.is_empty() || self.transactions_due().is_some()
    }

    /// Quiesces the range if this replica leads it, and it has had nothing to do for an election timeout.
    pub(in crate::replica) fn quiesce_if_idle<L, E>(
        &mut self,
        context: &Context<'_, L, E>,
        out: &mut Outbox,
    ) {
        let Some(leadership) = &self.leadership else { return };
        let is_idle = self.quiescence.is_idle(context.now.time, context.settings)
            && leadership.timestamps.is_idle()
            && !self.has_clients()
            && !self.snapshots.has_transfers()
            && self.is_described(context)
            && self.state.merging().is_none()
            && self.group.raft().may_quiesce(|node| context.peers.liveness.is_alive(node))
            && context.system.is_some_and(|system| self.state.unreported(system.state()).next().is_none());
        if is_idle {
            self.quiescence.quiesce();
            let message = ControlMessage::Quiesce {
                range: self.state.range(),
                last: self.group.raft().last_position(),
            };
            let members = self
                .group
                .configuration()
                .members
                .iter()
                .filter(|(node, _)| context.peers.liveness.is_alive(**node));
            out.network
                .control_messages
                .extend(members.map(|(&node, member)| (Target { node, disk: member.disk }, message.clone())));
        }
    }

    /// Quiesces with a leader. A replica that cannot will miss the heartbeats, and wake it with a campaign.
    pub(crate) fn quiesce_with<L, E>(
        &mut self,
        context: &Context<'_, L, E>,
        leader: NodeId,
        last: LogPosition,
    ) {
        let is_idle =
            self.state.kind().may_quiesce() && context.peers.liveness.is_alive(leader) && !self.has_clients();
        if self.group.quiesce_with(leader, last, is_idle) {
            self.quiescence.quiesce();
        }
    }

    /// Wakes a leader that may have quiesced without this learner, which cannot campaign. Any message does that.
    pub(in crate::replica) fn nudge_leader<L, E>(&mut self, context: &Context<'_, L, E>) {
        if self.leadership.is_none() && !self.group.configuration().is_voter(context.peers.me().node) {
            self.group.ping_leader(context.now.time);
        }
    }
}
