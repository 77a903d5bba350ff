//! Starts a cluster, and restores the objects that every member needs.

use crate::action::Action;
use crate::ids::{ClusterId, DiskId, NodeId};
use crate::members::Members;
use crate::mutant::{Mutant, planted};
use crate::observed::{MemberObjects, Observed, Report, ReportedState, RetainedVolumes};
use crate::plan::Step;
use crate::regions::assign;
use crate::{pods, restore, retained};

/// How long the recorded voters get to elect a leader before all other nodes are run, too.
const ELECTION_MILLIS: u64 = 60_000;

/// Goes from nothing to a single voter. The disk that bootstraps the cluster is recorded first, so that no other disk
/// can do it again, whatever crashes.
pub(crate) fn step(observed: &Observed) -> Step {
    let Some(cluster_id) = &observed.recorded.cluster_id else { return choose(observed) };
    let node = first_node(observed);
    if let Some(step) = restore::step(observed, node) {
        return step;
    }
    let objects = observed.objects.get(&node).cloned().unwrap_or_default();
    match &objects.claim {
        None if observed.recorded.first.is_some() => {
            return Step::Stop(format!(
                "the volume of member {node} disappeared before the bootstrap of the cluster was confirmed"
            ));
        }
        None => {
            return Step::Act(
                assign::create_claim(observed, node, []),
                format!("the first member, {node}, needs a volume"),
            );
        }
        Some(claim) if claim.deleting => {
            let waits = || Step::Wait(format!("the volume claim of member {node} is being deleted"));
            return pods::release(observed, node, &objects).unwrap_or_else(waits);
        }
        Some(claim) if !observed.owns(claim) => {
            return Step::Stop(format!("the volume claim of member {node} does not belong to this cluster"));
        }
        Some(_) => {}
    }
    match pods::run(observed, node, &objects) {
        Step::Done => {}
        step => return step,
    }
    let waits = || Step::Wait(pods::waits(node, &objects));
    let Some(report) = &objects.report else { return waits() };
    match (&observed.recorded.first, &report.disk) {
        (_, None) => waits(),
        (None, Some(disk)) if report.has_empty_disk() && planted(Mutant::BeginsUnrecorded) => {
            pods::use_volume(node, &objects, begin(cluster_id, node, disk, report))
        }
        (None, Some(disk)) if report.has_empty_disk() => {
            let action = Action::RecordFirst { node, disk: disk.clone() };
            let record = Step::Act(action, format!("the empty disk {disk} will bootstrap the cluster"));
            // An unused claim may have been discarded without the cache showing it yet. A used one is not discarded.
            pods::use_volume(node, &objects, record)
        }
        (None, Some(_)) => {
            Step::Stop(format!("the volume of member {node} holds the data of another cluster"))
        }
        (Some((_, first)), Some(disk)) if first != disk => {
            Step::Stop(format!("the disk of member {node} is not the one recorded to bootstrap the cluster"))
        }
        // Earlier versions of the operator record the disk without removing the mark.
        (Some((_, first)), Some(_)) => {
            pods::use_volume(node, &objects, begin(cluster_id, node, first, report))
        }
    }
}

fn begin(cluster_id: &ClusterId, node: NodeId, first: &DiskId, report: &Report) -> Step {
    let is_ours = report.cluster_id.as_ref() == Some(cluster_id);
    // A crash may have occurred after the disk was named and before it held data.
    if report.has_empty_disk() || (is_ours && report.state == ReportedState::Waiting) {
        let action = Action::Bootstrap { cluster_id: cluster_id.clone(), node, disk: first.clone() };
        return Step::Act(action, format!("member {node} bootstraps the cluster"));
    }
    if is_ours && report.state == ReportedState::Member {
        return Step::Act(Action::RecordBootstrapped, format!("member {node} has bootstrapped the cluster"));
    }
    Step::Stop(format!("member {node} reports neither an empty disk nor this cluster: {}", report.fault))
}

