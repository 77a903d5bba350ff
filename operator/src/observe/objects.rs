//! Converts the cached objects of members to the input of a plan.

use std::collections::BTreeMap;
use std::sync::Arc;

use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::Pod;
use k8s_openapi::jiff::Timestamp;
use kube::runtime::reflector::Store;
use kube::{Resource, ResourceExt};
use operator_plan::{ClusterId, NodeId, Template, Uid, VolumeSize};

use super::MemberObservation;
use crate::api::KvCluster;
use crate::caches::Caches;
use crate::objects::container::CONTAINER;
use crate::objects::{self, annotations, edits, labels, names};

/// Reasons for which a container does not start and that waiting does not resolve.
const STUCK: [&str; 8] = [
    "ImagePullBackOff",
    "ErrImagePull",
    "InvalidImageName",
    "ErrImageNeverPull",
    "CrashLoopBackOff",
    "CreateContainerConfigError",
    "CreateContainerError",
    "RunContainerError",
];

/// Returns all cached objects that have the name of a member of this cluster.
pub fn of(caches: &Caches, cluster: &KvCluster) -> BTreeMap<NodeId, MemberObservation> {
    let mut members: BTreeMap<NodeId, MemberObservation> = BTreeMap::new();
    for claim in all(&caches.claims, cluster) {
        if let Some(node) = node(cluster, &claim.name_any()) {
            members.entry(node).or_default().claim = Some(claim);
        }
    }
    for set in all(&caches.sets, cluster) {
        if let Some(node) = node(cluster, &set.name_any()) {
            members.entry(node).or_default().set = Some(set);
        }
    }
    for pod in all(&caches.pods, cluster) {
        if let Some(node) = names::node_of_pod(cluster, &pod.name_any()) {
            members.entry(NodeId(node)).or_default().pod = Some(pod);
        }
    }
    members
}

fn node(cluster: &KvCluster, name: &str) -> Option<NodeId> {
    names::node_of(cluster, name).map(NodeId)
}

fn all<K>(store: &Store<K>, cluster: &KvCluster) -> Vec<Arc<K>>
where
    K: Resource<DynamicType = ()> + Clone + 'static,
{
    let (name, namespace) = (cluster.name_any(), cluster.namespace());
    store.state_filter(|object| {
        object.labels().get(labels::CLUSTER) == Some(&name) && object.meta().namespace == namespace
    })
}

fn uid(object: &impl ResourceExt) -> Uid {
    Uid(object.uid().unwrap_or_default())
}

fn is_deleting(object: &impl Resource) -> bool {
    object.meta().deletion_timestamp.is_some()
}

/// Whether the object belongs to an earlier KvCluster of this name, so that the garbage collector is about to delete
/// it.
fn goes_with_another(object: &impl ResourceExt, cluster: &KvCluster) -> bool {
    let mut owners = object.owner_references().iter().filter(|owner| owner.kind == KvCluster::kind(&()));
    owners.any(|owner| Some(&owner.uid) != cluster.metadata.uid.as_ref())
}

/// Converts the claim of a member.
pub fn claim(observation: &MemberObservation, cluster: &KvCluster) -> Option<operator_plan::Claim> {
    let claim = observation.claim.as_deref()?;
    Some(operator_plan::Claim {
        uid: uid(claim),
        cluster_id: claim.labels().get(labels::CLUSTER_ID).cloned().map(ClusterId),
        region: objects::region::of_claim(claim).cloned(),
        removed: objects::claim::is_removed(claim),
        deleting: is_deleting(claim) || goes_with_another(claim, cluster),
        lost: observation.has_lost_volume,
        volume: objects::claim::volume(claim),
        size: VolumeSize::Enough,
        not_grown: None,
        unused: objects::claim::is_unused(claim),
        about: objects::claim::about(claim),
    })
}

/// Converts a StatefulSet.
pub fn set(set: &StatefulSet, cluster: &KvCluster) -> operator_plan::Set {
    let replicas = set.spec.as_ref().and_then(|spec| spec.replicas).unwrap_or(1);
    let replace = set.annotations().get(annotations::REPLACE);
    operator_plan::Set {
        uid: uid(set),
        replicas: u32::try_from(replicas).unwrap_or_default(),
        template: if edits::are_in(set) { changed() } else { template(set) },
        template_millis: edits::template_millis(set, Timestamp::now()),
        orphaned: objects::set::is_orphaned(set),
        replace: replace.is_some_and(|value| value.trim().eq_ignore_ascii_case(labels::TRUE)),
        deleting: is_deleting(set) || goes_with_another(set, cluster),
    }
}

