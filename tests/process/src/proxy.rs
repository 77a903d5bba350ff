//! Proxies between nodes, which can cut connections, also in one direction.

use std::collections::BTreeMap;

use testing::Cluster;
use testing::network::relay::{Direction, Relay};
use tokio::sync::watch;

/// Proxies between all nodes of a cluster. As with TCP, data sent while a connection is cut arrives once it is
/// restored, unless the peer has closed the connection by then.
pub struct Proxies {
    /// For each pair of sender and receiver, whether data is held back.
    cuts: BTreeMap<(u64, u64), watch::Sender<bool>>,
    _relay: Relay,
}

impl Proxies {
    /// Restarts the nodes of a cluster with proxies between them.
    pub async fn between(cluster: &mut Cluster) -> Self {
        let peers: Vec<_> = (1..).zip(cluster.nodes.iter().map(testing::NodeProcess::peer_address)).collect();
        let pairs = || peers.iter().flat_map(|from| peers.iter().map(move |to| (from.0, *to)));
        let cuts: BTreeMap<_, _> =
            pairs().map(|(from, (to, _))| ((from, to), watch::Sender::new(false))).collect();
        let relay = Relay::start().unwrap();
        let mut flags: BTreeMap<u64, Vec<String>> = BTreeMap::new();
        for (from, (to, address)) in pairs().filter(|(from, (to, _))| from != to) {
            let direction = |pair| Direction { cut: Some(cuts[&pair].subscribe()), ..Direction::default() };
            let way = [(from, to), (to, from)].map(direction);
            let proxy = relay.open(address, move |_| Some(way.clone())).unwrap();
            flags.entry(from).or_default().push(format!("{to}={proxy}"));
        }
        for (node, process) in (1..).zip(&mut cluster.nodes) {
            process.kill();
            process.options.flags.extend(["--peer-addresses".to_owned(), flags[&node].join(",")]);
            process.start();
        }
        cluster.leader().await;
        Self { cuts, _relay: relay }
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
