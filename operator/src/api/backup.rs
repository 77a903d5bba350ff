//! The KvBackup resource: one run of `kvctl backup`.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use kube::{CustomResource, KubeSchema};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::destination::Destination;

/// The backup to take.
#[derive(CustomResource, KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[kube(
    group = "kvcluster.dev",
    version = "v1alpha1",
    kind = "KvBackup",
    plural = "kvbackups",
    shortname = "kvb",
    namespaced,
    doc = "Takes one backup of a KvCluster. Deleting it deletes no data.",
    status = "KvBackupStatus",
    printcolumn(name = "Cluster", type_ = "string", json_path = ".spec.cluster"),
    printcolumn(name = "Place", type_ = "string", json_path = ".spec.place.url"),
    printcolumn(name = "State", type_ = "string", json_path = ".status.conditions[?(@.type==\"Ready\")].reason"),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp"),
    validation = Rule::new("size(self.metadata.name) <= 56 && !self.metadata.name.contains('.')")
        .message("the name of a KvBackup can have at most 56 characters and no dot, because its Job is named after it")
)]
#[x_kube(validation = Rule::new("self == oldSelf").message("a KvBackup cannot be changed: create another one"))]
#[serde(rename_all = "camelCase")]
pub struct KvBackupSpec {
    /// Name of the KvCluster, in the same namespace.
    #[schemars(length(min = 1, max = 40))]
    pub cluster: String,

    /// The bucket to write to.
    pub place: Destination,

    /// This cluster's id, to back it up although the destination has an earlier cluster of this name that it was not
    /// restored from. The condition Ready names the id when it is needed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 32))]
    #[x_kube(validation = id_rule("besideOthers"))]
    pub beside_others: Option<String>,

    /// What to take.
    #[serde(default, rename = "type")]
    pub kind: BackupKind,

    /// Maximum rate at which keys and values are read. Default: no limit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[x_kube(validation = rate_rule())]
    pub bytes_per_second: Option<u64>,
}

/// Returns the rule for a field with the id of a cluster.
pub(super) fn id_rule(field: &str) -> kube::core::Rule {
    let message = format!("{field} must be the id of a cluster: 32 hexadecimal digits in lower case");
    kube::core::Rule::new("self.matches('^[0-9a-f]{32}$')").message(message.as_str())
}

/// Returns the rule for the rate of a backup.
pub(super) fn rate_rule() -> kube::core::Rule {
    kube::core::Rule::new("self >= 65536").message("bytesPerSecond is in bytes, and must be at least 65536")
}

/// Standalone: a full copy, after which the cluster keeps nothing for a next run.
/// Base and Changes: an extra run of the schedule for the same destination.
#[derive(Serialize, Deserialize, JsonSchema, Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum BackupKind {
    /// A full copy, after which the cluster keeps nothing for a next run.
    #[default]
    Standalone,
    /// The changes since the last run, and a full copy.
    Base,
    /// The changes since the last run.
    Changes,
}

/// The observed state of the backup.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct KvBackupStatus {
    /// Ready is true once the backup is complete. Its reasons Complete and Failed are final.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["type".into()]))]
    pub conditions: Vec<Condition>,

    /// Id under which the destination has the backup.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cluster_id: Option<String>,

    /// What could be restored of this cluster afterwards.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub restorable: Vec<Interval>,
}

/// Every moment in it can be restored.
#[derive(Serialize, Deserialize, JsonSchema, Clone, Debug, PartialEq, Eq)]
pub struct Interval {
    /// The first moment.
    pub from: String,
    /// The last moment.
    pub to: String,
}

impl Interval {
    /// Returns its first and its last moment, if these are times.
    #[must_use]
    pub fn times(&self) -> Option<(Time, Time)> {
        Some((Time(self.from.parse().ok()?), Time(self.to.parse().ok()?)))
    }
}
