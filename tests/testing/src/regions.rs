//! A cluster over three regions.

use std::net::SocketAddr;
use std::time::Instant;

use proto::admin::v1::Rule;

use crate::placement::{MOVES, POLL};
use crate::{Cluster, NodeProcess, Options};
use network::{Distances, Network, Region, layout, meets_rules};

/// Real nodes behind proxies that delay. Only the calls that a test makes through `cluster` are not delayed.
#[derive(Debug)]
pub struct Regions {
    /// The nodes. The first of each region is a voter, and the others are learners.
    pub cluster: Cluster,
    network: Network,
    endpoints: Vec<SocketAddr>,
}

impl Regions {
    /// Starts this many nodes, and waits until the clock is in A, and the ranges are where `rules` want them.
    ///
    /// # Panics
    /// Panics with the state of the rules if this takes too long.
    pub async fn start(nodes: usize, distances: Distances, replication: u32, rules: &[Rule]) -> Self {
        let network = Network::new(distances).unwrap();
        let mut cluster =
            Cluster::empty(0, Options { flags: vec![distances.flag()], ..Options::default() }).await;
        (0..nodes).for_each(|_| cluster.prepare_process());
        let peers: Vec<_> = cluster.nodes.iter().map(NodeProcess::peer_address).collect();
        let mut endpoints = Vec::new();
        for (index, node) in cluster.nodes.iter_mut().enumerate() {
            let region = Region::at(index);
            let endpoint = network.for_clients(node.client_address(), region).unwrap();
            let flags =
                [network.peers_flag(region, &peers).unwrap(), format!("--client-advertise={endpoint}")];
            node.options.flags.extend(flags);
            node.start();
            endpoints.push(endpoint);
        }
        cluster.bootstrap(Region::ALL.len()).await;
        // This comes first, because a leader adds no learner before it has committed an entry.
        cluster.set_replication(replication).await;
        for index in Region::ALL.len()..nodes {
            let new = cluster.nodes[index].wait_live().await;
            cluster.add_learner(new).await.unwrap();
        }
        let request = layout(nodes, rules);
        cluster.ask_all("the rules are set", async |mut node| node.set_regions(request.clone()).await).await;
        let begun = Instant::now();
        loop {
            let leader = cluster.leader().await;
            if meets_rules(&leader) {
                return Self { cluster, network, endpoints };
            }
            assert!(
                begun.elapsed() < MOVES,
                "the rules are not met: {:?}\n{:?}",
                leader.rules,
                leader.placement
            );
            tokio::time::sleep(POLL).await;
        }
    }

    /// Moves the clients to a region, and returns the addresses of its nodes.
    #[must_use]
    pub fn endpoints_in(&self, region: Region) -> Vec<String> {
        self.network.move_clients(region);
        let there = self.endpoints.iter().enumerate().filter(|(index, _)| Region::at(*index) == region);
        there.map(|(_, endpoint)| endpoint.to_string()).collect()
    }
}
