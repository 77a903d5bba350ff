//! The spec of a KvCluster, which users write.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::{
    Affinity, LocalObjectReference, PodSecurityContext, ResourceRequirements, Toleration,
    TopologySpreadConstraint,
};
use kube::core::Duration;
use kube::{CustomResource, KubeSchema};
use serde::{Deserialize, Serialize};

use super::etcd::Etcd;
use super::pods::{self, PullPolicy};
use super::raft::{self, RaftTimings, ReadMode};
use super::ranges::RangesSpec;
use super::recovery::RestoreFrom;
use super::regions;
use super::security::{Access, Tls, TlsSecrets};
use super::sql::Sql;
use super::status::KvClusterStatus;
use super::storage::{RetainedVolumes, Storage};

/// The desired state of the cluster.
#[derive(CustomResource, KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[kube(
    group = "kvcluster.dev",
    version = "v1alpha1",
    kind = "KvCluster",
    plural = "kvclusters",
    shortname = "kvc",
    category = "all",
    namespaced,
    doc = "A key-value store replicated by Raft. Each member has its own volume.",
    derive = "PartialEq",
    status = "KvClusterStatus",
    scale(
        spec_replicas_path = ".spec.replicas",
        status_replicas_path = ".status.replicas",
        label_selector_path = ".status.selector"
    ),
    printcolumn(
        name = "Replicas",
        type_ = "integer",
        json_path = ".spec.replicas",
        description = "Desired number of members"
    ),
    printcolumn(
        name = "Members",
        type_ = "integer",
        json_path = ".status.replicas",
        description = "Members in the Raft configuration"
    ),
    printcolumn(
        name = "Voters",
        type_ = "integer",
        json_path = ".status.voters",
        description = "Members that vote"
    ),
    printcolumn(
        name = "Leader",
        type_ = "integer",
        json_path = ".status.leader",
        description = "Node id of the leader"
    ),
    printcolumn(
        name = "Ready",
        type_ = "string",
        json_path = ".status.conditions[?(@.type==\"Ready\")].status",
        description = "Whether the cluster matches its spec, so that the next change can begin"
    ),
    printcolumn(
        name = "Available",
        type_ = "string",
        json_path = ".status.conditions[?(@.type==\"Available\")].status",
        description = "Whether the cluster serves reads and writes"
    ),
    printcolumn(
        name = "Phase",
        type_ = "string",
        json_path = ".status.phase",
        description = "Summary of the state of the cluster"
    ),
    printcolumn(
        name = "Ranges",
        type_ = "integer",
        json_path = ".status.ranges.total",
        description = "Ranges that hold the keys"
    ),
    printcolumn(
        name = "Survives",
        type_ = "integer",
        json_path = ".status.faultTolerance.failures",
        description = "How many more members can fail, whichever they are"
    ),
    printcolumn(
        name = "Leaderless",
        type_ = "integer",
        json_path = ".status.ranges.leaderless",
        description = "Ranges without a leader",
        priority = 1
    ),
    printcolumn(
        name = "Short",
        type_ = "integer",
        json_path = ".status.ranges.shortOfCopies",
        description = "Ranges that are short of copies",
        priority = 1
    ),
    printcolumn(
        name = "Moving",
        type_ = "integer",
        json_path = ".status.ranges.moving",
        description = "Ranges that have to move",
        priority = 1
    ),
    printcolumn(
        name = "Blocked",
        type_ = "integer",
        json_path = ".status.ranges.blocked",
        description = "Ranges that have to move, but that no member can take",
        priority = 1
    ),
    printcolumn(
        name = "Version",
        type_ = "string",
        json_path = ".status.clusterVersion",
        description = "Feature version of the cluster, which all members support",
        priority = 1
    ),
    printcolumn(
        name = "Progress",
        type_ = "string",
        json_path = ".status.conditions[?(@.type==\"Progressing\")].message",
        description = "What the operator is doing or waiting for",
        priority = 1
    ),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp"),
    validation = Rule::new("size(self.metadata.name) <= 40").message(
        "the name of a KvCluster can have at most 40 characters, because the names of its members are longer"
    ),
    validation = Rule::new(
        "self.metadata.name.matches('^[a-z][-a-z0-9]*$') && !self.metadata.name.endsWith('-peers')"
    )
    .message(
        "the name of a KvCluster must begin with a lower-case letter, contain only lower-case letters, digits and '-', \
         and not end in '-peers': the names of its Services are derived from it"
    ),
    validation = Rule::new(
        "!has(self.spec.regions) || self.spec.regions.all(name, size(self.metadata.name) + size(name) <= 59)"
    )
    .message("the names of a KvCluster and of a region can have at most 59 characters together"),
    validation = Rule::new(
        "!has(self.spec.sql) || has(self.spec.access) || has(oldSelf.spec.sql) || !has(oldSelf.status) || \
         !has(oldSelf.status.security) || oldSelf.status.security.?accessEnforced.orValue(false)"
    )
    .message(
        "to add sql to an open cluster, set access: unless that is Enforced, whoever reaches the members can bypass the \
         passwords of SQL"
    )
)]
#[x_kube(
    validation = Rule::new(
        "!has(self.ranges) || !has(self.ranges.rules) || self.ranges.rules.all(rule, has(self.regions) && \
         rule.regions.all(name, name in self.regions) && \
         (!has(rule.readers) || rule.readers.all(name, name in self.regions)))"
    )
    .message("ranges.rules can only name regions that are in spec.regions")
)]
#[serde(rename_all = "camelCase")]
pub struct KvClusterSpec {
    /// Number of members, from 1 to 255. The largest odd number of them, at most 7, vote in the system range; the others
    /// are learners. Once the cluster has been split, all of them share the ranges, so each member adds room. One or two
    /// members tolerate no loss.
    #[serde(default = "default_replicas")]
    #[x_kube(
        validation = Rule::new("self >= 1")
            .message("replicas must be at least 1: to stop using a cluster, delete it (by default, its volumes are retained)"),
        validation = Rule::new("self <= 255").message(
            "replicas must be at most 255: a cluster can have 256 members, and needs one extra to replace a member"
        )
    )]
    pub replicas: u32,

    /// Number of copies of each range, once the cluster has been split: 1, 3, 5 or 7. Three tolerate the loss of one
    /// member, and five the loss of two. With fewer replicas than this, the largest odd number that fits is used.
    /// Default: 5, but a cluster that already has 7 copies keeps them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[x_kube(validation = Rule::new("self in [1, 3, 5, 7]").message("replication must be 1, 3, 5 or 7"))]
    pub replication: Option<u32>,

    /// Regions that share new members, the voters of the system range, and keys without a rule. The first leads. Each
    /// gets the Service `NAME-in-REGION`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 7), inner(length(max = 63)))]
    #[x_kube(validation = regions::are_labels(), validation = regions::are_distinct())]
    pub regions: Vec<String>,

    /// Where the keys are split into ranges. Changing this restarts no member.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ranges: Option<RangesSpec>,

    /// The image of kv-node. A new image is rolled out one member at a time, the leader last.
    #[schemars(length(max = 512))]
    #[x_kube(
        validation = Rule::new("self.matches('^[^[:space:]]+$')")
            .message("image must be the name of a kv-node image without spaces, as in registry.example/kv-node:0.3.0")
    )]
    pub image: String,

    /// When the image is pulled. Default: the default of Kubernetes, which depends on the tag.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub image_pull_policy: Option<PullPolicy>,

    /// Secrets used to pull the image.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub image_pull_secrets: Vec<LocalObjectReference>,

    /// CPU and memory of each member's container. A member sizes its caches by its memory limit, or by its memory
    /// request if there is no limit. Default: a CPU request of 100m, and 512Mi as both the request and the limit of
    /// memory. Setting only CPU keeps the default for memory.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[x_kube(
        validation = Rule::new(
            "!has(self.limits) || !('memory' in self.limits) || \
             quantity(string(self.limits['memory'])).compareTo(quantity('192Mi')) >= 0"
        )
        .message("the memory limit of a member must be at least 192Mi")
    )]
    pub resources: Option<ResourceRequirements>,

    /// The volume of each member.
    pub storage: Storage,

    /// What to do with volumes left by an earlier KvCluster of the same name. If this is not set and there are such
    /// volumes, the cluster does not start, and the condition RetainedVolumes explains why.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retained_volumes: Option<RetainedVolumes>,

    /// The backup that a new cluster starts from. It has no effect on a cluster that exists or is adopted. If the restore
    /// fails, the cluster does not start.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restore_from: Option<RestoreFrom>,

    /// Scheduling constraints of pods, relative to nodes and other pods. A podAntiAffinity term without labelSelector
    /// matches the pods of this cluster. Default: members prefer different machines.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub affinity: Option<Affinity>,

    /// Node taints that pods tolerate.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub tolerations: Vec<Toleration>,

    /// How pods are spread over the nodes. A constraint without labelSelector counts the pods of this cluster. None counts
    /// members that are being replaced or removed. Default: over zones, as evenly as possible. An empty list disables
    /// this, and also the default preference for different machines.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub topology_spread_constraints: Option<Vec<TopologySpreadConstraint>>,

    /// Security context of pods, such as user and group ids. Default: 65532 for all ids, except on OpenShift, which
    /// assigns them. If this is set, only the ids that it contains are used: an empty value, {}, sets none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pod_security_context: Option<PodSecurityContext>,

    /// Priority class of pods.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub priority_class_name: Option<String>,

    /// Additional annotations of pods.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(extend("maxProperties" = 64))]
    #[x_kube(validation = pods::foreign_keys("podAnnotations"))]
    pub pod_annotations: BTreeMap<String, String>,

    /// Additional labels of pods.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(extend("maxProperties" = 64))]
    #[x_kube(validation = pods::foreign_keys("podLabels"))]
    pub pod_labels: BTreeMap<String, String>,

    /// Raft timings. The defaults suit members in one data centre.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub raft: Option<RaftTimings>,

    /// How linearizable reads are confirmed. Default: Lease.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub read_mode: Option<ReadMode>,

    /// Maximum rate at which a member sends and receives snapshots, in bytes per second. Default: as fast as possible
    /// without delaying writes, but for balancing under load only about 1 MiB/s per core.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[x_kube(
        validation = Rule::new("self >= 1048576")
            .message("snapshotBytesPerSecond must be at least 1048576 (1 MiB): a slower snapshot might never finish")
    )]
    pub snapshot_bytes_per_second: Option<u64>,

    /// Size of the data at which a range is split, in bytes. 0 means never. Default: 536870912 (512 MiB).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[x_kube(
        validation = Rule::new("self == 0 || self >= 1048576")
            .message("splitBytes must be at least 1048576 (1 MiB), or 0 to turn splits by size off")
    )]
    pub split_bytes: Option<u64>,

    /// Sustained rate of requests at which a range is split, unless it is the only one. 0 means never. Default: 10000.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub split_requests_per_second: Option<u64>,

    /// Stops the operator from changing the cluster; it still updates the status. It also renews certificates and
    /// the keys for tokens, and makes sure that volumes with the retention Retain are kept when the KvCluster is deleted.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub paused: bool,

    /// Time after which a member that does not answer the leader is replaced, as in `30m`. The replacement gets a new
    /// volume, and the old one is no longer used. If this is not set, a member is replaced only when its data is
    /// certainly lost.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "raft::time")]
    #[x_kube(
        validation = raft::time_rule(
            "duration(self) >= duration('10s')",
            "replaceAfter must be at least 10s: a whole number followed by ms, s, m or h, as in 30m"
        )
    )]
    pub replace_after: Option<Duration>,

    /// Encryption of connections. Setting this restarts, one at a time, members whose pods were created by an operator
    /// without TLS. Changing it restarts none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tls: Option<Tls>,

    /// Whether the grants of KvAccess objects count. Enforced: calls that are not granted are refused. Report: they are
    /// counted. Open: everybody may read and write all keys. Administration always needs its right. If this is not set, a
    /// new cluster is Enforced, and any other keeps its mode.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub access: Option<Access>,

    /// Makes members log administrative calls, with the name of the caller.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub audit: bool,

    /// Refuses tokens of ServiceAccounts that were issued for longer than this, as in `2h`. Default: 24h.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "raft::time")]
    #[x_kube(
        validation = raft::time_rule(
            "duration(self) >= duration('10m')",
            "maxTokenLifetime must be at least 10m, the shortest life of a token: a whole number followed by s, m or h, as in 2h"
        )
    )]
    pub max_token_lifetime: Option<Duration>,

    /// Runs SQL gateways behind the Service `NAME-sql`. The Secret of that name has the URI of a superuser. Removing this
    /// keeps the tables and the password.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sql: Option<Sql>,

    /// Serves etcd's API. Changing this restarts members, one at a time. Older images do not start if it is used.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub etcd: Option<Etcd>,
}

