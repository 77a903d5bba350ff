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
    /// Permissive: members and the operator use TLS, and clients may. Required: everybody has to. Off: members and the
    /// operator do not. If this is not set, the mode stays as it is; a new cluster is Permissive. In YAML, "Off"
    /// needs its quotes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mode: Option<TlsMode>,

    /// Your own certificates for the client port, in Secrets beside the KvCluster. Members and the operator always use
    /// the cluster's own authority.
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

/// Permissive: members and the operator use TLS, and clients may. Required: everybody has to. Off: members and the
/// operator do not. If this is not set, the mode stays as it is; a new cluster is Permissive. In YAML, "Off"
/// needs its quotes.
#[derive(Serialize, Deserialize, JsonSchema, Clone, Copy, Debug, PartialEq, Eq)]
pub enum TlsMode {
    /// Members and the operator use TLS, and clients may.
    Permissive,
    /// Everybody has to use TLS.
    Required,
    /// Members and the operator do not use TLS.
    Off,
}

/// Secrets with certificates for the client port.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct TlsSecrets {
    /// Secret with the certificate that clients see (tls.crt), its key (tls.key), and optionally its authority (ca.crt).
    /// The certificate needs the names `NAME.NAMESPACE.svc`, `NAME-peers.NAMESPACE.svc` and
    /// `*.NAME-peers.NAMESPACE.svc`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 253))]
    #[x_kube(validation = secret_name("server"))]
    pub server: Option<String>,

    /// Secret whose ca.crt has the authorities that sign certificates of clients. Default: the Secret `server`, if it has
    /// a ca.crt. An authority that is replaced stays trusted for a third of `tls.certificateLifetime`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 253))]
    #[x_kube(validation = secret_name("clientAuthority"))]
    pub client_authority: Option<String>,
}

fn secret_name(field: &str) -> Rule {
    let message =
        format!("tls.secrets.{field} must be the name of a Secret in the namespace of the KvCluster");
    Rule::new("self.matches('^[a-z0-9][-.a-z0-9]*$')").message(message.as_str())
}

/// Whether the grants of KvAccess objects count. Open: everybody may do everything. Report: the same, but calls that are
/// not granted are counted. Enforced: they are refused. If this is not set, the mode stays as it is; a new cluster is
/// Open.
#[derive(Serialize, Deserialize, JsonSchema, Clone, Copy, Debug, PartialEq, Eq)]
pub enum Access {
    /// Everybody may do everything.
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
