//! The SQL gateways in the spec of a KvCluster.

use k8s_openapi::api::core::v1::ResourceRequirements;
use kube::KubeSchema;
use serde::{Deserialize, Serialize};

use super::security::secret_name;

/// SQL gateways.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct Sql {
    /// Number of gateways, from 0 to 100.
    #[serde(default = "default_replicas")]
    #[x_kube(validation = Rule::new("self >= 0 && self <= 100").message("sql.replicas must be from 0 to 100"))]
    pub replicas: u32,

    /// CPU and memory of each gateway. Defaults are as for members.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[x_kube(
        validation = Rule::new(
            "!has(self.limits) || !('memory' in self.limits) || \
             quantity(string(self.limits['memory'])).compareTo(quantity('192Mi')) >= 0"
        )
        .message("the memory limit of a gateway must be at least 192Mi")
    )]
    pub resources: Option<ResourceRequirements>,

    /// Secret whose entry `password` is the password of the superuser `admin`, so that a rebuilt cluster has the same one.
    /// Default: the operator makes a password.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 253))]
    #[x_kube(validation = secret_name("sql.passwordSecret"))]
    pub password_secret: Option<String>,
}

fn default_replicas() -> u32 {
    2
}
