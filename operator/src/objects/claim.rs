//! The volume claim of a member.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::{
    PersistentVolumeClaim, PersistentVolumeClaimSpec, VolumeResourceRequirements,
};
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use kube::{Resource, ResourceExt};
use operator_plan::{ClusterId, Owners, Retention, Uid, Volume};
use serde_json::{Value, json};

use super::{annotations, labels, metadata, names, quantity};
use crate::api::{AccessMode, KvCluster};

/// Returns the claim of a member. It has no owner, so that it outlives the KvCluster; if the spec says otherwise,
/// [`owning`] sets the owner afterwards. This order is safer: if the operator is not allowed to delete claims, some
/// API servers let it create a claim with an owner but never remove that owner again. Changing the owner is refused in
/// both directions, so the data is kept.
#[must_use]
pub fn claim(cluster: &KvCluster, node: u64) -> PersistentVolumeClaim {
    let storage = &cluster.spec.storage;
    let metadata = metadata::free(cluster, names::member(cluster, node), labels::of_claim(cluster, node));
    let mode = storage.access_mode.unwrap_or(AccessMode::ReadWriteOnce);
    PersistentVolumeClaim {
        metadata,
        spec: Some(PersistentVolumeClaimSpec {
            access_modes: Some(vec![mode.name().into()]),
            storage_class_name: storage.storage_class_name.clone(),
            resources: Some(VolumeResourceRequirements {
                requests: Some(BTreeMap::from([("storage".into(), storage.size.clone())])),
                limits: None,
            }),
            ..PersistentVolumeClaimSpec::default()
        }),
        status: None,
    }
}

/// Returns what the planner needs to decide who owns the claim `live`.
#[must_use]
pub fn owners(live: &PersistentVolumeClaim) -> Owners {
    Owners {
        cluster_id: live.labels().get(labels::CLUSTER_ID).cloned().map(ClusterId),
        removed: is_removed(live),
        deleting: live.metadata.deletion_timestamp.is_some(),
        clusters: live
            .owner_references()
            .iter()
            .filter(is_cluster)
            .map(|owner| Uid(owner.uid.clone()))
            .collect(),
    }
}

/// Returns the patch that makes the claim `live` outlive every KvCluster or be deleted with this one. The patch never
/// includes the size: the API server rejects a patch as a whole, and a user who has just set `Retain` may delete the
/// KvCluster next.
#[must_use]
pub fn owning(cluster: &KvCluster, live: &PersistentVolumeClaim, retention: Retention) -> Value {
    let others = live.owner_references().iter().filter(|owner| !is_cluster(owner)).cloned();
    let this = metadata::owner(cluster).filter(|_| retention == Retention::Delete);
    let owners: Vec<OwnerReference> = others.chain(this).collect();
    let (uid, version) = (live.uid(), live.resource_version());
    json!({ "metadata": { "uid": uid, "resourceVersion": version, "ownerReferences": owners } })
}

fn is_cluster(owner: &&OwnerReference) -> bool {
    owner.kind == KvCluster::kind(&())
}

/// Returns the patch that removes the label that version 0.1.0 set, and that makes other tools treat the claim as their
/// own. `None` if the claim has no such label. A label with another value was not set by an operator.
#[must_use]
pub fn unlabelling(live: &PersistentVolumeClaim) -> Option<Value> {
    let instance = live.labels().get(labels::INSTANCE)?;
    let is_ours = live.labels().get(labels::CLUSTER) == Some(instance);
    let is_deleting = live.metadata.deletion_timestamp.is_some();
    (is_ours && !is_deleting).then(|| json!({ "metadata": { "labels": { labels::INSTANCE: null } } }))
}

/// Returns the sizes of the volume of the claim `live`.
#[must_use]
pub fn volume(live: &PersistentVolumeClaim) -> Volume {
    let resources = live.spec.as_ref().and_then(|spec| spec.resources.as_ref());
    let status = live.status.as_ref();
    let storage = |sizes: Option<&BTreeMap<String, Quantity>>| quantity::bytes(sizes?.get("storage")?);
    let resizes = status.and_then(|status| status.allocated_resource_statuses.as_ref());
    let resize = resizes.and_then(|resizes| resizes.get("storage"));
    Volume {
        requested: storage(resources.and_then(|resources| resources.requests.as_ref())),
        requested_by_operator: live
            .annotations()
            .get(annotations::ASKED_SIZE)
            .and_then(|size| quantity::bytes(&Quantity(size.clone()))),
        capacity: storage(status.and_then(|status| status.capacity.as_ref())),
        bound: status.is_some_and(|status| status.phase.as_deref() == Some("Bound")),
        infeasible: resize.is_some_and(|resize| resize.ends_with("Infeasible")),
    }
}

/// Returns the patch that makes the claim `live` request another size, in bytes.
#[must_use]
pub fn resizing(cluster: &KvCluster, live: &PersistentVolumeClaim, size: u64) -> Value {
    let wanted = &cluster.spec.storage.size;
    let size = if quantity::bytes(wanted) == Some(size) { wanted.clone() } else { quantity::of_bytes(size) };
    json!({
        "metadata": {
            "uid": live.uid(),
            "resourceVersion": live.resource_version(),
            "annotations": { annotations::ASKED_SIZE: &size },
        },
        "spec": { "resources": { "requests": { "storage": &size } } },
    })
}

/// Whether the claim certainly holds no data: the operator created it and has not told any node to use it. A missing
/// volume would not prove that, because it may be about to be restored from a snapshot.
#[must_use]
pub fn is_unused(live: &PersistentVolumeClaim) -> bool {
    live.annotations().get(annotations::UNUSED).is_some_and(|value| value == labels::TRUE)
}

/// Returns the size and the creation time of the claim, for messages.
#[must_use]
pub fn about(live: &PersistentVolumeClaim) -> String {
    let requests = live.spec.as_ref().and_then(|spec| spec.resources.as_ref()?.requests.as_ref());
    let size = requests.and_then(|requests| requests.get("storage")).map(|size| size.0.clone());
    let made = live.metadata.creation_timestamp.as_ref().map(|made| format!("made {}", made.0));
    size.into_iter().chain(made).collect::<Vec<_>>().join(", ")
}

/// Whether the claim is marked as the volume of a removed member.
#[must_use]
pub fn is_removed(live: &PersistentVolumeClaim) -> bool {
    live.labels().get(labels::REMOVED).is_some_and(|value| value == labels::TRUE)
}
