//! Restores and recoveries in the spec and the status of a KvCluster.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::KubeSchema;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::backup::id_rule;
use super::destination::Destination;

/// The backup that a new cluster starts from.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct RestoreFrom {
    /// The bucket with the backup.
    pub place: Destination,

    /// Starts empty if the destination has no backup of this cluster yet, so that one manifest suits the first day and a
    /// disaster. A destination that cannot be read never counts as empty. With `at` or `layer`, the backup must exist.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub if_exists: bool,

    /// The state to restore: `latest` (the default), a time such as `2026-03-01T09:30:00Z`, or a timestamp in quotes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    #[x_kube(
        validation = Rule::new(
            // kvctl reads the times that programs print. This only catches the usual mistake, a missing zone.
            "self.trim().matches('(?i)^(latest|[0-9]{17,20})$|[0-9]:[0-9]{2}[0-9:.,]* *([AP]M )?(Z|UT|GMT|[-+][0-9])')"
        )
        .message("restoreFrom.at must be latest, a timestamp, or a time with its zone, as in 2026-03-01T09:30:00Z")
    )]
    pub at: Option<String>,

    /// The cluster that was backed up, if the destination has several: `NAMESPACE/NAME`, or its id. With `ifExists`, the
    /// default is this cluster's own name, and setting that name confirms that the cluster may be new in a shared
    /// destination.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 256))]
    pub cluster: Option<String>,

    /// Takes only this backup and those that lead to it, to choose at a fork.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 32, max = 32))]
    pub layer: Option<String>,

    /// Damaged backups to leave out.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64), inner(length(min = 32, max = 32)))]
    pub without: Vec<String>,

    /// Opens the clock above this timestamp in quotes, such as the highest fencing token that other systems have seen.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 20))]
    #[x_kube(validation = Rule::new("self.matches('^[0-9]+$')").message("restoreFrom.clockAbove must be a timestamp"))]
    pub clock_above: Option<String>,

    /// Id of a later cluster of this name whose data is given up. A restore stops and names this id if `at`, `layer` or
    /// `cluster` would leave out such a cluster, as they do if they were meant for an earlier restore.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 32))]
    #[x_kube(validation = id_rule("restoreFrom.discard"))]
    pub discard: Option<String>,
}

impl RestoreFrom {
    /// Whether the cluster starts empty if the destination has no backup of it.
    #[must_use]
    pub fn may_find_nothing(&self) -> bool {
        self.if_exists && self.is_latest()
    }

    /// Whether it asks for the latest state of the cluster with this name, or of the whole destination.
    #[must_use]
    pub fn is_latest_of(&self, name: &str) -> bool {
        self.is_latest() && self.cluster.as_ref().is_none_or(|cluster| cluster == name)
    }

    fn is_latest(&self) -> bool {
        self.layer.is_none() && self.at.as_ref().is_none_or(|at| at.trim().eq_ignore_ascii_case("latest"))
    }
}

/// The restore that the cluster started from.
#[derive(Serialize, Deserialize, JsonSchema, Clone, Debug, Default, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct RestoreStatus {
    /// The members that it was loaded into.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub nodes: Vec<u64>,
    /// Whether the cluster has started empty, because the destination had no backup of it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub found_no_backup: bool,
    /// Id of the cluster that was backed up.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub source_cluster_id: Option<String>,
    /// The last backup of the chain.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub layer: Option<String>,
    /// The timestamp of the restored state.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub timestamp: Option<String>,
    /// The same as a time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time: Option<Time>,
}

/// The recovery from the loss of a majority.
#[derive(Serialize, Deserialize, JsonSchema, Clone, Debug, Default, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct RecoveryStatus {
    /// The plan on offer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub plan: Option<RecoveryPlan>,
    /// The plan that is being applied.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub applying: Option<AcceptedPlan>,
    /// A hash in the annotation that has been used, and does not count again.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub used_hash: Option<String>,
}

/// What a recovery would keep and lose.
#[derive(Serialize, Deserialize, JsonSchema, Clone, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct RecoveryPlan {
    /// The value for the annotation `kvcluster.dev/recover`.
    pub hash: String,
    /// Key spans that keep every acknowledged write.
    pub intact: u64,
    /// Key spans that may lack their last writes.
    pub possibly_behind: u64,
    /// Key spans without a copy.
    pub lost: u64,
    /// Transactions that are discarded, but may have been committed.
    pub doubtful: u64,
    /// Committed transactions that may be incomplete.
    pub torn: u64,
    /// Time of the latest known backup.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub latest_backup: Option<String>,
}

/// A plan that a person has accepted.
#[derive(Serialize, Deserialize, JsonSchema, Clone, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct AcceptedPlan {
    /// Its hash.
    pub hash: String,
    /// Whether lost spans are given up.
    pub accept_empty: bool,
    /// The members that have data.
    pub survivors: Vec<u64>,
}
