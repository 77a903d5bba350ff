//! The KvAccess resource: who may do what in a cluster.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use kube::{CustomResource, KubeSchema};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The rights to grant.
#[expect(clippy::duplicated_attributes, reason = "several columns have the same type")]
#[derive(CustomResource, KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[kube(
    group = "kvcluster.dev",
    version = "v1alpha1",
    kind = "KvAccess",
    plural = "kvaccesses",
    shortname = "kva",
    namespaced,
    doc = "Grants callers of a KvCluster rights on keys.",
    status = "KvAccessStatus",
    printcolumn(name = "Cluster", type_ = "string", json_path = ".spec.cluster"),
    printcolumn(name = "Verbs", type_ = "string", json_path = ".spec.verbs"),
    printcolumn(name = "Prefixes", type_ = "string", json_path = ".spec.prefixes"),
    printcolumn(
        name = "Ready",
        type_ = "string",
        json_path = ".status.conditions[?(@.type==\"Ready\")].status",
        description = "Whether the cluster has the grant"
    ),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp")
)]
#[x_kube(
    validation = Rule::new("self.verbs.all(verb, verb == 'admin') || has(self.prefixes) && size(self.prefixes) > 0")
        .message("every verb but admin needs at least one prefix; the empty prefix \"\" covers all keys"),
    validation = Rule::new("!('admin' in self.verbs && 'anonymous' in self.subjects)")
        .message("admin cannot be granted to anonymous")
)]
pub struct KvAccessSpec {
    /// Name of the KvCluster, in the same namespace.
    #[schemars(length(min = 1, max = 40))]
    #[x_kube(validation = Rule::new("self == oldSelf").message("cluster cannot be changed: create another KvAccess"))]
    pub cluster: String,

    /// The callers: `serviceaccount:NAMESPACE/NAME`, `certificate:CN=NAME`, or `anonymous`, which includes everybody. A
    /// certificate without a common name is `certificate:URI=NAME` or `certificate:DNS=NAME`.
    #[schemars(length(min = 1, max = 256), inner(length(max = 512)))]
    pub subjects: Vec<String>,

    /// The grant covers the keys that begin with one of these, in UTF-8. The empty prefix covers all keys.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 256), inner(length(max = 1024)))]
    pub prefixes: Vec<String>,

    /// The rights. read: get and scan keys, and use them in conditions. write: put and delete keys. admin: manage members
    /// and the policy, regardless of prefixes. etcd-read and etcd-write: like read and write, for the keys of etcd's API.
    #[schemars(length(min = 1, max = 5))]
    pub verbs: Vec<Verb>,
}

/// A right.
#[derive(Serialize, Deserialize, JsonSchema, Clone, Copy, Debug, PartialEq, Eq)]
#[serde(rename_all = "kebab-case")]
pub enum Verb {
    /// Get and scan keys, and use them in conditions.
    Read,
    /// Put and delete keys.
    Write,
    /// Manage members and the policy.
    Admin,
    /// Read and watch the keys of etcd's API.
    EtcdRead,
    /// Change the keys of etcd's API.
    EtcdWrite,
}

/// The observed state of the grant.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
pub struct KvAccessStatus {
    /// The condition Ready says whether the cluster has the grant, or why not. It is missing until a running cluster of
    /// that name has been found.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["type".into()]))]
    pub conditions: Vec<Condition>,
}
