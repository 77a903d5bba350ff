//! The actions that the operator can carry out.

use crate::ids::{ClusterId, DiskId, NodeId, Position, Uid};
use crate::jobs::Task;
use crate::layout::LayoutChange;
use crate::origin::Origin;
use crate::recover::Accepted;
use crate::regions::RegionsChange;

/// One action of the operator. Repeating an action is harmless, or is refused because something else has changed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Action {
    /// Generates a random cluster id and records it in the status.
    RecordClusterId,
    /// Records the id of an earlier cluster in the status, which then runs again on its volumes.
    RecordAdoption {
        /// The id from the labels of the volumes.
        cluster_id: ClusterId,
    },
    /// Creates a volume claim.
    CreateClaim {
        /// The member.
        node: NodeId,
        /// The region that it is assigned to. `None` if the spec has no regions.
        region: Option<String>,
    },
    /// Removes the mark of an unused volume, before a node is told to use it. Refused if the claim was discarded.
    MarkUsed {
        /// The member.
        node: NodeId,
        /// The uid of the claim.
        uid: Uid,
    },
    /// Creates a StatefulSet with one pod.
    CreateSet {
        /// The member.
        node: NodeId,
    },
    /// Records in the status which disk bootstraps the cluster.
    RecordFirst {
        /// The first voter.
        node: NodeId,
        /// Its empty disk.
        disk: DiskId,
    },
    /// Bootstraps the cluster on exactly the recorded disk.
    Bootstrap {
        /// The recorded cluster id.
        cluster_id: ClusterId,
        /// The first voter.
        node: NodeId,
        /// Its empty disk.
        disk: DiskId,
    },
    /// Records in the status that the cluster has been bootstrapped.
    RecordBootstrapped,
    /// Records in the status that the cluster starts from a backup.
    RecordRestore {
        /// The nodes to restore into.
        nodes: Vec<NodeId>,
    },
    /// Records in the status that a person has accepted the plan of a recovery.
    RecordRecovery(Accepted),
    /// Records in the status that the recovery is over, whether or not it has succeeded.
    RecordRecoveryEnd,
    /// Records in the status the cluster that a restore or a recovery has created.
    RecordNewCluster {
        /// The id that its nodes report.
        cluster_id: ClusterId,
        /// How it was created.
        origin: Origin,
    },
    /// Creates a Job.
    CreateJob(Task),
    /// Deletes a Job with its pod.
    DeleteJob {
        /// The name of the Job.
        name: String,
        /// Its uid.
        uid: Uid,
    },
    /// Records in the status that all voters are ready, after which clients are admitted.
    RecordAvailable,
    /// Reserves a new node id, or returns the one that is already reserved.
    Reserve {
        /// The committed configuration that the plan is based on.
        planned_on: Position,
        /// A reservation to abandon.
        abandon: Option<NodeId>,
    },
    /// Add the reserved node as a learner.
    AddLearner {
        /// The committed configuration that the plan is based on.
        planned_on: Position,
        /// The reserved id.
        node: NodeId,
        /// The disk that its pod reports.
        disk: DiskId,
        /// The boot counter that its pod reports.
        boot: u64,
    },
    /// Changes the roles of members or removes members, one right after the other.
    ChangeMembers {
        /// The committed configuration that the plan is based on.
        planned_on: Position,
        /// The changes, in order.
        changes: Vec<Change>,
        /// Whether the disks of the removed members are certainly lost, so that they leave without a drain.
        gone: bool,
    },
    /// Changes the layout.
    SetLayout(LayoutChange),
    /// Changes the regions of members, and the rules.
    SetRegions(RegionsChange),
    /// Calls off a removal that is still moving ranges off its member.
    CancelRemoval {
        /// The member.
        node: NodeId,
    },
    /// Transfers leadership to a voter.
    Transfer {
        /// The next leader.
        to: NodeId,
    },
    /// Marks the claim of a removed member, so that no other member uses it.
    MarkRemoved {
        /// The former member.
        node: NodeId,
        /// The uid of the claim.
        uid: Uid,
        /// As in [`Action::DeleteClaim`].
        unused: bool,
    },
    /// Scales a StatefulSet to one pod or none.
    ScaleSet {
        /// The member.
        node: NodeId,
        /// The uid of the StatefulSet.
        uid: Uid,
        /// 0 or 1.
        replicas: u32,
    },
    /// Updates a StatefulSet, so that the next pod has the current template.
    UpdateSet {
        /// The member.
        node: NodeId,
        /// The uid of the StatefulSet.
        uid: Uid,
    },
    /// Deletes a pod, which the StatefulSet then recreates.
    DeletePod {
        /// The member.
        node: NodeId,
        /// The uid of the pod.
        uid: Uid,
    },
    /// Deletes a StatefulSet that has no pods.
    DeleteSet {
        /// The former member, or a node that was never added.
        node: NodeId,
        /// The uid of the StatefulSet.
        uid: Uid,
    },
    /// Deletes a volume claim.
    DeleteClaim {
        /// The former member, or a node that was never added.
        node: NodeId,
        /// The uid of the claim.
        uid: Uid,
        /// Whether it was seen as unused. If so, this is refused once the claim has been marked as used.
        unused: bool,
    },
}

