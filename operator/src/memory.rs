//! What the operator remembers about a cluster between two passes. All of it can be lost at any time.

use std::collections::BTreeMap;
use std::time::Duration;

use operator_plan::NodeId;

use crate::admin::Node;
use crate::observe::Zones;
use crate::security::{Dialer, Issuer};

/// What the operator remembers about a cluster.
#[derive(Clone, Debug, Default)]
pub struct Memory {
    /// What the planner remembers.
    pub passes: operator_plan::Memory,
    /// How the operator connects to nodes.
    pub dialer: Dialer,
    /// The keys for tokens.
    pub issuer: Issuer,
    /// The zones of the members' machines.
    pub zones: Zones,
    /// Until when passes follow each other quickly, because certificates or the policy are on their way to the members.
    pub attentive_until: Duration,
    /// Whether this process has observed the cluster before.
    pub has_looked: bool,
    /// Connections to nodes.
    nodes: BTreeMap<NodeId, Node>,
    /// The generation of the KvCluster that could not be parsed, and why.
    pub refused: Option<(Option<i64>, String)>,
    /// The kind of the last failure.
    pub last_failure: Option<&'static str>,
    /// The pause after the last failure.
    pub pause: Duration,
}

impl Memory {
    /// Returns the node in the pod with this IP address, reusing an existing connection if there is one.
    pub fn node(&mut self, node: NodeId, pod_ip: &str) -> Option<Node> {
        let known = self.nodes.remove(&node).filter(|known| known.is_at(pod_ip));
        let found = known.or_else(|| self.dialer.node(node, pod_ip))?;
        self.nodes.insert(node, found.clone());
        Some(found)
    }

    /// Drops the connection to a node, because it may be dead.
    pub fn disconnect(&mut self, node: NodeId) {
        self.nodes.remove(&node);
    }

    /// Forgets members whose objects are gone.
    pub fn keep(&mut self, is_known: impl Fn(&NodeId) -> bool) {
        self.nodes.retain(|node, _| is_known(node));
    }
}
