//! Builds the status of a KvCluster.

use k8s_openapi::jiff::Timestamp;
use kube::Resource;
use operator_plan::{Kind, Plan, Recorded, Truth};

use super::recorded::record;
use super::{conditions, members, ranges, recovery};
use crate::api::{KvCluster, KvClusterStatus, Phase, SecurityStatus};
use crate::objects::labels;
use crate::observe::Observations;

/// The input of a status.
#[derive(Clone, Copy, Debug)]
pub struct Source<'a> {
    /// The KvCluster as it was read.
    pub cluster: &'a KvCluster,
    /// What was observed of its members.
    pub observations: &'a Observations,
    /// The current plan.
    pub plan: &'a Plan,
    /// What later passes need to know.
    pub recorded: &'a Recorded,
    /// Encryption and access. `None`: unchanged.
    pub security: Option<&'a SecurityStatus>,
}

/// Returns the new status. Fields that need a leader stay unchanged while there is none.
#[must_use]
pub fn build(source: Source<'_>, now: Timestamp) -> KvClusterStatus {
    let Source { cluster, observations, plan, recorded, security } = source;
    let mut status = cluster.status.clone().unwrap_or_default();
    let generation = cluster.metadata.generation.unwrap_or_default();
    status.observed_generation = Some(generation);
    status.selector = Some(labels::selector_text(cluster));
    let available_at = recorded.available_at.unwrap_or(generation);
    status.conditions =
        conditions::merged(&status.conditions, &plan.conditions, generation, available_at, now);
    status.phase = Some(phase(cluster, plan, &status));
    status.leader = observations.leader().map(|node| node.0);
    if let Some(leader) = observations.leader_status() {
        status.cluster_version = Some(leader.cluster_version.to_string());
        status.replicas = Some(count(leader.members.len()));
        status.voters = Some(count(members::voters(leader)));
    }
    let placement = observations.leader_status().and_then(|leader| leader.placement.as_ref());
    status.ranges = ranges::figures(plan.ranges, placement, status.ranges.as_ref());
    status.fault_tolerance =
        observations.leader_status().and_then(|leader| leader.tolerance.as_ref()).map(Into::into);
    status.members = members::table(cluster, observations, plan, &status.members);
    status.security = security.cloned().or(status.security);
    record(&mut status, recorded);
    recovery::record(&mut status, &recorded.recovery, plan.offer.as_ref());
    status
}

fn count(items: usize) -> u32 {
    u32::try_from(items).unwrap_or(u32::MAX)
}

fn phase(cluster: &KvCluster, plan: &Plan, status: &KvClusterStatus) -> Phase {
    let has = |kind: Kind, truth| {
        plan.conditions.iter().any(|condition| condition.kind == kind && condition.status == truth)
    };
    let is = |kind| has(kind, Truth::True);
    if cluster.meta().deletion_timestamp.is_some() {
        Phase::Deleting
    } else if cluster.spec.paused {
        Phase::Paused
    } else if !status.became_available {
        Phase::Starting
    } else if has(Kind::Available, Truth::Unknown) {
        Phase::Degraded
    } else if !is(Kind::Available) {
        Phase::Unavailable
    } else if plan.settled {
        Phase::Running
    } else if plan.action.is_none() && is(Kind::Degraded) {
        Phase::Degraded
    } else {
        Phase::Changing
    }
}
