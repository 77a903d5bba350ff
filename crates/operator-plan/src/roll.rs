//! Rolls out the template that the spec asks for.

use std::cmp::Reverse;

use crate::action::Action;
use crate::conditions::{DEADLINE_MILLIS, LEADERLESS_MILLIS, join};
use crate::ids::NodeId;
use crate::members::Members;
use crate::mutant::{Mutant, planted};
use crate::observed::{LeaderView, MemberObjects, MemberView, Observed, Pod, Role};
use crate::plan::Step;
use crate::{pods, ranges};

pub(crate) fn step(observed: &Observed, members: &Members<'_>) -> Step {
    let is_free = |node, objects| {
        runs_current(observed, objects)
            || !may_vote(observed, members, node)
            || is_down(members, node, objects)
    };
    let free = observed.objects.iter().filter(|(node, objects)| is_free(**node, objects));
    match Step::first(observed, free.map(|(node, objects)| pods::renew(observed, *node, objects))) {
        Step::Done if members.view.is_none() && observed.leaderless_millis >= LEADERLESS_MILLIS => {
            unled(observed)
        }
        Step::Done if observed.remembered.leaderless_ranges_millis >= LEADERLESS_MILLIS => unled(observed),
        Step::Done => voters(observed, members),
        step => step,
    }
}

/// Handles outdated templates while a range has no leader. The template may be the reason why the voters cannot elect
/// one, so their next pods get the current one. Only a person can decide whether to delete the current pods: they may
/// have a leader that the operator cannot see, or serve other ranges.
fn unled(observed: &Observed) -> Step {
    let objects = || observed.objects.iter();
    match Step::first(observed, objects().map(|(node, objects)| pods::update(observed, *node, objects))) {
        Step::Done => {}
        step => return step,
    }
    let is_old = |objects: &MemberObjects| objects.outdated_pod(&observed.spec.template).is_some();
    let old: Vec<NodeId> = objects().filter(|(_, objects)| is_old(objects)).map(|(node, _)| *node).collect();
    match old.as_slice() {
        [] => Step::Done,
        old => Step::Wait(format!(
            "member {} runs with an outdated template: if that is why there is no leader, delete its pod",
            join(old)
        )),
    }
}

/// Whether the pod already has the current template, and only the next one would get another.
fn runs_current(observed: &Observed, objects: &MemberObjects) -> bool {
    let is_current = |pod: &Pod| !pod.deleting && pod.template == observed.spec.template;
    objects.pod.as_ref().is_some_and(is_current) && !planted(Mutant::EditedSetWaits)
}

/// Whether the member may be a voter. Only a committed list can rule that out: one that was seen earlier may have
/// changed.
fn may_vote(observed: &Observed, members: &Members<'_>, node: NodeId) -> bool {
    if members.view.is_none() && planted(Mutant::RestartedUnseen) {
        return observed.recorded.voters.contains(&node);
    }
    members.changeable().is_none() || members.get(node).is_some_and(|member| votes(observed, member))
}

/// Whether the member votes in the system range, or may vote in another one.
fn votes(observed: &Observed, member: &MemberView) -> bool {
    member.role == Role::Voter || observed.is_split()
}

/// Whether restarting the member costs nothing. A member that answers a leader is not down, even if Kubernetes says so
/// of its pod: that information may be outdated. Not being ready proves too little, because without a leader no member
/// is ready.
fn is_down(members: &Members<'_>, node: NodeId, objects: &MemberObjects) -> bool {
    let is_stuck = objects.stuck().is_some();
    match members.changeable().and(members.get(node)) {
        _ if objects.pod.is_none() => true,
        Some(member) if member.answers => is_stuck && planted(Mutant::AnsweringIsDown),
        Some(_) => !objects.ready(),
        None => is_stuck && objects.report.is_none(),
    }
}

