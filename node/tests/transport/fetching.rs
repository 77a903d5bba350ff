//! Fetching pieces of snapshots from a slow peer.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use node::store_loop::Outbound;
use node::transport::{AddressBook, Mine, PeerAddresses, Senders, TransportCounters};
use proto::peer::v1::fetch_request::Piece as ProtoPiece;
use proto::peer::v1::snapshot_server::{Snapshot, SnapshotServer};
use proto::peer::v1::{FetchRequest, FetchResponse};
use raft::{NodeId, RangeId, SnapshotId};
use store::snapshot::{ChunkRequest, Piece};
use tempfile::TempDir;
use tokio::runtime::Handle as Runtime;
use tokio::sync::Semaphore;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::time::timeout;
use tonic::service::Routes;
use tonic::{Request, Response, Status};

use crate::store_loop::rig::block_on;
use crate::transport::member::Member;
use crate::transport::server::Server;

/// Reports the requests that it receives, and only answers when it is allowed to.
struct Slow {
    tell: UnboundedSender<FetchRequest>,
    may_answer: Arc<Semaphore>,
}

#[tonic::async_trait]
impl Snapshot for Slow {
    async fn fetch(&self, request: Request<FetchRequest>) -> Result<Response<FetchResponse>, Status> {
        let _ = self.tell.send(request.into_inner());
        self.may_answer.acquire().await.unwrap().forget();
        Ok(Response::new(FetchResponse { chunk: None }))
    }
}

async fn asked(requests: &mut UnboundedReceiver<FetchRequest>) -> u32 {
    match requests.recv().await.unwrap().piece {
        Some(ProtoPiece::Block(block)) => block.block,
        piece => panic!("{piece:?}"),
    }
}

/// A slow peer.
struct Peer {
    server: Server,
    requests: UnboundedReceiver<FetchRequest>,
    may_answer: Arc<Semaphore>,
}

impl Peer {
    fn start() -> Self {
        let (tell, requests) = unbounded_channel();
        let may_answer = Arc::new(Semaphore::new(0));
        let slow = Slow { tell, may_answer: Arc::clone(&may_answer) };
        Self { server: Server::start(Routes::new(SnapshotServer::new(slow))), requests, may_answer }
    }
}

/// Returns a function that requests a block from a node. The peers are the nodes from 2 on.
fn fetcher(member: &Member, peers: &[&Peer]) -> impl FnMut(u64, u32) + use<> {
    let mine = Mine { peer: "me:1".into(), client: "me:2".into(), etcd: None };
    let book = AddressBook::new(mine, PeerAddresses::default());
    for (node, peer) in (2..).zip(peers) {
        book.learn(NodeId(node), Some(peer.server.address.to_string()), None);
    }
    let mut senders = Senders::new(Runtime::current(), book, Arc::<TransportCounters>::default());
    senders.fetching()(member.node.handle.clone());
    move |node, block| {
        let piece = Piece::Block { table: 0, block };
        senders.fetch(NodeId(node), ChunkRequest { range: RangeId(1), id: SnapshotId(3), piece });
    }
}

#[test]
fn a_stalled_peer_does_not_hold_up_the_pieces_of_another() {
    block_on(async {
        let data = TempDir::new().unwrap();
        let member = Member::start(data.path());
        let (stalled, mut other) = (Peer::start(), Peer::start());
        let mut fetch = fetcher(&member, &[&stalled, &other]);
        for block in 0..200 {
            fetch(2, block);
            // Lets the request leave the queue, which drops what does not fit.
            tokio::task::yield_now().await;
        }
        fetch(3, 7);
        assert_eq!(timeout(Duration::from_secs(20), asked(&mut other.requests)).await, Ok(7));
        member.stop();
    });
}

#[test]
fn slow_copies_do_not_hold_up_another_one_from_the_same_peer() {
    block_on(async {
        let data = TempDir::new().unwrap();
        let member = Member::start(data.path());
        let mut peers = [(); 3].map(|()| Peer::start());
        let mut fetch = fetcher(&member, &peers.each_ref());
        let window = store::snapshot::Settings::default().window as u32;
        (2..5).for_each(|node| (0..window).for_each(|block| fetch(node, block)));
        fetch(4, window);
        let last = async { while asked(&mut peers[2].requests).await != window {} };
        assert_eq!(timeout(Duration::from_secs(20), last).await, Ok(()));
        member.stop();
    });
}

#[test]
fn a_piece_in_transit_is_not_requested_again() {
    block_on(async {
        let data = TempDir::new().unwrap();
        let member = Member::start(data.path());
        let peer = Peer::start();
        let mut fetch_from = fetcher(&member, &[&peer]);
        let mut fetch = |block| fetch_from(2, block);
        let Peer { server: _server, mut requests, may_answer } = peer;
        [1, 1, 1, 2].into_iter().for_each(&mut fetch);
        let blocks = BTreeSet::from([asked(&mut requests).await, asked(&mut requests).await]);
        assert_eq!(blocks, BTreeSet::from([1, 2]));
        may_answer.add_permits(3);
        // Once it was answered, the piece can be requested again.
        let again = async {
            loop {
                fetch(1);
                if let Ok(block) = timeout(Duration::from_millis(20), asked(&mut requests)).await {
                    return block;
                }
            }
        };
        assert_eq!(again.await, 1);
        member.stop();
    });
}
