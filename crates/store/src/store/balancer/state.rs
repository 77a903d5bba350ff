//! The leader of the system range plans where replicas live, and orders the leaders of the ranges to take the next step.
//! It plans from the directory alone, so a successor simply goes on.
//!
//! In TiKV, the placement driver (PD) does this.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use placement::{Health, Move, MoveStep, Node, Plan, Reason, RuleStatus, Tolerance};
use raft::{NodeId, RangeId, Time};

use super::job::{Basis, NodeShare, PlanJob, Planned};
use super::view::ClusterView;
use crate::command::control::{Fence, Order};
use crate::replica::Replica;
use crate::store::network::is_alive;

/// The least time between two plans for each range, if only ranges have changed. A plan takes about a fifth of that.
const PAUSE_PER_RANGE: Duration = Duration::from_micros(10);
/// The pause is this many times as long while there is nothing to do.
const IDLE_FACTOR: u32 = 8;
/// The most orders in a round. Each one unquiesces a range.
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

/// What this node remembers while it leads the system range.
#[derive(Debug, Default)]
pub(crate) struct Balancer {
    status: Option<Arc<PlacementStatus>>,
    tolerance: Option<Arc<Tolerance>>,
    /// When the last plan was made, and from what.
    planned: (Time, Basis),
    /// The job for the next plan, until it is handed out.
    job: Option<Box<PlanJob>>,
    /// Whether the result of a job is still to come.
    is_planning: bool,
    orders: Vec<Order>,
    /// The index of the next order to send.
    turn: usize,
    silent_since: BTreeMap<NodeId, Time>,
    /// Since when each learner has had less room than its range takes. A part of that may be on its disk already.
    cramped_since: BTreeMap<(RangeId, NodeId), Time>,
    /// Since when each replica has been planned for removal.
    surplus_since: BTreeMap<(RangeId, NodeId), Time>,
    /// When the most bytes were left to copy since the cluster was balanced, and how many.
    peak: (Time, u64),
}

impl Balancer {
    /// Returns the last plan.
    pub(crate) fn status(&self) -> Option<Arc<PlacementStatus>> {
        self.status.clone()
    }

    /// Returns the failures that the cluster survives, unless its members or its layout have changed since the last plan.
    pub(super) fn tolerance(&self, system: &Replica) -> Option<Arc<Tolerance>> {
        self.tolerance.clone().filter(|_| is_current(&self.planned.1, system))
    }

    /// Returns the status of each rule, on the same terms.
    pub(super) fn rules(&self, system: &Replica) -> Option<Vec<RuleStatus>> {
        Some(self.status.as_ref().filter(|_| is_current(&self.planned.1, system))?.plan.rules.clone())
    }

    /// Forgets everything, because this node does not lead the system range. A job that has begun still has to end.
    pub(super) fn step_down(&mut self) {
        *self = Self { job: self.job.take(), is_planning: self.is_planning, ..Self::default() };
    }

    /// Begins the next plan if that is due.
    pub(super) fn plan_if_due(&mut self, view: &ClusterView<'_>, routes_version: u64) {
        let (now, basis) = (view.now.time, view.basis(routes_version));
        let pause = self.pause(view.directory().len(), &basis, view.settings.maintenance_interval);
        if self.is_planning || self.status.is_some() && now.since(self.planned.0) < pause {
            return;
        }
        // The old orders may rely on nodes that are now silent, which `is_premature` would no longer wait for.
        self.orders.clear();
        self.note_silence(view);
        let job = view.job(basis, |node| match self.silent_since.get(&node) {
            None => Health::Live,
            Some(since) if now.since(*since) < view.settings.replace_after => Health::Silent,
            Some(_) => Health::Dead,
        });
        (self.job, self.is_planning) = (Some(Box::new(job)), true);
    }

    /// Returns the job that has to be run, once.
    pub(crate) fn take_job(&mut self) -> Option<Box<PlanJob>> {
        self.job.take()
    }

    /// Takes the result of the job. It is dropped if this node no longer leads, and so has no `view`.
    pub(super) fn planned(&mut self, view: Option<&ClusterView<'_>>, planned: Planned) {
        self.is_planning = false;
        let Planned { begun, basis, directory, nodes, replication, mut plan, tolerance, shares } = planned;
        let Some(view) = view else { return };
        let now = view.now.time;
        self.give_up_cramped(view, &nodes, &mut plan);
        self.note_removals(now, &plan);
        // After a change of the members or the layout, only repairs cannot wait for the next plan.
        let is_current = is_current(&basis, view.system);
        let orders =
            plan.moves.iter().filter(|next| is_current || next.reason == Reason::Repair).filter_map(|next| {
                let of = directory.get(next.range)?;
                Some(Order {
                    range: of.range,
                    fence: Fence { epoch: of.epoch, members_at: of.members_at },
                    step: next.step,
                })
            });
        self.orders = orders.collect();
        let time_left = self.time_left(now, plan.bytes_to_copy);
        self.status = Some(Arc::new(PlacementStatus { replication, plan, time_left, nodes: shares }));
        (self.tolerance, self.planned) = (Some(Arc::new(tolerance)), (begun, basis));
    }

