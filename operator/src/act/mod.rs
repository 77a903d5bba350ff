//! Confirms the preconditions of a planned action, and carries it out.

mod confirm;
mod members;
mod objects;

use operator_plan::Action;

use crate::error::Error;
use crate::live::Live;
use crate::observe::Observations;

/// Carries out the actions of a single pass.
#[derive(Clone, Copy, Debug)]
pub struct Act<'a> {
    /// The cluster as it was just read, and its objects.
    pub live: Live<'a>,
    /// What was observed of its members.
    pub observations: &'a Observations,
}

impl Act<'_> {
    /// Carries out an action. One that is recorded in the status is already complete. Every object is read again right
    /// before it is changed, and left alone if it is not the one that the plan was based on.
    ///
    /// # Errors
    /// Fails if the object is a different one, the lease is not held, or a request is refused or gets no response.
    pub async fn perform(self, action: &Action) -> Result<(), Error> {
        match action {
            Action::RecordClusterId
            | Action::RecordAdoption { .. }
            | Action::RecordFirst { .. }
            | Action::RecordBootstrapped
            | Action::RecordRestore { .. }
            | Action::RecordRecovery(_)
            | Action::RecordRecoveryEnd
            | Action::RecordNewCluster { .. }
            | Action::RecordAvailable => Ok(()),
            Action::CreateJob(task) => self.create_job(task).await,
            Action::DeleteJob { name, uid } => self.delete_job(name, uid).await,
            Action::Bootstrap { cluster_id, node, disk } => self.bootstrap(cluster_id, *node, disk).await,
            Action::Reserve { planned_on, abandon } => self.reserve(*planned_on, *abandon).await,
            Action::AddLearner { planned_on, node, disk, boot } => {
                self.add_learner(*planned_on, *node, disk, *boot).await
            }
            Action::ChangeMembers { planned_on, changes, gone } => {
                self.change_members(*planned_on, changes, *gone).await
            }
            Action::SetLayout(change) => self.set_layout(change.clone()).await,
            Action::SetRegions(change) => self.set_regions(change.clone()).await,
            Action::CancelRemoval { node } => self.cancel_removal(*node).await,
            Action::Transfer { to } => self.transfer(*to).await,
            Action::CreateClaim { node, region } => self.create_claim(*node, region.as_deref()).await,
            Action::MarkUsed { node, uid } => self.mark_used(*node, uid).await,
            Action::CreateSet { node } => self.create_set(*node).await,
            Action::MarkRemoved { node, uid, unused } => self.mark_removed(*node, uid, *unused).await,
            Action::ScaleSet { node, uid, replicas } => self.scale_set(*node, uid, *replicas).await,
            Action::UpdateSet { node, uid } => self.update_set(*node, uid).await,
            Action::DeletePod { node, uid } => self.delete_pod(*node, uid).await,
            Action::DeleteSet { node, uid } => self.delete_set(*node, uid).await,
            Action::DeleteClaim { node, uid, unused } => self.delete_claim(*node, uid, *unused).await,
        }
    }
}
