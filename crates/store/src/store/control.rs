//! Handles [control messages](crate::command::control).

use raft::{Peer, Target};
use storage::FIRST_RANGE;
use storage::engine::Engine;
use storage::log_store::LogReader;

use super::Store;
use crate::command::control::ControlMessage;
use crate::replica::{Now, Replica};

impl<L: LogReader, E: Engine> Store<L, E> {
    pub(super) fn take_control_message(&mut self, now: Now, from: Peer, control: ControlMessage) {
        let sender = Target { node: from.node, disk: from.disk };
        match control {
            ControlMessage::Alive(alive) => {
                if alive.accepts == Some(self.membership.boot()) {
                    self.membership.accept();
                }
                if self.peers.liveness.heard(now.time, from, alive) {
                    // It may have missed entries, or forgotten who leads.
                    self.unquiesce_ranges(now, Some(from.node));
                }
            }
            ControlMessage::Reachability(reachability) => self.take_reachability(from, reachability),
            ControlMessage::Relayed { to, envelope } => self.take_relayed(now, from, to, envelope),
            ControlMessage::TimestampRequest(request) => {
                self.with(now, FIRST_RANGE, |system, context, out| {
                    system.request_timestamps(context, sender, request, out)
                });
            }
            ControlMessage::Transaction(message) => self.take_step(now, sender, message),
            ControlMessage::TimestampBlock(block) => self.oracle.granted(block),
            // They go into one entry with this node's own report, because each entry is sent to all members.
            ControlMessage::SessionsUsed(uses) => {
                if self.replicas.system().is_some_and(Replica::leads) {
                    self.scheduler.sessions_used(uses);
                }
            }
            ControlMessage::Quiesce { range, last } => {
                self.with(now, range, |replica, context, _| replica.quiesce_with(context, from.node, last));
            }
            ControlMessage::AskBounds { range } => {
                let state =
                    self.replicas.get(range).map(Replica::state).filter(|state| state.is_initialized());
                self.outbox.network.control_messages.extend(
                    state.map(|state| (sender, ControlMessage::Bounds(range, state.descriptor().bounds()))),
                );
            }
            ControlMessage::Bounds(range, bounds) => self.told_bounds(now, range, &bounds),
            ControlMessage::AskApplied(range, bounds) => self.tell_applied(now, sender, range, &bounds),
            ControlMessage::Applied { range, position } => {
                self.visit(now, range, |replica, _, _| replica.told_applied(position));
            }
            ControlMessage::Described(all) => {
                self.with(now, FIRST_RANGE, |system, _, _| system.take_descriptions(all));
            }
            ControlMessage::Order(order) => {
                self.with(now, order.range, |replica, context, out| replica.obey(context, order, out));
            }
            ControlMessage::AskTimers(asked) => {
                let page = self.replicas.get(asked.range).and_then(|of| of.timers_page(now.time, asked));
                self.outbox
                    .network
                    .control_messages
                    .extend(page.map(|page| (sender, ControlMessage::Timers(Box::new(page)))));
            }
            ControlMessage::Timers(page) => {
                self.with(now, page.asked.range, |replica, _, _| {
                    replica.told_timers(now.time, from.node, &page)
                });
            }
            ControlMessage::AskInventory(id) => self.tell_inventory(now, sender, id),
            ControlMessage::Inventory(id, inventory) => self.told_inventory(from.node, id, inventory),
            ControlMessage::LacksHalf { left, merge } => {
                let cut = self.cut_off_merge(now, left, merge);
                self.fail(cut);
            }
            ControlMessage::Frozen { left, epoch } => {
                self.with(now, left, |replica, context, out| {
                    replica.told_frozen(context, from.node, epoch, out)
                });
            }
        }
    }

    /// Sends a control message to the leader of the system range, which may be this node. It is lost if there is none.
    pub(super) fn tell_system_leader(&mut self, now: Now, control: ControlMessage) {
        if let Some(leader) = self.replicas.system_leader() {
            self.tell(now, leader, control);
        }
    }

    /// Sends a control message to a node, which may be this one.
    pub(super) fn tell(&mut self, now: Now, to: Target, control: ControlMessage) {
        if to == self.peers.me() {
            self.take_control_message(now, self.membership.peer(), control);
        } else {
            self.outbox.network.control_messages.push((to, control));
        }
    }

    /// Takes the control messages that the system range has addressed to this node.
    pub(super) fn take_own_control_messages(&mut self, now: Now) {
        let me = self.peers.me();
        for (_, control) in
            self.outbox.network.control_messages.extract_if(.., |(to, _)| *to == me).collect::<Vec<_>>()
        {
            self.take_control_message(now, self.membership.peer(), control);
        }
    }
}
