//! Balances the cluster. The leader of the system range moves replicas, and each node gives away its own leaderships.

mod job;
mod leaders;
mod state;
mod tolerance;
mod view;

pub use job::{NodeShare, PlanJob, Planned};
pub(super) use leaders::LeaderBalancer;
pub(super) use state::Balancer;
pub use state::PlacementStatus;
pub(super) use tolerance::check_dispensable;

use std::sync::Arc;

use placement::Tolerance;
use raft::RangeId;

use self::leaders::{Transfers, takers};
use self::tolerance::quorums;
use self::view::ClusterView;
use super::Store;
use crate::command::control::ControlMessage;
use crate::range::RangeKind;
use crate::replica::{Now, Replica, ReplicaStatus};
use crate::storage::engine::Engine;
use crate::storage::log_store::LogReader;
use crate::types::FIRST_RANGE;

/// The maximum number of leadership transfers that start together.
const AT_ONCE: usize = 128;
/// A leadership is not moved for balance during its first election timeouts.
const SETTLING: u32 = 5;

impl<L, E: Engine> Store<L, E> {
    /// Returns the failures that the cluster survives, if this node leads it. For a split cluster that takes long, so it
    /// is worked out with each plan.
    pub(super) fn tolerance(&self, status: &ReplicaStatus) -> Option<Arc<Tolerance>> {
        let first = self.replicas.first().filter(|first| first.is_ready_to_lead())?;
        match first.state().kind() {
            RangeKind::System | RangeKind::User => self.balancer.tolerance(first),
            RangeKind::Unsplit => {
                let raft = &status.raft;
                let answers =
                    |node| node == raft.node || raft.followers.iter().any(|of| of.node == node && of.answers);
                Some(Arc::new(quorums(first, answers).tolerance()))
            }
        }
    }
}

impl<L: LogReader, E: Engine> Store<L, E> {
    /// Plans where replicas should be, and sends the orders that move them, if this node leads the system range.
    pub(super) fn balance_replicas(&mut self, now: Now) {
        let routes_version = self.replicas.routes_version();
        let (balancer, view) = self.balancer_and_view(now);
        let Some(view) = view else { return balancer.step_down() };
        balancer.plan_if_due(&view, routes_version);
        self.send_orders(now);
    }

    /// Takes the result of the job that an output asked for.
    pub fn planned(&mut self, now: Now, planned: Planned) {
        self.advance(now);
        if self.fault.is_none() {
            let (balancer, view) = self.balancer_and_view(now);
            balancer.planned(view.as_ref(), planned);
            self.send_orders(now);
        }
    }

    /// Only the leader of the system range has a view.
    fn balancer_and_view(&mut self, now: Now) -> (&mut Balancer, Option<ClusterView<'_>>) {
        let Self { balancer, replicas, peers, links, settings, .. } = self;
        let system = replicas.system().filter(|system| system.is_ready_to_lead());
        (balancer, system.map(|system| ClusterView { now, system, peers, links, settings }))
    }

    fn send_orders(&mut self, now: Now) {
        let (balancer, Some(view)) = self.balancer_and_view(now) else { return };
        for order in balancer.next_orders(&view) {
            let described = self.replicas.directory().get(order.range);
            if let Some(leader) = described.and_then(|of| self.replicas.target(of.leader)) {
                self.tell(now, leader, ControlMessage::Order(order));
            }
        }
    }

    fn reaches_oracle(&self, now: Now) -> bool {
        let Some(system) = self.replicas.system() else { return false };
        let standing = system.standing(&self.context(now, FIRST_RANGE));
        standing.leads
            || !standing.is_behind
                && standing.leader.is_some_and(|leader| self.peers.liveness.is_alive(leader))
    }

    pub(super) fn may_lead(&self, now: Now) -> bool {
        self.membership.is_accepted()
            && !self.leaders.is_unfit(self.replicas.system(), &self.peers)
            && self.reaches_oracle(now)
    }

    /// Gives ranges away if this node is stopping, draining, short of space, or cut off from the oracle.
    pub(super) fn yield_if_unfit(&mut self, now: Now) {
        let takers = takers(self.replicas.system(), &self.peers, |_| true);
        let is_cut_off = !takers.is_empty() && !self.reaches_oracle(now);
        let is_cut_off_for_long = self.leaders.note_cut_off(is_cut_off, &self.settings);
        if is_cut_off_for_long || self.leaders.is_unfit(self.replicas.system(), &self.peers) {
            let transfers = Transfers { count: self.replicas.counts().led, takers, limit: usize::MAX };
            self.give_away(now, transfers, |_| true);
        }
    }

    /// Reports how much of its processor time this node has used lately, in percent: of all its cores, or of the thread
    /// that runs the store, whichever is higher.
    pub fn set_cpu_percent(&mut self, percent: u32) {
        self.leaders.set_cpu_percent(percent);
    }

    pub(super) fn judge_load(&mut self) {
        if let Some(system) = self.replicas.system() {
            self.leaders.judge_load(system, &self.peers);
        }
    }

    /// Gives away what this node leads beyond its share.
    pub(super) fn balance_leaders(&mut self, now: Now) {
        let takers = takers(self.replicas.system(), &self.peers, |alive| alive.is_caught_up);
        let oracle = self.replicas.system_leader().map(|leader| leader.node);
        let transfers = self.leaders.surplus(self.replicas.counts(), takers, oracle, &self.settings);
        let settling = SETTLING * self.settings.raft.election_timeout;
        self.give_away(now, transfers, |replica| {
            replica.leads_since().is_some_and(|since| now.time.since(since) >= settling)
                && !replica.is_sending_snapshot()
        });
    }

    /// Transfers leaderships, each to the taker that leads fewest.
    fn give_away(
        &mut self,
        now: Now,
        Transfers { count, mut takers, limit }: Transfers,
        may_go: impl Fn(&Replica) -> bool,
    ) {
        let mut left = count.min(AT_ONCE);
        if left == 0 || takers.is_empty() {
            return;
        }
        // A node that stops may not have the time for all of them.
        let is_hurried = self.leaders.is_stopping();
        let led =
            self.replicas.user_ranges().filter(|replica| replica.leads_since().is_some() && may_go(replica));
        let mut ranges: Vec<(bool, RangeId)> =
            led.map(|replica| (is_hurried && replica.is_quiescent(), replica.state().range())).collect();
        // Mixed, because ranges with similar ids are often neighbours, and busy at the same time.
        ranges
            .sort_unstable_by_key(|(is_last, range)| (*is_last, range.0.wrapping_mul(0x9e37_79b9_7f4a_7c15)));
        for (_, range) in ranges {
            takers.sort_unstable();
            for (leads, node) in takers.iter_mut().filter(|(leads, _)| *leads < limit) {
                if self.with(now, range, |replica, context, _| replica.hand_over(context, *node))
                    == Some(true)
                {
                    *leads += 1;
                    left -= 1;
                    break;
                }
            }
            if left == 0 {
                break;
            }
        }
    }
}