    /// Returns the next orders. They are repeated until they are carried out.
    pub(super) fn next_orders(&mut self, view: &ClusterView<'_>) -> Vec<Order> {
        let mut orders = Vec::new();
        for _ in 0..self.orders.len().min(AT_ONCE) {
            let order = self.orders[self.turn % self.orders.len()];
            self.turn = self.turn.wrapping_add(1);
            if !self.is_premature(view, order) {
                orders.push(order);
            }
        }
        orders
    }

    /// Returns whether an order removes a live replica in favour of one that may have failed. A failure takes an election
    /// timeout to show, so the voters that the plan takes for live must be heard once more after it.
    fn is_premature(&self, view: &ClusterView<'_>, Order { range, step, .. }: Order) -> bool {
        let (MoveStep::Remove(node), Some(of)) = (step, view.directory().get(range)) else { return false };
        let since = self.surplus_since.get(&(range, node)).copied();
        let seems_live = |node: NodeId| {
            view.system.configuration().members.contains_key(&node) && !self.silent_since.contains_key(&node)
        };
        let is_confirmed =
            |voter: NodeId| voter == view.peers.me().node || view.peers.liveness.heard_at(voter) > since;
        seems_live(node) && of.nodes(true).any(|voter| seems_live(voter) && !is_confirmed(voter))
    }

    /// Takes back the learners that have been without room for too long, so that other nodes get their ranges.
    fn give_up_cramped(&mut self, view: &ClusterView<'_>, nodes: &[Node], plan: &mut Plan) {
        let now = view.now.time;
        let before = std::mem::take(&mut self.cramped_since);
        for Move { range, step, .. } in &mut plan.moves {
            let MoveStep::Promote(node) = *step else { continue };
            let spare = nodes.iter().find(|of| of.id == node).map_or(0, |of| of.spare_bytes);
            if view.directory().get(*range).is_some_and(|of| of.stored_bytes > spare) {
                let since = before.get(&(*range, node)).copied().unwrap_or(now);
                self.cramped_since.insert((*range, node), since);
                if now.since(since) >= view.settings.replace_after {
                    *step = MoveStep::Remove(node);
                }
            }
        }
    }

    fn note_removals(&mut self, now: Time, plan: &Plan) {
        let before = std::mem::take(&mut self.surplus_since);
        for Move { range, step, .. } in &plan.moves {
            if let MoveStep::Remove(node) = *step {
                let since = before.get(&(*range, node)).copied().unwrap_or(now);
                self.surplus_since.insert((*range, node), since);
            }
        }
    }

    fn note_silence(&mut self, view: &ClusterView<'_>) {
        let (now, members) = (view.now.time, view.system.configuration().members.keys());
        let before = std::mem::take(&mut self.silent_since);
        let silent = members.filter(|node| !is_alive(view.peers, **node));
        self.silent_since = silent.map(|node| (*node, before.get(node).copied().unwrap_or(now))).collect();
    }

    /// Returns the time from the last plan to the next.
    fn pause(&self, ranges: usize, basis: &Basis, maintenance_interval: Duration) -> Duration {
        let least = PAUSE_PER_RANGE * u32::try_from(ranges).unwrap_or(u32::MAX);
        let Basis { routes_version, members_at, layout, unreliable } = &self.planned.1;
        if (members_at, layout, unreliable) != (&basis.members_at, &basis.layout, &basis.unreliable) {
            // The fault tolerance may have changed, and restarts depend on it.
            Duration::ZERO
        } else if *routes_version != basis.routes_version {
            least
        } else if self.orders.is_empty() && self.silent_since.is_empty() {
            maintenance_interval.max(IDLE_FACTOR * least)
        } else {
            maintenance_interval.max(least)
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

/// Returns whether the members and the layout are still those of a plan.
fn is_current(basis: &Basis, system: &Replica) -> bool {
    basis.members_at == system.members().0 && basis.layout == *system.state().layout()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_large_cluster_is_planned_rarely_until_something_happens() {
        let millis = |balancer: &Balancer, ranges, routes_version| {
            balancer
                .pause(ranges, &Basis { routes_version, ..Basis::default() }, Duration::from_secs(1))
                .as_millis()
        };
        let mut balancer = Balancer::default();
        assert_eq!([100, 50_000].map(|ranges| millis(&balancer, ranges, 0)), [1_000, 4_000]);
        assert_eq!(millis(&balancer, 50_000, 1), 500);
        balancer.silent_since.insert(NodeId(1), Time::ZERO);
        assert_eq!(millis(&balancer, 50_000, 0), 1_000);
        balancer.planned.1.unreliable.insert(NodeId(1));
        assert_eq!(millis(&balancer, 50_000, 0), 0, "the node is back");
    }

    #[test]
    fn the_time_left_follows_from_the_rate_so_far() {
        let mut balancer = Balancer::default();
        let mut left = |second, bytes| balancer.time_left(Time::ZERO + Duration::from_secs(second), bytes);
        assert_eq!([left(10, 900), left(11, 900)], [None; 2], "nothing is copied yet");
        assert_eq!(left(20, 600), Some(Duration::from_secs(20)));
        assert_eq!([left(40, 0), left(90, 100)], [None; 2]);
    }
}
