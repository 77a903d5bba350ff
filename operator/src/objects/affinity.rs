//! Where pods run, relative to each other.

use k8s_openapi::api::core::v1::{
    Affinity, PodAffinityTerm, PodAntiAffinity, TopologySpreadConstraint, WeightedPodAffinityTerm,
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelectorRequirement;

use super::labels;
use crate::api::KvCluster;

pub(super) const MACHINE: &str = "kubernetes.io/hostname";
pub(super) const ZONE: &str = "topology.kubernetes.io/zone";

/// Returns the affinity from the spec. Terms of podAntiAffinity without a selector match the pods of this cluster. By
/// default, members prefer different machines. A spread constraint cannot express that where nodes have no zone,
/// because the scheduler ignores nodes that lack the topology key of any constraint.
pub(super) fn affinity(cluster: &KvCluster) -> Option<Affinity> {
    let ours = || Some(labels::selector(labels::select(cluster)));
    let mut affinity = cluster.spec.affinity.clone().unwrap_or_default();
    if let Some(anti) = &mut affinity.pod_anti_affinity {
        let required = anti.required_during_scheduling_ignored_during_execution.iter_mut().flatten();
        let preferred = anti.preferred_during_scheduling_ignored_during_execution.iter_mut().flatten();
        for term in required.chain(preferred.map(|weighted| &mut weighted.pod_affinity_term)) {
            term.label_selector = term.label_selector.take().or_else(ours);
        }
    } else if are_spread(cluster) {
        let term = PodAffinityTerm {
            topology_key: MACHINE.into(),
            label_selector: ours(),
            ..PodAffinityTerm::default()
        };
        let preferred = WeightedPodAffinityTerm { weight: 100, pod_affinity_term: term };
        affinity.pod_anti_affinity = Some(PodAntiAffinity {
            preferred_during_scheduling_ignored_during_execution: Some(vec![preferred]),
            required_during_scheduling_ignored_during_execution: None,
        });
    }
    Some(affinity).filter(|affinity| *affinity != Affinity::default())
}

/// Whether members are spread at all. An empty list of constraints disables it.
fn are_spread(cluster: &KvCluster) -> bool {
    cluster.spec.topology_spread_constraints.as_ref().is_none_or(|wanted| !wanted.is_empty())
}

/// Returns the spread constraints from the spec. By default, pods are spread over zones as far as possible. The pod of a
/// member that is being replaced does not count, or it would keep its successor out of its zone.
pub(super) fn spread(cluster: &KvCluster) -> Vec<TopologySpreadConstraint> {
    let by_default = || TopologySpreadConstraint {
        max_skew: 1,
        topology_key: ZONE.into(),
        when_unsatisfiable: "ScheduleAnyway".into(),
        ..TopologySpreadConstraint::default()
    };
    let mut constraints =
        cluster.spec.topology_spread_constraints.clone().unwrap_or_else(|| vec![by_default()]);
    for constraint in &mut constraints {
        let counted =
            constraint.label_selector.get_or_insert_with(|| labels::selector(labels::select(cluster)));
        let stays = LabelSelectorRequirement {
            key: labels::OUTGOING.into(),
            operator: "DoesNotExist".into(),
            values: None,
        };
        counted.match_expressions.get_or_insert_default().push(stays);
    }
    constraints
}
