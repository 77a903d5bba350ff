//! Chooses the region of a new member. Its claim records the choice, because its volume cannot follow it elsewhere.

use crate::action::Action;
use crate::cleanup;
use crate::ids::NodeId;
use crate::mutant::{Mutant, planted};
use crate::observed::{MemberObjects, Observed};
use crate::plan::Step;

/// Returns the action that creates the claim of a new member, in the earliest region with the fewest of the `others`.
/// Those that are being replaced do not count, so that their successors take their places.
pub(crate) fn create_claim(
    observed: &Observed,
    node: NodeId,
    others: impl IntoIterator<Item = NodeId>,
) -> Action {
    let stays = |other: &NodeId| !observed.is_leaving(*other);
    let taken: Vec<&String> =
        others.into_iter().filter(stays).filter_map(|other| observed.region(other)).collect();
    let members_in = |region: &&String| taken.iter().filter(|other| *other == region).count();
    Action::CreateClaim { node, region: observed.spec.regions.iter().min_by_key(members_in).cloned() }
}

/// Whether a node finds no machine in a region that the spec no longer has. Waiting for it would let a misspelt or lost
/// region block all further members.
pub(crate) fn is_given_up(observed: &Observed, objects: &MemberObjects) -> bool {
    stranded(objects).is_some_and(|region| !observed.spec.regions.contains(region))
        && !planted(Mutant::StrandedMemberAwaited)
}

/// Discards the volume of such a node, if it is certainly empty.
pub(crate) fn take_back(observed: &Observed, node: NodeId, objects: &MemberObjects) -> Option<Step> {
    let claim = objects.claim.as_ref().filter(|claim| claim.unused && is_given_up(observed, objects))?;
    let is_first = observed.recorded.first.as_ref().is_some_and(|(first, _)| *first == node);
    let why = format!("spec.regions no longer has the region of new member {node}");
    (!is_first).then(|| Step::Act(cleanup::delete_or_mark(observed, node, claim), why))
}

/// Returns the region that a node was assigned to, if no machine there takes its pod.
pub(super) fn stranded(objects: &MemberObjects) -> Option<&String> {
    let claim = objects.claim.as_ref().filter(|claim| !claim.removed && !claim.deleting)?;
    claim.region.as_ref().filter(|_| objects.pod.as_ref().is_some_and(|pod| pod.unschedulable))
}
