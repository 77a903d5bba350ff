//! Steps for the StatefulSet and the pod of a member.

use crate::action::Action;
use crate::ids::NodeId;
use crate::mutant::{Mutant, planted};
use crate::observed::{MemberObjects, Observed, ReportedState};
use crate::plan::Step;
use crate::regions::assign;

/// Runs a pod with the current template. Only for nodes that a restart cannot harm yet.
pub(crate) fn run(observed: &Observed, node: NodeId, objects: &MemberObjects) -> Step {
    let Some(set) = &objects.set else {
        return Step::Act(Action::CreateSet { node }, format!("member {node} needs a StatefulSet"));
    };
    if set.deleting {
        return Step::Wait(format!("the StatefulSet of member {node} is being deleted"));
    }
    if set.replicas != 1 {
        let action = Action::ScaleSet { node, uid: set.uid.clone(), replicas: 1 };
        return Step::Act(action, format!("member {node} needs exactly one pod"));
    }
    assign::take_back(observed, node, objects).unwrap_or_else(|| renew(observed, node, objects))
}

/// Updates the template for the next pod, then deletes a pod with an outdated template so that the StatefulSet
/// recreates it.
pub(crate) fn renew(observed: &Observed, node: NodeId, objects: &MemberObjects) -> Step {
    match update(observed, node, objects) {
        Step::Done => {}
        step => return step,
    }
    match objects.outdated_pod(&observed.spec.template).filter(|_| runs_on(objects)) {
        // The next pod could not start.
        Some(pod) if objects.lacks_certificate && pod.stuck.is_none() => {
            Step::Wait(format!("member {node} is restarted once its Secret has a certificate"))
        }
        Some(pod) => {
            let action = Action::DeletePod { node, uid: pod.uid.clone() };
            Step::Act(action, format!("restarting the pod of member {node} with the current template"))
        }
        None => Step::Done,
    }
}

/// Updates the template for the next pod. The current pod keeps running unchanged.
pub(crate) fn update(observed: &Observed, node: NodeId, objects: &MemberObjects) -> Step {
    match objects.set.as_ref().filter(|set| set.template != observed.spec.template && runs_on(objects)) {
        Some(set) => {
            let action = Action::UpdateSet { node, uid: set.uid.clone() };
            Step::Act(action, format!("updating the template of member {node}"))
        }
        None => Step::Done,
    }
}

/// Removes the mark of an unused volume before its node is told to use it, so that a crash cannot leave a used volume
/// marked.
pub(crate) fn use_volume(node: NodeId, objects: &MemberObjects, then: Step) -> Step {
    match objects.claim.as_ref().filter(|claim| claim.unused && !planted(Mutant::UsedUnmarked)) {
        Some(claim) => {
            let action = Action::MarkUsed { node, uid: claim.uid.clone() };
            Step::Act(action, format!("the volume of member {node} is about to be used"))
        }
        None => then,
    }
}

/// Deletes the pod that keeps an unused claim from being deleted. It may have found a machine at the last moment.
pub(crate) fn release(observed: &Observed, node: NodeId, objects: &MemberObjects) -> Option<Step> {
    objects.claim.as_ref().filter(|claim| claim.deleting && claim.unused && observed.owns(claim))?;
    // No member runs on an unused volume, so the cache is behind, and this pod has a new claim of the same name.
    let is_member = objects.report.as_ref().is_some_and(|report| report.state == ReportedState::Member);
    if is_member {
        return None;
    }
    let pod = objects.pod.as_ref().filter(|pod| !pod.deleting && !pod.unschedulable)?;
    let action = Action::DeletePod { node, uid: pod.uid.clone() };
    Some(Step::Act(action, format!("the pod of member {node} holds an empty volume that is being deleted")))
}

/// Whether it should have a pod, and that pod would find its volume again.
fn runs_on(objects: &MemberObjects) -> bool {
    let has_pods = objects.set.as_ref().is_some_and(|set| !set.deleting && set.replicas > 0);
    has_pods && (!objects.is_doomed() || planted(Mutant::DoomedRestarted))
}

/// Returns the message to show while a pod does not report.
pub(crate) fn waits(node: NodeId, objects: &MemberObjects) -> String {
    match (objects.stuck(), &objects.silence) {
        (Some(reason), _) if objects.pod.is_none() => format!("member {node} cannot start: {reason}"),
        (Some(reason), _) => format!("the pod of member {node} cannot run: {reason}"),
        (None, Some(why)) => format!("the pod of member {node} is running but does not report: {why}"),
        (None, None) => format!("waiting for the pod of member {node}"),
    }
}
