//! The input of a plan: what is known about a cluster.

use std::collections::{BTreeMap, BTreeSet};

use crate::action::Action;
use crate::ids::{ClusterId, DiskId, NodeId, Position, Template, Uid};
use crate::jobs::Job;
use crate::layout::{Layout, Site};
use crate::origin::{Origin, RecoveryRecord, RecoverySpec};
use crate::ranges::{Placement, Ranges};
use crate::regions::{Regions, Rule};
use crate::security::Findings;
use crate::tolerance::Tolerance;
use crate::volumes::{Resize, Volume};

/// Everything that a plan depends on.
#[derive(Clone, Debug)]
pub struct Observed {
    /// The wishes of the user.
    pub spec: Spec,
    /// What the operator recorded in the status earlier.
    pub recorded: Recorded,
    /// What the operator remembers of earlier looks.
    pub remembered: Remembered,
    /// The leader's view. `None` if no reachable node leads.
    pub leader: Option<LeaderView>,
    /// Time without a leader in milliseconds; 0 if there is one.
    pub leaderless_millis: u64,
    /// Objects that have the name of a member of this cluster.
    pub objects: BTreeMap<NodeId, MemberObjects>,
    /// Explains why the client Service does not reach the members. `None` if it does.
    pub misled: Option<String>,
    /// Explains why Services, labels or volume owners could not be maintained. `None` if they are correct.
    pub not_kept: Option<String>,
    /// The outcome of maintaining certificates and modes.
    pub security: Findings,
    /// The Jobs for restores and recoveries. `None` if they cannot be listed.
    pub jobs: Option<Vec<Job>>,
}

/// The wishes of the user, from the spec and metadata of the KvCluster.
#[derive(Clone, Debug)]
pub struct Spec {
    /// The generation, which increases with every change of the spec.
    pub generation: i64,
    /// Number of members; at least 1.
    pub replicas: u32,
    /// The most copies that a range should have. `None`: the default.
    pub replication: Option<u32>,
    /// Whether small, quiet ranges are merged.
    pub merges: bool,
    /// The keys at which ranges should start, in any order.
    pub split_keys: Vec<Vec<u8>>,
    /// The regions of the members and of the system rule, earlier ones first. Empty: regions play no part.
    pub regions: Vec<String>,
    /// The other rules.
    pub rules: Vec<Rule>,
    /// Whether the operator only observes.
    pub paused: bool,
    /// Whether the KvCluster is being deleted.
    pub deleting: bool,
    /// The size of each volume in bytes.
    pub volume_size: u64,
    /// What happens to the volumes of removed members.
    pub retention: Retention,
    /// What to do with volumes of an earlier cluster of this name. `None`: ask the user.
    pub retained_volumes: Option<RetainedVolumes>,
    /// Silence in milliseconds after which a member is replaced. `None`: replace only members that are certainly lost.
    pub replace_after_millis: Option<u64>,
    /// The template that every pod should have.
    pub template: Template,
    /// The restore and the recovery to carry out.
    pub recovery: RecoverySpec,
}

/// What happens to the volumes of removed members.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Retention {
    /// The volume is kept, and no other member uses it.
    Retain,
    /// The volume is deleted.
    Delete,
}

/// What to do with volumes of an earlier cluster of the same name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RetainedVolumes {
    /// Runs the earlier cluster again, on its volumes.
    Adopt,
    /// Starts an empty cluster beside them, with higher node ids.
    StartNew,
}

/// What the operator recorded in the status earlier.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Recorded {
    /// The cluster id, generated before any object is created.
    pub cluster_id: Option<ClusterId>,
    /// The first voter and its disk, recorded before the bootstrap.
    pub first: Option<(NodeId, DiskId)>,
    /// Whether the first voter has bootstrapped the cluster.
    pub bootstrapped: bool,
    /// Whether all voters have been ready at least once.
    pub became_available: bool,
    /// The generation in the condition `Available` while that is true: the latest generation that the cluster has
    /// matched. `None` if the condition is not true.
    pub available_at: Option<i64>,
    /// The voters at the last look at a leader, and those [promoted](Action::promoted) since.
    pub voters: Vec<NodeId>,
    /// The configuration at that look. Older ones are not trusted.
    pub configuration_at: Position,
    /// Restores and recoveries.
    pub recovery: RecoveryRecord,
}

