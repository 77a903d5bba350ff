//! Cleans up after members that were removed, and after nodes that were never added and are no longer needed.

use crate::action::Action;
use crate::ids::NodeId;
use crate::members::Members;
use crate::mutant::{Mutant, planted};
use crate::observed::{Claim, LeaderView, MemberObjects, Observed, Retention};
use crate::plan::Step;

pub(crate) fn step(observed: &Observed, members: &Members<'_>) -> Step {
    // Requires a member list backed by a majority, because this deletes objects.
    let Some(view) = members.changeable() else { return Step::Done };
    let removes_next = planted(Mutant::ObjectsBeforeRemoval) && members.len() > members.wanted();
    let is_left = |node| members.get(node).is_none() || (removes_next && node != view.leader);
    let left = observed.objects.iter().filter(|(node, _)| is_left(**node));
    let steps = left.map(|(node, objects)| match view.reserved == Some(*node) {
        false => take_down(observed, *node, objects),
        true if members.lacks_one() => Step::Done,
        true => drop_reservation(observed, view, *node, objects),
    });
    Step::first(observed, steps)
}

/// Deletes the volume first: only while the id is reserved is it certain that the volume never held data. Then abandons
/// the id, because a disk has been used with it. The StatefulSet, which still exists, is the evidence of that.
fn drop_reservation(observed: &Observed, view: &LeaderView, node: NodeId, objects: &MemberObjects) -> Step {
    let why = format!("member {node} is no longer needed");
    if let Some(claim) = observed.usable_claim(objects) {
        return Step::Act(delete_or_mark(observed, node, claim), why);
    }
    if planted(Mutant::ReservationReused) {
        return take_down(observed, node, objects);
    }
    Step::Act(Action::Reserve { planned_on: view.configuration_at, abandon: Some(node) }, why)
}

fn take_down(observed: &Observed, node: NodeId, objects: &MemberObjects) -> Step {
    let own = observed.usable_claim(objects);
    let keeps = observed.spec.retention == Retention::Retain && !planted(Mutant::RetentionIgnored);
    if let (Some(claim), true) = (own, keeps) {
        let action = Action::MarkRemoved { node, uid: claim.uid.clone(), unused: claim.unused };
        return Step::Act(
            action,
            format!("member {node} was removed: its volume is kept, but no longer used"),
        );
    }
    if let Some(set) = objects.set.as_ref().filter(|set| !set.deleting) {
        let uid = set.uid.clone();
        let why = format!("member {node} is no longer part of the cluster");
        return match set.replicas {
            0 => Step::Act(Action::DeleteSet { node, uid }, why),
            _ => Step::Act(Action::ScaleSet { node, uid, replicas: 0 }, why),
        };
    }
    let may_be_needed =
        observed.is_split() && observed.placement().is_none_or(|placement| placement.unavailable > 0);
    match own {
        Some(_) if may_be_needed => {
            Step::Wait(format!("the volume of member {node} is deleted once every range has a majority"))
        }
        Some(claim) => Step::Act(
            delete_or_mark(observed, node, claim),
            format!("the volume of member {node} is no longer needed"),
        ),
        None => Step::Done,
    }
}

/// Marks the claim instead if the operator lacks the permission to delete it, so that a person can delete it and
/// nothing else is held up.
pub(crate) fn delete_or_mark(observed: &Observed, node: NodeId, claim: &Claim) -> Action {
    let (uid, unused) = (claim.uid.clone(), claim.unused);
    match observed.remembered.undeletable.contains(&uid) {
        true => Action::MarkRemoved { node, uid, unused },
        false => Action::DeleteClaim { node, uid, unused },
    }
}
