//! What a plan is made from.

use placement::{Cluster, Duty, Health, Node, Range, Tolerance};
use raft::NodeId;

use super::tolerance::quorums;
use crate::canary::{Canary, planted};
use crate::command::directory::{Description, Directory};
use crate::command::layout::Drain;
use crate::replica::{Now, Peers, Replica, Settings};
use crate::store::network::{Links, is_alive};
use crate::types::ClusterVersion;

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

    /// Returns the failures that the cluster survives.
    pub(super) fn tolerance(&self) -> Tolerance {
        let counts = |node| {
            is_alive(self.peers, node) && !self.links.depends_on_detour(self.now.time, node, self.settings)
        };
        quorums(self.system, counts).tolerance()
    }

    /// Returns the input of the planner.
    pub(super) fn cluster(&self, health: impl Fn(NodeId) -> Health) -> Cluster {
        let (now, system) = (self.now, self.system);
        // The configuration in force: a node whose removal may still be committed gets no vote.
        let (members, layout) = (system.configuration(), system.state().layout());
        let replication = layout.replication_with(members);
        let node = |&id: &NodeId| {
            let site = layout.sites.get(&id).cloned().unwrap_or_default();
            let health = health(id);
            let duty = match layout.drains.get(&id).filter(|_| !planted(Canary::DrainIgnored)) {
                Some(Drain::Leaving) => Duty::Leaves,
                Some(Drain::Draining) => Duty::Drains,
                // With single copies, every further node would be one more that must not fail.
                None if replication == 1 && !members.is_voter(id) => Duty::Drains,
                None => Duty::Serves,
            };
            let spare_bytes = self.peers.last_spare_bytes(now, members, id);
            let capacity_bytes = self.peers.capacity_bytes(id);
            Node { id, zone: site.zone, host: site.host, health, duty, spare_bytes, capacity_bytes }
        };
        Cluster {
            nodes: members.members.keys().map(node).collect(),
            ranges: self.ranges(),
            replication,
            transfers: self.settings.transfers,
            least_bytes: LEAST_BYTES,
            least_load: LEAST_LOAD,
        }
    }

    fn ranges(&self) -> Vec<Range> {
        let system = self.system;
        let (directory, layout) = (system.state().directory(), system.state().layout());
        // Without transactions, a write over several ranges is refused for good. After a merge, a late copy would succeed.
        let merges = layout.merges && system.state().cluster_version() >= ClusterVersion::TRANSACTIONS;
        // The range that the next one could be merged into.
        let mut left: Option<&Description> = None;
        let range = |of| {
            let of: &Description = of;
            let may_merge = merges && of.may_merge;
            let joins_previous = may_merge
                && !of.is_pinned
                && !layout.splits_at(&of.bounds.start)
                && left.is_some_and(|left| left.bounds.end == of.bounds.start);
            left = (may_merge && !joins_previous).then_some(of);
            Range {
                id: of.range,
                voters: of.nodes(true).collect(),
                learners: of.nodes(false).collect(),
                leader: of.leader,
                bytes: of.bytes,
                stored_bytes: of.stored_bytes,
                load: of.load,
                // Until a majority of its child is initialized, the log of a range may hold the only other copy of it.
                is_held: !directory.has_next(of) && !planted(Canary::MovesBeforeChildIsInitialized),
                joins_previous,
            }
        };
        directory.iter().map(range).collect()
    }
}
