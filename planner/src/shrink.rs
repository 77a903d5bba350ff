//! Removes surplus members and demotes surplus voters.

use std::cmp::Reverse;

use crate::action::{Action, Change};
use crate::canary::{Canary, planted};
use crate::ids::NodeId;
use crate::members::{Members, voters_of};
use crate::observed::{MemberView, Observed, Role};
use crate::plan::Step;
use crate::{ranges, repair};

/// Maximum number of changes that a leader accepts in one call.
const MOST_CHANGES: usize = 16;

/// Removes dead members first, then those being replaced, then learners, then voters that lack ranges, then the
/// highest ids. A removal that was left half done has made its member a learner, so no other voter is chosen in its
/// place. The leader would come last, so it stays: there is always at least one member and one voter.
pub(crate) fn step(observed: &Observed, members: &Members<'_>) -> Step {
    let Some(view) = members.changeable() else { return Step::Done };
    let surplus = members.len().saturating_sub(members.wanted());
    let mut order: Vec<&MemberView> = members.iter().collect();
    order.sort_by_key(|member| {
        (
            member.node == view.leader,
            alive(observed, member),
            !observed.is_leaving(member.node) || planted(Canary::ShrinkKeepsLeaving),
            member.role == Role::Voter,
            member.role == Role::Voter && !observed.lacks_ranges(member.node),
            Reverse(member.node),
        )
    });
    let (go, stay) = order.split_at(surplus);
    let voters: Vec<NodeId> =
        stay.iter().filter(|member| member.role == Role::Voter).map(|member| member.node).collect();
    let wanted = voters_of(observed.spec.replicas);
    let (demoted, kept) = voters.split_at(voters.len().saturating_sub(wanted));

    // A voter that is being replaced is removed before those that stay, but not before another one has taken its place.
    let is_needed = |member: &MemberView| {
        member.role == Role::Voter
            && observed.is_leaving(member.node)
            && alive(observed, member)
            && voters.len() < wanted
    };
    let removals =
        go.iter().take_while(|member| !is_needed(member)).map(|member| Change::Remove(member.node));
    let changes = removals.chain(demoted.iter().map(|node| Change::Demote(*node)));
    // Further changes follow with the next plan.
    let most = if planted(Canary::ListUnbounded) { usize::MAX } else { MOST_CHANGES };
    let changes: Vec<Change> = changes.take(most).collect();
    let Some(first) = changes.first() else { return Step::Done };
    let why = format!("there should be {} members and {wanted} voters", members.wanted());
    let awaited = |change: &Change| {
        let (Change::Remove(node) | Change::Demote(node)) = change else { return None };
        before_losing(observed, members.get(*node)?, kept)
    };
    if let Some(what) = awaited(first) {
        return Step::Wait(format!("{why}: waiting until {what}"));
    }
    let changes = changes.into_iter().take_while(|change| awaited(change).is_none()).collect();
    Step::Act(Action::ChangeMembers { planned_on: view.configuration_at, changes }, why)
}

/// Returns what must happen before the ranges can do without the vote of this member. `kept`: the voters that stay.
fn before_losing(observed: &Observed, member: &MemberView, kept: &[NodeId]) -> Option<String> {
    if member.role == Role::Learner || !alive(observed, member) {
        return None;
    }
    if let Some(node) = kept.iter().find(|node| observed.lacks_ranges(**node)) {
        return Some(format!("member {node} has caught up in every range"));
    }
    // A voter that is behind may be the very reason why the ranges cannot follow.
    ranges::awaited(observed).filter(|_| !observed.lacks_ranges(member.node)).map(str::to_owned)
}

fn alive(observed: &Observed, member: &MemberView) -> bool {
    (member.answers || observed.is_ready(member.node)) && !repair::is_being_removed(observed, member)
}