impl Recorded {
    /// Records the members that `action` promotes as voters before the action is carried out. Afterwards there may be
    /// no leader to report them, and their pods are then needed to elect one.
    pub fn promote(&mut self, action: &Action) {
        for node in action.promoted() {
            if !self.voters.contains(&node) {
                self.voters.push(node);
            }
        }
    }
}

/// What the operator remembers of earlier looks. All of it can be lost at any time.
#[derive(Clone, Debug, Default)]
pub struct Remembered {
    /// How long the operator has been working or waiting without progress, in milliseconds.
    pub doing_millis: u64,
    /// How long every look has found ranges without a leader, in milliseconds.
    pub leaderless_ranges_millis: u64,
    /// Members that every look has found behind in some range, for longer than a split or a move explains.
    pub lagging: BTreeSet<NodeId>,
    /// Whether the last action, successful or not, was a change of the layout.
    pub layout_was_last: bool,
    /// Objects that the operator turned out to lack the permission to delete.
    pub undeletable: BTreeSet<Uid>,
    /// Actions that were refused recently.
    pub refused: Vec<Refusal>,
    /// Volume sizes that the API server refused, with its reasons.
    pub refused_sizes: Vec<(Resize, String)>,
    /// Time since certificates may last have cut a member off, in milliseconds.
    pub cut_off_millis: BTreeMap<NodeId, u64>,
}

/// An action that was refused although its preconditions still held, for example because of a quota, missing
/// permissions or a name that is taken.
#[derive(Clone, Debug)]
pub struct Refusal {
    /// The action as planned.
    pub action: Action,
    /// Explanation for people, taken from the refusal.
    pub why: String,
}

/// The leader's NodeStatus.
#[derive(Clone, Debug)]
pub struct LeaderView {
    /// The leader.
    pub leader: NodeId,
    /// The term in which it leads.
    pub term: u64,
    /// The members of the current configuration.
    pub members: Vec<MemberView>,
    /// The log position of that configuration.
    pub configuration_at: Position,
    /// Whether the configuration is committed. Changes are only planned on committed ones.
    pub committed: bool,
    /// The node id that is reserved but not added yet.
    pub reserved: Option<NodeId>,
    /// Members whose snapshots are repeatedly overtaken by the log.
    pub catch_up_stalled: Vec<NodeId>,
    /// Voters that are short of disk space, if writes are refused because of it.
    pub short_of_space: Vec<NodeId>,
    /// Voters whose clocks are wrong.
    pub skewed_clocks: Vec<NodeId>,
    /// The leader's own replicas. `None` if the cluster has not been split.
    pub ranges: Option<Ranges>,
    /// The layout. `None` until all members run a version that knows ranges.
    pub layout: Option<Layout>,
    /// The regions and rules. `None` until all members run a version that knows regions.
    pub regions: Option<Regions>,
    /// The places of the ranges. `None` if the cluster has not been split, or if the leader has made no plan yet.
    pub placement: Option<Placement>,
    /// The failures that the cluster survives. `None` before version 0.2.0, and if the leader has made no plan yet.
    pub tolerance: Option<Tolerance>,
}

impl LeaderView {
    pub(crate) fn voters(&self) -> usize {
        self.members.iter().filter(|member| member.role == Role::Voter).count()
    }
}

/// The role of a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// Counts towards the quorum of the system range.
    Voter,
    /// Receives its log and serves follower reads. It may vote in other ranges.
    Learner,
}

/// The leader's view of a member.
#[derive(Clone, Debug)]
pub struct MemberView {
    /// Its node id.
    pub node: NodeId,
    /// The disk that it joined with.
    pub disk: DiskId,
    /// Its role.
    pub role: Role,
    /// The last log index that is durable on the member.
    pub matched: u64,
    /// How long it has been silent, in milliseconds. A new leader starts counting at zero.
    pub silent_millis: u64,
    /// Whether the leader has heard from it within an election timeout.
    pub answers: bool,
    /// Whether it is up to date enough to be promoted or to lead, in all its ranges.
    pub caught_up: bool,
}

