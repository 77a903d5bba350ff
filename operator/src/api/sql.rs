//! The SQL gateways in the spec of a KvCluster.

use k8s_openapi::api::core::v1::ResourceRequirements;
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use kube::KubeSchema;
use serde::{Deserialize, Serialize};

use super::security::secret_name;
use super::storage::size;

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

    /// Disk space of each gateway for sorts, joins and writes that do not fit into its memory. It is deleted with the pod.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub scratch: Option<Scratch>,
}

/// The scratch space of a gateway.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct Scratch {
    /// Size of the space, as in `50Gi`. Statements that need more than nine tenths of it fail. Default: `10Gi`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "size")]
    #[x_kube(
        validation = Rule::new("self.matches('^[1-9][0-9]*(Mi|Gi|Ti)$')")
            .message("sql.scratch.size must be a whole number followed by Mi, Gi or Ti, as in 50Gi")
    )]
    pub size: Option<Quantity>,

    /// Storage class of an ephemeral volume for the space. Default: the space is on the disk of the pod's machine.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub storage_class_name: Option<String>,
}

impl Scratch {
    /// Returns the size, or its default.
    #[must_use]
    pub fn size(&self) -> Quantity {
        self.size.clone().unwrap_or_else(|| Quantity("10Gi".into()))
    }
}

fn default_replicas() -> u32 {
    2
}
