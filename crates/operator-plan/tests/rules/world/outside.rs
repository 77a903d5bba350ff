//! Events from outside the cluster.

use std::collections::BTreeSet;

use operator_plan::{Claim, ClusterId, NodeId, Recorded, Remembered, RetainedVolumes, Retention, Template};

use super::{EDITED, Group, World};

impl World {
    pub fn kill_pod(&mut self, node: NodeId) {
        if let Some(objects) = self.objects.get_mut(&node) {
            objects.pod = None;
        }
        self.elect();
    }

    pub fn wipe(&mut self, node: NodeId) {
        self.drop_claim(node);
        self.kill_pod(node);
    }

    /// A person deletes the claim, which disappears once no pod uses it.
    pub fn doom(&mut self, node: NodeId) {
        if let Some(claim) = self.claim_mut(node) {
            claim.deleting = true;
        }
    }

    /// The machine with the volume is lost.
    pub fn lose_machine(&mut self, node: NodeId) {
        if let Some(claim) = self.claim_mut(node) {
            claim.lost = true;
        }
        self.kill_pod(node);
    }

    pub fn damage(&mut self, node: NodeId) {
        if let Some(disk) = self.disks.get_mut(&node) {
            disk.damaged = true;
        }
        self.elect();
    }

    pub fn delete_set(&mut self, node: NodeId) {
        if let Some(objects) = self.objects.get_mut(&node) {
            objects.set = None;
        }
        self.kill_pod(node);
    }

    pub fn ask_to_replace(&mut self, node: NodeId) {
        if let Some(set) = self.objects.get_mut(&node).and_then(|objects| objects.set.as_mut()) {
            set.replace = true;
        }
    }

    fn claim_mut(&mut self, node: NodeId) -> Option<&mut Claim> {
        self.objects.get_mut(&node)?.claim.as_mut()
    }

    /// The KvCluster is deleted and created again with the same name.
    pub fn recreate(&mut self) {
        let keeps = self.spec.retention == Retention::Retain;
        for objects in self.objects.values_mut() {
            (objects.set, objects.pod) = (None, None);
            objects.claim = objects.claim.take().filter(|claim| keeps || claim.removed);
        }
        self.objects.retain(|_, objects| objects.claim.is_some());
        self.disks.retain(|node, _| self.objects.contains_key(node));
        (self.recorded, self.remembered) = (Recorded::default(), Remembered::default());
        self.spec.retained_volumes = None;
        self.group.leader = None;
        // No call in progress can still mention a deleted disk.
        self.discarded.clear();
        if self.claims().all(|(_, claim)| claim.deleting || claim.unused) {
            self.forget_group();
        }
    }

    /// The KvCluster is deleted and created again, but its objects are left behind and keep running.
    pub fn orphan(&mut self) {
        self.objects
            .values_mut()
            .filter_map(|objects| objects.set.as_mut())
            .for_each(|set| set.orphaned = true);
        (self.recorded, self.remembered) = (Recorded::default(), Remembered::default());
        self.spec.retained_volumes = None;
        self.discarded.clear();
        // A deleted claim stays for as long as its pod runs.
        if self.claims().all(|(_, claim)| claim.deleting || claim.unused) && !self.runs_orphaned() {
            self.forget_group();
        }
    }

    /// Whether an earlier cluster of this name is running without a KvCluster.
    pub fn runs_orphaned(&self) -> bool {
        let is_orphaned = |node: &NodeId| {
            let set = self.object(*node).and_then(|objects| objects.set.as_ref());
            set.is_some_and(|set| set.orphaned) && self.lives(*node)
        };
        self.recorded.cluster_id.is_none() && self.group.members.keys().any(is_orphaned)
    }

    /// Whether the volume is marked as never used.
    pub(super) fn counts_as_unused(&self, node: NodeId) -> bool {
        let claim = self.object(node).and_then(|objects| objects.claim.as_ref());
        claim.is_some_and(|claim| claim.unused)
    }

    /// Somebody scales the StatefulSet of a member.
    pub fn scale_set(&mut self, node: NodeId, replicas: u32) {
        if let Some(set) = self.objects.get_mut(&node).and_then(|objects| objects.set.as_mut()) {
            set.replicas = replicas;
        }
    }

