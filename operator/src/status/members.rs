//! The members in the status.

use std::collections::BTreeSet;

use operator_plan::{NodeId, Plan};
use proto::admin::v1::{Member, MemberRole, NodeStatusResponse};

use crate::api::{self, KvCluster, MemberStatus};
use crate::objects::names;
use crate::observe::{MemberObservation, Observations, is_ready};

/// Returns the number of voters according to the leader.
pub(super) fn voters(leader: &NodeStatusResponse) -> usize {
    leader.members.iter().filter(|member| member.role() == MemberRole::Voter).count()
}

/// Returns the status of all members, including nodes with a StatefulSet that are being added or removed.
pub(super) fn table(
    cluster: &KvCluster,
    observations: &Observations,
    plan: &Plan,
    before: &[MemberStatus],
) -> Vec<MemberStatus> {
    let leader = observations.leader_status();
    let listed = leader.map(|leader| leader.members.as_slice()).unwrap_or_default();
    let present = observations
        .members
        .iter()
        .filter(|(_, observation)| observation.set.is_some())
        .map(|(node, _)| node.0);
    let nodes: BTreeSet<u64> = listed.iter().map(|member| member.node).chain(present).collect();
    let none = MemberObservation::default();
    let row = |node: u64| {
        let observation = observations.members.get(&NodeId(node)).unwrap_or(&none);
        let member = listed.iter().find(|member| member.node == node);
        let old = before.iter().find(|old| old.node == node);
        let row = row(
            cluster,
            node,
            member,
            observation,
            old,
            (leader.is_some(), observations.leader() == Some(NodeId(node))),
        );
        MemberStatus { region: plan.regions.get(&NodeId(node)).cloned(), ..with_share(row, leader) }
    };
    nodes.into_iter().map(row).collect()
}

fn row(
    cluster: &KvCluster,
    node: u64,
    member: Option<&Member>,
    observation: &MemberObservation,
    old: Option<&MemberStatus>,
    (is_led, leads): (bool, bool),
) -> MemberStatus {
    let progress = member.and_then(|member| member.progress);
    let status = observation.status.as_ref();
    let disk = status.map(|status| status.disk_id.clone()).filter(|disk| !disk.is_empty());
    // Without a leader, keep the previous roles.
    let role = if is_led { member.map(role) } else { old.and_then(|old| old.role) };
    let free = status.map(|status| status.free_bytes).filter(|free| *free > 0);
    MemberStatus {
        node,
        role,
        leader: leads,
        ready: observation.pod.as_ref().is_some_and(|pod| is_ready(pod))
            && !is_being_deleted(observation)
            && !lacks_ranges(observation),
        // The exact value changes all the time, so only report it while the member is catching up.
        lag: progress.map(|progress| if progress.caught_up { 0 } else { progress.lag_entries }),
        disk: disk.or_else(|| member.map(|member| member.disk_id.clone())).or_else(|| old?.disk.clone()),
        free_bytes: free.map(|free| steady(free, old.and_then(|old| old.free_bytes))),
        version: status.map(|status| status.version.clone()).or_else(|| old?.version.clone()),
        pod: observation.pod.as_ref().map(|_| names::pod(cluster, node)),
        replicas: old.and_then(|old| old.replicas),
        bytes: old.and_then(|old| old.bytes),
        draining: old.is_some_and(|old| old.draining),
        needed: false,
        region: None,
        zone: match &observation.site {
            Some(site) => Some(site.zone.clone()).filter(|zone| !zone.is_empty()),
            None => old.and_then(|old| old.zone.clone()),
        },
    }
}

/// Adds what the leader knows about the ranges on a member. The rest stays as it was.
fn with_share(mut row: MemberStatus, leader: Option<&NodeStatusResponse>) -> MemberStatus {
    if let Some(layout) = leader.and_then(|leader| leader.layout.as_ref()) {
        row.draining = layout.draining.contains(&row.node) || layout.leaving.contains(&row.node);
    }
    if let Some(tolerance) = leader.and_then(|leader| leader.tolerance.as_ref()) {
        row.needed = tolerance.needed.iter().any(|needed| needed.node == row.node);
    }
    if let Some(placement) = leader.and_then(|leader| leader.placement.as_ref()) {
        let share = placement.nodes.iter().find(|share| share.node == row.node);
        row.replicas = share.map(|share| share.replicas.into());
        row.bytes = share.map(|share| steady(share.bytes, row.bytes));
    }
    row
}

/// Whether the pod or the volume of a member is being deleted. The pod may still be ready, but the guard of volume claims
/// must no longer count on this member.
fn is_being_deleted(observation: &MemberObservation) -> bool {
    let pod = observation.pod.as_ref().and_then(|pod| pod.metadata.deletion_timestamp.as_ref());
    let claim = observation.claim.as_ref().and_then(|claim| claim.metadata.deletion_timestamp.as_ref());
    pod.or(claim).is_some()
}

/// Whether the node reports ranges that have not caught up. The readiness of its pod follows only later.
fn lacks_ranges(observation: &MemberObservation) -> bool {
    let ranges = observation.status.as_ref().and_then(|status| status.ranges);
    ranges.is_some_and(|ranges| ranges.split && ranges.behind > 0)
}

fn role(member: &Member) -> api::MemberRole {
    if member.role() == MemberRole::Voter { api::MemberRole::Voter } else { api::MemberRole::Learner }
}

/// Returns the size to report. Sizes change constantly, so a new one is only reported if it differs by more than a
/// sixteenth.
fn steady(bytes: u64, told: Option<u64>) -> u64 {
    const UNIT: u64 = 1 << 20;
    let rounded = bytes / UNIT * UNIT;
    told.filter(|told| told.abs_diff(bytes) <= told / 16).unwrap_or(rounded)
}

#[cfg(test)]
mod tests {
    use super::*;

    const GIB: u64 = 1 << 30;

    #[test]
    fn free_space_is_told_when_it_moved_much() {
        assert_eq!(steady(GIB + 5, None), GIB);
        assert_eq!(steady(GIB - GIB / 20, Some(GIB)), GIB);
        assert_eq!(steady(GIB / 2 + 1, Some(GIB)), GIB / 2);
        assert_eq!(steady(2 * GIB, Some(GIB)), 2 * GIB);
    }
}
