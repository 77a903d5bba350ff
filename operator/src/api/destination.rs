//! Where backups are stored.

use kube::KubeSchema;
use serde::{Deserialize, Serialize};

/// The bucket with the backups. Only the pods that run kvctl get its credentials.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
#[x_kube(
    validation = Rule::new("has(self.credentialsSecret) || has(self.machineCredentials) && self.machineCredentials")
        .message("place needs credentialsSecret, or machineCredentials: true"),
    validation = Rule::new("!(has(self.keySecret) && has(self.unencrypted) && self.unencrypted)")
        .message("set either place.keySecret or place.unencrypted")
)]
pub struct Destination {
    /// `s3://BUCKET/PATH`, `gs://BUCKET/PATH` or `az://CONTAINER/PATH`. Several clusters can share one.
    #[schemars(length(max = 512))]
    #[x_kube(
        validation = Rule::new("self.matches('^(s3|gs|az)://[^/@[:space:]]+(/[^[:space:]]*)?$')")
            .message("place.url must be s3://BUCKET/PATH, gs://BUCKET/PATH or az://CONTAINER/PATH, without credentials")
    )]
    pub url: String,

    /// Secret whose entries become variables of kvctl, such as `AWS_ACCESS_KEY_ID`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub credentials_secret: Option<String>,

    /// Uses the credentials of the pod or its machine.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub machine_credentials: bool,

    /// ServiceAccount of the pods, for `machineCredentials`. With `az://`, the pods then ask for Azure's workload
    /// identity.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub service_account_name: Option<String>,

    /// Secret whose entry `keys` is the key file of an encrypted backup. A new destination needs this, or `unencrypted`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub key_secret: Option<String>,

    /// Lets a new destination do without `keySecret`. Whoever can read the bucket can then read all data.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub unencrypted: bool,

    /// Secret whose entry `ca.crt` has the private authority that has signed the certificate of the bucket's server.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub ca_secret: Option<String>,
}

impl Destination {
    /// Whether both have the same URL, apart from slashes at its end.
    #[must_use]
    pub fn is_same(&self, other: &Self) -> bool {
        self.url.trim_end_matches('/') == other.url.trim_end_matches('/')
    }
}
