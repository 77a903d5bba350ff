//! Looks up again what an action depends on, because caches lag behind and the plan is already several calls old.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::{PersistentVolumeClaim, Pod};
use kube::ResourceExt;
use operator_plan::{NodeId, Observed, Precondition, Uid};

use super::Act;
use crate::error::Error;
use crate::live::described;
use crate::objects::{labels, names};
use crate::observe::response;

impl Act<'_> {
    /// Checks all doubts, one after the other.
    ///
    /// # Errors
    /// Fails if something differs from what was observed, or cannot be looked up.
    pub async fn confirm(self, observed: &Observed, preconditions: &[Precondition]) -> Result<(), Error> {
        for precondition in preconditions {
            match *precondition {
                Precondition::Claims => self.confirm_claims(observed).await?,
                Precondition::Claim(node) => self.confirm_claim(observed, node).await?,
                Precondition::Leader(node) => self.confirm_leader(observed, node).await?,
                Precondition::Pods(node) => self.confirm_pods(observed, node).await?,
            }
        }
        Ok(())
    }

    async fn confirm_claims(self, observed: &Observed) -> Result<(), Error> {
        let selected = labels::selector_text(self.live.cluster);
        for live in self.live.list::<PersistentVolumeClaim>(&selected).await? {
            let name = live.name_any();
            let Some(node) = names::node_of(self.live.cluster, &name) else { continue };
            if !observed.has_claim(NodeId(node), live.uid().map(Uid).as_ref()) {
                return Err(Error::Outdated { what: described::<PersistentVolumeClaim>(&name) });
            }
        }
        Ok(())
    }

    async fn confirm_claim(self, observed: &Observed, node: NodeId) -> Result<(), Error> {
        let name = names::member(self.live.cluster, node.0);
        let live = self.live.read::<PersistentVolumeClaim>(&name).await?;
        if observed.has_claim(node, live.as_ref().and_then(ResourceExt::uid).map(Uid).as_ref()) {
            return Ok(());
        }
        let what = described::<PersistentVolumeClaim>(&name);
        match live {
            // A person created this claim in place of the member's, without the labels of the operator. It never
            // appears in the cache, and only that person knows what it holds.
            Some(live) if live.labels().get(labels::CLUSTER).is_none() => Err(Error::NameTaken { what }),
            _ => Err(Error::Outdated { what }),
        }
    }

    async fn confirm_leader(self, observed: &Observed, node: NodeId) -> Result<(), Error> {
        let live = self.leader()?.status().await.ok().and_then(|status| response(&status).leads);
        if observed.still_leads(node, live.as_ref()) {
            return Ok(());
        }
        Err(Error::Outdated { what: format!("the state on which the restart of member {node} was planned") })
    }

    async fn confirm_pods(self, observed: &Observed, node: NodeId) -> Result<(), Error> {
        let live: Vec<Pod> = self.live.list(&labels::selector_text(self.live.cluster)).await?;
        let live: BTreeMap<NodeId, (Uid, bool)> = live
            .iter()
            .filter_map(|pod| {
                let node = names::node_of_pod(self.live.cluster, &pod.name_any())?;
                Some((NodeId(node), (Uid(pod.uid()?), pod.metadata.deletion_timestamp.is_some())))
            })
            .collect();
        match observed.lost_pod(node, &live) {
            Some(lost) => {
                let name = names::pod(self.live.cluster, lost.0);
                Err(Error::Outdated { what: described::<Pod>(&name) })
            }
            None => Ok(()),
        }
    }
}
