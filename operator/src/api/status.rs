//! The status of a KvCluster, which the operator writes.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use kube::KubeSchema;
use proto::admin::v1 as pb;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::ranges::RangesStatus;
use super::recovery::{RecoveryStatus, RestoreStatus};
use super::security::SecurityStatus;

/// The observed state of the cluster.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct KvClusterStatus {
    /// The latest generation of the spec that the operator has processed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,

    /// Summary of the state of the cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub phase: Option<Phase>,

    /// Number of members in the Raft configuration, as reported by the leader.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replicas: Option<u32>,

    /// Number of members that vote.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub voters: Option<u32>,

    /// Node id of the leader. Once the cluster has been split, this is the leader of the system range.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub leader: Option<u64>,

    /// The ranges that hold the keys. Only `total` is present while the cluster has no leader, and the figures about
    /// placement and moves only once it has been split.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ranges: Option<RangesStatus>,

    /// The failures that the cluster survives right now. Absent while there is no leader, or if it is older than version
    /// 0.2.0.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fault_tolerance: Option<FaultTolerance>,

    /// Feature version of the cluster, which all members support.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cluster_version: Option<String>,

    /// Label selector of the pods, for `kubectl scale` and autoscalers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub selector: Option<String>,

    /// The members, ordered by node id.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["node".into()]))]
    pub members: Vec<MemberStatus>,

    /// Conditions of the cluster, such as Ready and Available. Their messages explain problems and what to do about
    /// them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["type".into()]))]
    pub conditions: Vec<Condition>,

    /// Encryption and access as they are in effect.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub security: Option<SecurityStatus>,

    /// Random id of the cluster, which never changes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cluster_id: Option<String>,

    /// The id that members and backups have instead, after a restore or a recovery.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub founded_cluster_id: Option<String>,

    /// The restore that the cluster started from.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restore: Option<RestoreStatus>,

    /// The recovery from the loss of a majority.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub recovery: Option<RecoveryStatus>,

    /// The member that bootstraps the cluster. It is recorded before the bootstrap, so that no other disk can do it
    /// again.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub first: Option<FirstMember>,

    /// Whether the first member has bootstrapped the cluster. This happens only once.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub bootstrapped: bool,

    /// Whether all voters have been ready at the same time at least once. From then on the client Service selects pods.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub became_available: bool,

    /// The latest committed Raft configuration that the operator has seen.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub configuration: Option<Configuration>,
}

/// Summary of the state of the cluster.
/// Starting: it has not been available yet.
/// Running: it matches the spec.
/// Changing: it serves requests while members are added, removed, replaced or restarted.
/// Degraded: it serves requests, but members are missing or unhealthy.
/// Unavailable: it has no leader or no quorum, for all keys or for some.
/// Paused: spec.paused is set, and the operator changes nothing.
/// Deleting: it is being deleted.
#[derive(Serialize, Deserialize, JsonSchema, Clone, Copy, Debug, PartialEq, Eq)]
pub enum Phase {
    /// It has not been available yet.
    Starting,
    /// It matches the spec.
    Running,
    /// It serves requests while members are added, removed, replaced or restarted.
    Changing,
    /// It serves requests, but members are missing or unhealthy.
    Degraded,
    /// It has no leader or no quorum, for all keys or for some.
    Unavailable,
    /// `spec.paused` is set, and the operator changes nothing.
    Paused,
    /// It is being deleted.
    Deleting,
}

/// The failures that a cluster survives, judged by the voters of all its ranges.
#[derive(Serialize, Deserialize, JsonSchema, Clone, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct FaultTolerance {
    /// How many more members can fail, whichever they are, without any range losing its majority.
    pub failures: u32,
    /// What keeps that number from being higher.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub limited_by: String,
    /// The zones whose loss would leave a range without a majority. Empty if fewer than two zones are known.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub needed_zones: Vec<String>,
}

impl From<&pb::FaultTolerance> for FaultTolerance {
    fn from(reported: &pb::FaultTolerance) -> Self {
        let pb::FaultTolerance { failures, limited_by, needed_zones, .. } = reported.clone();
        Self { failures, limited_by, needed_zones }
    }
}

/// The member that bootstraps a cluster.
#[derive(Serialize, Deserialize, JsonSchema, Clone, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct FirstMember {
    /// Node id of the member.
    pub node: u64,
    /// Id of its disk: 32 hexadecimal digits.
    pub disk_id: String,
}

/// A committed Raft configuration.
#[derive(Serialize, Deserialize, JsonSchema, Clone, Debug, Default, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct Configuration {
    /// Log index of the configuration.
    pub index: u64,
    /// Term of the configuration.
    pub term: u64,
    /// Node ids of the voters.
    pub voters: Vec<u64>,
}

/// A member of the cluster.
#[derive(Serialize, Deserialize, JsonSchema, Clone, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct MemberStatus {
    /// Node id of the member. Every id is used for a single disk and never reused.
    pub node: u64,
    /// Role of the member.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub role: Option<MemberRole>,
    /// Whether the member is the leader.
    #[serde(default)]
    pub leader: bool,
    /// Whether the member should receive requests: it is a voter, or a learner that has caught up.
    #[serde(default)]
    pub ready: bool,
    /// Number of log entries by which the member is behind the leader. 0 means that it has caught up, that is, it is at
    /// most 1,000 entries behind. Once the cluster has been split, this covers only the system range.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lag: Option<u64>,
    /// Id of the disk: 32 hexadecimal digits.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub disk: Option<String>,
    /// Free space on the volume in bytes, rounded to avoid status updates of an idle cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub free_bytes: Option<u64>,
    /// Number of ranges of which the member has a copy, once the cluster has been split.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replicas: Option<u64>,
    /// Estimated size of these copies in bytes, rounded like the free space.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bytes: Option<u64>,
    /// Whether its ranges are moved to other members, because it is being removed or an administrator drains it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub draining: bool,
    /// Whether the member must not go now, because some range has no majority without it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub needed: bool,
    /// Zone of the machine on which the member runs, if that is known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub zone: Option<String>,
    /// Its region, if the spec has any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub region: Option<String>,
    /// Version of kv-node that the member runs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
    /// Name of the pod.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pod: Option<String>,
}

/// Role of the member. A Voter counts towards the quorum. A Learner receives the log and serves follower reads, but
/// does not vote. Once the cluster has been split, this is the role in the system range: any member can vote in the
/// others. A member without a role is being added or removed.
#[derive(Serialize, Deserialize, JsonSchema, Clone, Copy, Debug, PartialEq, Eq)]
pub enum MemberRole {
    /// Counts towards the quorum.
    Voter,
    /// Receives the log and serves follower reads, but does not vote.
    Learner,
}
