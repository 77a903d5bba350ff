//! Removes members that are certainly lost, and replaces live members on request.

use crate::action::{Action, Change};
use crate::conditions::DEADLINE_MILLIS;
use crate::ids::NodeId;
use crate::members::{Members, voters_of};
use crate::mutant::{Mutant, planted};
use crate::observed::{LeaderView, MemberView, Observed, Pod, Report, ReportedState, Role, Set};
use crate::plan::Step;

/// How long a member must be silent towards its leader before the loss of its volume counts.
const SILENT_MILLIS: u64 = 10_000;

/// Why a member has to go.
pub(crate) struct Loss {
    why: &'static str,
    /// Whether its data is gone. Otherwise the member may come back, and have the last copy of a range.
    is_certain: bool,
}

pub(crate) fn step(observed: &Observed, members: &Members<'_>) -> Step {
    let Some(view) = members.changeable() else { return Step::Done };
    let may_be_gone = |member: &&MemberView| member.node != view.leader && !planted(Mutant::LossUnrepaired);
    let lost =
        members.iter().filter(may_be_gone).filter_map(|member| Some((member, loss(observed, member)?)));
    // Any other member is decommissioned, but remains a member while its ranges need it: its disk may yet be found.
    let is_gone = |member: &MemberView, loss: &Loss| {
        let is_needed = observed.is_split() && view.needs(member.node);
        loss.is_certain && !is_needed
    };
    let due = lost.filter(|(member, loss)| is_gone(member, loss) || !members.is_decommissioning(member.node));
    let Some((member, loss)) = due.min_by_key(|(member, _)| member.role == Role::Learner) else {
        return replace(observed, members, view);
    };
    let action = Action::ChangeMembers {
        planned_on: view.configuration_at,
        changes: vec![Change::Remove(member.node)],
        gone: is_gone(member, &loss),
    };
    Step::Act(action, format!("member {} is removed: {}", member.node, loss.why))
}

/// Whether the member is a learner that is lost. The leader and Kubernetes may not have noticed the loss yet.
pub(crate) fn is_being_removed(observed: &Observed, member: &MemberView) -> bool {
    member.role == Role::Learner && loss(observed, member).is_some()
}

/// Whether the data of the member is certainly gone.
pub(crate) fn has_lost_disk(observed: &Observed, member: &MemberView) -> bool {
    loss(observed, member).is_some_and(|loss| loss.is_certain)
}

/// Returns why a member is lost, if it is. Removing such a member never reduces the number of failures that the cluster
/// tolerates, and does not need the member's pod.
pub(crate) fn loss(observed: &Observed, member: &MemberView) -> Option<Loss> {
    let certain = |why| Some(Loss { why, is_certain: true });
    let objects = observed.objects.get(&member.node);
    let report = observed.report(member.node);
    let names_it = |report: &&Report| match &report.disk {
        Some(disk) => *disk == member.disk || planted(Mutant::ForeignReportBelieved),
        None => report.node == Some(member.node),
    };
    match report.filter(names_it).map(|report| report.state) {
        Some(ReportedState::LostDisk) => return certain("its disk has lost data"),
        Some(ReportedState::Corruption) => return certain("its data is damaged"),
        _ => {}
    }
    if member.answers || member.silent_millis < SILENT_MILLIS {
        return None;
    }
    let claim = objects.and_then(|objects| objects.claim.as_ref());
    if claim.is_none() || planted(Mutant::SilenceIsLoss) {
        return certain("it does not answer and its volume is gone");
    }
    if claim.is_some_and(|claim| claim.lost) {
        return certain("it does not answer, and its volume or the machine with its volume is gone");
    }
    if report.and_then(|report| report.disk.as_ref()).is_some_and(|disk| *disk != member.disk) {
        return certain("its disk is not the one that it joined with");
    }
    let limit = observed.spec.replace_after_millis?;
    // Trouble with certificates ends without a new volume, and would hit a replacement as well.
    let cut_off = observed.remembered.cut_off_millis.get(&member.node);
    let is_given_up = member.silent_millis >= limit
        && cut_off.is_none_or(|since| *since >= limit)
        && had_template_for(observed, member.node, limit)
        && !has_unproven_template(observed, member.node);
    is_given_up
        .then_some(Loss { why: "it has not answered for longer than spec.replaceAfter", is_certain: false })
}

