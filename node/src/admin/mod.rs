//! The administration of a node and, on the leader, of the cluster's members: `kvcluster.admin.v1` on port 7401.

mod ask;
mod beginning;
mod bookmarks;
mod errors;
mod etcd;
mod idle;
mod join_check;
mod layout;
mod placement;
mod ranges;
mod recovery;
mod removal;
mod security;
pub(crate) mod status;
mod successor;
pub(crate) mod tolerance;
mod transfer;

use proto::admin::v1 as pb;
use proto::admin::v1::admin_server::Admin;
use raft::{Change, DiskId, NodeId};
use storage::FIRST_RANGE;
use store::replica::ReplicaStatus;
use store::store::{AdminRequest, AdminResponse};
use tokio::sync::watch;
use tonic::{Request, Response, Status};

pub(crate) use self::recovery::{RecoveryService, Stage};
pub use beginning::Beginning;
pub use bookmarks::BookmarksService;
pub(crate) use etcd::EtcdDataService;
pub(crate) use idle::IdleAdmin;
pub use ranges::RangesService;
pub use removal::look_for_removal;
pub use security::SecurityService;
pub(crate) use status::most_caught_up;
pub(crate) use successor::look_for_successor;

use crate::guard::Call;
use crate::halted::Files;
use crate::health::Readiness;
use crate::hex;
use crate::store_loop::{AdminCallError, Handle};
use crate::transport::AddressBook;
use join_check::{Candidate, check_learner};

/// The administration of a running node.
#[derive(Clone)]
pub struct AdminService {
    /// The store.
    pub handle: Handle,
    /// The addresses of the nodes.
    pub addresses: AddressBook,
    /// Whether this node is ready for traffic.
    pub readiness: watch::Receiver<Readiness>,
    /// The cluster that this node is about to start.
    pub beginning: Beginning,
    pub(crate) files: Files,
}

fn stopping() -> Status {
    errors::not_now("this node is stopping: ask another node")
}

impl AdminService {
    async fn replica(&self) -> Result<Option<ReplicaStatus>, Status> {
        let status = self.handle.status().await.ok_or_else(stopping)?;
        Ok(status.first)
    }

    async fn call(&self, request: AdminRequest) -> Result<AdminResponse, Status> {
        match self.handle.admin(request).await {
            Ok(response) => Ok(response),
            Err(AdminCallError::Stopping) => Err(stopping()),
            Err(AdminCallError::Refused(error)) => {
                let replica = self.replica().await?;
                let silent = replica.as_ref().map(status::silent).unwrap_or_default();
                Err(errors::refused(&error, silent, |node| self.addresses.peer(node)))
            }
        }
    }

    async fn change(
        &self,
        request: AdminRequest,
    ) -> Result<(raft::ChangeResult, pb::ChangeResponse), Status> {
        tracing::info!(?request, "membership change requested");
        let AdminResponse::Changed(result) = self.call(request).await? else {
            return Err(Status::internal("the store returned the wrong kind of answer"));
        };
        let response = pb::ChangeResponse {
            committed: u32::try_from(result.committed).unwrap_or(u32::MAX),
            error: result.error.as_ref().map_or_else(String::new, ToString::to_string),
            configuration_at: result.configuration.as_ref().map(|(at, _)| errors::position(*at)),
        };
        tracing::info!(committed = result.committed, error = response.error, "membership change finished");
        Ok((result, response))
    }

    /// Makes a single change. If it was not made, returns an error.
    async fn one(
        &self,
        planned_on: Option<pb::LogPosition>,
        change: Change,
    ) -> Result<(raft::ChangeResult, pb::ChangeResponse), Status> {
        let (planned_on, changes) = (status::read_position(planned_on), vec![change]);
        let (result, response) =
            self.change(AdminRequest::Change { range: FIRST_RANGE, planned_on, changes }).await?;
        match result.error {
            Some(error) => {
                let silent = self.replica().await?.as_ref().map(status::silent);
                let address = |node| self.addresses.peer(node);
                Err(errors::refused(&error.into(), silent.unwrap_or_default(), address))
            }
            None => Ok((result, response)),
        }
    }

    async fn of_member(
        &self,
        request: Request<pb::MemberRequest>,
        change: impl FnOnce(NodeId) -> Change,
    ) -> Result<Response<pb::ChangeResponse>, Status> {
        let pb::MemberRequest { planned_on, node } = Call::message(request)?;
        let (_, response) = self.one(planned_on, change(member(node)?)).await?;
        Ok(Response::new(response))
    }
}

/// Returns the address, if the caller specified one.
fn said(address: String) -> Option<String> {
    Some(address).filter(|address| !address.is_empty())
}

/// Parses a node id.
fn member(node: u64) -> Result<NodeId, Status> {
    if node == 0 { Err(errors::invalid("node is 0: ids start at 1")) } else { Ok(NodeId(node)) }
}

fn change_of(change: pb::Change) -> Result<Change, Status> {
    use pb::change::Kind;
    match change.kind {
        Some(Kind::Promote(node)) => Ok(Change::Promote { node: member(node)? }),
        Some(Kind::Demote(node)) => Ok(Change::Demote { node: member(node)? }),
        Some(Kind::Remove(node)) => Ok(Change::Remove { node: member(node)? }),
        None => Err(errors::invalid("a change is empty: set promote, demote or remove")),
    }
}