    /// Somebody changes the image in the StatefulSet of a member.
    pub fn edit_set(&mut self, node: NodeId) {
        if let Some(set) = self.objects.get_mut(&node).and_then(|objects| objects.set.as_mut()) {
            set.template = Template(EDITED.to_owned());
        }
    }

    /// Follows the instructions of the operator if several clusters could be adopted: the latest one is meant.
    fn label_older_volumes(&mut self) {
        let cluster_of = |node: &NodeId| self.object(*node)?.claim.as_ref()?.cluster_id.clone();
        let Some(latest) = self.group.members.keys().find_map(cluster_of) else { return };
        for claim in self.objects.values_mut().filter_map(|objects| objects.claim.as_mut()) {
            claim.removed |= claim.cluster_id.as_ref().is_some_and(|cluster| *cluster != latest);
        }
    }

    /// A person decides what to do with volumes of an earlier cluster. It is only adopted if a majority of its voters
    /// still exists.
    pub fn decide(&mut self, adopt: bool) {
        if self.recorded.cluster_id.is_some() {
            return;
        }
        let begins_anew = self.spec.retained_volumes == Some(RetainedVolumes::StartNew);
        if begins_anew && !(adopt && self.runs_orphaned()) {
            // Follow the instructions of the operator: no cluster can start beside a running one.
            for objects in
                self.objects.values_mut().filter(|all| all.set.as_ref().is_some_and(|set| set.orphaned))
            {
                (objects.set, objects.pod) = (None, None);
            }
            return;
        }
        if self.runs_orphaned() {
            let wish = if adopt { RetainedVolumes::Adopt } else { RetainedVolumes::StartNew };
            self.spec.retained_volumes = Some(wish);
            return;
        }
        if self.spec.retained_volumes.is_some() {
            return self.label_older_volumes();
        }
        let claims = self.claims().filter(|(_, claim)| !claim.removed && !claim.deleting);
        let clusters: BTreeSet<Option<ClusterId>> =
            claims.map(|(_, claim)| claim.cluster_id.clone()).collect();
        let voters = self.voters();
        let kept = voters.iter().filter(|node| self.keeps_disk(**node)).count();
        if adopt && clusters.len() == 1 && kept * 2 > voters.len() {
            self.spec.retained_volumes = Some(RetainedVolumes::Adopt);
        } else {
            // The group is replaced once the next cluster has an id.
            self.spec.retained_volumes = Some(RetainedVolumes::StartNew);
        }
    }

    pub(super) fn forget_group(&mut self) {
        self.group = Group::default();
        self.told = self.told.take().map(|_| operator_plan::Regions::default());
        self.repairing = 0;
        self.behind.clear();
        self.decommissioning.clear();
        self.silent_since.clear();
    }

    /// Whether its disk exists and is not about to be deleted.
    fn keeps_disk(&self, node: NodeId) -> bool {
        self.has_disk(node) && !self.is_doomed(node)
    }

    pub fn is_doomed(&self, node: NodeId) -> bool {
        let claim = self.object(node).and_then(|objects| objects.claim.as_ref());
        claim.is_some_and(|claim| claim.deleting)
    }

    pub fn is_to_be_replaced(&self, node: NodeId) -> bool {
        self.object(node).and_then(|objects| objects.set.as_ref()).is_some_and(|set| set.replace)
    }

    /// Whether a majority of the voters would keep their disks without this one, whether or not a pending change
    /// succeeds.
    pub fn can_lose_disk(&self, node: NodeId) -> bool {
        let before = self.group.uncommitted.as_ref().map(|(members, ..)| members);
        [Some(&self.group.members), before].into_iter().flatten().all(|members| {
            let voters = || members.iter().filter(|(_, (_, role))| *role == operator_plan::Role::Voter);
            let kept = voters().filter(|(voter, _)| **voter != node && self.keeps_disk(**voter)).count();
            !voters().any(|(voter, _)| *voter == node) || kept * 2 > voters().count()
        })
    }

    pub fn claims(&self) -> impl Iterator<Item = (&NodeId, &Claim)> {
        self.objects.iter().filter_map(|(node, objects)| Some((node, objects.claim.as_ref()?)))
    }

    pub fn template_of(&self, node: NodeId) -> Option<&Template> {
        Some(&self.objects.get(&node)?.pod.as_ref()?.template)
    }
}
