//! Encryption and access in the spec and the status of a KvCluster.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::KubeSchema;
use kube::core::{Duration, Rule};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::raft::{IS_TIME, time, time_rule};

/// The default of `tls.certificateLifetime`: 90 days.
pub const CERTIFICATE_HOURS: i64 = 2_160;
/// The default of `tls.authorityLifetime`: ten years.
pub const AUTHORITY_HOURS: i64 = 87_600;
/// The default of `maxTokenLifetime`. The kubelet renews every projected token within this time anyway.
pub const TOKEN_HOURS: u32 = 24;

/// Encryption of connections.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
#[x_kube(
    // A malformed duration is reported by the rule of its own field.
    validation = Rule::new(format!(
        "has(self.certificateLifetime) && !self.certificateLifetime.{IS_TIME} || \
         has(self.authorityLifetime) && !self.authorityLifetime.{IS_TIME} || \
         (has(self.certificateLifetime) ? duration(self.certificateLifetime) : duration('{CERTIFICATE_HOURS}h')).getSeconds() * 4 <= \
         (has(self.authorityLifetime) ? duration(self.authorityLifetime) : duration('{AUTHORITY_HOURS}h')).getSeconds()"
    ))
    .message(
        "tls.authorityLifetime must be at least four times tls.certificateLifetime, so that there is time to replace the \
         authority (defaults: 87600h and 2160h)"
    )
)]
pub struct Tls {
    /// Required: clients have to use TLS. Permissive: they may. Off means the same as Permissive, because members and the
    /// operator always use TLS. If this is not set, a new cluster is Required, and any other keeps its mode.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mode: Option<TlsMode>,

    /// Your own authority and certificates, in Secrets beside the KvCluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secrets: Option<TlsSecrets>,

    /// Lifetime of the members' certificates, which are renewed after two thirds of it. Clients have a third of it to
    /// get a new authority. Default: 2160h (90 days).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "time")]
    #[x_kube(
        validation = time_rule(
            "duration(self) >= duration('3m')",
            "tls.certificateLifetime must be at least 3m: a whole number followed by s, m or h, as in 2160h"
        )
    )]
    pub certificate_lifetime: Option<Duration>,

    /// Lifetime of the cluster's authority, whose replacement begins after two thirds of it. Default: 87600h (ten years).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "time")]
    #[x_kube(
        validation = time_rule(
            "duration(self) >= duration('12m')",
            "tls.authorityLifetime must be at least 12m: a whole number followed by s, m or h, as in 87600h"
        )
    )]
    pub authority_lifetime: Option<Duration>,
}

/// Required: clients have to use TLS. Permissive: they may. Off means the same as Permissive, because members and the
/// operator always use TLS. If this is not set, a new cluster is Required, and any other keeps its mode.
#[derive(Serialize, Deserialize, JsonSchema, Clone, Copy, Debug, PartialEq, Eq)]
pub enum TlsMode {
    /// Clients may use TLS.
    Permissive,
    /// Clients have to use TLS.
    Required,
    /// The same as Permissive.
    Off,
}

/// Secrets with the user's certificates.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct TlsSecrets {
    /// Secret with the self-signed certificate (tls.crt) and the key (tls.key) of the cluster's authority, so that a
    /// rebuilt cluster has the same one. Its key gives every right: use it for nothing else. Default: the operator makes
    /// an authority.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 253))]
    #[x_kube(validation = secret_name("tls.secrets.authority"))]
    pub authority: Option<String>,

    /// Secret with the certificate that clients see (tls.crt), its key (tls.key), and optionally its authority (ca.crt).
    /// The certificate needs the names `NAME.NAMESPACE.svc`, `NAME-peers.NAMESPACE.svc` and
    /// `*.NAME-peers.NAMESPACE.svc`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 253))]
    #[x_kube(validation = secret_name("tls.secrets.server"))]
    pub server: Option<String>,

    /// Secret whose ca.crt has the authorities that sign certificates of clients, besides the cluster's own. An
    /// authority that is replaced stays trusted for a third of `tls.certificateLifetime`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 253))]
    #[x_kube(validation = secret_name("tls.secrets.clientAuthority"))]
    pub client_authority: Option<String>,
}

pub(super) fn secret_name(field: &str) -> Rule {
    let message = format!("{field} must be the name of a Secret in the namespace of the KvCluster");
    Rule::new("self.matches('^[a-z0-9][-.a-z0-9]*$')").message(message.as_str())
}

/// Whether the grants of KvAccess objects count. Enforced: calls that are not granted are refused. Report: they are
/// counted. Open: everybody may read and write all keys. Administration always needs its right. If this is not set, a new
/// cluster is Enforced, and any other keeps its mode.
#[derive(Serialize, Deserialize, JsonSchema, Clone, Copy, Debug, PartialEq, Eq)]
pub enum Access {
    /// Everybody may read and write all keys.
    Open,
    /// Calls that are not granted are counted.
    Report,
    /// Calls that are not granted are refused.
    Enforced,
}

/// Encryption and access as they are in effect.
#[derive(Serialize, Deserialize, JsonSchema, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct SecurityStatus {
    /// Whether members use TLS. The operator then connects only with TLS.
    #[serde(default)]
    pub members_use_tls: bool,
    /// Whether clients have to use TLS.
    #[serde(default)]
    pub tls_required: bool,
    /// Whether calls that are not granted are refused.
    #[serde(default)]
    pub access_enforced: bool,
    /// SHA-256 fingerprint of the authority that signs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub authority: Option<String>,
    /// Fingerprints of all trusted authorities. There are several while one replaces another.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub trusted_authorities: Vec<String>,
    /// What the replacement of the authority is waiting for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replacement: Option<String>,
    /// When the first of the certificates that members use expires.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub certificates_expire: Option<Time>,
    /// Authorities of clients from `spec.tls.secrets` that were replaced, but are still trusted.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub former_client_authorities: Vec<FormerAuthority>,
}

/// An authority that was replaced.
#[derive(Serialize, Deserialize, JsonSchema, Clone, Debug, PartialEq)]
pub struct FormerAuthority {
    /// Its SHA-256 fingerprint.
    pub fingerprint: String,
    /// When members stop trusting it.
    pub until: Time,
}