impl KvCluster {
    /// Whether its members and its administrators connect with TLS.
    #[must_use]
    pub fn uses_tls(&self) -> bool {
        let security = self.status.as_ref().and_then(|status| status.security.as_ref());
        security.is_some_and(|security| security.members_use_tls)
    }

    /// Whether a member runs a version before 0.3.0. Upgrading only the operator changes nothing for its clients.
    #[must_use]
    pub fn runs_earlier_version(&self) -> bool {
        let members = self.status.iter().flat_map(|status| &status.members);
        let mut versions = members.filter_map(|member| member.version.as_deref());
        versions.any(|version| version.starts_with("0.1.") || version.starts_with("0.2."))
    }
}

impl KvClusterSpec {
    /// Whether members open the port for etcd's clients.
    #[must_use]
    pub fn serves_etcd(&self) -> bool {
        self.etcd.as_ref().is_some_and(|etcd| etcd.enabled)
    }

    /// Returns the age at which etcd's history is compacted, if it is set.
    #[must_use]
    pub fn etcd_retention(&self) -> Option<Duration> {
        self.etcd.as_ref()?.retention
    }

    /// Returns the names of the Secrets with the user's certificates.
    #[must_use]
    pub fn tls_secrets(&self) -> TlsSecrets {
        self.tls.as_ref().and_then(|tls| tls.secrets.clone()).unwrap_or_default()
    }

    /// Whether it asks for a part of the policy other than modes and grants.
    #[must_use]
    pub fn refines_access(&self) -> bool {
        self.audit || self.max_token_lifetime.is_some()
    }

    /// Whether it asks for something that members cannot do without certificates.
    #[must_use]
    pub fn asks_for_tls(&self) -> bool {
        self.tls.is_some() || self.access.is_some_and(|access| access != Access::Open)
    }
}

fn default_replicas() -> u32 {
    3
}
