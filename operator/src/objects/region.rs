//! What ties a member to its region, and the Service of a region.
//!
//! The region is no part of the template hash: it differs between members, and those that existed before the spec had
//! regions are not restarted.

use std::collections::BTreeMap;

use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::{NodeSelectorRequirement, NodeSelectorTerm, PersistentVolumeClaim, Service};
use kube::ResourceExt;
use kube::api::ObjectMeta;

use super::{annotations, client_service, labels, names};
use crate::api::KvCluster;

/// Returns the region that the member with this claim was assigned to.
#[must_use]
pub fn of_claim(claim: &PersistentVolumeClaim) -> Option<&String> {
    claim.labels().get(labels::REGION).filter(|region| !region.is_empty())
}

/// Returns the region in which a pod has to run, by its metadata or that of its template.
#[must_use]
pub fn of_pod(metadata: &ObjectMeta) -> Option<&String> {
    metadata.annotations.as_ref()?.get(annotations::ASSIGNED_REGION)
}

/// Returns the region in which the next pod of a StatefulSet has to run.
#[must_use]
pub fn of_set(set: &StatefulSet) -> Option<&String> {
    of_pod(set.spec.as_ref()?.template.metadata.as_ref()?)
}

/// Lets the pod of a StatefulSet run only in this region.
pub fn confine(set: &mut StatefulSet, region: &str) {
    let template = &mut set.spec.get_or_insert_default().template;
    let metadata = template.metadata.get_or_insert_default();
    metadata.labels.get_or_insert_default().insert(labels::REGION.into(), region.into());
    metadata.annotations.get_or_insert_default().insert(annotations::ASSIGNED_REGION.into(), region.into());
    let affinity = template.spec.get_or_insert_default().affinity.get_or_insert_default();
    let machines = affinity.node_affinity.get_or_insert_default();
    let required = machines.required_during_scheduling_ignored_during_execution.get_or_insert_default();
    if required.node_selector_terms.is_empty() {
        required.node_selector_terms.push(NodeSelectorTerm::default());
    }
    // A machine only has to match one of the user's terms.
    for term in &mut required.node_selector_terms {
        term.match_expressions.get_or_insert_default().push(NodeSelectorRequirement {
            key: labels::MACHINE_REGION.into(),
            operator: "In".into(),
            values: Some(vec![region.into()]),
        });
    }
}

/// Returns the Service for the clients in a region. It selects those pods of the client Service that run there.
#[must_use]
pub fn service(cluster: &KvCluster, region: &str) -> Service {
    let mut service = client_service(cluster);
    let label = BTreeMap::from([(labels::REGION.to_owned(), region.to_owned())]);
    service.metadata.name = Some(names::in_region(cluster, region));
    service.labels_mut().extend(label.clone());
    service.spec.get_or_insert_default().selector.get_or_insert_default().extend(label);
    service
}
