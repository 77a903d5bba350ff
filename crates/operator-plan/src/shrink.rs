//! Removes surplus members and demotes surplus voters.

use std::cmp::Reverse;

use crate::action::{Action, Change};
use crate::members::{MOST_CHANGES, Members, voters_of};
use crate::mutant::{Mutant, planted};
use crate::observed::{MemberView, Observed, Role};
use crate::plan::Step;
use crate::{layout, repair};

/// Removes dead members first, then those being replaced, then those that an administrator drains, then learners, then
/// those in the most crowded region or zone, then voters that lack ranges, then the highest ids. The leader would come last, so it
/// stays: there is always at least one member and one voter.
pub(crate) fn step<'a>(observed: &Observed, members: &Members<'a>) -> Step {
    let Some(view) = members.changeable() else { return Step::Done };
    let merits = |member: &MemberView| {
        let is_kept = !observed.is_leaving(member.node) || planted(Mutant::ShrinkKeepsLeaving);
        [alive(observed, member), is_kept, !members.is_draining(member.node)]
    };
    // Takes this many members out of a list, one after the other, because each makes room in its zone.
    let take = |from: &mut Vec<&'a MemberView>, count: usize| -> Vec<&'a MemberView> {
        let next = |_| {
            let at = (0..from.len()).min_by_key(|at| {
                let member = from[*at];
                (
                    member.node == view.leader,
                    merits(member),
                    member.role == Role::Voter,
                    Reverse(observed.crowding(member.node, from)),
                    member.role == Role::Voter && !observed.lacks_ranges(member.node),
                    Reverse(member.node),
                )
            })?;
            Some(from.remove(at))
        };
        (0..count).map_while(next).collect()
    };
    let mut stay: Vec<&MemberView> = members.staying().collect();
    let surplus = stay.len().saturating_sub(members.wanted());
    let go = take(&mut stay, surplus);
    let mut voters: Vec<&MemberView> =
        stay.iter().copied().filter(|member| member.role == Role::Voter).collect();
    let wanted = voters_of(observed.spec.replicas);
    let surplus_voters = voters.len().saturating_sub(wanted);
    let demoted = take(&mut voters, surplus_voters);
    let why = format!("there should be {} members and {wanted} voters", members.wanted());
    if surplus + demoted.len() > 0 && layout::asks_for_too_many(observed, members) {
        return Step::Wait(format!("{why}: waiting until the number of copies has been lowered"));
    }
    let loses_a_better_one = go.last().is_some_and(|member| merits(member) == [true; 3]);
    if members.is_draining(view.leader)
        && loses_a_better_one
        && let Some(to) = members.successor(|node| !members.is_draining(node))
    {
        return Step::Act(Action::Transfer { to }, format!("{why}: the leader is drained, and is to go"));
    }

    // A voter that is replaced or drained goes before those that stay, but not before another one has taken its place.
    let is_needed = |member: &MemberView| {
        member.role == Role::Voter
            && (observed.is_leaving(member.node) || members.is_draining(member.node))
            && alive(observed, member)
            && voters.len() < wanted
    };
    let removals =
        go.iter().take_while(|member| !is_needed(member)).map(|member| Change::Remove(member.node));
    let changes = removals.chain(demoted.iter().map(|member| Change::Demote(member.node)));
    // Further changes follow with the next plan.
    let most = if planted(Mutant::ListUnbounded) { usize::MAX } else { MOST_CHANGES };
    let mut changes: Vec<Change> = changes.take(most).collect();
    if changes.is_empty() {
        // A voter that is being replaced gets its successor from the rule for repairs.
        let Some(old) = go.first().filter(|old| !observed.is_leaving(old.node)) else { return Step::Done };
        let able = stay.iter().filter(|new| new.role == Role::Learner && members.is_well(new));
        let Some(new) = able.min_by_key(|new| (Reverse(merits(new)), observed.crowding(new.node, &voters)))
        else {
            return Step::Wait(format!(
                "{why}: waiting for a learner to take the vote of member {}",
                old.node
            ));
        };
        changes = vec![Change::Promote(new.node), Change::Remove(old.node)];
    }
    Step::Act(Action::ChangeMembers { planned_on: view.configuration_at, changes, gone: false }, why)
}

fn alive(observed: &Observed, member: &MemberView) -> bool {
    (member.answers || observed.is_ready(member.node)) && !repair::is_being_removed(observed, member)
}