/// The objects of a member.
#[derive(Clone, Debug, Default)]
pub struct MemberObjects {
    /// Its volume claim.
    pub claim: Option<Claim>,
    /// Its StatefulSet.
    pub set: Option<Set>,
    /// Its pod.
    pub pod: Option<Pod>,
    /// Where its pod runs. `None` if that is not known at the moment.
    pub site: Option<Site>,
    /// The region of that machine. Empty if its label is missing or cannot be read.
    pub machine_region: Option<String>,
    /// The report of the node in the pod.
    pub report: Option<Report>,
    /// The share of the data that the node has copied, in per cent. `None` if it is not copying any, or if their size
    /// is not known yet.
    pub copied_percent: Option<u64>,
    /// Why there is no report although Kubernetes reaches the node.
    pub silence: Option<String>,
    /// Why the TLS handshake with the node fails although it runs.
    pub refused_handshake: Option<String>,
    /// Whether its next pod needs a Secret that is missing or has no valid certificate, as far as is known.
    pub lacks_certificate: bool,
    /// Why Kubernetes does not create the pod, for example because of a quota or a missing priority class.
    pub no_pod: Option<String>,
}

/// A volume claim.
#[derive(Clone, Debug)]
pub struct Claim {
    /// The uid of this incarnation.
    pub uid: Uid,
    /// The cluster id in its label. `None` if no operator created the claim.
    pub cluster_id: Option<ClusterId>,
    /// The region that its member was assigned to, if any.
    pub region: Option<String>,
    /// Whether it is marked as the volume of a removed member.
    pub removed: bool,
    /// Whether it is being deleted.
    pub deleting: bool,
    /// Whether its volume is gone, or can only be used on a machine that is gone.
    pub lost: bool,
    /// The sizes of its volume.
    pub volume: Volume,
    /// The size of its volume compared with the spec. [`NodeObservations::observed`](crate::Look::observed) sets it.
    pub size: VolumeSize,
    /// Why it stays too small, if the API server gave a reason. Set together with `size`.
    pub not_grown: Option<String>,
    /// Whether it certainly holds no data, because no node has been told to use it yet.
    pub unused: bool,
    /// Its size and age, for messages.
    pub about: String,
}

/// The size of a volume compared with the spec.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum VolumeSize {
    /// Large enough, unknown, or no longer relevant.
    Enough,
    /// Too small, and being expanded.
    Grows,
    /// Too small, and its storage cannot expand it.
    Fixed,
}

/// A StatefulSet with 0 or 1 replicas.
#[derive(Clone, Debug)]
pub struct Set {
    /// The uid of this incarnation.
    pub uid: Uid,
    /// The desired number of pods.
    pub replicas: u32,
    /// The template of its next pod. If somebody edited the StatefulSet, this differs from every template of the
    /// operator.
    pub template: Template,
    /// How long it has had this template, in milliseconds. `None`: longer than was recorded.
    pub template_millis: Option<u64>,
    /// Whether the user requested a replacement for this member.
    pub replace: bool,
    /// Whether it has no KvCluster as its owner, because its KvCluster was deleted without its objects.
    pub orphaned: bool,
    /// Whether it is being deleted.
    pub deleting: bool,
}

/// A pod.
#[derive(Clone, Debug)]
pub struct Pod {
    /// The uid of this incarnation.
    pub uid: Uid,
    /// Whether its node reports that it can serve.
    pub ready: bool,
    /// The template that it was created from.
    pub template: Template,
    /// Whether it is being deleted.
    pub deleting: bool,
    /// Why it cannot run, if waiting does not help: its image, crashes of its container, or no machine that fits.
    pub stuck: Option<String>,
    /// Whether no machine fits, which says nothing about the template.
    pub unschedulable: bool,
}

/// The report of a node about itself.
#[derive(Clone, Debug)]
pub struct Report {
    /// Its cluster. `None` if its disk is empty.
    pub cluster_id: Option<ClusterId>,
    /// Its node id. `None` if its disk is empty or unreadable.
    pub node: Option<NodeId>,
    /// Its disk id. `None` if the disk is unreadable.
    pub disk: Option<DiskId>,
    /// How many times it has been started.
    pub boot: u64,
    /// Its state.
    pub state: ReportedState,
    /// What is wrong with its disk; empty if nothing is.
    pub fault: String,
    /// Whether its free disk space is below the reserve.
    pub below_reserve: bool,
    /// Its replicas. `None` if it knows of no split.
    pub ranges: Option<Ranges>,
    /// How its cluster was created. `None` if that began empty.
    pub origin: Option<Origin>,
}

/// The state of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReportedState {
    /// Its disk is empty, and it waits to be added.
    Waiting,
    /// It takes part in the cluster, in any role.
    Member,
    /// A restore or a recovery has halted it.
    Halted,
    /// Its disk lost data, or a recovery has replaced its cluster.
    LostDisk,
    /// Its data is damaged.
    Corruption,
}
