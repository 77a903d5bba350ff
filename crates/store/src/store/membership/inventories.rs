//! Exchanges the inventories for the [check after a restore](super::restore_check), and enforces its verdict.

use raft::{Body, Message, NodeId, Target};
use storage::FIRST_RANGE;
use storage::engine::Engine;
use storage::log_store::LogReader;

use crate::command::control::{ControlMessage, Inventory, RequestId};
use crate::replica::{Now, Replica};
use crate::store::Store;

/// A cluster with more ranges compares nothing. Each node would have to go through all replicas of all nodes, just when
/// it is needed for elections.
const MAX_COMPARED: usize = 16_384;

impl<L: LogReader, E: Engine> Store<L, E> {
    /// Returns whether this node compares the disks.
    fn compares_disks(&self) -> bool {
        self.restore_check.is_running()
            && !self.membership.has_lost_disk()
            && self.replicas.is_split()
            && self.replicas.directory().len() <= MAX_COMPARED
    }

    /// Looks at the answers, and asks the members that still owe one.
    pub(crate) fn compare_disks(&mut self, now: Now) {
        let Some(system) = self.replicas.system().filter(|_| self.compares_disks()) else { return };
        let Some((number, owing)) = self.restore_check.poll(now.time, system.members().1, &self.settings)
        else {
            return;
        };
        let id = RequestId { boot: self.membership.boot(), number };
        for member in owing {
            self.tell(now, member, ControlMessage::AskInventory(id));
        }
    }

    pub(crate) fn tell_inventory(&mut self, now: Now, to: Target, id: RequestId) {
        let inventory = self.restore_check.is_running().then(|| self.inventory(now));
        self.tell(now, to, ControlMessage::Inventory(id, inventory));
    }

    fn inventory(&self, now: Now) -> Inventory {
        if self.membership.has_lost_disk() {
            return Inventory::default();
        }
        let item =
            |range| self.replicas.get(range)?.inventory_item(now, self.replicas.key_owners().lowest(range));
        let mut inventory =
            Inventory { has_all_ranges: false, replicas: self.replicas.ids().filter_map(item).collect() };
        let votes = |range| {
            inventory
                .get(range)
                .is_some_and(|item| item.voters.contains(&(self.membership.node(), item.replica)))
        };
        inventory.has_all_ranges =
            self.replicas.directory().iter().map(|of| of.range).chain([FIRST_RANGE]).all(votes);
        inventory
    }

    pub(crate) fn told_inventory(&mut self, from: NodeId, id: RequestId, inventory: Option<Inventory>) {
        let is_member =
            self.replicas.first().is_some_and(|first| first.members().1.members.contains_key(&from));
        if is_member && id.boot == self.membership.boot() {
            self.restore_check.answered(from, id.number, inventory);
        }
    }

    /// Returns whether the comparison lets a message through. It holds up the first election, on which all others
    /// depend. Later it keeps the replicas from winning that lack a forgotten entry, or whose range may be gone.
    pub(crate) fn may_elect(&self, message: &Message) -> bool {
        let candidate = match &message.body {
            Body::PreVote(request) | Body::Vote(request) => Some(request.last),
            Body::PreVoteReply(_) | Body::VoteReply(_) => {
                self.replicas.get(message.range).map(Replica::last_position)
            }
            _ => return true,
        };
        let applied = self.replicas.first().map(|first| first.state().applied().position.index);
        !(self.restore_check.is_undecided() && message.range == FIRST_RANGE && self.compares_disks())
            && candidate >= self.restore_check.least_log(message.range)
            && !self.restore_check.may_be_merged(message.range, applied.unwrap_or_default())
    }
}
