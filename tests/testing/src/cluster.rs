//! A cluster of real nodes.

use proto::admin::v1::{BootstrapRequest, FirstVoter, NodeStatusResponse};
use tempfile::TempDir;

use crate::process::{NodeProcess, Options, wait_until};

/// A cluster of real nodes. The nodes are in the order of their ids, beginning with node 1. Nodes without an id come
/// last.
#[derive(Debug)]
pub struct Cluster {
    /// The nodes. This field comes before `folder` so that they are stopped before their data are deleted.
    pub nodes: Vec<NodeProcess>,
    folder: TempDir,
    options: Options,
}

impl Cluster {
    /// Starts this many nodes, and forms a cluster in which all of them are voters.
    pub async fn start(voters: usize, options: Options) -> Self {
        let mut cluster = Self::empty(voters, options).await;
        cluster.bootstrap(voters).await;
        cluster
    }

    /// Forms a cluster of this many of the first nodes.
    pub(crate) async fn bootstrap(&mut self, voters: usize) {
        let mut first = Vec::new();
        for (node, process) in (1..).zip(&mut self.nodes[..voters]) {
            let status = process.wait_live().await;
            let peer_address = status.peer_address;
            first.push(FirstVoter { node, disk_id: status.disk_id, peer_address });
        }
        let cluster_id = format!("{:032x}", rand::random::<u128>());
        let request = BootstrapRequest { cluster_id, voters: first };
        for node in &self.nodes[..voters] {
            // A node that the leader has reached first is unavailable until it has learnt the first voters.
            let bootstrap = async || node.admin().bootstrap(request.clone()).await.ok();
            wait_until("the node is bootstrapped", bootstrap).await;
        }
        self.leader().await;
        // A new cluster can refuse writes until it has chosen its version, which takes a report from each voter.
        if self.options.program.is_none() {
            for node in &self.nodes[..voters] {
                node.wait_upgraded().await;
            }
        }
    }

    /// Waits until all nodes accept every call, which takes a moment after the last one is upgraded.
    pub async fn wait_upgraded(&self) {
        for node in &self.nodes {
            node.wait_upgraded().await;
        }
    }

    /// Starts this many nodes with empty disks, which are no cluster yet.
    pub async fn empty(nodes: usize, options: Options) -> Self {
        let mut cluster = Self { nodes: Vec::new(), folder: TempDir::new().unwrap(), options };
        for _ in 0..nodes {
            cluster.add_process().await;
        }
        cluster
    }

    /// Prepares nodes on existing data, without starting them. `folder` has the data of node 1 in `node-1/data`, and so
    /// on. The nodes get free ports, and are told where their peers are now.
    #[must_use]
    pub fn on_data(folder: TempDir, nodes: usize, options: Options) -> Self {
        let mut cluster = Self { nodes: Vec::new(), folder, options };
        for _ in 0..nodes {
            cluster.prepare_process();
        }
        let peers = (1..).zip(&cluster.nodes).map(|(id, node)| format!("{id}={}", node.peer_address()));
        let flag = format!("--peer-addresses={}", Vec::from_iter(peers).join(","));
        for node in &mut cluster.nodes {
            node.options.flags.push(flag.clone());
        }
        cluster
    }

    /// Starts another node with an empty disk. It is not a member yet.
    pub async fn add_process(&mut self) -> NodeStatusResponse {
        self.prepare_process();
        let node = self.nodes.last_mut().unwrap();
        node.start();
        node.wait_live().await
    }

    /// Adds another node without starting it.
    pub(crate) fn prepare_process(&mut self) {
        let folder = self.folder.path().join(format!("node-{}", self.nodes.len() + 1));
        let mut node = NodeProcess::new(&folder, self.options.clone());
        node.certify(self.nodes.len() as u64 + 1);
        self.nodes.push(node);
    }

    /// Waits until all running nodes agree on a leader, and returns its status.
    pub async fn leader(&self) -> NodeStatusResponse {
        wait_until("the nodes agree on a leader", async || {
            let mut leader: Option<NodeStatusResponse> = None;
            let mut named = Vec::new();
            for node in &self.nodes {
                let Some(status) = node.status().await else { continue };
                if status.node == 0 || status.members.iter().all(|member| member.node != status.node) {
                    continue;
                }
                named.push(status.leader);
                if status.leader == status.node {
                    leader = Some(status);
                }
            }
            leader.filter(|leader| {
                leader.configuration_committed && named.iter().all(|node| *node == leader.node)
            })
        })
        .await
    }

    /// Returns the process of a node.
    ///
    /// # Panics
    /// Panics if there is no such node.
    #[must_use]
    pub fn node(&self, node: u64) -> &NodeProcess {
        &self.nodes[usize::try_from(node).unwrap() - 1]
    }

    /// Returns the process of a node.
    ///
    /// # Panics
    /// Panics if there is no such node.
    pub fn node_mut(&mut self, node: u64) -> &mut NodeProcess {
        &mut self.nodes[usize::try_from(node).unwrap() - 1]
    }
}
