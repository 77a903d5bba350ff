//! Which members leave a range that has more than it needs.

use crate::goal::Goal;
use crate::group::Group;
use crate::merge;
use crate::sites::Sites;

/// The first pass takes a node for fuller than it will be if later ranges leave it. The others correct that.
const PASSES: usize = 3;

/// Decides who leaves each range, and counts them as gone.
pub(crate) fn choose(groups: &mut [Group], sites: &mut Sites, goal: Goal) {
    let is_open = |group: &Group| group.homes.len() > group.goal || group.range.joins_previous;
    let open: Vec<_> =
        (0..groups.len()).filter(|&at| groups[at].is_available() && is_open(&groups[at])).collect();
    for _ in 0..PASSES {
        for &at in &open {
            let (before, [group, ..]) = groups.split_at_mut(at) else { continue };
            while let Some(leaver) = group.leavers.pop() {
                sites[leaver].charge(group);
                group.homes.push(leaver);
            }
            let left =
                before.last().filter(|left| !goal.lacks_nodes() && merge::can_follow(left, group, sites));
            group.follows = left.is_some();
            trim(group, left.map_or(&[], |left| &left.homes), sites, goal);
        }
    }
}

fn trim(group: &mut Group, wanted: &[usize], sites: &mut Sites, goal: Goal) {
    while group.homes.len() > group.goal {
        let worst = group.homes.iter().copied().max_by_key(|&home| {
            let site = &sites[home];
            let would_stay_for_good = goal.lacks_nodes() && !group.is_voter(site.id);
            (would_stay_for_good, site.standing, !wanted.contains(&home), badness(group, home, sites))
        });
        let Some(worst) = worst else { return };
        group.homes.retain(|&home| home != worst);
        group.leavers.push(worst);
        sites[worst].discharge(group);
    }
}

/// Orders the homes of a range by how much is won if it leaves them. This is the order in which moves are
/// planned, so the replica that goes is the one that a move was meant for, or a better one.
pub(crate) fn badness(group: &Group, home: usize, sites: &Sites) -> impl Ord + use<> {
    let site = &sites[home];
    (
        group.crowding(home, sites),
        // It may have been full when the move began.
        site.is_tight(),
        site.space.relief(group.weight),
        site.load.relief(group.range.load),
        site.space.fill(),
        !group.is_voter(site.id),
        site.id != group.range.leader,
        home,
    )
}