fn template(object: &impl ResourceExt) -> Template {
    Template(object.annotations().get(annotations::TEMPLATE_HASH).cloned().unwrap_or_default())
}

/// Returns a template that stands for changes by somebody else. No spec has it.
fn changed() -> Template {
    Template("changed by somebody else".to_owned())
}

/// Whether a pod mounts the Secret with its certificates.
pub fn pod_has_tls_folder(pod: &Pod) -> bool {
    pod.annotations().contains_key(annotations::TLS_FOLDER)
}

/// Whether the next pod of a StatefulSet does.
pub fn set_has_tls_folder(set: &StatefulSet) -> bool {
    let given = set.spec.as_ref().and_then(|spec| spec.template.metadata.as_ref()?.annotations.as_ref());
    given.is_some_and(|given| given.contains_key(annotations::TLS_FOLDER))
}

/// Converts the pod of a member.
pub fn pod(pod: &Pod, set: Option<&StatefulSet>) -> operator_plan::Pod {
    let is_foreign = set.is_some_and(|set| edits::made(pod, set));
    operator_plan::Pod {
        uid: uid(pod),
        ready: is_ready(pod),
        template: if is_foreign { changed() } else { template(pod) },
        deleting: is_deleting(pod),
        stuck: unschedulable(pod).or_else(|| stuck(pod)),
        unschedulable: unschedulable(pod).is_some(),
    }
}

/// Whether the node in the pod reports that it can serve.
pub fn is_ready(pod: &Pod) -> bool {
    condition(pod, "Ready").is_some_and(|(status, _, _)| status == "True")
}

/// Whether the node in the pod has started to answer the kubelet.
pub fn has_started(pod: &Pod) -> bool {
    let containers = pod.status.iter().flat_map(|status| status.container_statuses.iter().flatten());
    containers.filter(|one| one.name == CONTAINER).any(|one| one.started == Some(true))
}

/// Returns the IP address of a pod, unless the pod has terminated.
pub fn pod_ip(pod: &Pod) -> Option<&str> {
    let status = pod.status.as_ref()?;
    let ended = matches!(status.phase.as_deref(), Some("Failed" | "Succeeded"));
    status.pod_ip.as_deref().filter(|ip| !ended && !ip.is_empty())
}

/// Returns the status, reason and message of a condition.
fn condition<'a>(pod: &'a Pod, type_: &str) -> Option<(&'a str, &'a str, &'a str)> {
    let conditions = pod.status.as_ref()?.conditions.as_ref()?;
    let found = conditions.iter().find(|condition| condition.type_ == type_)?;
    let text = |text: &'a Option<String>| text.as_deref().unwrap_or_default();
    Some((&found.status, text(&found.reason), text(&found.message)))
}

/// Returns why no machine can run the pod.
fn unschedulable(pod: &Pod) -> Option<String> {
    match condition(pod, "PodScheduled")? {
        ("False", reason @ "Unschedulable", message) => Some(format!("{reason}: {message}")),
        _ => None,
    }
}

