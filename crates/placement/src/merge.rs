//! Brings neighbours onto the same nodes, and merges them.

use crate::group::Group;
use crate::leavers::badness;
use crate::planner::Planner;
use crate::sites::Sites;
use crate::{MoveStep, Reason};

/// The most merges at a time. Each one has its nodes flush, while its right half serves nothing.
const MERGES: usize = 16;

fn is_pair(left: &Group, right: &Group) -> bool {
    right.range.joins_previous && !left.range.joins_previous && left.is_available()
}

/// Returns whether `right` should join `left`, and can get a replica on each of its nodes.
pub(crate) fn can_follow(left: &Group, right: &Group, sites: &Sites) -> bool {
    is_pair(left, right)
        && left.homes.len() == right.goal
        && left.homes.iter().all(|home| right.homes.contains(home) || sites[*home].can_take(right))
        && left.homes.iter().all(|home| !right.leaves_to_reader(sites[*home].region, sites))
}

/// Returns whether two ranges have the same readers, which could all take part in a merge.
fn share_readers(left: &Group, right: &Group, sites: &Sites) -> bool {
    left.readers.len() == right.readers.len()
        && left.readers.iter().all(|reader| right.readers.contains(reader) && sites[*reader].is_live)
        && !left.feeds_readers(sites)
        && !right.feeds_readers(sites)
}

impl Planner<'_> {
    /// Merges the pairs that are ready, and keeps the balancer away from those that are on their way.
    pub fn merge(&mut self) {
        let mut room = MERGES;
        for at in 1..self.groups.len() {
            let (left, right) = (&self.groups[at - 1], &self.groups[at]);
            let is_ready = is_pair(left, right)
                && left.is_idle()
                && right.is_idle()
                && share_readers(left, right, &self.sites)
                && left.homes.len() == right.homes.len()
                && left.homes.iter().all(|home| right.homes.contains(home) && self.sites[*home].is_live);
            if is_ready && room > 0 {
                room -= 1;
                self.take_step(at - 1, MoveStep::Merge(right.range.id), Reason::Merge);
            } else if is_ready {
                self.groups[at - 1].is_moving = true;
            }
            if is_ready || self.groups[at].follows {
                self.groups[at - 1].is_pinned = true;
                self.groups[at].is_pinned = true;
            }
        }
    }

    /// Moves one replica of the right half of each pair onto a node of the left half.
    pub fn align_neighbours(&mut self) {
        for at in 1..self.groups.len() {
            let (left, right, sites) = (&self.groups[at - 1], &self.groups[at], &self.sites);
            if !right.follows {
                continue;
            }
            let missing = || left.homes.iter().copied().filter(|home| !right.homes.contains(home));
            let crowding = |&index: &usize| right.crowding(index, sites);
            let Some(target) = missing().min_by_key(crowding) else { continue };
            let mut later = missing().count();
            if left.is_idle() && right.is_idle() && sites[target].can_take(right) {
                let strays = right.homes.iter().copied().filter(|home| !left.homes.contains(home));
                let source = strays.max_by_key(|&home| badness(right, home, sites));
                self.copy(at, source, target, Reason::Merge);
                later -= 1;
            }
            self.groups[at].is_moving = true;
            self.count_copies(at, later);
        }
    }
}
