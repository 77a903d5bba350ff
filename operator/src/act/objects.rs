//! Creates, changes and deletes the objects of a member, and Jobs.

use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::batch::v1::Job;
use k8s_openapi::api::core::v1::{PersistentVolumeClaim, Pod};
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use operator_plan::{NodeId, Task, Uid};
use serde_json::{Value, json};

use super::Act;
use crate::error::Error;
use crate::live::{MANAGER, Object, described};
use crate::objects::{self, annotations, edits, labels, names};
use crate::workers::tasks;

/// The field manager for marks on a claim, which must survive every apply of the claim itself.
const MARKING_MANAGER: &str = "kvcluster-operator-removal";
/// The field manager for what is noted on a StatefulSet that the server stored differently from what was applied.
const ACCEPTING_MANAGER: &str = "kvcluster-operator-acceptance";
/// The field manager for the number of pods once it has been changed.
const SCALING_MANAGER: &str = "kvcluster-operator-scale";

impl Act<'_> {
    pub(super) async fn create_claim(self, node: NodeId, region: Option<&str>) -> Result<(), Error> {
        let mut wanted = objects::claim(self.live.cluster, node.0);
        wanted.annotations_mut().insert(annotations::UNUSED.into(), labels::TRUE.into());
        wanted.labels_mut().extend(region.map(|region| (labels::REGION.to_owned(), region.to_owned())));
        self.create(wanted).await.map(drop)
    }

    /// Returns the StatefulSet of a member, in the region that its claim records.
    async fn wanted_set(self, node: NodeId, replicas: u32) -> Result<StatefulSet, Error> {
        let mut wanted = objects::set(self.live.cluster, node.0, replicas, self.live.kube.platform());
        let claim = self.live.read::<PersistentVolumeClaim>(&wanted.name_any()).await?;
        if let Some(region) = claim.as_ref().and_then(objects::region::of_claim) {
            objects::region::confine(&mut wanted, region);
        }
        Ok(wanted)
    }

    pub(super) async fn create_set(self, node: NodeId) -> Result<(), Error> {
        let mut wanted = self.wanted_set(node, 1).await?;
        edits::note(&mut wanted, None, Timestamp::now());
        match self.create(wanted).await? {
            Some(stored) => self.accept(&stored).await,
            None => Ok(()),
        }
    }

    pub(super) async fn create_job(self, task: &Task) -> Result<(), Error> {
        self.create(tasks::job(self.live.cluster, task, self.live.kube.platform())).await.map(drop)
    }

    pub(super) async fn delete_job(self, name: &str, uid: &Uid) -> Result<(), Error> {
        self.live.delete(&self.live.same::<Job>(name, uid).await?).await
    }

    /// Accepts what an admission webhook has changed in a StatefulSet.
    async fn accept(self, stored: &StatefulSet) -> Result<(), Error> {
        let Some(patch) = edits::acceptance(stored) else { return Ok(()) };
        let call = "accept StatefulSet as stored";
        self.live.merge::<StatefulSet>(call, ACCEPTING_MANAGER, &stored.name_any(), patch).await
    }

    /// Creates an object by server-side apply, so that later changes have the same field manager, but never overwrites
    /// an existing one. An object of this cluster that lost the labels used to find it gets them back; the result is
    /// then `None`.
    async fn create<K: Object>(self, wanted: K) -> Result<Option<K>, Error> {
        let name = wanted.name_any();
        let Some(existing) = self.live.read::<K>(&name).await? else {
            return self.live.apply("create", &wanted).await.map(Some);
        };
        let what = described::<K>(&name);
        let has = |key| existing.labels().get(key) == wanted.labels().get(key);
        if !self.live.owns(&existing) || (has(labels::CLUSTER) && !has(labels::CLUSTER_ID)) {
            return Err(Error::NameTaken { what });
        }
        if has(labels::CLUSTER) {
            return Err(Error::Outdated { what });
        }
        // Its volume is where it is, whatever region a new member would get.
        let mut lost = wanted.labels().clone();
        lost.remove(labels::REGION);
        let patch = json!({ "metadata": {
            "uid": existing.uid(),
            "resourceVersion": existing.resource_version(),
            "labels": lost,
        }});
        self.live.merge::<K>("label again", MANAGER, &name, patch).await.map(|()| None)
    }

    pub(super) async fn scale_set(self, node: NodeId, uid: &Uid, replicas: u32) -> Result<(), Error> {
        let name = names::member(self.live.cluster, node.0);
        let patch = objects::set::scaling(&self.live.same(&name, uid).await?, replicas);
        self.live.merge::<StatefulSet>("scale StatefulSet", SCALING_MANAGER, &name, patch).await
    }

    /// Applies the desired StatefulSet over the version that was just read, and keeps the number of pods.
    pub(super) async fn update_set(self, node: NodeId, uid: &Uid) -> Result<(), Error> {
        let live: StatefulSet = self.live.same(&names::member(self.live.cluster, node.0), uid).await?;
        let replicas = live.spec.as_ref().and_then(|spec| spec.replicas).unwrap_or_default();
        let replicas = u32::try_from(replicas).unwrap_or_default();
        let mut wanted = self.wanted_set(node, replicas).await?;
        wanted.metadata.resource_version = live.resource_version();
        edits::note(&mut wanted, Some(&live), Timestamp::now());
        let stored = self.live.apply("apply StatefulSet", &wanted).await?;
        self.accept(&stored).await
    }

    pub(super) async fn mark_used(self, node: NodeId, uid: &Uid) -> Result<(), Error> {
        let is_kept = |live: &PersistentVolumeClaim| {
            live.metadata.deletion_timestamp.is_none() && !objects::claim::is_removed(live)
        };
        let live = self.claim_if(node, uid, is_kept).await?;
        self.mark_claim(&live, "annotations", json!({ annotations::UNUSED: null })).await
    }

    pub(super) async fn mark_removed(self, node: NodeId, uid: &Uid, unused: bool) -> Result<(), Error> {
        let live = self.claim_to_discard(node, uid, unused).await?;
        self.mark_claim(&live, "labels", json!({ labels::REMOVED: labels::TRUE })).await
    }

    /// Reads the claim, unless it was seen as `unused` and has been marked as used since.
    async fn claim_to_discard(
        self,
        node: NodeId,
        uid: &Uid,
        unused: bool,
    ) -> Result<PersistentVolumeClaim, Error> {
        self.claim_if(node, uid, |live| !unused || objects::claim::is_unused(live)).await
    }

    /// Reads the claim, if it is still the one that the plan was based on, and `is_as_planned`.
    async fn claim_if(
        self,
        node: NodeId,
        uid: &Uid,
        is_as_planned: impl FnOnce(&PersistentVolumeClaim) -> bool,
    ) -> Result<PersistentVolumeClaim, Error> {
        let name = names::member(self.live.cluster, node.0);
        let live = Some(self.live.same(&name, uid).await?).filter(is_as_planned);
        live.ok_or_else(|| Error::Outdated { what: described::<PersistentVolumeClaim>(&name) })
    }

    /// Changes `field` in the metadata of the claim, unless the claim has changed since it was read.
    async fn mark_claim(self, live: &PersistentVolumeClaim, field: &str, marks: Value) -> Result<(), Error> {
        let patch = json!({ "metadata": {
            "uid": live.uid(),
            "resourceVersion": live.resource_version(),
            field: marks,
        }});
        self.live.merge::<PersistentVolumeClaim>("mark claim", MARKING_MANAGER, &live.name_any(), patch).await
    }

    pub(super) async fn delete_pod(self, node: NodeId, uid: &Uid) -> Result<(), Error> {
        self.live.delete(&self.live.same::<Pod>(&names::pod(self.live.cluster, node.0), uid).await?).await
    }

    pub(super) async fn delete_set(self, node: NodeId, uid: &Uid) -> Result<(), Error> {
        self.live
            .delete(&self.live.same::<StatefulSet>(&names::member(self.live.cluster, node.0), uid).await?)
            .await
    }

    pub(super) async fn delete_claim(self, node: NodeId, uid: &Uid, unused: bool) -> Result<(), Error> {
        self.live.delete(&self.claim_to_discard(node, uid, unused).await?).await
    }
}