/// Decides which cluster this will be. Volumes of an earlier one are never touched without being told to.
fn choose(observed: &Observed) -> Step {
    if let Some(running) = retained::running(observed).filter(|_| !planted(Mutant::BeginsBesideRunning)) {
        return match observed.spec.retained_volumes {
            Some(RetainedVolumes::StartNew) => Step::Stop(format!(
                "cluster {running} is still running under this name, without a KvCluster: to keep it, set spec.retainedVolumes \
                 to Adopt; to end it, delete its StatefulSets"
            )),
            _ => Step::Act(
                Action::RecordAdoption { cluster_id: running.clone() },
                format!("taking over cluster {running}, which is still running"),
            ),
        };
    }
    let earlier = retained::adoptable(observed);
    if let Some(what) = retained::decision(observed).filter(|_| !planted(Mutant::BeginsBesideVolumes)) {
        return Step::Stop(format!("there are volumes of an earlier cluster of this name: {what}"));
    }
    match (observed.spec.retained_volumes, earlier.as_slice()) {
        (Some(RetainedVolumes::Adopt), [one]) => Step::Act(
            Action::RecordAdoption { cluster_id: (*one).clone() },
            format!("running the earlier cluster {one} again on its volumes"),
        ),
        (_, []) => Step::Act(Action::RecordClusterId, "starting a new cluster".to_owned()),
        (_, earlier) => {
            let earlier = earlier.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
            let why = format!("starting a new cluster; the volumes of {earlier} are left as they are");
            Step::Act(Action::RecordClusterId, why)
        }
    }
}

/// Returns an id higher than those of all volumes of earlier clusters, because ids are part of the volumes' names.
fn first_node(observed: &Observed) -> NodeId {
    if let Some((node, _)) = &observed.recorded.first {
        return *node;
    }
    let claims =
        || observed.objects.iter().filter_map(|(node, objects)| Some((node, objects.claim.as_ref()?)));
    let own = claims().find(|(_, claim)| observed.owns(claim) && !claim.removed).map(|(node, _)| *node);
    own.unwrap_or_else(|| NodeId(claims().map(|(node, _)| node.0).max().unwrap_or(0) + 1))
}

/// Makes sure that every member with a volume has its StatefulSet, whoever deleted it and whether or not there is a
/// leader.
pub(crate) fn restore(observed: &Observed, members: &Members<'_>) -> Step {
    let objects = observed.objects.iter();
    let restored = objects.map(|(node, objects)| restore_set(observed, members, *node, objects));
    match Step::first(observed, restored) {
        Step::Done => {}
        step => return step,
    }
    match members.view {
        None => Step::Wait(waits_for_leader(observed)),
        Some(view) if !view.committed => {
            Step::Wait("waiting for the last membership change to be committed".to_owned())
        }
        Some(_) if !members.has_quorum() => {
            Step::Wait("waiting for a majority of the voters to answer the leader".to_owned())
        }
        Some(_) => Step::Done,
    }
}

/// Returns the message for a missing leader. There may be one that the operator cannot reach.
fn waits_for_leader(observed: &Observed) -> String {
    if let Some(why) = observed.refused_handshake() {
        return why;
    }
    match observed.objects.values().find_map(|objects| objects.silence.as_ref()) {
        Some(why) => format!("waiting for a leader: {why}"),
        None => "waiting for a leader".to_owned(),
    }
}

fn restore_set(observed: &Observed, members: &Members<'_>, node: NodeId, objects: &MemberObjects) -> Step {
    let is_member = match members.view {
        Some(_) => members.get(node).is_some(),
        // A non-voter may have been removed and be going away, and only voters are needed to elect a leader. But the
        // record may have missed a promotion: one by hand, or one from before an adoption.
        None => voted(observed, node) || observed.remembered.doing_millis >= ELECTION_MILLIS,
    };
    if !is_member || observed.usable_claim(objects).is_none() {
        return Step::Done;
    }
    // Earlier versions of the operator add members without removing the mark.
    match pods::use_volume(node, objects, Step::Done) {
        Step::Done => {}
        step => return step,
    }
    match &objects.set {
        None => Step::Act(Action::CreateSet { node }, format!("member {node} has no StatefulSet")),
        Some(set) if set.replicas == 0 && !set.deleting => {
            let action = Action::ScaleSet { node, uid: set.uid.clone(), replicas: 1 };
            Step::Act(action, format!("member {node} needs its pod"))
        }
        // Several pods would share the volume.
        Some(set) if set.replicas > 1 && !set.deleting && !planted(Mutant::SeveralPods) => {
            let action = Action::ScaleSet { node, uid: set.uid.clone(), replicas: 1 };
            Step::Act(
                action,
                format!("member {node} must have one pod, but somebody scaled it to {} pods", set.replicas),
            )
        }
        Some(_) => Step::Done,
    }
}

/// Whether the node was a voter when a leader was last seen. After an adoption, none has been seen yet.
fn voted(observed: &Observed, node: NodeId) -> bool {
    observed.recorded.voters.is_empty() || observed.recorded.voters.contains(&node)
}
