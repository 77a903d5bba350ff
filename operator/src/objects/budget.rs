//! The disruption budget of the members that vote.

use k8s_openapi::api::policy::v1::{PodDisruptionBudget, PodDisruptionBudgetSpec};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{LabelSelector, LabelSelectorRequirement};
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use kube::ResourceExt;

use super::{labels, metadata};
use crate::api::KvCluster;

/// Returns a budget that keeps at least `min_available` voters running while machines are drained, or as many members if
/// it `protects_learners`. Pods that are not ready can always be evicted: they serve nobody, and would block the drain.
#[must_use]
pub fn budget(cluster: &KvCluster, min_available: u32, protects_learners: bool) -> PodDisruptionBudget {
    let selector = if protects_learners {
        let has_role =
            LabelSelectorRequirement { key: labels::ROLE.into(), operator: "Exists".into(), values: None };
        LabelSelector { match_expressions: Some(vec![has_role]), ..labels::selector(labels::select(cluster)) }
    } else {
        labels::selector(labels::select_with(cluster, labels::ROLE, labels::VOTER))
    };
    PodDisruptionBudget {
        metadata: metadata::owned(cluster, cluster.name_any(), labels::of_cluster(cluster)),
        spec: Some(PodDisruptionBudgetSpec {
            min_available: Some(IntOrString::Int(i32::try_from(min_available).unwrap_or(i32::MAX))),
            selector: Some(selector),
            unhealthy_pod_eviction_policy: Some("AlwaysAllow".into()),
            ..PodDisruptionBudgetSpec::default()
        }),
        status: None,
    }
}
