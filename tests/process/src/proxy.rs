//! Proxies between nodes, which can cut connections, also in one direction.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};

use testing::Cluster;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::JoinSet;

/// Proxies between all nodes of a cluster. As with TCP, data sent while a connection is cut arrives once it is
/// restored, unless the peer has closed the connection by then.
pub struct Proxies {
    /// For each pair of sender and receiver, whether data is held back.
    cuts: BTreeMap<(u64, u64), watch::Sender<bool>>,
    _listeners: JoinSet<()>,
}

impl Proxies {
    /// Restarts the nodes of a cluster with proxies between them.
    pub async fn between(cluster: &mut Cluster) -> Self {
        let peers: Vec<_> = (1..).zip(cluster.nodes.iter().map(testing::NodeProcess::peer_address)).collect();
        let pairs = || peers.iter().flat_map(|from| peers.iter().map(move |to| (from.0, *to)));
        let cuts: BTreeMap<_, _> =
            pairs().map(|(from, (to, _))| ((from, to), watch::Sender::new(false))).collect();
        let mut listeners = JoinSet::new();
        let mut flags: BTreeMap<u64, Vec<String>> = BTreeMap::new();
        for (from, (to, address)) in pairs().filter(|(from, (to, _))| from != to) {
            let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
            let flag = format!("{to}={}", listener.local_addr().unwrap());
            flags.entry(from).or_default().push(flag);
            let (there, back) = (cuts[&(from, to)].subscribe(), cuts[&(to, from)].subscribe());
            listeners.spawn(listen(listener, address, there, back));
        }
        for (node, process) in (1..).zip(&mut cluster.nodes) {
            process.kill();
            process.options.flags.extend(["--peer-addresses".to_owned(), flags[&node].join(",")]);
            process.start();
        }
        cluster.leader().await;
        Self { cuts, _listeners: listeners }
    }

    /// Cuts or restores the link between two nodes.
    pub fn cut_between(&self, one: u64, other: u64, cut: bool) {
        for direction in [(one, other), (other, one)] {
            self.cuts[&direction].send_replace(cut);
        }
    }

    /// Cuts or restores the connections from a node to its peers.
    pub fn cut_from(&self, node: u64, cut: bool) {
        for (_, direction) in self.cuts.iter().filter(|((from, _), _)| *from == node) {
            direction.send_replace(cut);
        }
    }

    /// Cuts or restores the connections from its peers to a node.
    pub fn cut_to(&self, node: u64, cut: bool) {
        for (_, direction) in self.cuts.iter().filter(|((_, to), _)| *to == node) {
            direction.send_replace(cut);
        }
    }
}

async fn listen(
    listener: TcpListener,
    to: SocketAddr,
    there: watch::Receiver<bool>,
    back: watch::Receiver<bool>,
) {
    let mut connections = JoinSet::new();
    while let Ok((client, _)) = listener.accept().await {
        connections.spawn(connect(client, to, there.clone(), back.clone()));
        while connections.try_join_next().is_some() {}
    }
}

async fn connect(
    client: TcpStream,
    to: SocketAddr,
    mut there: watch::Receiver<bool>,
    mut back: watch::Receiver<bool>,
) {
    // A TCP handshake needs both directions.
    if restored(&mut there).await.is_none() || restored(&mut back).await.is_none() {
        return;
    }
    let Ok(server) = TcpStream::connect(to).await else { return };
    // Nodes set this option as well. If it fails, the connection still works.
    let _ = (client.set_nodelay(true), server.set_nodelay(true));
    let (from_client, to_client) = client.into_split();
    let (from_server, to_server) = server.into_split();
    tokio::select! {
        () = pass(from_client, to_server, there) => {}
        () = pass(from_server, to_client, back) => {}
    }
}

/// Forwards the data of one direction until either end closes.
async fn pass(mut from: OwnedReadHalf, mut to: OwnedWriteHalf, mut cut: watch::Receiver<bool>) {
    let mut buffer = vec![0; 64 << 10];
    while let Ok(count @ 1..) = from.read(&mut buffer).await {
        if restored(&mut cut).await.is_none() || to.write_all(&buffer[..count]).await.is_err() {
            return;
        }
    }
}

/// Waits until a direction is not cut. Returns `None` if the proxies are gone.
async fn restored(cut: &mut watch::Receiver<bool>) -> Option<()> {
    cut.wait_for(|cut| !cut).await.ok().map(drop)
}
