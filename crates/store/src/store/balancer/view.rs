//! Collects what a plan is made from.

use std::sync::Arc;

use placement::{Cluster, Duty, Health, Node};
use raft::NodeId;

use super::job::{Basis, PlanJob};
use super::tolerance::quorums;
use crate::command::directory::Directory;
use crate::command::layout::Drain;
use crate::mutant::{Mutant, planted};
use crate::replica::{Now, Peers, Replica, Settings};
use crate::store::network::{Links, is_alive};

/// What an empty range counts for, in bytes.
const LEAST_BYTES: u64 = 1 << 20;
/// Differences in load below this many requests per second are not worth a move.
const LEAST_LOAD: u64 = 500;

/// The cluster as the leader of the system range sees it.
#[derive(Debug)]
pub(super) struct ClusterView<'a> {
    pub(super) now: Now,
    pub(super) system: &'a Replica,
    pub(super) peers: &'a Peers,
    pub(super) links: &'a Links,
    pub(super) settings: &'a Settings,
}

impl ClusterView<'_> {
    pub(super) fn directory(&self) -> &Directory {
        self.system.state().directory()
    }

    /// Returns what a plan would be based on now.
    pub(super) fn basis(&self, routes_version: u64) -> Basis {
        let (members_at, layout) = (self.system.members().0, Arc::clone(self.system.state().layout()));
        let is_unreliable = |node: &NodeId| {
            !is_alive(self.peers, *node) || self.links.depends_on_detour(self.now.time, *node, self.settings)
        };
        let unreliable = self.system.configuration().members.keys().copied().filter(is_unreliable).collect();
        Basis { routes_version, members_at, layout, unreliable }
    }

    /// Collects the input of a plan. The cost does not depend on the number of ranges.
    pub(super) fn job(&self, basis: Basis, health: impl Fn(NodeId) -> Health) -> PlanJob {
        let quorums = quorums(self.system, |node| !basis.unreliable.contains(&node));
        let merges = basis.layout.merges;
        PlanJob {
            begun: self.now.time,
            basis,
            directory: self.directory().clone(),
            cluster: self.cluster(health),
            quorums,
            merges,
        }
    }

    fn cluster(&self, health: impl Fn(NodeId) -> Health) -> Cluster {
        let (now, system) = (self.now, self.system);
        // The configuration in force: a node whose removal may still be committed gets no vote.
        let (members, layout) = (system.configuration(), system.state().layout());
        let replication = layout.replication_with(members);
        let node = |&id: &NodeId| {
            let site = layout.sites.get(&id).cloned().unwrap_or_default();
            let health = health(id);
            let duty = match layout.drains.get(&id).filter(|_| !planted(Mutant::DrainIgnored)) {
                Some(Drain::Leaving) => Duty::Leaves,
                Some(Drain::Draining) => Duty::Drains,
                // With single copies, every further node would be one more that must not fail.
                None if replication == 1 && !members.is_voter(id) => Duty::Drains,
                None => Duty::Serves,
            };
            let spare_bytes = self.peers.last_spare_bytes(now, members, id);
            let capacity_bytes = self.peers.capacity_bytes(id);
            let region = layout.regions.of(id).to_owned();
            Node { id, region, zone: site.zone, host: site.host, health, duty, spare_bytes, capacity_bytes }
        };
        let rules: Vec<_> = layout.regions.rules().values().map(|rule| rule.places.clone()).collect();
        let is_empty = |region: &String| !layout.regions.members().values().any(|known| known == region);
        let lowers =
            planted(Mutant::RuleLowersCopies) && rules.iter().flat_map(|of| &of.regions).any(is_empty);
        Cluster {
            nodes: members.members.keys().map(node).collect(),
            ranges: Vec::new(),
            rules,
            replication: if lowers { 1 } else { replication },
            transfers: self.settings.transfers,
            least_bytes: LEAST_BYTES,
            least_load: LEAST_LOAD,
        }
    }
}
