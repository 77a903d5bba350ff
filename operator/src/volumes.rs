//! Changes the owners and the sizes of volume claims. The planner decides which ones.

use k8s_openapi::api::core::v1::PersistentVolumeClaim;
use kube::{Resource, ResourceExt};
use operator_plan::{Memory, Pass, Retention};
use serde_json::Value;

use crate::clock;
use crate::error::Error;
use crate::events::Events;
use crate::live::Live;
use crate::objects::{claim, labels};
use crate::observe::Observations;

/// The field manager for the fields of claims that follow the spec.
const MANAGER: &str = "kvcluster-operator-volumes";

/// The volume claims of a cluster.
#[derive(Clone, Copy, Debug)]
pub struct Volumes<'a> {
    /// The cluster and its objects.
    pub live: Live<'a>,
}

impl Volumes<'_> {
    /// Returns the current state of all claims.
    async fn list(self) -> Result<Vec<PersistentVolumeClaim>, Error> {
        self.live.list(&labels::selector_text(self.live.cluster)).await
    }

    async fn change(
        self,
        call: &'static str,
        live: &PersistentVolumeClaim,
        patch: Value,
    ) -> Result<(), Error> {
        self.live.merge::<PersistentVolumeClaim>(call, MANAGER, &live.name_any(), patch).await
    }

    /// Makes the KvCluster the owner of exactly the claims that should be deleted with it. If the API server forbids
    /// that, the claims are retained, which is reported once for each generation.
    ///
    /// # Errors
    /// Fails if some owners are wrong: the lease is not held, or the API server refuses or cannot be reached.
    pub async fn own(
        self,
        observations: &Observations,
        pass: &Pass,
        memory: &mut Memory,
        events: &Events,
    ) -> Result<(), Error> {
        let cluster = self.live.cluster;
        let cached = observations.members.values().filter_map(|observation| observation.claim.as_deref());
        if !pass.checks_owners(cached.map(claim::owners), memory) {
            return Ok(());
        }
        let (mut owned, mut refusal) = (Ok(()), None);
        for live in self.list().await? {
            let owners = claim::owners(&live);
            let Some(retention) = pass.next_owner(&owners, memory) else { continue };
            if retention == Retention::Delete {
                self.live.can_own().await?;
            }
            let patch = claim::owning(cluster, &live, retention);
            match self.change("set the owner of PersistentVolumeClaim", &live, patch).await {
                Err(error) if error.is_forbidden() && owners.may_stay() => refusal = Some(error),
                changed => owned = owned.and(changed),
            }
        }
        if let Some(error) = &refusal {
            let note = format!("volume claims will be retained when this KvCluster is deleted: {error}");
            events.warning(&cluster.object_ref(&()), "VolumesStay", &note).await;
        }
        pass.owners_checked(owned.is_ok(), refusal.is_some(), memory);
        owned
    }

    /// Requests other sizes for the volumes of members. The first refusal of a size is reported.
    ///
    /// # Errors
    /// Fails if the lease is not held or the API server cannot be reached.
    pub async fn resize(
        self,
        observations: &Observations,
        pass: &Pass,
        memory: &mut Memory,
        events: &Events,
    ) -> Result<(), Error> {
        let cluster = self.live.cluster;
        let mut resized = Ok(());
        for resize in pass.resizes(memory, clock::now()) {
            let observation = observations.members.get(&resize.node);
            let Some(live) = observation.and_then(|observation| observation.claim.as_deref()) else {
                continue;
            };
            let patch = claim::resizing(cluster, live, resize.size);
            match self.change("resize PersistentVolumeClaim", live, patch).await {
                Ok(()) => memory.volumes.accepted(&resize),
                Err(error) if error.is_refusal() => {
                    let why = error.to_string();
                    if memory.volumes.refused(resize, why.clone(), clock::now()) {
                        events.warning(&cluster.object_ref(&()), "VolumeNotEnlarged", &why).await;
                    }
                }
                // The next pass sees the current state.
                Err(error) if error.is_race() => {}
                Err(error) => resized = resized.and(Err(error)),
            }
        }
        resized
    }
}
