//! The administration of a node that runs no store, because it is damaged or halted. It only reports its status.

use proto::admin::v1 as pb;
use proto::admin::v1::admin_server::Admin;
use tokio::sync::watch;
use tonic::{Request, Response, Status};

use super::errors;
use crate::guard::Guard;
use crate::store_loop::now;

/// Answers calls on a node that runs no store.
#[derive(Clone, Debug)]
pub(crate) struct IdleAdmin {
    /// The part of the status that does not change.
    pub(crate) status: pb::NodeStatusResponse,
    /// Why all other calls are refused.
    pub(crate) refusal: String,
    /// The id of the cluster in the plan of a halted node.
    pub(crate) founds: watch::Receiver<String>,
    pub(crate) guard: Guard,
}

impl IdleAdmin {
    fn refuse<T>(&self) -> Result<Response<T>, Status> {
        Err(errors::impossible(&self.refusal))
    }
}

#[tonic::async_trait]
impl Admin for IdleAdmin {
    async fn node_status(
        &self,
        _: Request<pb::NodeStatusRequest>,
    ) -> Result<Response<pb::NodeStatusResponse>, Status> {
        let (founds, security) = (self.founds.borrow().clone(), Some(self.guard.status(&self.guard.gate())));
        let clock_millis = Some(now().wall_millis);
        Ok(Response::new(pb::NodeStatusResponse { founds, security, clock_millis, ..self.status.clone() }))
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
