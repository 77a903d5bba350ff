//! Balances the cluster. The leader of the system range moves replicas, and each node gives away its own leaderships.

mod job;
mod leaders;
mod rules;
mod state;
mod tolerance;
mod view;

pub use job::{NodeShare, PlanJob, Planned};
pub(super) use leaders::LeaderBalancer;
pub(super) use state::Balancer;
pub use state::PlacementStatus;
pub(super) use tolerance::check_dispensable;

use std::sync::Arc;

use bytes::Bytes;
use placement::Tolerance;
use raft::{NodeId, RangeId};
use storage::FIRST_RANGE;
use storage::engine::Engine;
use storage::log_store::LogReader;

use self::leaders::{Transfers, takers};
use self::tolerance::quorums;
use self::view::ClusterView;
use super::Store;
use crate::command::control::ControlMessage;
use crate::command::layout::Layout;
use crate::mutant::{Mutant, planted};
use crate::range::RangeKind;
use crate::replica::{Now, Replica, ReplicaStatus, Settings, has_proved_fit};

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
            self.give_away(now, transfers, |_| true, |_, _| true);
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

    /// Gives away what a rule wants led elsewhere, and what this node leads beyond its share. Ranges with a rule are only
    /// balanced within the region, or they would be passed back and forth.
    pub(super) fn balance_leaders(&mut self, now: Now) {
        let Some(layout) = self.layout().cloned() else { return };
        let (regions, me) = (&layout.regions, self.membership.node());
        let mut takers = takers(self.replicas.system(), &self.peers, |alive| alive.is_caught_up);
        let has_rule = |replica: &Replica| regions.rule_at(start(replica)).is_some();
        if regions.rules().is_empty() {
            self.give_away_surplus(now, takers, |_| true);
            return;
        }
        // Each step goes by counts that the one before would change.
        if self.follow_rules(now, &layout, takers.clone())
            || self.give_away_surplus(now, takers.clone(), |replica| !has_rule(replica))
        {
            return;
        }
        takers.retain(|(_, node)| regions.of(*node) == regions.of(me) || planted(Mutant::SpreadIgnoresRule));
        self.give_away_surplus(now, takers, has_rule);
    }

    fn give_away_surplus(
        &mut self,
        now: Now,
        takers: Vec<(usize, NodeId)>,
        is_meant: impl Fn(&Replica) -> bool,
    ) -> bool {
        let oracle = self.replicas.system_leader().map(|leader| leader.node);
        let transfers = self.leaders.surplus(self.replicas.counts(), takers, oracle, &self.settings);
        let is_settled = settled(now, &self.settings);
        self.give_away(now, transfers, |replica| is_settled(replica) && is_meant(replica), |_, _| true)
    }

    /// Hands ranges to voters in regions that their rule prefers.
    fn follow_rules(&mut self, now: Now, layout: &Layout, mut takers: Vec<(usize, NodeId)>) -> bool {
        let fit_since = |node| self.peers.liveness.fit_since(node);
        takers.retain(|(_, node)| {
            fit_since(*node).is_some_and(|since| has_proved_fit(since, now, &self.settings))
        });
        let (steady, me): (Vec<_>, _) =
            (takers.iter().map(|(_, node)| *node).collect(), self.membership.node());
        let is_better = |key: &[u8], node| layout.regions.rank(key, node) < layout.regions.rank(key, me);
        let is_settled = settled(now, &self.settings);
        let may_go = |replica: &Replica| {
            let mut voters = replica.configuration().voters();
            is_settled(replica)
                && voters.any(|voter| steady.contains(&voter) && is_better(start(replica), voter))
        };
        self.give_away(now, Transfers { count: usize::MAX, takers, limit: usize::MAX }, may_go, is_better)
    }

    /// Transfers the leaderships that `may_go`. Of the takers that `may_take` a range with some start key, the one gets
    /// it that its rule prefers, or else that leads fewest. Returns whether any transfer has begun.
    fn give_away(
        &mut self,
        now: Now,
        Transfers { count, mut takers, limit }: Transfers,
        may_go: impl Fn(&Replica) -> bool,
        may_take: impl Fn(&[u8], NodeId) -> bool,
    ) -> bool {
        let mut left = count.min(AT_ONCE);
        let Some(layout) = self.layout().filter(|_| left > 0 && !takers.is_empty()).cloned() else {
            return false;
        };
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
            let Some(key) = self.replicas.get(range).map(start).cloned() else { continue };
            let rule = layout.regions.rule_at(&key).map(|(_, rule)| &rule.places);
            takers.sort_by_cached_key(|&(leads, node)| {
                (rule.map(|of| of.rank(layout.regions.of(node))), leads, node)
            });
            for (leads, node) in
                takers.iter_mut().filter(|(leads, node)| *leads < limit && may_take(&key, *node))
            {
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
        left < count.min(AT_ONCE)
    }
}

/// Returns the test of whether a leadership may move although its node is fit. One that is new or sends a snapshot may
/// have been handed here for a reason.
fn settled(now: Now, settings: &Settings) -> impl Fn(&Replica) -> bool + use<> {
    let settling = SETTLING * settings.raft.election_timeout;
    move |replica| {
        replica.leads_since().is_some_and(|since| now.time.since(since) >= settling)
            && !replica.is_sending_snapshot()
    }
}

fn start(replica: &Replica) -> &Bytes {
    &replica.state().descriptor().start
}