/// Whether the member has had the current template for this long. Otherwise it may have been silent because an earlier
/// template was wrong.
fn had_template_for(observed: &Observed, node: NodeId, millis: u64) -> bool {
    let set = observed.objects.get(&node).and_then(|objects| objects.set.as_ref());
    let is_long = |set: &Set| {
        set.template == observed.spec.template && set.template_millis.is_none_or(|since| since >= millis)
    };
    set.is_some_and(is_long) || planted(Mutant::EarlierTemplateBlamed)
}

/// Whether the member may be down because of a template with which no pod is ready yet. A replacement would then be
/// down, too. Also holds between the crashes of a container, and while a missing pod is about to return.
fn has_unproven_template(observed: &Observed, node: NodeId) -> bool {
    let is_tried = |pod: &Pod| pod.template == observed.spec.template && !pod.ready && !pod.unschedulable;
    let pod = observed.objects.get(&node).and_then(|objects| objects.pod.as_ref());
    pod.is_none_or(is_tried) && !observed.is_template_proven()
}

/// Replaces a member: the new one joins before the old one is removed.
fn replace(observed: &Observed, members: &Members<'_>, view: &LeaderView) -> Step {
    // Learners first, because they do not vote.
    let Some(old) = members.leaving().min_by_key(|member| member.role == Role::Voter) else {
        return Step::Done;
    };
    let stays = |node: NodeId| members.leaving().all(|member| member.node != node);
    let staying =
        || members.staying().filter(|member| stays(member.node) && member.caught_up && member.answers);
    let change = |changes: Vec<Change>| {
        let why = format!("replacing member {} with another member", old.node);
        Step::Act(Action::ChangeMembers { planned_on: view.configuration_at, changes, gone: false }, why)
    };
    let has_extra = members.staying().count() > observed.spec.replicas as usize;
    let new = heir(observed, members, old, has_extra);
    let (leads, successor) = (old.node == view.leader, members.successor(stays));
    // Its ranges stay until the member that takes them has joined.
    let may_go = has_extra || !observed.is_split();
    let remove = match may_go && !leads {
        true => Change::Remove(old.node),
        false => Change::Demote(old.node),
    };
    // A leader that would get leadership back is demoted instead, and then hands over by itself.
    if leads && !successor.is_some_and(|to| members.would_return_from(to)) {
        return match (successor, new) {
            (Some(to), _) => {
                Step::Act(Action::Transfer { to }, format!("the leader, {}, is to be replaced", old.node))
            }
            (None, Some(new)) => change(vec![Change::Promote(new)]),
            (None, None) => waits_for_another(old.node),
        };
    }
    let complete = match old.role {
        Role::Voter => {
            let voters = staying().filter(|member| member.role == Role::Voter).count();
            voters >= voters_of(observed.spec.replicas)
        }
        // With one member more than wanted, this one must be removed, or no other could be added.
        Role::Learner => has_extra,
    };
    match (complete || planted(Mutant::RemovedBeforeReplaced), old.role, new) {
        (true, _, _) => change(vec![remove]),
        (false, Role::Voter, Some(new)) => change(vec![Change::Promote(new), remove]),
        (false, _, _) => waits_for_another(old.node),
    }
}

/// Returns the learner that can take the vote of `old` now: the one that is furthest from the other voters, once it has
/// caught up. If that is closer to them than `old`, the extra member may be a better choice, and is waited for.
/// That wait ends at the deadline: the better member may need the machine of `old`, or never catch up.
fn heir(observed: &Observed, members: &Members<'_>, old: &MemberView, has_extra: bool) -> Option<NodeId> {
    let voters = members.staying_voters();
    let crowding = |member: &MemberView| observed.crowding(member.node, &voters);
    let is_able = |member: &MemberView| member.caught_up && member.answers;
    let learners = members.staying().filter(|member| member.role == Role::Learner && observed.runs(member));
    let is_overdue = observed.remembered.doing_millis >= DEADLINE_MILLIS;
    let best = learners
        .filter(|member| !observed.is_leaving(member.node) && (is_able(member) || !is_overdue))
        .min_by_key(|member| (crowding(member), !is_able(member)))?;
    let is_best_to_come = has_extra || is_overdue || !old.answers || crowding(best) <= crowding(old);
    (is_able(best) && is_best_to_come).then_some(best.node)
}

fn waits_for_another(old: NodeId) -> Step {
    Step::Wait(format!("waiting for another member to catch up before replacing member {old}"))
}