/// Restarts the members that [vote](votes) one at a time: unhealthy ones first, because the new template may be what
/// they need, then the learners of the system range, and the leader last.
fn voters(observed: &Observed, members: &Members<'_>) -> Step {
    let Some(view) = members.changeable() else { return Step::Done };
    let mut order: Vec<&MemberView> = members.iter().filter(|member| votes(observed, member)).collect();
    let is_overdue = observed.remembered.doing_millis >= DEADLINE_MILLIS;
    order.sort_by_key(|member| {
        let is_last = members.is_well(member) || planted(Mutant::SickWait);
        // A range that is lost for good needs its last voter for ever, which must not hold up the other members.
        (
            is_last,
            is_overdue && view.must_run(member.node),
            member.node == view.leader,
            member.role == Role::Voter,
            Reverse(member.node),
        )
    });
    let outdated = |member: &MemberView| {
        observed.objects.get(&member.node).filter(|objects| is_outdated(observed, objects))
    };
    let next = order.iter().find_map(|member| Some((member.node, outdated(member)?)));
    let Some((node, objects)) = next else { return Step::Done };
    if let Some(precondition) = precondition(observed, members, view) {
        return Step::Wait(format!("member {node} gets the current template once {precondition}"));
    }

    let matters = |other: &&MemberView| other.role == Role::Voter || observed.holds_ranges(other.node);
    let others: Vec<&MemberView> =
        order.iter().copied().filter(|other| other.node != node).filter(matters).collect();
    // An unhealthy member that has the template or does not answer is about to come back. Any other is cured by its own
    // restart. A learner that makes no progress may need the others to have the template, too.
    let is_coming = |other: &MemberView| {
        let is_awaited = !members.is_well(other) && (other.role == Role::Voter || !is_overdue);
        !other.answers || (is_awaited && (outdated(other).is_none() || planted(Mutant::SickWait)))
    };
    let waits_for = others.iter().find(|other| is_coming(other));
    if let Some(other) = waits_for.filter(|_| !planted(Mutant::SecondVoterRestarted)) {
        return Step::Wait(format!(
            "waiting for member {} to catch up before restarting member {node}",
            other.node
        ));
    }
    // After a loss, two voters may be left until a third is promoted, and one of them alone is no majority.
    let voters = members.voters();
    let able =
        others.iter().filter(|other| other.role == Role::Voter && other.answers && other.caught_up).count();
    let is_voter = members.get(node).is_some_and(|member| member.role == Role::Voter);
    if is_voter && voters > 1 && able * 2 <= voters && !planted(Mutant::SecondVoterRestarted) {
        return Step::Wait(format!(
            "member {node} is restarted once the other voters form a majority without it"
        ));
    }
    if let Some(what) = ranges::before_restart(observed, members, &others) {
        return Step::Wait(format!("member {node} is restarted once {what}"));
    }
    if view.must_run(node) {
        // The template may be the cure. Only a person can decide whether it is worth an outage.
        return match pods::update(observed, node, objects) {
            act @ Step::Act(..) if is_overdue => act,
            _ => Step::Wait(format!("member {node} is restarted once every range has a majority without it")),
        };
    }
    if node == view.leader && voters > 1 && !planted(Mutant::LeaderRestarted) {
        return match members.successor(|other| other != node) {
            // A node that is stopped hands over by itself, and then nothing brings leadership back.
            Some(to) if members.would_return_from(to) => pods::renew(observed, node, objects),
            Some(to) => Step::Act(
                Action::Transfer { to },
                format!("transferring leadership before restarting the leader, {node}"),
            ),
            None => Step::Wait(format!("no voter can take over leadership from member {node}")),
        };
    }
    pods::renew(observed, node, objects)
}

/// Returns what must happen before a voter is risked for a template with which no pod is ready yet. Members that are
/// not needed for a quorum try it first. A single voter waits for them as long as their pods exist; several voters
/// eventually go ahead without them.
fn precondition(observed: &Observed, members: &Members<'_>, view: &LeaderView) -> Option<String> {
    if observed.is_template_proven() {
        return None;
    }
    let template = &observed.spec.template;
    let is_overdue = observed.remembered.doing_millis >= DEADLINE_MILLIS;
    let is_awaited = |objects: &MemberObjects| match &objects.pod {
        // A running container proves little: one that keeps crashing runs in between.
        Some(pod) if !pod.deleting => {
            pod.template == *template && !pod.unschedulable && (!is_overdue || members.voters() == 1)
        }
        // The next pod is about to be created.
        _ => objects.set.as_ref().is_some_and(|set| set.template == *template) && !is_overdue,
    };
    // A member that the log keeps overtaking may need the change for which the voters are being restarted.
    let mut candidates = observed.objects.iter().filter(|(node, _)| !view.catch_up_stalled.contains(node));
    let (node, _) = candidates.find(|(_, objects)| is_awaited(objects))?;
    Some(format!("member {node} is ready with it{}", observed.why_stuck(*node)))
}

fn is_outdated(observed: &Observed, objects: &MemberObjects) -> bool {
    let wanted = &observed.spec.template;
    let set = objects.set.as_ref().is_some_and(|set| !set.deleting && set.template != *wanted);
    // A member that is about to lose its volume is replaced instead.
    let is_doomed = objects.is_doomed() && !planted(Mutant::DoomedRestarted);
    (set || objects.outdated_pod(wanted).is_some()) && !is_doomed
}
