//! The Secret of each member, which its pod mounts as a folder.

use k8s_openapi::api::core::v1::{Pod, Secret};
use kube::{Resource, ResourceExt};
use operator_plan::NodeId;
use operator_plan::security::Trust;
use serde_json::json;
use tls::certificates::{Purpose, files};

use super::client_authorities::ClientAuthorities;
use super::custom::Custom;
use super::keyring::{self, Keyring};
use super::secret::{self, PAIR, SERVER_PAIR};
use super::{Outcome, Security, Stored};
use crate::error::Error;
use crate::live::MANAGER;
use crate::objects::{annotations, labels, metadata, names};
use crate::observe::MemberObservation;

impl Security<'_> {
    /// Gives every member its current files. Returns whether all Secrets have them.
    pub(super) async fn keep_files(
        self,
        stored: &Stored,
        keyring: &Keyring,
        trust: &Trust,
        custom: &Custom,
        outcome: &mut Outcome,
    ) -> bool {
        let server = custom.server.as_ref().and_then(|pair| keyring::about(&pair.certificate));
        let mut is_kept = true;
        for (node, observation) in &self.observations.members {
            let Some(found) = stored.members.get(node).map(Option::as_ref) else { continue };
            let moved = match self.write_files(*node, observation, found, keyring, trust, custom).await {
                // Only a pass later, so that the kubelet knows the new Secret by then.
                Ok(false) => self.refresh(observation, found).await,
                written => {
                    is_kept &= written.is_ok();
                    written
                }
            };
            outcome.is_moving |= outcome.note(moved) == Some(true);
            let shown = observation.security().and_then(|security| security.server_certificate.as_ref());
            if server.as_ref().zip(shown).is_some_and(|((wanted, _), shown)| wanted.0 != shown.fingerprint) {
                outcome
                    .findings
                    .waiting
                    .push(format!("waiting for member {node} to use spec.tls.secrets.server"));
            }
        }
        is_kept
    }

    /// Returns whether the Secret had to be changed.
    async fn write_files(
        self,
        node: NodeId,
        observation: &MemberObservation,
        found: Option<&Secret>,
        keyring: &Keyring,
        trust: &Trust,
        custom: &Custom,
    ) -> Result<bool, Error> {
        let cluster = self.live.cluster;
        // The StatefulSet of an earlier cluster of this name gets no certificate of this one.
        let labels = labels::of_member(cluster, node.0);
        let set = observation.set.as_ref().filter(|set| {
            set.metadata.deletion_timestamp.is_none()
                && set
                    .labels()
                    .get(labels::CLUSTER_ID)
                    .is_none_or(|id| Some(id) == labels.get(labels::CLUSTER_ID))
        });
        let Some(set) = set else { return Ok(false) };
        let renews = trust.holders.get(&node).is_none_or(|holder| trust.renews(holder));
        let own = match found.and_then(|found| secret::pair(found, PAIR)) {
            Some(own) if !renews => own,
            _ => {
                let names = names::certified_hosts(cluster, node.0, self.live.kube.cluster_domain());
                let purpose = Purpose::Member { node: node.0, names };
                keyring.sign(trust, "", &purpose, trust.lifetimes.certificate)?
            }
        };
        let mut entries = keyring.shared();
        entries.extend(secret::entries(PAIR, &own));
        // A node looks for these only when it starts, so they always exist.
        entries.extend(secret::entries(SERVER_PAIR, custom.server.as_ref().unwrap_or(&own)));
        entries.insert(files::CLIENT_AUTHORITIES, keyring.bundle());
        entries.extend(custom.client_authorities.iter().flat_map(ClientAuthorities::entries));
        let mut metadata = metadata::free(cluster, names::member_secret(cluster, node.0), labels);
        // This way Kubernetes deletes it with the member.
        metadata.owner_references = set.owner_ref(&()).map(|owner| vec![owner]);
        let is_changed = secret::write(self.live, found, metadata, entries).await?;
        if renews && found.is_some() {
            tracing::info!(%node, "renewed the certificate of a member");
            let note = format!("member {node} has a new certificate");
            self.events.normal(&cluster.object_ref(&()), "RenewCertificate", &note).await;
        }
        Ok(is_changed)
    }

    /// Makes the kubelet update the folder now instead of within a minute or two, by changing the pod. Returns whether that
    /// was necessary.
    async fn refresh(self, observation: &MemberObservation, secret: Option<&Secret>) -> Result<bool, Error> {
        let (Some(pod), Some(version)) = (&observation.pod, secret.and_then(ResourceExt::resource_version))
        else {
            return Ok(false);
        };
        if !observation.runs() || pod.annotations().get(annotations::TLS_VERSION) == Some(&version) {
            return Ok(false);
        }
        let patch =
            json!({ "metadata": { "uid": pod.uid(), "annotations": { annotations::TLS_VERSION: version } } });
        self.live.merge::<Pod>("annotate pod", MANAGER, &pod.name_any(), patch).await.map(|()| true)
    }
}
