//! New replicas for ranges that have too few on fit nodes: repairs and drains.

use crate::Reason;
use crate::group::Group;
use crate::planner::Planner;
use crate::sites::Site;
use crate::spread::Crowding;
use crate::steps::reason_to_copy;

impl Planner<'_> {
    /// Finds a node for each missing replica, first for the ranges with the fewest live copies.
    pub fn repair(&mut self) {
        let mut needy = Vec::new();
        for (at, group) in self.groups.iter_mut().enumerate().filter(|(_, group)| group.is_available()) {
            if group.homes.len() < group.goal {
                needy.push((reason_to_copy(group), group.live_voters, at));
            } else if !group.unfit.is_empty() && !group.is_moving {
                // It has all its copies, but needs the vote of a node that should go.
                group.is_blocked = true;
            }
        }
        needy.sort_unstable();
        for (reason, _, at) in needy {
            self.fill_up(at, reason);
        }
    }

    fn fill_up(&mut self, at: usize, reason: Reason) {
        while self.groups[at].homes.len() < self.groups[at].goal {
            let target = self.target_of_copy(&self.groups[at], reason);
            let crowding =
                target.map_or(Crowding::WORST, |target| self.groups[at].crowding(target, &self.sites));
            if self.promote_reader(at, crowding, reason) {
                continue;
            }
            let Some(target) = target else {
                self.groups[at].is_blocked = true;
                return;
            };
            let group = &mut self.groups[at];
            if group.range.is_held {
                // It is counted, but takes no room and makes nobody wait.
                group.homes.push(target);
                group.is_moving = true;
                self.count_copies(at, 1);
            } else {
                self.copy(at, None, target, reason);
            }
        }
    }

    fn target_of_copy(&self, group: &Group, reason: Reason) -> Option<usize> {
        let (crowding, best) = self.targets.best(&self.sites, group, None, |_| true, |_| true)?;
        let is_free = |site: &Site| site.receive_slots >= group.slots;
        if reason != Reason::Repair || is_free(&self.sites[best]) || !self.sites.can_send(group, reason) {
            return Some(best);
        }
        // A drain can wait for the emptiest node. A repair is in a hurry, so all nodes with space help.
        let free =
            self.targets.best(&self.sites, group, None, |site| site.space.can_bear(group.weight), is_free);
        Some(free.filter(|&(other, _)| other == crowding).map_or(best, |(_, index)| index))
    }
}
