//! Label keys and values.

use std::collections::BTreeMap;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use kube::ResourceExt;

use crate::api::KvCluster;

/// The name of the application.
pub const NAME: &str = "app.kubernetes.io/name";
/// The name of the KvCluster, for tools that know the common labels. Never set on a claim: see [`of_claim`].
pub const INSTANCE: &str = "app.kubernetes.io/instance";
/// The tool that manages the object.
pub const MANAGED_BY: &str = "app.kubernetes.io/managed-by";
/// The name of the KvCluster.
pub const CLUSTER: &str = "kvcluster.dev/cluster";
/// The random id of the cluster, which distinguishes it from earlier clusters of the same name.
pub const CLUSTER_ID: &str = "kvcluster.dev/cluster-id";
/// The node id of a member.
pub const NODE_ID: &str = "kvcluster.dev/node-id";
/// On pods, maintained by the operator: `voter` or `learner`.
pub const ROLE: &str = "kvcluster.dev/role";
/// The value of [`ROLE`] for voters.
pub const VOTER: &str = "voter";
/// The value of [`ROLE`] for learners.
pub const LEARNER: &str = "learner";
/// On pods, with the value "true": clients may connect to this pod.
pub const SERVING: &str = "kvcluster.dev/serving";
/// On pods, with the value "true": the member is being replaced or removed, so spread constraints do not count it.
pub const OUTGOING: &str = "kvcluster.dev/outgoing";
/// On a claim: the region that its member was assigned to. On pods and Services: their region.
pub const REGION: &str = "kvcluster.dev/region";
/// On machines: their region.
pub const MACHINE_REGION: &str = "topology.kubernetes.io/region";
/// On a claim, with the value "true": it belonged to a removed member, and no other member uses it.
pub const REMOVED: &str = "kvcluster.dev/removed";
/// The value of [`NAME`] for the pods that run kvctl.
pub const WORKER: &str = "kvcluster-worker";
/// On those pods and the objects of backups: the name of the KvCluster.
pub const WORKER_OF: &str = "kvcluster.dev/worker-of";
/// The value of [`NAME`] for the pods of SQL gateways.
pub const GATEWAY: &str = "kvcluster-sql";
/// On those pods: the name of the KvCluster.
pub const GATEWAY_OF: &str = "kvcluster.dev/gateway-of";
/// On the pods of a KvBackupSchedule: its uid.
pub const SCHEDULE: &str = "kvcluster.dev/schedule-uid";
/// On those pods: the kind of their run.
pub const RUN: &str = "kvcluster.dev/run";
/// The value of boolean labels and annotations that are set.
pub const TRUE: &str = "true";

const APPLICATION: &str = "kvcluster";
const OPERATOR: &str = "kvcluster-operator";

/// Returns the labels of every object of a cluster.
#[must_use]
pub fn of_cluster(cluster: &KvCluster) -> BTreeMap<String, String> {
    let name = cluster.name_any();
    let id = cluster.status.as_ref().and_then(|status| status.cluster_id.clone());
    let fixed = [(NAME, APPLICATION), (MANAGED_BY, OPERATOR), (INSTANCE, &name), (CLUSTER, &name)];
    let fixed = fixed.into_iter().map(|(key, value)| (key.to_owned(), value.to_owned()));
    fixed.chain(id.map(|id| (CLUSTER_ID.to_owned(), id))).collect()
}

/// Returns the labels of the objects of a member.
#[must_use]
pub fn of_member(cluster: &KvCluster, node: u64) -> BTreeMap<String, String> {
    let mut labels = of_cluster(cluster);
    labels.insert(NODE_ID.into(), node.to_string());
    labels
}

/// Returns the labels of the volume claim of a member, without [`INSTANCE`]. A claim has no owner, and Argo CD deletes
/// objects that have no owner, carry the name of an application in [`INSTANCE`] and are not in its repository.
#[must_use]
pub fn of_claim(cluster: &KvCluster, node: u64) -> BTreeMap<String, String> {
    let mut labels = of_member(cluster, node);
    labels.remove(INSTANCE);
    labels
}

/// Returns the labels of the objects that take backups of a cluster.
#[must_use]
pub fn of_worker(cluster: &KvCluster) -> BTreeMap<String, String> {
    let labels = [(NAME, WORKER), (MANAGED_BY, OPERATOR), (WORKER_OF, &cluster.name_any())];
    labels.into_iter().map(|(key, value)| (key.to_owned(), value.to_owned())).collect()
}

/// Returns the labels of the Secrets with the authorities and with the SQL password. Like a [claim](of_claim), they
/// have no owner.
#[must_use]
pub fn of_keyring(cluster: &KvCluster) -> BTreeMap<String, String> {
    let mut labels = of_cluster(cluster);
    labels.remove(INSTANCE);
    labels
}

/// Returns the label that makes the client Service select a pod once it is ready. `None` if the cluster has not been
/// available yet.
#[must_use]
pub fn serving(cluster: &KvCluster) -> Option<(String, String)> {
    let is_open = cluster.status.as_ref().is_some_and(|status| status.became_available);
    is_open.then(|| (SERVING.to_owned(), TRUE.to_owned()))
}

/// Returns a selector for the pods of a cluster.
#[must_use]
pub fn select(cluster: &KvCluster) -> BTreeMap<String, String> {
    BTreeMap::from([(CLUSTER.to_owned(), cluster.name_any())])
}

/// Returns a selector for the pods of a cluster that also have another label.
#[must_use]
pub fn select_with(cluster: &KvCluster, key: &str, value: &str) -> BTreeMap<String, String> {
    let mut labels = select(cluster);
    labels.insert(key.to_owned(), value.to_owned());
    labels
}

/// Converts labels to a selector object.
#[must_use]
pub fn selector(labels: BTreeMap<String, String>) -> LabelSelector {
    LabelSelector { match_labels: Some(labels), match_expressions: None }
}

/// Returns the selector for the pods of a cluster as text, for the scale subresource.
#[must_use]
pub fn selector_text(cluster: &KvCluster) -> String {
    format!("{CLUSTER}={}", cluster.name_any())
}
