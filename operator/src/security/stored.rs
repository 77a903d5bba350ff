//! The Secrets of a cluster, as they were right before its nodes were asked.

use std::collections::BTreeMap;
use std::fmt;

use futures_util::future::try_join_all;
use k8s_openapi::api::core::v1::Secret;
use kube::ResourceExt;
use operator_plan::NodeId;
use operator_plan::security::{Certificate, Kept};

use super::keyring::{self, Keyring};
use super::secret::{self, PAIR};
use crate::api::KvCluster;
use crate::error::Error;
use crate::kubernetes::Kube;
use crate::objects::{labels, names};
use crate::observe::MemberObservation;

/// The Secrets of a cluster.
#[derive(Clone, Default)]
pub struct Stored {
    /// The cluster id for which they were read.
    pub(super) cluster_id: Option<String>,
    pub(super) authority: Option<Secret>,
    pub(super) keyring: Keyring,
    /// The members whose pods mount a Secret.
    pub(super) members: BTreeMap<NodeId, Option<Secret>>,
    /// The valid certificates in these.
    pub(super) certificates: BTreeMap<NodeId, Certificate>,
}

impl fmt::Debug for Stored {
    /// Leaves out the Secrets, which must not get into a log.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Stored").field("certificates", &self.certificates).finish_non_exhaustive()
    }
}

impl Stored {
    /// Reads the Secrets. A cluster has none until one of its members mounts one.
    ///
    /// # Errors
    /// Fails if one of them cannot be read, which must not be mistaken for its loss.
    pub async fn read(
        kube: &Kube,
        cluster: &KvCluster,
        member_observations: &BTreeMap<NodeId, MemberObservation>,
    ) -> Result<Self, Error> {
        let namespace = cluster.namespace().unwrap_or_default();
        let nodes: Vec<NodeId> = member_observations
            .iter()
            .filter(|(_, observation)| observation.has_tls_folder())
            .map(|(node, _)| *node)
            .collect();
        if nodes.is_empty() {
            return Ok(Self::default());
        }
        let authority =
            secret::read(kube, kube.home(), &names::keyring(&namespace, &cluster.name_any())).await?;
        let secrets: Vec<String> = nodes.iter().map(|node| names::member_secret(cluster, node.0)).collect();
        let secrets = try_join_all(secrets.iter().map(|name| secret::read(kube, &namespace, name))).await?;
        let cluster_id = cluster_id(cluster).cloned();
        let mut stored = Self {
            cluster_id,
            authority,
            members: nodes.into_iter().zip(secrets).collect(),
            ..Self::default()
        };
        let recovered = stored.recovered(cluster);
        // One that no member trusts comes from an old backup, and may have been retired for a reason.
        let is_in_use = |keyring: &Keyring| {
            keyring
                .trusted
                .keys()
                .any(|id| recovered.trusted.is_empty() || recovered.trusted.contains_key(id))
        };
        let found = stored.authority.as_ref().filter(|secret| belongs(secret, cluster)).map(Keyring::read);
        stored.keyring = found.filter(is_in_use).unwrap_or(recovered);
        let mut hosts = names::region_hosts(cluster);
        hosts.push(format!("{}.{}", names::service_host(cluster), kube.cluster_domain()));
        let valid = |node: &NodeId| Some((*node, stored.certificate(*node, &hosts)?));
        stored.certificates = stored.members.keys().filter_map(valid).collect();
        Ok(stored)
    }

    /// Whether a member should have a valid certificate, but has none.
    #[must_use]
    pub fn lacks_certificate(&self, node: NodeId) -> bool {
        self.members.contains_key(&node) && !self.certificates.contains_key(&node)
    }

    /// Returns when the certificate of a member was made, in seconds since 1970.
    #[must_use]
    pub fn issued(&self, node: NodeId) -> Option<i64> {
        Some(self.certificates.get(&node)?.validity.issued)
    }

    /// Returns the members' Secrets, except for leftovers of an earlier cluster.
    pub(super) fn own<'a>(&'a self, cluster: &'a KvCluster) -> impl Iterator<Item = &'a Secret> {
        self.members.values().flatten().filter(|secret| belongs(secret, cluster))
    }

    /// Returns what is left of a lost keyring. The ConfigMap does not count: whoever may only write ConfigMaps must not
    /// be able to add an authority.
    fn recovered(&self, cluster: &KvCluster) -> Keyring {
        let mut keyring = Keyring { kept: kept_in_status(cluster), ..Keyring::default() };
        for secret in self.own(cluster) {
            keyring.trusted.extend(keyring::trusted_in(secret));
            let kept = keyring::kept_in(secret);
            keyring.kept.uses_tls |= kept.uses_tls;
            keyring.kept.tls_required |= kept.tls_required;
            keyring.kept.access_enforced |= kept.access_enforced;
        }
        keyring
    }

    /// Returns the certificate of a member, if it is valid. It should have these `hosts`.
    fn certificate(&self, node: NodeId, hosts: &[String]) -> Option<Certificate> {
        let pair = secret::pair(self.members.get(&node)?.as_ref()?, PAIR)?;
        let name = [tls::certificates::member_name(node.0)];
        let has_signed =
            |authority: &str| secret::identity(&pair).check_server(Some(authority), &name).is_ok();
        // A renewed authority of the user may have the key of its predecessor, and then both fit.
        let current =
            self.keyring.current.as_ref().map(|pair| keyring::split(&pair.certificate)).unwrap_or_default();
        let (issuer, authority) =
            current.iter().chain(&self.keyring.trusted).find(|(_, authority)| has_signed(authority))?;
        let (id, validity) = keyring::about(&pair.certificate)?;
        let has_names = secret::identity(&pair).check_server(Some(authority), hosts).is_ok();
        Some(Certificate { id, issuer: issuer.clone(), validity, has_names })
    }
}

/// Whether a Secret was made for this cluster. A KvCluster without an id has yet to find out which cluster runs under its
/// name, and has to ask the nodes for that.
pub(super) fn belongs(secret: &Secret, cluster: &KvCluster) -> bool {
    let id = cluster_id(cluster);
    id.is_none() || secret.labels().get(labels::CLUSTER_ID) == id
}

pub(super) fn cluster_id(cluster: &KvCluster) -> Option<&String> {
    cluster.status.as_ref()?.cluster_id.as_ref()
}

pub(super) fn kept_in_status(cluster: &KvCluster) -> Kept {
    let status = cluster.status.as_ref().and_then(|status| status.security.clone()).unwrap_or_default();
    Kept {
        uses_tls: status.members_use_tls,
        tls_required: status.tls_required,
        access_enforced: status.access_enforced,
    }
}
