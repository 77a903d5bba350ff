//! Follows a cluster through restores and recoveries. Each creates a cluster with a new id, which only the nodes use:
//! the objects keep the id that they were created with, so that no crash can leave them with two.

use crate::action::Action;
use crate::ids::{ClusterId, NodeId};
use crate::members::Members;
use crate::observed::{Observed, Recorded, Report, ReportedState};
use crate::plan::Step;
use crate::recover::{Accepted, Request};

/// The restore and the recovery that the user asks for.
#[derive(Clone, Debug, Default)]
pub struct RecoverySpec {
    /// Whether a new cluster gets its data from a backup.
    pub restores: bool,
    /// Whether it starts empty if the destination certainly has no backup of it.
    pub if_exists: bool,
    /// The value of the annotation for recoveries.
    pub recover: Option<Request>,
}

/// What the status records about restores and recoveries.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RecoveryRecord {
    /// The id that the nodes have, once a restore or a recovery has given them a new one.
    pub cluster_id: Option<ClusterId>,
    /// The nodes that a backup is restored into. Once there are any, the cluster never starts empty.
    pub restores_into: Vec<NodeId>,
    /// Whether the cluster has started empty because the destination had no backup of it.
    pub found_no_backup: bool,
    /// The state that was restored.
    pub restored: Option<Restored>,
    /// The recovery that is being carried out.
    pub applying: Option<Accepted>,
    /// The hash of a recovery that has ended or was not needed, for as long as the annotation has it. It no longer
    /// counts.
    pub spent: Option<String>,
}

/// A state in a backup.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Restored {
    /// The cluster that was backed up.
    pub source: ClusterId,
    /// The backup that ends the chain.
    pub layer: String,
    /// The timestamp of the state.
    pub timestamp: u64,
}

/// What a node reports if its cluster was created by a restore or a recovery.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Origin {
    /// The state that was restored. `None` after a recovery.
    pub restored: Option<Restored>,
    /// The clusters that it replaces.
    pub superseded: Vec<ClusterId>,
    /// The hash of the plan of the recovery. Empty after a restore.
    pub hash: String,
    /// The voters that the node knows.
    pub voters: Vec<NodeId>,
    /// Whether the node keeps the state that it had before the recovery.
    pub keeps_former_state: bool,
}

impl Recorded {
    /// Returns the cluster id that the nodes report.
    #[must_use]
    pub fn id_of_nodes(&self) -> Option<&ClusterId> {
        self.recovery.cluster_id.as_ref().or(self.cluster_id.as_ref())
    }
}

impl Observed {
    /// Returns the reports of the nodes on the volumes of this cluster, whatever cluster id they have.
    pub(crate) fn own_reports(&self) -> impl Iterator<Item = (NodeId, &Report)> {
        self.objects.iter().filter_map(|(node, objects)| {
            let claim = objects.claim.as_ref()?;
            let report = objects.report.as_ref().filter(|_| self.owns(claim) && !claim.removed)?;
            report.node.is_none_or(|named| named == *node).then_some((*node, report))
        })
    }

    /// Returns the nodes that a restore or a recovery has halted.
    pub(crate) fn halted(&self) -> Vec<NodeId> {
        let halted = self.own_reports().filter(|(_, report)| report.state == ReportedState::Halted);
        halted.map(|(node, _)| node).collect()
    }

    /// Returns the new clusters in which nodes take part.
    pub(crate) fn new_clusters(&self) -> impl Iterator<Item = (&ClusterId, &Origin)> {
        let members = self.own_reports().filter(|(_, report)| report.state == ReportedState::Member);
        members.filter_map(|(_, report)| report.cluster_id.as_ref().zip(report.origin.as_ref()))
    }
}

/// Records the id of the cluster that has replaced the known one, whoever has recovered it.
pub(crate) fn follow(observed: &Observed, members: &Members<'_>) -> Step {
    let recorded = &observed.recorded;
    let Some(known) = recorded.id_of_nodes() else { return Step::Done };
    // The labels of adopted volumes do not tell which id their nodes have.
    let is_unknown = recorded.first.is_none()
        && recorded.voters.is_empty()
        && recorded.recovery.cluster_id.is_none()
        && members.view.is_none();
    let successor = observed
        .new_clusters()
        .filter(|(id, origin)| *id != known && (is_unknown || origin.superseded.contains(known)))
        .max_by_key(|(_, origin)| origin.superseded.len());
    successor.map_or(Step::Done, |(id, origin)| {
        let action = Action::RecordNewCluster { cluster_id: id.clone(), origin: origin.clone() };
        Step::Act(action, format!("the members now form cluster {id}"))
    })
}