/// A single membership change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Change {
    /// Makes a learner a voter.
    Promote(NodeId),
    /// Makes a voter a learner.
    Demote(NodeId),
    /// Removes a member permanently.
    Remove(NodeId),
}

impl Action {
    /// Returns the learners that the action promotes.
    pub fn promoted(&self) -> impl Iterator<Item = NodeId> {
        let changes = if let Self::ChangeMembers { changes, .. } = self { changes.as_slice() } else { &[] };
        changes.iter().filter_map(|change| match change {
            Change::Promote(node) => Some(*node),
            Change::Demote(_) | Change::Remove(_) => None,
        })
    }

    /// Whether writing the status completes the action.
    #[must_use]
    pub fn is_recorded(&self) -> bool {
        matches!(
            self,
            Self::RecordClusterId
                | Self::RecordAdoption { .. }
                | Self::RecordFirst { .. }
                | Self::RecordBootstrapped
                | Self::RecordRestore { .. }
                | Self::RecordRecovery(_)
                | Self::RecordRecoveryEnd
                | Self::RecordNewCluster { .. }
                | Self::RecordAvailable
        )
    }

    /// Whether the action changes the layout.
    pub(crate) fn is_about_layout(&self) -> bool {
        matches!(self, Self::SetLayout(_) | Self::SetRegions(_) | Self::CancelRemoval { .. })
    }

    /// Returns the kebab-case name for metrics, events and the test switch, unique to each kind of action.
    pub fn name(&self) -> &'static str {
        match self {
            Self::RecordClusterId => "record-cluster-id",
            Self::RecordAdoption { .. } => "record-adoption",
            Self::CreateClaim { .. } => "create-claim",
            Self::MarkUsed { .. } => "mark-used",
            Self::CreateSet { .. } => "create-set",
            Self::RecordFirst { .. } => "record-first",
            Self::Bootstrap { .. } => "bootstrap",
            Self::RecordBootstrapped => "record-bootstrapped",
            Self::RecordRestore { .. } => "record-restore",
            Self::RecordRecovery(_) => "record-recovery",
            Self::RecordRecoveryEnd => "record-recovery-end",
            Self::RecordNewCluster { .. } => "record-founded",
            Self::CreateJob(_) => "create-job",
            Self::DeleteJob { .. } => "delete-job",
            Self::RecordAvailable => "record-available",
            Self::Reserve { .. } => "reserve",
            Self::AddLearner { .. } => "add-learner",
            Self::ChangeMembers { .. } => "change-members",
            Self::SetLayout(_) => "set-layout",
            Self::SetRegions(_) => "set-regions",
            Self::CancelRemoval { .. } => "cancel-removal",
            Self::Transfer { .. } => "transfer",
            Self::MarkRemoved { .. } => "mark-removed",
            Self::ScaleSet { .. } => "scale-set",
            Self::UpdateSet { .. } => "update-set",
            Self::DeletePod { .. } => "delete-pod",
            Self::DeleteSet { .. } => "delete-set",
            Self::DeleteClaim { .. } => "delete-claim",
        }
    }
}
