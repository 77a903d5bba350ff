//! Handles [notes](crate::command::control).

use raft::{Peer, Target};

use super::Store;
use crate::command::control::Note;
use crate::replica::{Now, Replica};
use crate::storage::engine::Engine;
use crate::storage::log_store::LogReader;
use crate::types::FIRST_RANGE;

impl<L: LogReader, E: Engine> Store<L, E> {
    pub(super) fn take_note(&mut self, now: Now, from: Peer, note: Note) {
        let sender = Target { node: from.node, disk: from.disk };
        match note {
            Note::Alive(alive) => {
                if alive.accepts == Some(self.membership.boot()) {
                    self.membership.accept();
                }
                if self.peers.presence.heard(now.time, from, alive) {
                    // It may have missed entries, or forgotten who leads.
                    self.unquiesce_ranges(now, Some(from.node));
                }
            }
            Note::Hearing(hearing) => self.take_hearing(from, hearing),
            Note::Relayed { to, envelope } => self.take_relayed(now, from, to, envelope),
            Note::Question(question) => {
                self.with(now, FIRST_RANGE, |system, host, out| system.question(host, sender, question, out));
            }
            Note::Transaction(message) => self.take_step(now, sender, message),
            Note::Grant(grant) => self.oracle.granted(grant),
            Note::SessionsUsed(uses) => {
                let used =
                    self.with(now, FIRST_RANGE, |system, host, out| system.use_sessions(host, uses, out));
                self.fail(used.unwrap_or(Ok(())));
            }
            Note::Rest { range, last } => {
                self.with(now, range, |replica, host, _| replica.rest_with(host, from.node, last));
            }
            Note::AskBounds { range } => {
                let state = self.replicas.get(range).map(Replica::state).filter(|state| state.is_born());
                self.gathered
                    .notes
                    .extend(state.map(|state| (sender, Note::Bounds(range, state.descriptor().bounds()))));
            }
            Note::Bounds(range, bounds) => self.told_bounds(now, range, &bounds),
            Note::AskApplied(range, bounds) => self.tell_applied(now, sender, range, &bounds),
            Note::Applied { range, position } => {
                self.visit(now, range, |replica, _, _| replica.told_applied(position));
            }
            Note::Described(all) => {
                self.with(now, FIRST_RANGE, |system, _, _| system.take_descriptions(all));
            }
            Note::Order(order) => {
                self.with(now, order.range, |replica, host, out| replica.obey(host, order, out));
            }
            Note::AskInventory(id) => self.tell_inventory(now, sender, id),
            Note::Inventory(id, inventory) => self.told_inventory(from.node, id, inventory),
            Note::LacksHalf { left, merge } => {
                let cut = self.cut_off_merge(now, left, merge);
                self.fail(cut);
            }
            Note::Frozen { left, epoch } => {
                self.with(now, left, |replica, host, out| replica.told_frozen(host, from.node, epoch, out));
            }
        }
    }

    /// Sends a note to the leader of the system range, which may be this node. It is lost if there is none.
    pub(super) fn tell_system_leader(&mut self, now: Now, note: Note) {
        if let Some(leader) = self.replicas.system_leader() {
            self.tell(now, leader, note);
        }
    }

    /// Sends a note to a node, which may be this one.
    pub(super) fn tell(&mut self, now: Now, to: Target, note: Note) {
        if to == self.peers.me() {
            self.take_note(now, self.membership.peer(), note);
        } else {
            self.gathered.notes.push((to, note));
        }
    }

    /// Takes the notes that the system range has addressed to this node.
    pub(super) fn take_own_notes(&mut self, now: Now) {
        let me = self.peers.me();
        for (_, note) in self.gathered.notes.extract_if(.., |(to, _)| *to == me).collect::<Vec<_>>() {
            self.take_note(now, self.membership.peer(), note);
        }
    }
}
