//! How the operator connects to the nodes of a cluster.

use std::sync::Arc;

use operator_plan::{Fingerprint, NodeId};
use tls::certificates::{Pair, Purpose};

use super::stored::{Stored, kept_in_status};
use super::{input, secret};
use crate::admin::Node;
use crate::api::KvCluster;

/// The lifetime of the operator's certificate, which exists only in its memory.
const LIFE_SECONDS: i64 = 86_400;

/// Connects to the nodes of a cluster.
#[derive(Clone, Debug, Default)]
pub struct Dialer {
    only_tls: bool,
    credentials: Option<Credentials>,
}

#[derive(Clone, Debug)]
struct Credentials {
    authorities: String,
    pair: Pair,
    issuer: Fingerprint,
    issued: i64,
}

impl Dialer {
    /// Follows the Secrets, or continues as before if they could not be read. Returns whether existing connections are
    /// outdated.
    pub fn follow(&mut self, cluster: &KvCluster, stored: Option<&Stored>) -> bool {
        let before = self.only_tls;
        let Some(Stored { keyring, .. }) = stored else {
            self.only_tls |= kept_in_status(cluster).uses_tls;
            return self.only_tls != before;
        };
        self.only_tls = keyring.kept.uses_tls;
        let (trust, authorities) = (input::authorities(cluster, keyring), keyring.bundle());
        let Some(issuer) = trust.signer().map(|signer| signer.id.clone()) else {
            return self.only_tls != before;
        };
        let is_current = |own: &Credentials| {
            own.authorities == authorities
                && own.issuer == issuer
                && (0..LIFE_SECONDS / 2).contains(&(trust.now - own.issued))
        };
        if self.credentials.as_ref().is_some_and(is_current) {
            return self.only_tls != before;
        }
        match keyring.sign(&trust, "operator", &Purpose::Operator, LIFE_SECONDS) {
            Ok(pair) => self.credentials = Some(Credentials { authorities, pair, issuer, issued: trust.now }),
            Err(error) => tracing::warn!(%error, "cannot make a certificate for the operator"),
        }
        true
    }

    /// Whether the operator has to use TLS, but has no certificate.
    #[must_use]
    pub fn is_locked_out(&self) -> bool {
        self.only_tls && self.credentials.is_none()
    }

    /// Returns the node of a member in the pod with this IP address. It is called with TLS if the operator has a
    /// certificate.
    #[must_use]
    pub fn node(&self, node: NodeId, pod_ip: &str) -> Option<Node> {
        self.with_tls(node, pod_ip).or_else(|| self.plain(pod_ip))
    }

    /// Returns the node to try if TLS fails, because an earlier version may have started it without certificates. `None`
    /// in a new cluster, and once any member has used TLS.
    #[must_use]
    pub fn plain(&self, pod_ip: &str) -> Option<Node> {
        if self.only_tls { None } else { Node::at(pod_ip, None) }
    }

    fn with_tls(&self, node: NodeId, pod_ip: &str) -> Option<Node> {
        let Credentials { authorities, pair, .. } = self.credentials.as_ref()?;
        let client = tls::Client::from_pem(
            authorities,
            secret::identity(pair),
            &tls::certificates::member_name(node.0),
        );
        Node::at(pod_ip, Some(Arc::new(client.ok()?)))
    }
}
