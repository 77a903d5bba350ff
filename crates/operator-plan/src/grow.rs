//! Adds members and voters.

use crate::action::{Action, Change};
use crate::ids::NodeId;
use crate::members::{Members, voters_of};
use crate::mutant::{Mutant, planted};
use crate::observed::{LeaderView, MemberView, Observed, ReportedState, Role};
use crate::plan::Step;
use crate::regions::assign;
use crate::{pods, repair};

/// Maximum number of members that catch up at the same time.
const MOST_CATCHING_UP: usize = 2;

/// Completes what has been started: adds the reserved member and promotes learners that have caught up.
pub(crate) fn finish(observed: &Observed, members: &Members<'_>) -> Step {
    let Some(view) = members.changeable() else { return Step::Done };
    match promote(observed, members, view) {
        Step::Done => {}
        step @ (Step::Act(..) | Step::Stop(_)) => return step,
        Step::Wait(why) => {
            // The next member can be created while another one catches up.
            return match add(observed, members, view) {
                act @ Step::Act(..) => act,
                _ => Step::Wait(why),
            };
        }
    }
    add(observed, members, view)
}

/// Reserves a new id if there are too few members.
pub(crate) fn step(observed: &Observed, members: &Members<'_>) -> Step {
    let Some(view) = members.changeable() else { return Step::Done };
    // A member that is down or cut off receives no data, and may be the very one that waits for a replacement.
    let receives = |member: &MemberView| {
        let may_answer = !observed.is_leaving(member.node);
        member.answers || observed.runs(member) && may_answer
    };
    let is_behind = |member: &&MemberView| member.role == Role::Learner && !member.caught_up;
    let catching_up = members.staying().filter(is_behind).filter(|member| receives(member)).count();
    let too_many = catching_up >= MOST_CATCHING_UP && !planted(Mutant::CatchUpUnbounded);
    if !members.lacks_one() || view.reserved.is_some() || too_many {
        return Step::Done;
    }
    let why =
        format!("there should be {} members, and there are {}", members.wanted(), members.staying().count());
    Step::Act(Action::Reserve { planned_on: view.configuration_at, abandon: None }, why)
}

/// Grows from one odd number of voters to the next, by promoting two learners back to back, so that the cluster never
/// stays at an even number while it waits for a learner. After a loss, promotes a single learner to make an even number
/// odd.
fn promote(observed: &Observed, members: &Members<'_>, view: &LeaderView) -> Step {
    let wanted = voters_of(observed.spec.replicas);
    let voters = members.voters();
    let missing = wanted.saturating_sub(voters);
    let step = if voters.is_multiple_of(2) || planted(Mutant::EvenVoters) { 1 } else { 2 };
    let new = next_voters(observed, members, step);
    if missing >= step && new.len() == step {
        let changes = new.into_iter().map(Change::Promote).collect();
        let why = format!("there should be {wanted} voters, and there are {voters}");
        return Step::Act(
            Action::ChangeMembers { planned_on: view.configuration_at, changes, gone: false },
            why,
        );
    }
    // Splits and moves leave replicas behind for a moment, which only matters before a promotion.
    let is_awaited = |member: &&MemberView| !member.caught_up && (missing > 0 || !observed.is_split());
    match candidates(observed, members).find(is_awaited) {
        Some(MemberView { node, .. }) => Step::Wait(format!("waiting for member {node} to catch up")),
        None if missing > 0 && !members.lacks_one() => Step::Wait("waiting for learners".to_owned()),
        None => Step::Done,
    }
}

/// Returns the learners that stay.
fn candidates<'a>(observed: &Observed, members: &Members<'a>) -> impl Iterator<Item = &'a MemberView> {
    members.staying().filter(|member| {
        member.role == Role::Learner
            && !observed.is_leaving(member.node)
            && !repair::is_being_removed(observed, member)
    })
}

/// Chooses up to this many learners that can vote now, each as far as possible from the voters and from those chosen
/// before it.
pub(crate) fn next_voters(observed: &Observed, members: &Members<'_>, count: usize) -> Vec<NodeId> {
    let is_able =
        |member: &&MemberView| (member.caught_up || planted(Mutant::PromotedEarly)) && member.answers;
    let mut learners: Vec<&MemberView> = candidates(observed, members).filter(is_able).collect();
    let (mut voters, mut chosen) = (members.staying_voters(), Vec::new());
    while chosen.len() < count {
        let crowding = |at: &usize| observed.crowding(learners[*at].node, &voters);
        let Some(at) = (0..learners.len()).min_by_key(crowding) else { break };
        chosen.push(learners[at].node);
        voters.push(learners.remove(at));
    }
    chosen
}

/// Creates a volume and a pod for the reserved id, then adds the pod's disk. A pod that cannot run never affects the
/// membership.
fn add(observed: &Observed, members: &Members<'_>, view: &LeaderView) -> Step {
    let Some(node) = view.reserved.filter(|_| members.lacks_one()) else { return Step::Done };
    let planned_on = view.configuration_at;
    let other_id = |why: &str| {
        let action = Action::Reserve { planned_on, abandon: Some(node) };
        Step::Act(action, format!("the reserved id {node} cannot be used: {why}"))
    };
    let objects = observed.objects.get(&node).cloned().unwrap_or_default();
    match &objects.claim {
        // It had a claim, and a delayed call may still add its disk.
        None if objects.set.is_some() && !planted(Mutant::ReservationReused) => {
            return other_id("its volume is gone");
        }
        None => {
            let action = assign::create_claim(observed, node, members.staying().map(|member| member.node));
            return Step::Act(action, format!("new member {node} needs a volume"));
        }
        Some(claim) if claim.deleting => return other_id("its volume is being deleted"),
        Some(claim) if claim.lost => return other_id("its volume or the machine with its volume is gone"),
        Some(claim) if claim.removed || !observed.owns(claim) => {
            return other_id("a volume of that name has been used before");
        }
        Some(claim) if !claim.unused && assign::is_given_up(observed, &objects) => {
            return other_id("spec.regions no longer has its region");
        }
        Some(_) => {}
    }
    match pods::run(observed, node, &objects) {
        Step::Done => {}
        step => return step,
    }
    let waits = || Step::Wait(pods::waits(node, &objects));
    let Some(report) = &objects.report else { return waits() };
    // If the node is already taking part, a leader added it and was deposed before the change was committed: send the
    // same request again.
    let takes_part = report.state == ReportedState::Member
        && report.node == Some(node)
        && report.cluster_id.as_ref() == observed.recorded.id_of_nodes();
    if !report.has_empty_disk() && !takes_part {
        return other_id("its disk is damaged or holds other data");
    }
    let Some(disk) = &report.disk else { return waits() };
    let action = Action::AddLearner { planned_on, node, disk: disk.clone(), boot: report.boot };
    let joins = Step::Act(action, format!("adding new member {node} as a learner"));
    pods::use_volume(node, &objects, joins)
}
