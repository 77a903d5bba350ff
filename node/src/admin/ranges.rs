//! The `Ranges` service.

use proto::admin::v1 as pb;
use proto::admin::v1::ranges_server::Ranges;
use raft::{NodeId, RangeId};
use store::key::user_span;
use store::replica::ReplicaStatus;
use store::request::{self, RequestError};
use tokio::task::spawn_blocking;
use tonic::{Request, Response, Status};

use super::{errors, stopping, transfer};
use crate::guard::Call;
use crate::store_loop::{Handle, RequestSender, shown_start};
use crate::transport::AddressBook;

/// Implements `kvcluster.admin.v1.Ranges`.
#[derive(Clone)]
pub struct RangesService {
    /// The store.
    pub handle: Handle,
    /// Sends requests to it.
    pub requests: RequestSender,
    /// The addresses of the nodes.
    pub book: AddressBook,
}

impl RangesService {
    async fn disk_bytes(&self, page: &[ReplicaStatus]) -> Option<Vec<u64>> {
        let engine = self.handle.engine()?.clone();
        let spans: Vec<_> =
            page.iter().map(|of| user_span(&of.descriptor.start, &of.descriptor.end)).collect();
        // The thread of this task carries heartbeats, and must not wait for a disk.
        spawn_blocking(move || engine.disk_bytes(&spans)).await.ok()
    }

    fn not_split(&self, error: &RequestError) -> Status {
        let message = error.to_string();
        match error {
            RequestError::NotLeader { leader } => {
                errors::not_leader(message, *leader, |node| self.book.peer(node))
            }
            RequestError::NeedsUpgrade { .. } => errors::needs_upgrade(message),
            RequestError::Invalid { .. } | RequestError::TooLarge { .. } => errors::invalid(message),
            RequestError::Removed => errors::impossible(message),
            RequestError::OutcomeUnknown => errors::unknown("the range may have been split: repeat the call"),
            _ => errors::not_now(message),
        }
    }
}

#[tonic::async_trait]
impl Ranges for RangesService {
    async fn list_ranges(
        &self,
        request: Request<pb::ListRangesRequest>,
    ) -> Result<Response<pb::ListRangesResponse>, Status> {
        let pb::ListRangesRequest { start, limit } = Call::message(request)?;
        if self.handle.summary().borrow().removed {
            return Err(errors::impossible(RequestError::Removed.to_string()));
        }
        let (page, resume) = self.handle.ranges(start, limit as usize).await.ok_or_else(stopping)?;
        let sizes = self.disk_bytes(&page).await.ok_or_else(stopping)?;
        let ranges = page.iter().zip(sizes).map(|(replica, bytes)| describe(replica, bytes)).collect();
        Ok(Response::new(pb::ListRangesResponse { ranges, resume }))
    }

    async fn split_range(
        &self,
        request: Request<pb::SplitRangeRequest>,
    ) -> Result<Response<pb::SplitRangeResponse>, Status> {
        let pb::SplitRangeRequest { key } = Call::message(request)?;
        if key.is_empty() {
            return Err(errors::invalid("key is empty: set the first key of the new range"));
        }
        self.requests.call(request::Request::Split { key }).await.map_err(|error| self.not_split(&error))?;
        tracing::info!("a range was split");
        Ok(Response::new(pb::SplitRangeResponse {}))
    }

    async fn transfer_range(
        &self,
        request: Request<pb::TransferRangeRequest>,
    ) -> Result<Response<pb::TransferRangeResponse>, Status> {
        let pb::TransferRangeRequest { range, to } = Call::message(request)?;
        let to = transfer::start(&self.handle, &self.book, RangeId(range), to).await?;
        Ok(Response::new(pb::TransferRangeResponse { to: to.0 }))
    }
}

fn describe(replica: &ReplicaStatus, approximate_bytes: u64) -> pb::Range {
    let ReplicaStatus { raft, descriptor, .. } = replica;
    let members = raft.configuration.members.keys().map(|node| node.0);
    let (voters, learners) = members.partition(|node| raft.configuration.is_voter(NodeId(*node)));
    pb::Range {
        id: replica.range.0,
        start: descriptor.start.slice_ref(shown_start(&descriptor.start)),
        end: descriptor.end.clone(),
        leader: raft.leader.map_or(0, |leader| leader.0),
        voters,
        learners,
        resting: replica.is_resting,
        approximate_bytes,
        term: raft.term.0,
        applied_index: replica.applied.position.index.0,
    }
}
