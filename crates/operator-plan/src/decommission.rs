//! Decommissioning: completes or calls off removals that have begun.
//!
//! In a cluster that has been split, the first request to remove a member only demotes it and marks it in the layout.
//! The leader then moves its ranges to other members, which can take hours. The other rules count such a member as gone.

use crate::action::{Action, Change};
use crate::members::{MOST_CHANGES, Members, voters_of};
use crate::observed::{MemberView, Observed, Role};
use crate::plan::Step;
use crate::{grow, repair};

/// Takes a member back if too few would remain without it.
pub(crate) fn cancel(observed: &Observed, members: &Members<'_>) -> Step {
    let Some(view) = members.changeable() else {
        return Step::Done;
    };
    let are_too_few = members.staying().count() < observed.spec.replicas as usize;
    let is_wanted = |member: &&MemberView| {
        member.node == view.leader || (are_too_few && repair::loss(observed, member).is_none())
    };
    let wanted = members.decommissioning().filter(is_wanted);
    match wanted.min_by_key(|member| (!member.answers, observed.is_leaving(member.node))) {
        Some(MemberView { node, .. }) => {
            Step::Act(Action::CancelRemoval { node: *node }, format!("member {node} is needed again"))
        }
        None => Step::Done,
    }
}

/// Repeats the removal of members that have become empty, or have yet to be demoted. Any other request would only wait,
/// and a pass with an action does not expand the volumes that the ranges may need.
pub(crate) fn finish(observed: &Observed, members: &Members<'_>) -> Step {
    let Some(view) = members.changeable() else { return Step::Done };
    let is_due = |member: &&MemberView| {
        let is_empty = !observed.holds_ranges(member.node);
        member.node != view.leader && (is_empty || member.role == Role::Voter)
    };
    // The spec may ask for more voters than when the removal began. Then a learner has to take the vote first.
    let lacks_voters = members.staying_voters().len() < voters_of(observed.spec.replicas);
    let (needed, spare): (Vec<_>, Vec<_>) = (members.decommissioning().filter(is_due))
        .partition(|member| lacks_voters && member.role == Role::Voter && member.answers);
    let changes: Vec<Change> = match (needed.first(), grow::next_voters(observed, members, 1).first()) {
        (Some(old), Some(new)) => vec![Change::Promote(*new), Change::Remove(old.node)],
        _ => spare.iter().take(MOST_CHANGES).map(|member| Change::Remove(member.node)).collect(),
    };
    if changes.is_empty() {
        return Step::Done;
    }
    let action = Action::ChangeMembers { planned_on: view.configuration_at, changes, gone: false };
    Step::Act(action, "completing the removal of members".to_owned())
}

/// Returns what the removals are waiting for, for messages.
pub(crate) fn awaited(observed: &Observed, members: &Members<'_>) -> Vec<String> {
    let hint = match observed.placement().is_some_and(|placement| placement.blocked > 0) {
        true => ", but no member can take some of them yet: see the condition RangesBlocked",
        false => "",
    };
    let is_needed = |member: &MemberView| members.view.is_some_and(|view| view.needs(member.node));
    let awaited = |member: &MemberView| match is_needed(member) && repair::has_lost_disk(observed, member) {
        true => format!(
            "member {} has lost its disk, but is not removed while ranges have no majority without it",
            member.node
        ),
        false => format!("member {} is removed once its ranges have moved{hint}", member.node),
    };
    members.decommissioning().map(awaited).collect()
}
