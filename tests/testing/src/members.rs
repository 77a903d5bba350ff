//! Adds and removes the members of a cluster.

use std::time::Instant;

use proto::admin::v1::change::Kind;
use proto::admin::v1::{
    AddLearnerRequest, Change, ChangeMembersRequest, NodeStatusRequest, NodeStatusResponse,
    ReserveMemberRequest,
};
use tonic::Status;

use crate::placement::{MOVES, POLL};
use crate::{Cluster, NodeProcess};

impl NodeProcess {
    /// Like [`Cluster::add_learner`], on a node that is known to lead.
    ///
    /// # Errors
    /// The leader refuses the node.
    pub async fn add_learner(&self, new: NodeStatusResponse) -> Result<u64, Status> {
        let NodeStatusResponse { disk_id, boot_counter, peer_address, .. } = new;
        let mut admin = self.admin();
        let planned_on = admin.node_status(NodeStatusRequest {}).await?.into_inner().configuration_at;
        let reserved =
            admin.reserve_member(ReserveMemberRequest { planned_on, abandon: 0 }).await?.into_inner();
        let (planned_on, node) = (reserved.configuration_at, reserved.node);
        admin
            .add_learner(AddLearnerRequest { planned_on, node, disk_id, boot_counter, peer_address })
            .await?;
        Ok(node)
    }
}

impl Cluster {
    /// Starts another node, and makes it a voter. Returns its id.
    ///
    /// # Panics
    /// Panics if the leader refuses the node.
    pub async fn add_voter(&mut self) -> u64 {
        let new = self.add_process().await;
        let node = self.add_learner(new).await.unwrap();
        self.change(Kind::Promote(node), false).await;
        node
    }

    /// Adds the node that has reported this status as a learner. Returns its id.
    ///
    /// # Errors
    /// The leader refuses the node.
    pub async fn add_learner(&self, new: NodeStatusResponse) -> Result<u64, Status> {
        self.node(self.leader().await.node).add_learner(new).await
    }

    /// Removes a member, which first gives up its ranges.
    pub async fn remove(&self, node: u64) {
        self.change(Kind::Remove(node), false).await;
    }

    /// Removes a member whose disk is lost.
    pub async fn remove_gone(&self, node: u64) {
        self.change(Kind::Remove(node), true).await;
    }

    /// Repeats a change until it is committed.
    async fn change(&self, kind: Kind, gone: bool) {
        let begun = Instant::now();
        loop {
            let leader = self.leader().await;
            // The answer is lost if the leader removes itself.
            if matches!(kind, Kind::Remove(node) if leader.members.iter().all(|member| member.node != node)) {
                return;
            }
            let changes = vec![Change { kind: Some(kind) }];
            let request = ChangeMembersRequest {
                planned_on: leader.configuration_at,
                changes,
                gone,
                accept_data_loss: false,
            };
            let answer = self.node(leader.node).admin().change_members(request).await;
            if answer.as_ref().is_ok_and(|answer| answer.get_ref().committed == 1) {
                return;
            }
            assert!(begun.elapsed() < MOVES, "{kind:?}: {answer:?}\n{:#?}", leader.placement);
            tokio::time::sleep(POLL).await;
        }
    }
}
