//! The leader of the system range plans where replicas live, and orders the leaders of the ranges to take the next step.
//! It plans from the directory alone, so a successor simply goes on.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use placement::{Cluster, Duty, Health, Move, Node, Plan, Range, Step, Tolerance};
use raft::{LogPosition, NodeId, RangeId, Time};

use super::Store;
use super::tolerance::quorums;
use crate::canary::{Canary, planted};
use crate::directory::Description;
use crate::effects::ClusterVersion;
use crate::engine::Engine;
use crate::layout::{Drain, Layout};
use crate::log_store::LogReader;
use crate::note::{Fence, Note, Order};
use crate::replica::{Now, Replica};

/// What an empty range counts for, in bytes.
const LEAST_BYTES: u64 = 1 << 20;
/// Differences in load below this many requests per second are not worth a move.
const LEAST_LOAD: u64 = 500;
/// The least time between two plans, for each range. A plan takes about a fiftieth of that.
const PAUSE_PER_RANGE: Duration = Duration::from_micros(50);
/// The pause is this many times as long while there is nothing to do.
const REST_FACTOR: u32 = 8;
/// The most orders in a round. Each one wakes a range.
const AT_ONCE: usize = 256;

/// The last plan.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PlacementStatus {
    /// How many voters each range should have.
    pub replication: usize,
    /// What moves, and what is left.
    pub plan: Plan,
    /// How long that takes at the rate so far.
    pub time_left: Option<Duration>,
    /// What each member has.
    pub nodes: BTreeMap<NodeId, NodeShare>,
}

/// The ranges on one node.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct NodeShare {
    /// Its replicas, including those that it is still copying.
    pub replicas: usize,
    /// Those that lead.
    pub led: usize,
    /// Their size on the disk.
    pub bytes: u64,
}

/// What this node remembers while it leads the system range.
#[derive(Debug, Default)]
pub(super) struct Placing {
    pub(super) status: Option<Arc<PlacementStatus>>,
    tolerance: Option<Arc<Tolerance>>,
    /// When the last plan was made, and from what.
    planned: (Time, Basis),
    orders: Vec<Order>,
    /// The index of the next order to send.
    turn: usize,
    silent_since: BTreeMap<NodeId, Time>,
    /// Since when each learner has had less room than its range takes. A part of that may be on its disk already.
    cramped_since: BTreeMap<(RangeId, NodeId), Time>,
    /// Since when each replica has been planned for removal.
    surplus_since: BTreeMap<(RangeId, NodeId), Time>,
    /// When the most bytes were left to copy since the cluster was at rest, and how many.
    peak: (Time, u64),
}

/// What calls for a new plan when it changes.
#[derive(PartialEq, Eq, Debug, Default)]
struct Basis {
    routes_version: u64,
    members_at: LogPosition,
    layout: Arc<Layout>,
}

impl Placing {
    /// Returns the failures that the cluster survives, unless its members or its layout have changed since the last plan.
    pub(super) fn tolerance(&self, system: &Replica) -> Option<Arc<Tolerance>> {
        let Basis { members_at, layout, .. } = &self.planned.1;
        let is_current = *members_at == system.members().0 && layout == system.state().layout();
        self.tolerance.clone().filter(|_| is_current)
    }

    /// Returns the time from the last plan to the next.
    fn pause(&self, ranges: usize, basis: &Basis, upkeep: Duration) -> Duration {
        let least = PAUSE_PER_RANGE * u32::try_from(ranges).unwrap_or(u32::MAX);
        if *basis != self.planned.1 {
            least
        } else if self.orders.is_empty() && self.silent_since.is_empty() {
            upkeep.max(REST_FACTOR * least)
        } else {
            upkeep.max(least)
        }
    }

    fn time_left(&mut self, now: Time, left: u64) -> Option<Duration> {
        if left == 0 || left > self.peak.1 {
            self.peak = (now, left);
        }
        let millis = (now.since(self.peak.0).as_millis() * u128::from(left))
            .checked_div((self.peak.1 - left).into())?;
        u64::try_from(millis).ok().map(Duration::from_millis)
    }
}

