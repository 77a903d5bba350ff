//! The administration of a node with a damaged disk, which only reports the damage.

use proto::admin::v1 as pb;
use proto::admin::v1::admin_server::Admin;
use store::replica::ExitCode;
use tonic::{Request, Response, Status};

use super::{errors, status};
use crate::guard::Guard;
use crate::process::{Termination, exit_number};

/// Answers calls on a node that did not open its data.
#[derive(Clone, Debug)]
pub struct DamagedAdmin {
    /// Why the node takes no part in the cluster.
    pub damage: Termination,
    /// The address that the node advertises to its peers.
    pub peer_address: String,
    /// The certificates of the node.
    pub guard: Guard,
}

impl DamagedAdmin {
    fn refuse<T>(&self) -> Result<Response<T>, Status> {
        let Termination { reason, message, .. } = &self.damage;
        Err(errors::impossible(format!("this node takes no part ({reason}: {message}): replace it")))
    }
}

#[tonic::async_trait]
impl Admin for DamagedAdmin {
    async fn node_status(
        &self,
        _: Request<pb::NodeStatusRequest>,
    ) -> Result<Response<pb::NodeStatusResponse>, Status> {
        let lost = self.damage.exit_code == exit_number(ExitCode::LostDisk);
        let state = if lost { pb::NodeState::LostDisk } else { pb::NodeState::Corruption };
        let peer_address = self.peer_address.clone();
        let security = Some(self.guard.status(&self.guard.gate()));
        Ok(Response::new(pb::NodeStatusResponse {
            peer_address,
            security,
            ..status::damaged(&self.damage, state)
        }))
    }

    async fn bootstrap(
        &self,
        _: Request<pb::BootstrapRequest>,
    ) -> Result<Response<pb::BootstrapResponse>, Status> {
        self.refuse()
    }

    async fn reserve_member(
        &self,
        _: Request<pb::ReserveMemberRequest>,
    ) -> Result<Response<pb::ReserveMemberResponse>, Status> {
        self.refuse()
    }

    async fn add_learner(
        &self,
        _: Request<pb::AddLearnerRequest>,
    ) -> Result<Response<pb::ChangeResponse>, Status> {
        self.refuse()
    }

    async fn promote(&self, _: Request<pb::MemberRequest>) -> Result<Response<pb::ChangeResponse>, Status> {
        self.refuse()
    }

    async fn demote(&self, _: Request<pb::MemberRequest>) -> Result<Response<pb::ChangeResponse>, Status> {
        self.refuse()
    }

    async fn remove(&self, _: Request<pb::MemberRequest>) -> Result<Response<pb::ChangeResponse>, Status> {
        self.refuse()
    }

    async fn change_members(
        &self,
        _: Request<pb::ChangeMembersRequest>,
    ) -> Result<Response<pb::ChangeResponse>, Status> {
        self.refuse()
    }

    async fn transfer_leadership(
        &self,
        _: Request<pb::TransferLeadershipRequest>,
    ) -> Result<Response<pb::TransferLeadershipResponse>, Status> {
        self.refuse()
    }
}
