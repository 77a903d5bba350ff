//! What a pass records in the status for later passes.

use crate::action::Action;
use crate::conditions::{Kind, Truth};
use crate::ids::{ClusterId, Position};
use crate::mutant::{Mutant, planted};
use crate::observed::{Observed, Recorded, Role};
use crate::plan::Plan;
use crate::recover;

/// Returns what the status must record before the action of a plan is carried out. `serves`: whether the client Service
/// already reaches members. `random`: the id for a new cluster.
pub(crate) fn record(observed: &Observed, plan: &Plan, serves: bool, random: u128) -> Recorded {
    let mut recorded = Recorded { available_at: available_at(observed, plan), ..observed.recorded.clone() };
    if let Some(view) = &observed.leader
        && view.committed
        && view.configuration_at.index > recorded.configuration_at.index
    {
        let voters = view.members.iter().filter(|member| member.role == Role::Voter);
        recorded.voters = voters.map(|member| member.node).collect();
        recorded.configuration_at = view.configuration_at;
    }
    recorded.recovery.spent.take_if(|spent| observed.requested_hash() != Some(&*spent));
    if let Some(hash) = recover::needless_hash(observed) {
        recorded.recovery.spent = Some(hash.clone());
    }
    match &plan.action {
        Some(Action::RecordClusterId) => recorded.cluster_id = Some(ClusterId(format!("{random:032x}"))),
        Some(Action::RecordAdoption { cluster_id }) => {
            recorded.cluster_id = Some(cluster_id.clone());
            recorded.bootstrapped = true;
            // If only the KvCluster was deleted, the cluster kept running, and its clients must not be cut off.
            recorded.became_available = serves;
        }
        Some(Action::RecordFirst { node, disk }) => {
            recorded.first = Some((*node, disk.clone()));
            recorded.recovery.found_no_backup = observed.spec.recovery.restores;
        }
        Some(Action::RecordBootstrapped) => recorded.bootstrapped = true,
        Some(Action::RecordRestore { nodes }) => recorded.recovery.restores_into.clone_from(nodes),
        Some(Action::RecordRecovery(accepted)) => recorded.recovery.applying = Some(accepted.clone()),
        Some(Action::RecordRecoveryEnd) => {
            recorded.recovery.spent = recorded.recovery.applying.take().map(|accepted| accepted.hash);
        }
        Some(Action::RecordNewCluster { cluster_id, origin }) => {
            recorded.recovery.cluster_id = Some(cluster_id.clone());
            recorded.recovery.restored =
                recorded.recovery.restored.take().or_else(|| origin.restored.clone());
            recorded.bootstrapped = true;
            // Its log starts anew, so its leader would otherwise be taken for one with an older member list.
            (recorded.voters, recorded.configuration_at) = (origin.voters.clone(), Position::default());
        }
        Some(Action::RecordAvailable) => recorded.became_available = true,
        Some(action) => recorded.promote(action),
        None => {}
    }
    recorded
}

/// Returns the generation for the condition `Available`. `kubectl wait` only accepts a condition with the generation of
/// the spec, and `Available` gets that once the cluster matches the spec. So `kubectl wait --for=condition=Available`
/// returns when a change is complete. Losing a member later does not reset this. An outage does, until the cluster
/// matches its spec again.
fn available_at(observed: &Observed, plan: &Plan) -> Option<i64> {
    let generation = observed.spec.generation;
    let is_available =
        |condition: &crate::Condition| condition.kind == Kind::Available && condition.status == Truth::True;
    let is_settled = plan.settled || (planted(Mutant::SettledTooSoon) && plan.action.is_none());
    plan.conditions.iter().any(is_available).then(|| match is_settled {
        true => generation,
        false => observed.recorded.available_at.unwrap_or(generation - 1),
    })
}
