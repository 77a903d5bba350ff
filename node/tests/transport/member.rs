//! A real node: store, threads, RocksDB, and this transport on a port that the system chooses.

use std::path::Path;
use std::sync::Arc;

use node::config::{Config, PEER_MESSAGE_BYTES};
use node::transport::{
    AddressBook, Mine, PeerAddresses, RaftService, Senders, SnapshotService, TransportCounters,
};
use proto::peer::v1::raft_server::RaftServer;
use proto::peer::v1::snapshot_server::SnapshotServer;
use raft::NodeId;
use tokio::runtime::Handle as Runtime;
use tonic::service::Routes;

use crate::store_loop::rig::Node;
use crate::transport::server::{Server, listen};

pub struct Member {
    pub node: Node,
    pub book: AddressBook,
    pub counters: Arc<TransportCounters>,
    pub server: Server,
}

impl Member {
    pub fn start(data: &Path) -> Self {
        Self::start_named(data, "127.0.0.1")
    }

    /// Starts a node that advertises `host`, whether that is right or not.
    pub fn start_named(data: &Path, host: &str) -> Self {
        let listener = listen();
        let peer = format!("{host}:{}", listener.local_addr().unwrap().port());
        let mine = Mine { client: format!("client-of-{peer}"), peer, etcd: None };
        let book = AddressBook::kept_in(data.join("addresses.json"), mine, PeerAddresses::default());
        let counters = Arc::<TransportCounters>::default();
        let mut senders = Senders::new(Runtime::current(), book.clone(), Arc::clone(&counters));
        let start_fetching = senders.fetching();
        let node = Node::start(data, senders);
        let handle = &node.handle;
        start_fetching(handle.clone());
        let raft = RaftService::new(handle.clone(), book.clone(), Arc::clone(&counters), &Config::default());
        let snapshot = SnapshotService::new(handle.clone(), Arc::clone(&counters));
        let routes = Routes::new(RaftServer::new(raft).max_decoding_message_size(2 * PEER_MESSAGE_BYTES))
            .add_service(SnapshotServer::new(snapshot));
        Self { server: Server::start_on(listener, routes), node, book, counters }
    }

    /// Waits until this node knows the client address of the node at `peer`. It always knows its own.
    pub async fn knows_client(&self, node: NodeId, peer: &str) {
        let me = self.node.handle.summary().borrow().identity.member;
        let there = format!("client-of-{peer}");
        while me.is_none_or(|(_, me)| me != node) && self.book.client(node).as_ref() != Some(&there) {
            tokio::time::sleep(std::time::Duration::from_millis(5)).await;
        }
    }

    /// Disconnects the node, then stops its threads.
    pub fn stop(self) {
        drop(self.server);
        self.node.stop();
    }
}