impl<L: LogReader, E: Engine> Store<L, E> {
    /// Plans again if that is due, and repeats the orders that are not carried out yet.
    pub(super) fn place(&mut self, now: Now) {
        let Some(system) = self.replicas.system().filter(|system| system.is_ready_to_lead()) else {
            self.placing = Placing::default();
            return;
        };
        let basis = Basis {
            routes_version: self.routes_version,
            members_at: system.members().0,
            layout: Arc::clone(system.state().layout()),
        };
        let pause = self.placing.pause(self.directory().iter().len(), &basis, self.settings.upkeep);
        if self.placing.status.is_none() || now.time.since(self.placing.planned.0) >= pause {
            self.placing.planned = (now.time, basis);
            self.plan(now);
        }
        for _ in 0..self.placing.orders.len().min(AT_ONCE) {
            let order = self.placing.orders[self.placing.turn % self.placing.orders.len()];
            self.placing.turn = self.placing.turn.wrapping_add(1);
            if self.is_premature(order) {
                continue;
            }
            let leader = self.directory().get(order.range).and_then(|of| self.target(of.leader));
            leader.into_iter().for_each(|leader| self.tell(now, leader, Note::Order(order)));
        }
    }

    /// Returns whether an order removes a live replica in favour of one that may have failed. A failure takes an election
    /// timeout to show, so the voters that the plan takes for live must be heard once more after it.
    fn is_premature(&self, Order { range, step, .. }: Order) -> bool {
        let (Step::Remove(node), Some(of)) = (step, self.directory().get(range)) else { return false };
        let since = self.placing.surplus_since.get(&(range, node)).copied();
        let seems_live =
            |node: NodeId| self.target(node).is_some() && !self.placing.silent_since.contains_key(&node);
        let is_confirmed =
            |voter: NodeId| voter == self.peer().node || self.peers.presence.heard_at(voter) > since;
        seems_live(node) && of.nodes(true).any(|voter| seems_live(voter) && !is_confirmed(voter))
    }

    fn plan(&mut self, now: Now) {
        self.note_silence(now);
        let counts = |node| self.is_alive(node) && !self.depends_on_detour(now, node);
        let quorums = self.replicas.system().map(|system| quorums(system, counts));
        self.placing.tolerance = quorums.map(|quorums| Arc::new(quorums.tolerance()));
        let Some(cluster) = self.cluster(now) else { return };
        let mut plan = placement::plan(&cluster);
        self.give_up_cramped(now, &cluster, &mut plan);
        self.note_removals(now, &plan);
        let orders = plan.moves.iter().filter_map(|next| {
            let of = self.directory().get(next.range)?;
            Some(Order {
                range: of.range,
                fence: Fence { epoch: of.epoch, members_at: of.members_at },
                step: next.step,
            })
        });
        self.placing.orders = orders.collect();
        let (nodes, time_left) =
            (self.shares(&cluster), self.placing.time_left(now.time, plan.bytes_to_copy));
        self.placing.status =
            Some(Arc::new(PlacementStatus { replication: cluster.replication, plan, time_left, nodes }));
    }

    /// Takes back the learners that have been without room for too long, so that other nodes get their ranges.
    fn give_up_cramped(&mut self, now: Now, cluster: &Cluster, plan: &mut Plan) {
        let before = std::mem::take(&mut self.placing.cramped_since);
        for Move { range, step, .. } in &mut plan.moves {
            let Step::Promote(node) = *step else { continue };
            let spare = cluster.nodes.iter().find(|of| of.id == node).map_or(0, |of| of.spare_bytes);
            if self.directory().get(*range).is_some_and(|of| of.stored_bytes > spare) {
                let since = before.get(&(*range, node)).copied().unwrap_or(now.time);
                self.placing.cramped_since.insert((*range, node), since);
                if now.time.since(since) >= self.settings.replace_after {
                    *step = Step::Remove(node);
                }
            }
        }
    }

