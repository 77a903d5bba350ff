//! Fetches pieces of snapshots from peers.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use proto::peer::v1::fetch_request::Piece as ProtoPiece;
use proto::peer::v1::snapshot_client::SnapshotClient;
use proto::peer::v1::{Block, FetchRequest, Parts};
use raft::NodeId;
use store::snapshot::{ChunkContent, ChunkRequest, ChunkResponse, Piece};
use tokio::sync::Semaphore;
use tokio::sync::mpsc::Receiver;
use tokio::time::timeout;
use tonic::transport::Channel;

use super::senders::TransportCounters;
use super::{AddressBook, channel};
use crate::config::PEER_MESSAGE_BYTES;
use crate::hex;
use crate::store_loop::Handle;

/// The maximum number of requests in progress. A slow copy for balancing keeps its whole window waiting at the sender, so
/// there must be room for others beside several of them.
const UNDER_WAY: usize = 128;
/// Those that one peer can have, so that a stalled one does not hold up the copies from the others: the windows of the two
/// snapshots that it sends at a time.
const UNDER_WAY_TO_ONE: usize = 32;
/// The maximum number of requests, including those that wait for their turn.
const TAKEN: usize = 512;
/// The timeout of a request, after which the piece can be requested again. The disk of the peer or the network may be
/// slow, and with the lowest rate limit, all pieces in flight take about 20 s.
const TIMEOUT: Duration = Duration::from_secs(60);

/// A request for a piece.
#[derive(Debug)]
pub(super) struct Fetch {
    pub(super) from: NodeId,
    pub(super) request: ChunkRequest,
}

/// The connection to a peer that sends snapshots.
#[derive(Clone)]
struct Source {
    address: String,
    channel: Channel,
    turns: Arc<Semaphore>,
}

/// Sends all requests from `fetches`, until that is closed.
pub(super) async fn run(
    mut fetches: Receiver<Fetch>,
    handle: Handle,
    book: AddressBook,
    counters: Arc<TransportCounters>,
) {
    let mut sources: HashMap<NodeId, Source> = HashMap::new();
    let turns = &Semaphore::new(UNDER_WAY);
    let mut taken = FuturesUnordered::new();
    let mut asked: BTreeSet<(NodeId, ChunkRequest)> = BTreeSet::new();
    loop {
        tokio::select! {
            biased;
            Some((piece, response)) = taken.next() => {
                asked.remove(&piece);
                match response {
                    Some(response) => handle.chunk_response(piece.0, response),
                    None => counters.failed_fetches.add(1),
                }
            }
            fetch = fetches.recv(), if taken.len() < TAKEN => {
                let Some(Fetch { from, request }) = fetch else { return };
                let Some(source) = source(&mut sources, &book, from) else {
                    counters.failed_fetches.add(1);
                    continue;
                };
                // On a slow network, a late piece is still on its way. A second copy would only delay the others.
                if !asked.insert((from, request.clone())) {
                    continue;
                }
                let question = ask(&handle, from, &request);
                taken.push(async move { ((from, request.clone()), call_in_turn(source, turns, question, request).await) });
            }
        }
    }
}

fn source(sources: &mut HashMap<NodeId, Source>, book: &AddressBook, node: NodeId) -> Option<Source> {
    let address = book.peer(node)?;
    if let Some(source) = sources.get(&node).filter(|source| source.address == address) {
        return Some(source.clone());
    }
    let channel = channel::connect_later(&address, node, book).ok()?;
    let source = Source { address, channel, turns: Arc::new(Semaphore::new(UNDER_WAY_TO_ONE)) };
    sources.retain(|other, _| book.peer(*other).is_some());
    sources.insert(node, source.clone());
    Some(source)
}

fn ask(handle: &Handle, from: NodeId, request: &ChunkRequest) -> FetchRequest {
    let (cluster, me) = handle.summary().borrow().identity.member.unwrap_or_default();
    let piece = match request.piece.clone() {
        Piece::List { offset } => ProtoPiece::ListOffset(offset),
        Piece::Block { table, block } => ProtoPiece::Block(Block { table, block }),
        Piece::Outline { table } => ProtoPiece::Outline(table),
        Piece::Parts { table, wanted } => ProtoPiece::Parts(Parts { table, wanted }),
    };
    FetchRequest {
        cluster_id: hex::write(cluster.0),
        from_node: me.0,
        to_node: from.0,
        range: request.range.0,
        snapshot: request.id.0,
        piece: Some(piece),
    }
}

async fn call_in_turn(
    source: Source,
    all: &Semaphore,
    question: FetchRequest,
    request: ChunkRequest,
) -> Option<ChunkResponse> {
    let turn = async { (source.turns.acquire().await, all.acquire().await) };
    let _turn = timeout(TIMEOUT, turn).await.ok()?;
    timeout(TIMEOUT, call(source.channel, question, request)).await.ok()?
}

async fn call(channel: Channel, question: FetchRequest, request: ChunkRequest) -> Option<ChunkResponse> {
    let mut client = SnapshotClient::new(channel).max_decoding_message_size(PEER_MESSAGE_BYTES);
    let response = client.fetch(question).await.ok()?.into_inner();
    let content = match response.chunk {
        Some(chunk) => ChunkContent::Chunk { data: chunk.data, crc: chunk.crc, total: chunk.total },
        None => ChunkContent::Gone,
    };
    let ChunkRequest { range, id, piece } = request;
    Some(ChunkResponse { range, id, piece, content })
}
