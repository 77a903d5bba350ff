//! Volume claims: the size that each one requests, and whether it is deleted with the KvCluster.

use std::collections::BTreeMap;
use std::slice;
use std::time::Duration;

use crate::ids::{ClusterId, NodeId, Uid};
use crate::memory::Memory;
use crate::mutant::{Mutant, planted};
use crate::observed::{Claim, Recorded, Remembered, Retention, Spec, VolumeSize};
use crate::pass::Pass;

/// Pause before a refused size is requested again. A quota may have been raised in the meantime.
const BETWEEN_REQUESTS: Duration = Duration::from_secs(300);
const MEBIBYTE: u64 = 1 << 20;

/// The sizes of a volume in bytes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Volume {
    /// The size that the claim requests.
    pub requested: Option<u64>,
    /// The size to which the operator last changed that request. `None` if it never did.
    pub requested_by_operator: Option<u64>,
    /// The current size. `None` if there is no volume yet.
    pub capacity: Option<u64>,
    /// Whether the claim is bound to the volume. Only then may it request a larger one.
    pub bound: bool,
    /// Whether the storage reports that it cannot expand the volume.
    pub infeasible: bool,
}

impl Volume {
    /// Returns the size that the claim should request instead of the current one, given the size in the spec. `None` if
    /// the request is right.
    ///
    /// A request that is too small is raised. One that is too large is lowered if the operator made it and the volume
    /// has not been expanded yet, because the size in the spec may have been a typo.
    #[must_use]
    pub fn next_request(&self, wanted: u64) -> Option<u64> {
        let requested = self.requested?;
        if requested < wanted {
            return self.bound.then_some(wanted);
        }
        let capacity = self.capacity?;
        // Kubernetes only accepts a smaller request if it exceeds the capacity.
        let least = (capacity / MEBIBYTE + 1).saturating_mul(MEBIBYTE);
        let needed = if wanted > capacity { wanted } else { least };
        let is_own = self.requested_by_operator == Some(requested);
        (needed < requested && is_own && !planted(Mutant::MistakenSizeKept)).then_some(needed)
    }

    /// Compares the volume with the size in the spec. `is_refused`: whether the API server has refused to raise the
    /// request to that size.
    #[must_use]
    pub fn compare(&self, wanted: u64, is_refused: bool) -> VolumeSize {
        let is_less = |size: Option<u64>| size.is_some_and(|size| size < wanted);
        let is_small = is_less(self.capacity) || (self.bound && is_less(self.requested));
        match is_refused || self.infeasible {
            _ if !is_small => VolumeSize::Enough,
            true => VolumeSize::Fixed,
            false => VolumeSize::Grows,
        }
    }
}

/// A new size for the volume of a member.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Resize {
    /// The member.
    pub node: NodeId,
    /// The uid of its claim.
    pub uid: Uid,
    /// The size to request, in bytes.
    pub size: u64,
}

/// The owners of a volume claim. Kubernetes deletes the claim once all of its owners are gone.
#[derive(Clone, Debug)]
pub struct Owners {
    /// The cluster id in the label of the claim.
    pub cluster_id: Option<ClusterId>,
    /// Whether the claim is marked as the volume of a removed member.
    pub removed: bool,
    /// Whether the claim is being deleted.
    pub deleting: bool,
    /// The KvClusters among its owners.
    pub clusters: Vec<Uid>,
}

impl Owners {
    /// Returns how the owners have to change: with `Retain`, the claim must outlive every KvCluster; with `Delete`, it
    /// must be owned by `cluster`. `None` if they are right, or if the claim is not the operator's to change.
    #[must_use]
    pub fn next(&self, cluster: &Uid, spec: &Spec, recorded: &Recorded) -> Option<Retention> {
        let is_left_alone = spec.paused || spec.deleting;
        let wanted: &[Uid] = match spec.retention {
            Retention::Retain => &[],
            // The claim of a removed member was kept for a person to look at.
            Retention::Delete if is_left_alone || self.removed => return None,
            Retention::Delete => slice::from_ref(cluster),
        };
        let is_used = recorded.is_own_id(self.cluster_id.as_ref()) && !self.deleting;
        (is_used && self.clusters != wanted).then_some(spec.retention)
    }

    /// Whether the claim may stay as it is if the API server forbids the change of its owners. An operator that may not
    /// delete claims may also lack the permission to own them. The volume is then retained, so nothing is lost.
    #[must_use]
    pub fn may_stay(&self) -> bool {
        self.clusters.is_empty()
    }
}

/// What the operator remembers about volume claims.
#[derive(Clone, Debug, Default)]
pub struct Volumes {
    /// The last refused size of each volume, with the reason and the time.
    refused: BTreeMap<NodeId, (Resize, String, Duration)>,
    /// The KvCluster and the generation for which the owners of all claims were last confirmed.
    confirmed: Option<(Uid, i64)>,
    /// The KvCluster and the generation for which claims stay without an owner, because the operator may not own them.
    unowned: Option<(Uid, i64)>,
}

