//! A small cluster that follows the rules of the administration service and of Kubernetes. Objects have incarnations,
//! pods come and go, disks can be wiped, and there is a leader whenever a majority is alive.

mod group;
mod look;
mod objects;
mod outside;
mod ranges;
mod regions;

use std::collections::BTreeMap;

use operator_plan::{
    Action, ClusterId, DiskId, Layout, MemberObjects, NodeId, Observed, Ranges, Recorded, Regions,
    Remembered, Retention, Role, Spec, Template, Uid,
};

pub use group::Group;
pub use look::Caches;
pub use regions::MISSPELT;

/// A template whose pods never run.
pub const BAD: &str = "bad";
/// A template whose pods serve although Kubernetes reports crashes, because another container crashes.
pub const CRASHING: &str = "crashing";
/// The template of a StatefulSet that somebody changed.
const EDITED: &str = "edited";
/// Maximum number of changes that a leader accepts in one call.
const MOST_CHANGES: usize = 16;

/// Duration of a step in milliseconds.
const STEP_MILLIS: u64 = 5_000;
/// Number of steps that a new learner needs to catch up.
const STEPS_TO_CATCH_UP: u8 = 3;
/// Number of steps that the ranges need to leave a member, or to replace their copies on a lost one.
const STEPS_TO_MOVE: u64 = 3;
/// The replicas of a healthy member of a cluster that has been split.
pub const RANGES: Ranges = Ranges { total: 80, replicas: 50, leaderless: 0, behind: 0 };

/// The result of checking a rule; the error describes the violation.
pub type Held = Result<(), String>;

/// Returns the error `broken` unless the rule was kept.
pub fn hold(kept: bool, broken: impl FnOnce() -> String) -> Held {
    if kept { Ok(()) } else { Err(broken()) }
}

#[derive(Clone, Debug)]
struct Disk {
    id: DiskId,
    /// The cluster and node whose data it holds. `None` if it is empty.
    holds: Option<(ClusterId, NodeId)>,
    damaged: bool,
}

#[derive(Clone, Debug)]
pub struct World {
    pub spec: Spec,
    pub recorded: Recorded,
    pub remembered: Remembered,
    pub group: Group,
    /// Whether the keys are in ranges of their own. Otherwise the members are of a version without a layout.
    pub is_split: bool,
    /// The zones that members get in turn, by node id, one letter each. Empty: nobody knows where members run.
    pub zones: &'static str,
    /// The same for the regions of members that were not assigned to one. Empty: their machines have no label.
    pub homes: &'static str,
    /// The region whose machines are down.
    lost_region: Option<String>,
    /// What the cluster has been told about regions. `None`: its version has none.
    pub told: Option<Regions>,
    /// The layout, without the members that depart.
    pub layout: Layout,
    /// The members whose removal has begun, with the remaining number of steps until they are empty.
    pub decommissioning: BTreeMap<NodeId, u64>,
    /// The remaining number of steps until the copies on lost members have been replaced.
    pub repairing: u64,
    /// Whether the operator may delete volumes.
    pub may_delete_claims: bool,
    /// Whether the quota allows more volumes.
    pub may_create_claims: bool,
    objects: BTreeMap<NodeId, MemberObjects>,
    disks: BTreeMap<NodeId, Disk>,
    /// Disks that the operator deleted although their ids were reserved and had a StatefulSet. A delayed call may still
    /// add them.
    discarded: BTreeMap<NodeId, DiskId>,
    /// Members that are catching up, with the remaining number of steps.
    behind: BTreeMap<NodeId, u8>,
    silent_since: BTreeMap<NodeId, u64>,
    /// When each StatefulSet got its template.
    updated_at: BTreeMap<NodeId, u64>,
    now: u64,
    serial: u64,
}

impl World {
    pub fn new(replicas: u32) -> Self {
        Self {
            spec: Spec {
                generation: 1,
                replicas,
                replication: None,
                merges: true,
                split_keys: Vec::new(),
                regions: Vec::new(),
                rules: Vec::new(),
                paused: false,
                deleting: false,
                volume_size: 1 << 30,
                retention: Retention::Retain,
                retained_volumes: None,
                replace_after_millis: None,
                template: Template("1".to_owned()),
                recovery: operator_plan::RecoverySpec::default(),
            },
            recorded: Recorded::default(),
            remembered: Remembered::default(),
            group: Group::default(),
            is_split: false,
            zones: "",
            homes: "",
            lost_region: None,
            told: Some(Regions::default()),
            layout: Layout::default(),
            decommissioning: BTreeMap::new(),
            repairing: 0,
            may_delete_claims: true,
            may_create_claims: true,
            objects: BTreeMap::new(),
            disks: BTreeMap::new(),
            discarded: BTreeMap::new(),
            behind: BTreeMap::new(),
            silent_since: BTreeMap::new(),
            updated_at: BTreeMap::new(),
            now: 0,
            serial: 0,
        }
    }

    fn serial(&mut self) -> String {
        self.serial += 1;
        self.serial.to_string()
    }

    pub fn members(&self) -> Vec<(NodeId, Role)> {
        self.group.members.iter().map(|(node, (_, role))| (*node, *role)).collect()
    }

    pub fn voters(&self) -> Vec<NodeId> {
        self.members().into_iter().filter(|(_, role)| *role == Role::Voter).map(|(node, _)| node).collect()
    }

