//! Planted bugs that mistake one state of a cluster for another.

use super::{Mutant, planted};
use crate::action::{Action, Change};
use crate::memory::Memory;
use crate::observed::{LeaderView, Observed};

/// Number of looks for which an old member list is used.
const LOOKS: u32 = 30;

/// Replaces the current member list by an old one.
pub(crate) fn age(view: &mut Option<LeaderView>, memory: &mut Memory) {
    let Some(present) = view.as_mut().filter(|_| planted(Mutant::OldMemberList)) else { return };
    match &mut memory.old_view {
        Some((looks, old)) if *looks < LOOKS => {
            *looks += 1;
            // Membership changes are still sent to the current leader, and planned on the current configuration.
            let LeaderView { leader, term, configuration_at, .. } = *present;
            *present = LeaderView { leader, term, configuration_at, ..old.clone() };
        }
        _ => memory.old_view = Some((0, present.clone())),
    }
}

/// Returns the mistaken observation to plan on. `None`: plan on the real one.
pub(crate) fn mistaken(observed: &Observed) -> Option<Observed> {
    let mut mistaken = observed.clone();
    if planted(Mutant::ForgetsRemoved) {
        let view = observed.leader.as_ref()?;
        let is_member = |node| view.members.iter().any(|member| member.node == node);
        for (node, objects) in &mut mistaken.objects {
            if let Some(claim) = &mut objects.claim {
                claim.removed |= !is_member(*node) && view.reserved != Some(*node);
            }
        }
    } else if planted(Mutant::RestartsSeveral) {
        for pod in mistaken.objects.values_mut().filter_map(|objects| objects.pod.as_mut()) {
            pod.ready = true;
        }
        for member in mistaken.leader.iter_mut().flat_map(|view| &mut view.members) {
            (member.answers, member.caught_up) = (true, true);
        }
    } else if planted(Mutant::BeginsAgain) {
        let (first, _) = observed.recorded.first.as_ref().filter(|_| observed.recorded.bootstrapped)?;
        observed.objects.get(first)?.report.as_ref().filter(|report| report.cluster_id.is_none())?;
        (mistaken.recorded.first, mistaken.recorded.bootstrapped) = (None, false);
    } else {
        return None;
    }
    Some(mistaken)
}

/// What is done instead of `action`: the first member that it removes loses its pod before that.
pub(crate) fn premature(observed: &Observed, action: &Action) -> Option<Action> {
    let Action::ChangeMembers { changes, .. } = action else { return None };
    changes.iter().filter(|_| planted(Mutant::StopsBeforeRemoval)).find_map(|change| {
        let Change::Remove(node) = change else { return None };
        let set = observed.objects.get(node)?.set.as_ref().filter(|set| set.replicas > 0)?;
        Some(Action::ScaleSet { node: *node, uid: set.uid.clone(), replicas: 0 })
    })
}
