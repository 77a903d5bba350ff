//! Serves pieces of snapshots to peers.

use std::sync::Arc;

use proto::peer::v1::fetch_request::Piece as ProtoPiece;
use proto::peer::v1::snapshot_server::Snapshot;
use proto::peer::v1::{Block, Chunk, FetchRequest, FetchResponse, Parts};
use raft::{NodeId, RangeId, SnapshotId};
use store::snapshot::{ChunkContent, ChunkRequest, Piece};
use tonic::{Request, Response, Status};

use super::senders::TransportCounters;
use crate::errors::not_admitted;
use crate::guard::Call;
use crate::hex;
use crate::store_loop::Handle;

/// Implements `kvcluster.peer.v1.Snapshot`.
pub struct SnapshotService {
    handle: Handle,
    counters: Arc<TransportCounters>,
}

impl SnapshotService {
    /// Serves the snapshots that the store of `handle` offers.
    #[must_use]
    pub fn new(handle: Handle, counters: Arc<TransportCounters>) -> Self {
        Self { handle, counters }
    }
}

#[tonic::async_trait]
impl Snapshot for SnapshotService {
    async fn fetch(&self, mut request: Request<FetchRequest>) -> Result<Response<FetchResponse>, Status> {
        let call = Call::of(request.extensions_mut())?;
        let request = request.into_inner();
        call.speaks_for(request.from_node).map_err(not_admitted)?;
        let me = self.handle.summary().borrow().identity.member;
        let (cluster, node) = me.unwrap_or_default();
        if hex::read(&request.cluster_id) != Some(cluster.0) || request.to_node != node.0 {
            self.counters.refused.add(1);
            return Err(Status::failed_precondition("this is another node"));
        }
        let piece = match request.piece {
            Some(ProtoPiece::ListOffset(offset)) => Piece::List { offset },
            Some(ProtoPiece::Block(Block { table, block })) => Piece::Block { table, block },
            Some(ProtoPiece::Outline(table)) => Piece::Outline { table },
            Some(ProtoPiece::Parts(Parts { table, wanted })) => Piece::Parts { table, wanted },
            None => return Err(Status::invalid_argument("piece is missing")),
        };
        let wanted = ChunkRequest { range: RangeId(request.range), id: SnapshotId(request.snapshot), piece };
        match self.handle.chunk(NodeId(request.from_node), wanted).await {
            Some(ChunkContent::Chunk { data, crc, total }) => {
                Ok(Response::new(FetchResponse { chunk: Some(Chunk { data, crc, total }) }))
            }
            Some(ChunkContent::Gone) => Ok(Response::new(FetchResponse { chunk: None })),
            None => Err(Status::resource_exhausted("too many requests for pieces: try again")),
        }
    }
}
