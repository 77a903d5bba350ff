//! The disruption budget of the members that vote.

use k8s_openapi::api::policy::v1::{PodDisruptionBudget, PodDisruptionBudgetSpec};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{LabelSelector, LabelSelectorRequirement};
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use kube::ResourceExt;
use operator_plan::Budget;

use super::{labels, metadata};
use crate::api::KvCluster;

/// Returns a budget that keeps enough members running while machines are drained. Unless one of them is needed, pods that
/// are not ready can always be evicted: they serve nobody, and would block the drain.
#[must_use]
pub fn budget(cluster: &KvCluster, budget: Budget) -> PodDisruptionBudget {
    let Budget { min_available, protects_learners, protects_unready } = budget;
    let policy = if protects_unready { "IfHealthyBudget" } else { "AlwaysAllow" };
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
            unhealthy_pod_eviction_policy: Some(policy.into()),
            ..PodDisruptionBudgetSpec::default()
        }),
        status: None,
    }
}