impl Volumes {
    fn may_request(&self, resize: &Resize, now: Duration) -> bool {
        match self.refused.get(&resize.node) {
            Some((refused, _, at)) if refused == resize => {
                now.saturating_sub(*at) >= BETWEEN_REQUESTS && !planted(Mutant::RefusedSizeDropped)
            }
            _ => true,
        }
    }

    /// Records that the API server refused a size. Returns whether to report that: only the first refusal is news.
    pub fn refused(&mut self, resize: Resize, why: String, now: Duration) -> bool {
        let earlier = self.refused.insert(resize.node, (resize.clone(), why, now));
        earlier.is_none_or(|(earlier, ..)| earlier != resize)
    }

    /// Records that the API server accepted a size.
    pub fn accepted(&mut self, resize: &Resize) {
        self.refused.remove(&resize.node);
    }

    /// Returns the refused sizes and the reasons.
    pub(crate) fn refusals(&self) -> Vec<(Resize, String)> {
        self.refused.values().map(|(resize, why, _)| (resize.clone(), why.clone())).collect()
    }

    /// Forgets members that no longer exist.
    pub(crate) fn keep(&mut self, is_known: impl Fn(NodeId) -> bool) {
        self.refused.retain(|node, _| is_known(*node));
    }
}

impl Pass {
    /// Returns the sizes to request when there is nothing else to do.
    #[must_use]
    pub fn resizes(&self, memory: &Memory, now: Duration) -> Vec<Resize> {
        let observed = self.observed();
        if !self.may_change_objects() {
            return Vec::new();
        }
        let resize = |node: &NodeId| {
            let claim = observed.objects.get(node)?.claim.as_ref()?;
            let is_used = observed.recorded.may_use(claim);
            let size = claim.volume.next_request(observed.spec.volume_size).filter(|_| is_used)?;
            Some(Resize { node: *node, uid: claim.uid.clone(), size })
        };
        let resizes = self.plan().roles.keys().filter_map(resize);
        resizes.filter(|resize| memory.volumes.may_request(resize, now)).collect()
    }

    fn generation(&self) -> (Uid, i64) {
        (self.cluster().uid.clone(), self.observed().spec.generation)
    }

    /// Whether the owners of all claims have to be checked on the API server, given those in the cache.
    ///
    /// A change of the spec only counts as complete after that, because a user who has set `Retain` and waited may then
    /// delete the KvCluster. Since the cache may lag behind, this is done once for each generation.
    #[must_use]
    pub fn checks_owners(&self, cached: impl IntoIterator<Item = Owners>, memory: &Memory) -> bool {
        let confirmed = memory.volumes.confirmed.as_ref();
        let is_confirmed = confirmed == Some(&self.generation());
        // Claims do not exist before the cluster has an id.
        self.observed().recorded.cluster_id.is_some()
            && !(is_confirmed && cached.into_iter().all(|owners| self.next_owner(&owners, memory).is_none()))
    }

    /// Returns how the owners of a claim have to change, as [`Owners::next`] does. `None` also if the API server has
    /// forbidden it.
    #[must_use]
    pub fn next_owner(&self, owners: &Owners, memory: &Memory) -> Option<Retention> {
        let is_forbidden = memory.volumes.unowned.as_ref() == Some(&self.generation());
        let stays = is_forbidden && owners.may_stay();
        owners.next(&self.cluster().uid, &self.observed().spec, &self.observed().recorded).filter(|_| !stays)
    }

    /// Records the result of a check of all owners. `are_right`: whether no change failed. `is_forbidden`: whether the
    /// API server forbade a change for a claim that [may stay](Owners::may_stay) as it is.
    pub fn owners_checked(&self, are_right: bool, is_forbidden: bool, memory: &mut Memory) {
        if is_forbidden {
            memory.volumes.unowned = Some(self.generation());
        }
        memory.volumes.confirmed = are_right.then(|| self.generation());
    }
}

/// Compares the volume of a member with the spec, for plans and messages.
pub(crate) fn compare(
    node: NodeId,
    claim: &mut Claim,
    spec: &Spec,
    recorded: &Recorded,
    remembered: &Remembered,
) {
    if !recorded.may_use(claim) {
        return;
    }
    let wanted = Resize { node, uid: claim.uid.clone(), size: spec.volume_size };
    let refusal = remembered.refused_sizes.iter().find(|(refused, _)| *refused == wanted);
    claim.size = claim.volume.compare(spec.volume_size, refusal.is_some());
    claim.not_grown = refusal.map(|(_, why)| why.clone());
}
