//! The `Cluster` service.

use std::sync::Arc;

use proto::v1::cluster_server::Cluster;
use proto::v1::{
    ClusterMember, GetClusterRequest, GetClusterResponse, GetProgressRequest, GetProgressResponse,
    GetRoutesRequest, GetRoutesResponse, RequestLimits,
};
use raft::{MemberRole, RoleKind};
use store::command::request::RequestError;
use tokio::sync::watch;
use tonic::{Request, Response, Status};

use super::routes::ClientRoutes;
use crate::admin::tolerance;
use crate::config::Config;
use crate::errors;
use crate::guard::Call;
use crate::hex;
use crate::net::Remote;
use crate::store_loop::{Applied, Handle, SnapshotSummary, Summary};
use crate::transport::AddressBook;

/// Implements `kvcluster.v1.Cluster`.
pub struct ClusterService {
    summary: watch::Receiver<Summary>,
    snapshots: watch::Receiver<SnapshotSummary>,
    book: AddressBook,
    routes: ClientRoutes,
    applied: Arc<Applied>,
    limits: RequestLimits,
}

impl ClusterService {
    /// Reports what the node of `handle` knows.
    #[must_use]
    pub fn new(handle: &Handle, book: AddressBook, config: &Config) -> Self {
        Self {
            summary: handle.summary(),
            snapshots: handle.snapshots(),
            book,
            routes: ClientRoutes::default(),
            applied: Arc::clone(&handle.applied),
            limits: RequestLimits {
                key_bytes: config.key_bytes.0 as u64,
                value_bytes: config.value_bytes.0 as u64,
                request_bytes: config.request_bytes.0 as u64,
                batch_operations: config.batch_operations as u64,
            },
        }
    }

    /// Fails on a removed node, which must not reveal the members: the caller expects another cluster, or none.
    fn summary(&self) -> Result<Summary, Status> {
        let summary = self.summary.borrow().clone();
        if summary.removed {
            return Err(errors::status(errors::detail(&RequestError::Removed, |_| None)));
        }
        Ok(summary)
    }
}

#[tonic::async_trait]
impl Cluster for ClusterService {
    async fn get_cluster(
        &self,
        _: Request<GetClusterRequest>,
    ) -> Result<Response<GetClusterResponse>, Status> {
        let summary = self.summary()?;
        let Some((cluster, me)) = summary.identity.member else {
            return Ok(Response::new(GetClusterResponse::default()));
        };
        let mine = |node| (node == me).then(|| self.book.mine().client.clone());
        let members = summary.configuration.iter().flat_map(|configuration| &configuration.members);
        let members = members.map(|(node, member)| ClusterMember {
            node: node.0,
            voter: member.role == MemberRole::Voter,
            client_address: mine(*node).or_else(|| self.book.client_now(*node)).unwrap_or_default(),
        });
        Ok(Response::new(GetClusterResponse {
            cluster_id: hex::write(cluster.0),
            node: me.0,
            leader: summary.leader.map_or(0, |leader| leader.0),
            term: summary.term.0,
            members: members.collect(),
            applied_timestamp: summary.applied_timestamp.0,
        }))
    }

    async fn get_progress(
        &self,
        _: Request<GetProgressRequest>,
    ) -> Result<Response<GetProgressResponse>, Status> {
        let summary = self.summary()?;
        let arrived =
            self.snapshots.borrow().arrived(summary.receiving_snapshot, summary.ranges).unwrap_or_default();
        let (ranges, count) = (summary.ranges, |count| u32::try_from(count).unwrap_or(u32::MAX));
        Ok(Response::new(GetProgressResponse {
            snapshot_bytes: arrived.bytes,
            snapshot_expected_bytes: arrived.expected,
            ranges: count(ranges.total),
            leaderless_ranges: count(ranges.leaderless),
            ranges_behind: count(ranges.behind),
            replicas: count(ranges.replicas),
            split: ranges.is_split,
            unavailable_ranges: count(summary.unavailable_ranges),
            certificate_warnings: self.book.guard().warnings(),
            tolerance_pending: summary.role == Some(RoleKind::Leader) && summary.tolerance.is_none(),
            tolerance: summary.tolerance.map(|of| tolerance::describe(&of).summary()),
            uses_etcd: self.applied.etcd().revisions.has_history(),
            limits: Some(self.limits),
        }))
    }

    async fn get_routes(
        &self,
        mut request: Request<GetRoutesRequest>,
    ) -> Result<Response<GetRoutesResponse>, Status> {
        let call = Call::of(request.extensions_mut())?;
        let (summary, known) = (self.summary()?, request.get_ref().known_version);
        let response = self.routes.respond(&summary, known, call.gate(), call.caller());
        match request.extensions().get::<Remote>() {
            None => Ok(Response::new(response)),
            Some(remote) => remote.responses.respond(response),
        }
    }
}
