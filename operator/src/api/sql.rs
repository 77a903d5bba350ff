//! The SQL gateways in the spec of a KvCluster.

use k8s_openapi::api::core::v1::ResourceRequirements;
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use kube::KubeSchema;
use kube::core::Rule;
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

    /// Databases to create, each with its owner. The Secret `NAME-sql-db-DATABASE` has the URI of that owner, with `-` for
    /// each `_` in the name. Removing an entry deletes neither the database nor the Secret.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 100))]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["name".into()]))]
    pub databases: Vec<SqlDatabase>,

    /// Disk space of each gateway for sorts, joins and writes that do not fit into its memory. It is deleted with the pod.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub scratch: Option<Scratch>,
}

/// A database.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
#[x_kube(
    validation = Rule::new(
        "!((has(self.owner) ? self.owner : self.name) in ['admin', 'postgres', 'public', 'none']) && \
         !(has(self.owner) ? self.owner : self.name).startsWith('pg_')"
    )
    .message("the owner of a database cannot be admin, postgres, public or none, or begin with pg_: set another owner")
)]
pub struct SqlDatabase {
    /// Name of the database, in lower-case letters, digits and `_`. One that exists keeps its tables, and gets the owner.
    #[schemars(length(max = 63))]
    #[x_kube(
        validation = identifier("sql.databases.name"),
        validation = Rule::new("!(self in ['template0', 'template1'])").message("sql.databases.name cannot be that of a template")
    )]
    pub name: String,

    /// Name of the role that owns it, which is created too. Databases with the same owner have the password of the first.
    /// Default: the name of the database.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 63))]
    #[x_kube(validation = identifier("sql.databases.owner"))]
    pub owner: Option<String>,

    /// Secret whose entry `password` is the password of the owner, so that a rebuilt cluster has the same one. Default: the
    /// operator makes a password.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 253))]
    #[x_kube(validation = secret_name("sql.databases.passwordSecret"))]
    pub password_secret: Option<String>,
}

impl SqlDatabase {
    /// Returns the owner, or its default.
    #[must_use]
    pub fn owner(&self) -> &str {
        self.owner.as_deref().unwrap_or(&self.name)
    }
}

/// Such a name needs no escaping in a URI, and can end the name of a Secret.
fn identifier(field: &str) -> Rule {
    Rule::new("self.matches('^[a-z]([a-z0-9_]*[a-z0-9])?$')").message(
        format!(
            "{field} must have only lower-case letters, digits and _, begin with a letter, and not end with _"
        )
        .as_str(),
    )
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