fn stuck(pod: &Pod) -> Option<String> {
    let status = pod.status.as_ref()?;
    if status.phase.as_deref() == Some("Failed") {
        let text = |text: &Option<String>| text.clone().unwrap_or_default();
        return Some(format!("Failed: {} {}", text(&status.reason), text(&status.message)));
    }
    // Other containers do not belong to the operator, and the node may serve while they crash.
    let containers = status.container_statuses.iter().flatten().filter(|one| one.name == CONTAINER);
    let waiting = containers.filter_map(|container| container.state.as_ref()?.waiting.as_ref());
    let mut reasons = waiting.filter_map(|waiting| waiting.reason.as_deref());
    // The message contains the time until the next attempt, so it would change constantly.
    reasons.find(|reason| STUCK.contains(reason)).map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn planned(pod: &Pod) -> operator_plan::Pod {
        super::pod(pod, None)
    }

    fn a_pod(status: &serde_json::Value) -> Pod {
        serde_json::from_value(json!({ "metadata": { "name": "c-m1-0" }, "status": status })).unwrap()
    }

    #[test]
    fn a_pod_that_only_starts_is_not_stuck() {
        let starting = json!({ "phase": "Pending", "containerStatuses": [{ "name": "kv-node", "image": "i",
            "imageID": "", "ready": false, "restartCount": 0, "state": { "waiting": { "reason": "ContainerCreating" } } }] });
        assert_eq!(planned(&a_pod(&starting)).stuck, None);
    }

    #[test]
    fn what_does_not_get_better_by_waiting_is_told() {
        let image = json!({ "phase": "Pending", "containerStatuses": [{ "name": "kv-node", "image": "i",
            "imageID": "", "ready": false, "restartCount": 0, "state": { "waiting": { "reason": "ErrImagePull" } } }] });
        let image = planned(&a_pod(&image));
        assert_eq!((image.stuck.as_deref(), image.unschedulable), (Some("ErrImagePull"), false));
        let unschedulable = json!({ "phase": "Pending", "conditions": [{ "type": "PodScheduled",
            "status": "False", "reason": "Unschedulable", "message": "no machine" }] });
        let pending = planned(&a_pod(&unschedulable));
        assert_eq!(
            (pending.stuck.as_deref(), pending.unschedulable),
            (Some("Unschedulable: no machine"), true)
        );
    }

    #[test]
    fn a_sidecar_that_crashes_makes_no_member_stuck() {
        let container = |name: &str, state| {
            let fixed = json!({ "image": "i", "imageID": "", "ready": false, "restartCount": 9 });
            let mut status = fixed.as_object().cloned().unwrap();
            status.extend([("name".to_owned(), json!(name)), ("state".to_owned(), state)]);
            status
        };
        let crashes = || json!({ "waiting": { "reason": "CrashLoopBackOff" } });
        let runs = container("kv-node", json!({ "running": {} }));
        let status =
            json!({ "phase": "Running", "containerStatuses": [container("proxy", crashes()), runs] });
        assert_eq!(planned(&a_pod(&status)).stuck, None);
        let status = json!({ "phase": "Running", "containerStatuses": [container("kv-node", crashes())] });
        assert_eq!(planned(&a_pod(&status)).stuck.as_deref(), Some("CrashLoopBackOff"));
    }

    #[test]
    fn a_volume_that_goes_with_an_earlier_kvcluster_is_being_deleted() {
        let deleting = |kvcluster: &str| {
            let owner = json!({ "apiVersion": "kvcluster.dev/v1alpha1", "kind": "KvCluster", "name": "c",
                "uid": "old", "controller": true });
            let live = json!({ "metadata": { "name": "c-m1", "uid": "u", "ownerReferences": [owner] } });
            let cluster = json!({ "apiVersion": "kvcluster.dev/v1alpha1", "kind": "KvCluster",
                "metadata": { "name": "c", "uid": kvcluster },
                "spec": { "image": "i", "storage": { "size": "1Gi" } } });
            let cluster: KvCluster = serde_json::from_value(cluster).unwrap();
            let live = Some(Arc::new(serde_json::from_value(live).unwrap()));
            claim(&MemberObservation { claim: live, ..MemberObservation::default() }, &cluster)
                .unwrap()
                .deleting
        };
        assert!(deleting("new") && !deleting("old"));
    }

    #[test]
    fn a_pod_that_ended_has_no_address() {
        let pod = a_pod(&json!({ "phase": "Failed", "podIP": "10.0.0.1" }));
        assert_eq!(pod_ip(&pod), None);
        assert_eq!(pod_ip(&a_pod(&json!({ "phase": "Running", "podIP": "10.0.0.1" }))), Some("10.0.0.1"));
    }

    #[test]
    fn a_replacement_can_be_requested_in_any_letter_case() {
        let spec = json!({ "image": "kv-node:1", "storage": { "size": "1Gi" } });
        let cluster = KvCluster::new("kv", serde_json::from_value(spec).unwrap());
        for (value, is_requested) in [("true", true), ("True\n", true), ("false", false)] {
            let annotated = json!({ "metadata": { "annotations": { annotations::REPLACE: value } } });
            assert_eq!(
                set(&serde_json::from_value(annotated).unwrap(), &cluster).replace,
                is_requested,
                "{value}"
            );
        }
    }
}