    fn note_removals(&mut self, now: Now, plan: &Plan) {
        let before = std::mem::take(&mut self.placing.surplus_since);
        for Move { range, step, .. } in &plan.moves {
            if let Step::Remove(node) = *step {
                let since = before.get(&(*range, node)).copied().unwrap_or(now.time);
                self.placing.surplus_since.insert((*range, node), since);
            }
        }
    }

    fn note_silence(&mut self, now: Now) {
        let members =
            self.replicas.system().into_iter().flat_map(|system| system.configuration().members.keys());
        let before = std::mem::take(&mut self.placing.silent_since);
        let silent = members.filter(|node| !self.is_alive(**node));
        self.placing.silent_since =
            silent.map(|node| (*node, before.get(node).copied().unwrap_or(now.time))).collect();
    }

    fn cluster(&self, now: Now) -> Option<Cluster> {
        let system = self.replicas.system()?;
        // The configuration in force: a node whose removal may still be committed gets no vote.
        let (members, layout) = (system.configuration(), system.state().layout());
        let replication = layout.replication_with(members);
        let node = |&id: &NodeId| {
            let site = layout.sites.get(&id).cloned().unwrap_or_default();
            let health = match self.placing.silent_since.get(&id) {
                None => Health::Live,
                Some(since) if now.time.since(*since) < self.settings.replace_after => Health::Silent,
                Some(_) => Health::Dead,
            };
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
        Some(Cluster {
            nodes: members.members.keys().map(node).collect(),
            ranges: self.planned_ranges(system),
            replication,
            transfers: self.settings.transfers,
            least_bytes: LEAST_BYTES,
            least_load: LEAST_LOAD,
        })
    }

    fn planned_ranges(&self, system: &Replica) -> Vec<Range> {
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
                // Until a majority of its child is born, the log of a range may hold the only other copy of the child.
                is_held: !directory.has_next(of) && !planted(Canary::MovesBeforeChildIsBorn),
                joins_previous,
            }
        };
        directory.iter().map(range).collect()
    }

    fn shares(&self, cluster: &Cluster) -> BTreeMap<NodeId, NodeShare> {
        let mut shares: BTreeMap<_, _> =
            cluster.nodes.iter().map(|node| (node.id, NodeShare::default())).collect();
        for range in &cluster.ranges {
            for node in range.voters.iter().chain(&range.learners) {
                if let Some(share) = shares.get_mut(node) {
                    share.replicas += 1;
                    share.led += usize::from(*node == range.leader);
                    share.bytes = share.bytes.saturating_add(range.stored_bytes);
                }
            }
        }
        shares
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_large_cluster_is_planned_rarely_until_something_happens() {
        let millis = |placing: &Placing, ranges, routes_version| {
            placing
                .pause(ranges, &Basis { routes_version, ..Basis::default() }, Duration::from_secs(1))
                .as_millis()
        };
        let mut placing = Placing::default();
        assert_eq!([100, 10_000].map(|ranges| millis(&placing, ranges, 0)), [1_000, 4_000]);
        assert_eq!(millis(&placing, 10_000, 1), 500);
        placing.silent_since.insert(NodeId(1), Time::ZERO);
        assert_eq!(millis(&placing, 10_000, 0), 1_000);
    }

    #[test]
    fn the_time_left_follows_from_the_rate_so_far() {
        let mut placing = Placing::default();
        let mut left = |second, bytes| placing.time_left(Time::ZERO + Duration::from_secs(second), bytes);
        assert_eq!([left(10, 900), left(11, 900)], [None; 2], "nothing is copied yet");
        assert_eq!(left(20, 600), Some(Duration::from_secs(20)));
        assert_eq!([left(40, 0), left(90, 100)], [None; 2]);
    }
}