#[tonic::async_trait]
impl Admin for AdminService {
    async fn node_status(
        &self,
        mut request: Request<pb::NodeStatusRequest>,
    ) -> Result<Response<pb::NodeStatusResponse>, Status> {
        let call = Call::of(request.extensions_mut())?;
        // Read before the status: if a cluster was started in between, the status already shows its id.
        let begins = self.beginning.cluster_id();
        let status = self.handle.status().await.ok_or_else(stopping)?;
        let readiness = self.readiness.borrow().clone();
        let snapshots = self.handle.snapshots();
        let snapshots = snapshots.borrow();
        let mut response = status::response(&status, &readiness, &self.addresses, begins, &snapshots);
        response.keeps_former_state = self.files.keeps_former_state();
        // A member may still ask after its removal, and split keys and prefixes are as secret as any other key.
        if let Some(layout) = response.layout.as_mut().filter(|_| call.is_by_member()) {
            layout.split_keys.clear();
            layout.rules.clear();
            response.rules.clear();
        }
        Ok(Response::new(response))
    }

    async fn bootstrap(
        &self,
        request: Request<pb::BootstrapRequest>,
    ) -> Result<Response<pb::BootstrapResponse>, Status> {
        // Runs in its own task, so that a bootstrap is completed even if the caller goes away.
        let (service, request) = (self.clone(), Call::message(request)?);
        let begun = tokio::spawn(async move { service.begin(request).await }).await;
        begun.map_err(|_| stopping())??;
        Ok(Response::new(pb::BootstrapResponse {}))
    }

    async fn reserve_member(
        &self,
        request: Request<pb::ReserveMemberRequest>,
    ) -> Result<Response<pb::ReserveMemberResponse>, Status> {
        let pb::ReserveMemberRequest { planned_on, abandon } = Call::message(request)?;
        let abandon = (abandon > 0).then_some(NodeId(abandon));
        let (result, response) = self.one(planned_on, Change::Reserve { abandon }).await?;
        let reserved = result.configuration.and_then(|(_, configuration)| configuration.reserved);
        let node = reserved.ok_or_else(|| errors::not_now("the reservation no longer exists: try again"))?.0;
        let configuration_at = response.configuration_at;
        Ok(Response::new(pb::ReserveMemberResponse { node, configuration_at }))
    }

    async fn add_learner(
        &self,
        request: Request<pb::AddLearnerRequest>,
    ) -> Result<Response<pb::ChangeResponse>, Status> {
        let pb::AddLearnerRequest { planned_on, node, disk_id, boot_counter, peer_address } =
            Call::message(request)?;
        let node = member(node)?;
        let disk = DiskId(errors::id("disk_id", &disk_id)?);
        let status = self.handle.status().await.ok_or_else(stopping)?;
        let disk_id = hex::write(disk.0);
        let candidate = Candidate { node, disk_id: &disk_id, peer_address: &peer_address };
        check_learner(candidate, &status, &self.addresses).await?;
        let address = said(peer_address);
        // The address must be known before the first message is sent to it.
        self.addresses.suggest(node, address.clone());
        let change = Change::AddLearner { node, disk, boot: boot_counter };
        let (_, response) = self.one(planned_on, change).await?;
        // The address leads to the right disk. A learner that has moved cannot announce its address before somebody
        // talks to it.
        self.addresses.learn(node, address, None);
        Ok(Response::new(response))
    }

    async fn promote(
        &self,
        request: Request<pb::MemberRequest>,
    ) -> Result<Response<pb::ChangeResponse>, Status> {
        self.of_member(request, |node| Change::Promote { node }).await
    }

    async fn demote(
        &self,
        request: Request<pb::MemberRequest>,
    ) -> Result<Response<pb::ChangeResponse>, Status> {
        self.of_member(request, |node| Change::Demote { node }).await
    }

    async fn remove(
        &self,
        request: Request<pb::MemberRequest>,
    ) -> Result<Response<pb::ChangeResponse>, Status> {
        self.of_member(request, |node| Change::Remove { node }).await
    }

    async fn change_members(
        &self,
        request: Request<pb::ChangeMembersRequest>,
    ) -> Result<Response<pb::ChangeResponse>, Status> {
        let pb::ChangeMembersRequest { planned_on, changes, gone, accept_data_loss } =
            Call::message(request)?;
        let changes = changes.into_iter().map(change_of).collect::<Result<Vec<_>, _>>()?;
        let planned_on = status::read_position(planned_on);
        let request = match (gone, accept_data_loss) {
            (true, true) => AdminRequest::ChangeAcceptingLoss { planned_on, changes },
            (true, false) => AdminRequest::ChangeWithGone { planned_on, changes },
            (false, false) => AdminRequest::Change { range: FIRST_RANGE, planned_on, changes },
            (false, true) => {
                return Err(errors::invalid("accept_data_loss is only for members that are gone: set gone"));
            }
        };
        let (_, response) = self.change(request).await?;
        Ok(Response::new(response))
    }

    async fn transfer_leadership(
        &self,
        request: Request<pb::TransferLeadershipRequest>,
    ) -> Result<Response<pb::TransferLeadershipResponse>, Status> {
        let to =
            transfer::start(&self.handle, &self.addresses, FIRST_RANGE, Call::message(request)?.to).await?;
        Ok(Response::new(pb::TransferLeadershipResponse { to: to.0 }))
    }
}