    pub fn zone(&self, node: NodeId) -> Option<char> {
        self.zones.chars().cycle().nth(usize::try_from(node.0 - 1).unwrap())
    }

    /// Returns the zones of the voters, in alphabetical order.
    pub fn zones_of_voters(&self) -> String {
        let mut zones: Vec<char> = self.voters().into_iter().filter_map(|node| self.zone(node)).collect();
        zones.sort_unstable();
        zones.into_iter().collect()
    }

    pub fn object(&self, node: NodeId) -> Option<&MemberObjects> {
        self.objects.get(&node)
    }

    /// Whether this incarnation is the member's pod. Others are not deleted.
    pub fn is_pod(&self, node: NodeId, uid: &Uid) -> bool {
        self.object(node).and_then(|objects| objects.pod.as_ref()).is_some_and(|pod| pod.uid == *uid)
    }

    /// Whether the disk that the member joined with still exists, is intact and can be used.
    pub fn has_disk(&self, node: NodeId) -> bool {
        let Some((joined, _)) = self.group.members.get(&node) else { return false };
        let is_pinned =
            self.object(node).and_then(|objects| objects.claim.as_ref()).is_some_and(|claim| claim.lost);
        !is_pinned && self.disks.get(&node).is_some_and(|disk| disk.id == *joined && !disk.damaged)
    }

    /// Whether the container of its pod is running.
    fn runs(&self, node: NodeId) -> bool {
        let Some(objects) = self.object(node) else { return false };
        let is_pinned = objects.claim.as_ref().is_none_or(|claim| claim.lost);
        objects.pod.as_ref().is_some_and(|pod| pod.template.0 != BAD) && !is_pinned && self.has_machines(node)
    }

    /// Whether its pod is running on the disk that it joined with.
    pub fn lives(&self, node: NodeId) -> bool {
        self.runs(node) && self.has_disk(node)
    }

    pub fn is_caught_up(&self, node: NodeId) -> bool {
        self.lives(node) && !self.behind.contains_key(&node)
    }

    fn majority(&self, of: &BTreeMap<NodeId, (DiskId, Role)>) -> bool {
        let voters: Vec<&NodeId> =
            of.iter().filter(|(_, (_, role))| *role == Role::Voter).map(|(node, _)| node).collect();
        let living = voters.iter().filter(|node| self.lives(***node)).count();
        !voters.is_empty() && living * 2 > voters.len()
    }

    /// Advances Kubernetes and the group: pods are created, learners catch up, and a leader is elected.
    pub fn goes_on(&mut self) {
        self.objects_go_on();
        self.ranges_go_on();
        self.behind.retain(|_, steps| {
            *steps -= 1;
            *steps > 0
        });
        for (node, _) in self.members() {
            if self.lives(node) {
                self.silent_since.remove(&node);
            } else {
                self.silent_since.entry(node).or_insert(self.now);
            }
        }
        self.now += STEP_MILLIS;
        self.elect();
        self.commit();
        self.leader_returns();
    }

    /// Lets the operator remember for how many steps it has been waiting for a leader.
    pub fn count_time_without_leader(&mut self) {
        let waited = &mut self.remembered.doing_millis;
        *waited = if self.group.leader.is_none() { *waited + STEP_MILLIS } else { 0 };
    }

    /// Records what the operator writes into the status before it acts.
    pub fn note(&mut self, looked_at: &Observed) {
        let Some(view) = looked_at.leader.as_ref().filter(|view| view.committed) else { return };
        if view.configuration_at > self.recorded.configuration_at {
            let voters = view.members.iter().filter(|member| member.role == Role::Voter);
            self.recorded.voters = voters.map(|member| member.node).collect();
            self.recorded.configuration_at = view.configuration_at;
        }
    }

    /// Carries out an action like the operator and the real components, which refuse it if something else has changed.
    pub fn perform(&mut self, action: &Action) -> Held {
        self.recorded.promote(action);
        self.remembered.refused.retain(|refusal| refusal.action != *action);
        match action {
            Action::RecordClusterId => {
                self.forget_group();
                self.recorded.cluster_id = Some(ClusterId(format!("cluster-{}", self.serial())));
            }
            Action::RecordAdoption { cluster_id } => {
                self.recorded.cluster_id = Some(cluster_id.clone());
                self.recorded.bootstrapped = true;
            }
            Action::RecordFirst { node, disk } => self.recorded.first = Some((*node, disk.clone())),
            Action::RecordBootstrapped => self.recorded.bootstrapped = true,
            Action::RecordAvailable => self.recorded.became_available = true,
            Action::Bootstrap { cluster_id, node, disk } => self.bootstrap(cluster_id, *node, disk)?,
            Action::Reserve { planned_on, abandon } => self.reserve(*planned_on, *abandon),
            Action::AddLearner { planned_on, node, disk, .. } => self.add(*planned_on, *node, disk)?,
            Action::ChangeMembers { planned_on, changes, gone } => {
                self.change(*planned_on, changes, *gone)?
            }
            Action::SetLayout(change) => self.set_layout(change.clone()),
            Action::SetRegions(change) => self.set_regions(change.clone()),
            Action::CancelRemoval { node } => _ = self.decommissioning.remove(node),
            Action::Transfer { to } => self.transfer(*to),
            object => self.perform_on_objects(object)?,
        }
        Ok(())
    }
}
