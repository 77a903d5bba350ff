//! The steps that need no new copy: removals and promotions.

use raft::NodeId;

use crate::gauge::Measure;
use crate::goal::Goal;
use crate::group::Group;
use crate::planner::Planner;
use crate::sites::{Sites, Standing};
use crate::spread::Crowding;
use crate::{MoveStep, Reason};

impl Planner<'_> {
    /// Takes each range a step towards the members that were chosen for it.
    pub fn continue_moves(&mut self) {
        for at in 0..self.groups.len() {
            let (group, sites) = (&self.groups[at], &self.sites);
            if !group.is_available() {
                continue;
            }
            let next = remove_lost(group)
                .or_else(|| remove_learner(group, sites))
                .or_else(|| remove_surplus(group, sites, self.goal))
                .or_else(|| promote(group, sites));
            if let Some((step, reason)) = next {
                let copies = group.homes.iter().filter(|&&home| !group.is_voter(sites[home].id)).count();
                self.count_copies(at, copies);
                self.take_step(at, step, reason);
            }
        }
    }
}

/// Such a voter is not live, so the majority only gains by its removal.
fn remove_lost(group: &Group) -> Option<(MoveStep, Reason)> {
    let &(standing, id) = group.unfit.first().filter(|(standing, _)| *standing >= Standing::Left)?;
    Some((MoveStep::Remove(id), reason_to_leave(standing)))
}

fn remove_learner(group: &Group, sites: &Sites) -> Option<(MoveStep, Reason)> {
    let id =
        group.learners.iter().copied().find(|&id| group.homes.iter().all(|&home| sites[home].id != id))?;
    let standing = sites.find(id).map_or(Standing::Gone, |index| sites[index].standing);
    Some((MoveStep::Remove(id), reason_to_leave(standing)))
}

fn remove_surplus(group: &Group, sites: &Sites, goal: Goal) -> Option<(MoveStep, Reason)> {
    if group.voters <= group.goal {
        return None;
    }
    let keeps_majority = |id: NodeId| {
        let is_live = sites.find(id).is_some_and(|index| sites[index].is_live);
        (group.live_voters - usize::from(is_live)) * 2 > group.voters - 1
    };
    let unfit =
        group.unfit.iter().filter(|(standing, _)| !goal.lacks_nodes() || *standing == Standing::Leaving);
    let unfit = unfit.map(|&(standing, id)| (id, reason_to_leave(standing)));
    let fit = group.leavers.iter().map(|&leaver| (sites[leaver].id, explain(group, leaver, None, sites)));
    let (id, reason) = unfit.chain(fit).find(|&(id, _)| keeps_majority(id))?;
    Some((MoveStep::Remove(id), reason))
}

fn promote(group: &Group, sites: &Sites) -> Option<(MoveStep, Reason)> {
    let id = *group.learners.first()?;
    let reason = match group.leavers.first() {
        Some(&leaver) if group.unfit.is_empty() && group.voters >= group.goal => {
            explain(group, leaver, sites.find(id), sites)
        }
        _ => reason_to_copy(group),
    };
    Some((MoveStep::Promote(id), reason))
}

/// Returns why a range lacks a voter on a fit node.
pub(crate) fn reason_to_copy(group: &Group) -> Reason {
    match group.unfit.first() {
        Some(&(standing, _)) if group.voters >= group.goal => reason_to_leave(standing),
        _ => Reason::Repair,
    }
}

fn reason_to_leave(standing: Standing) -> Reason {
    match standing {
        Standing::Gone | Standing::Dead => Reason::Repair,
        Standing::Left | Standing::Leaving | Standing::Draining => Reason::Drain,
        Standing::Silent | Standing::Sound => Reason::Surplus,
    }
}

/// Guesses why a replica leaves a fit node. Once the learner votes, nothing shows which member is the new
/// one.
fn explain(group: &Group, leaver: usize, learner: Option<usize>, sites: &Sites) -> Reason {
    let crowding =
        |index| Crowding::at(index, group.homes.iter().copied().chain([leaver]), group.range.rule, sites);
    let spreads = |home| crowding(home) < crowding(leaver);
    let evens = |measure: Measure| {
        let gauge = |index: usize| sites[index].gauge(measure);
        let mut rivals = group.homes.iter().filter(|&&home| !spreads(home));
        rivals.any(|&home| gauge(home).gain(gauge(leaver), group.amount(measure)) < 0)
    };
    if !sites[leaver].is_live || group.leavers.len() > 1 {
        Reason::Surplus
    } else if group.follows {
        Reason::Merge
    } else if group.homes.iter().any(|&home| crowding(home).is_nearer_to_rule(crowding(leaver))) {
        Reason::Rule
    } else if learner.is_some_and(spreads) {
        Reason::Spread
    } else if evens(Measure::Space) {
        Reason::Space
    } else if evens(Measure::Load) {
        Reason::Load
    } else if learner.is_some() {
        Reason::Space
    } else if group.homes.iter().copied().any(spreads) {
        Reason::Spread
    } else {
        Reason::Surplus
    }
}
