//! The `Ranges` service.

use proto::admin::v1 as pb;
use proto::admin::v1::ranges_server::Ranges;
use raft::{NodeId, RangeId};
use storage::key::user_span;
use store::command::layout::{Drain, LayoutChange};
use store::command::request::{self, RequestError};
use store::range::RangeKind;
use store::store::Listed;
use tokio::task::spawn_blocking;
use tonic::{Request, Response, Status};

use super::{errors, layout, member, stopping, transfer};
use crate::api::shown_start;
use crate::guard::Call;
use crate::store_loop::{Handle, RequestSender};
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
    async fn disk_bytes(&self, range: &Listed) -> Option<u64> {
        let (engine, span) = (self.handle.engine()?.clone(), user_span(&range.start, &range.end));
        // The thread of this task carries heartbeats, and must not wait for a disk.
        spawn_blocking(move || engine.disk_bytes(&[span])).await.ok()?.pop()
    }

    async fn call(&self, request: request::Request) -> Result<(), Status> {
        let response = self.requests.call(request).await;
        response.map(drop).map_err(|error| errors::of_request(&error, |node| self.book.peer(node)))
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
        let (mut page, resume) = self.handle.ranges(start, limit as usize).await.ok_or_else(stopping)?;
        // Until the first split, there is no directory that would have the size.
        if let [only] = &mut page[..]
            && !RangeKind::initial(only.range).is_placed()
        {
            only.bytes = self.disk_bytes(only).await.ok_or_else(stopping)?;
        }
        let ranges = page.iter().map(describe).collect();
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
        self.call(request::Request::Split { key }).await?;
        tracing::info!("a range was split");
        Ok(Response::new(pb::SplitRangeResponse {}))
    }

    async fn unpin_range(
        &self,
        request: Request<pb::UnpinRangeRequest>,
    ) -> Result<Response<pb::UnpinRangeResponse>, Status> {
        let pb::UnpinRangeRequest { key } = Call::message(request)?;
        if key.is_empty() {
            return Err(errors::invalid("key is empty: set the first key of the range"));
        }
        self.call(request::Request::Unpin { key }).await?;
        tracing::info!("a range was unpinned");
        Ok(Response::new(pb::UnpinRangeResponse {}))
    }

    async fn transfer_range(
        &self,
        request: Request<pb::TransferRangeRequest>,
    ) -> Result<Response<pb::TransferRangeResponse>, Status> {
        let pb::TransferRangeRequest { range, to } = Call::message(request)?;
        let to = transfer::start(&self.handle, &self.book, RangeId(range), to).await?;
        Ok(Response::new(pb::TransferRangeResponse { to: to.0 }))
    }

    async fn set_layout(
        &self,
        request: Request<pb::SetLayoutRequest>,
    ) -> Result<Response<pb::SetLayoutResponse>, Status> {
        let request = Call::message(request)?;
        let (replication, merges) = (request.replication, request.merges);
        self.call(request::Request::ChangeLayout(layout::change(request)?)).await?;
        tracing::info!(replication, merges, "the layout was set");
        Ok(Response::new(pb::SetLayoutResponse {}))
    }

    async fn set_regions(
        &self,
        request: Request<pb::SetRegionsRequest>,
    ) -> Result<Response<pb::SetRegionsResponse>, Status> {
        let request = Call::message(request)?;
        let (members, rules) = (request.members.len(), request.rules.len() + request.removed_rules.len());
        self.call(request::Request::ChangeLayout(layout::regions(request)?)).await?;
        tracing::info!(members, rules, "regions were set");
        Ok(Response::new(pb::SetRegionsResponse {}))
    }

    async fn drain_node(
        &self,
        request: Request<pb::DrainNodeRequest>,
    ) -> Result<Response<pb::DrainNodeResponse>, Status> {
        let pb::DrainNodeRequest { node, cancel } = Call::message(request)?;
        let change = LayoutChange::Drain(member(node)?, (!cancel).then_some(Drain::Draining));
        self.call(request::Request::ChangeLayout(change)).await?;
        tracing::info!(node, "a drain was {}", if cancel { "called off" } else { "ordered" });
        Ok(Response::new(pb::DrainNodeResponse {}))
    }
}

fn describe(listed: &Listed) -> pb::Range {
    let ids = |nodes: &[NodeId]| nodes.iter().map(|node| node.0).collect();
    let replica = listed.replica.as_ref();
    pb::Range {
        id: listed.range.0,
        start: listed.start.slice_ref(shown_start(&listed.start)),
        end: listed.end.clone(),
        leader: listed.leader.map_or(0, |leader| leader.0),
        voters: ids(&listed.voters),
        learners: ids(&listed.learners),
        resting: replica.is_some_and(|replica| replica.is_quiescent),
        approximate_bytes: listed.bytes,
        term: listed.term.0,
        applied_index: replica.map_or(0, |replica| replica.applied.position.index.0),
        pinned: listed.is_pinned,
        requests_per_second: listed.load,
    }
}
