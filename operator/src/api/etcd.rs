//! etcd's API in the spec of a KvCluster.

use kube::KubeSchema;
use kube::core::Duration;
use serde::{Deserialize, Serialize};

use super::raft::{self, IS_TIME};

/// etcd's API.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
pub struct Etcd {
    /// Opens port 2379 on members and their Services. Closing it keeps the keys.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub enabled: bool,

    /// Age at which history is compacted, or `0s` for never. Default: 24h.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "raft::time")]
    #[x_kube(
        validation = Rule::new(format!("self == '0s' || self.{IS_TIME} && duration(self) >= duration('1m')"))
            .message("etcd.retention must be 0s, or at least 1m: a whole number followed by s, m or h, as in 24h")
    )]
    pub retention: Option<Duration>,
}
