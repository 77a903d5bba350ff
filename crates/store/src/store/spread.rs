//! Spreads the leaders of user ranges over the nodes. Each node only gives away its own.
//!
//! Away from the clock, every timestamp costs a round trip, and the batches are smaller. So the leaders of a small cluster
//! stay with the clock until its node runs short of processor time.

use std::time::Duration;

use raft::{NodeId, RangeId};

use super::{FIRST_RANGE, Store};
use crate::engine::Engine;
use crate::log_store::LogReader;
use crate::note::Alive;
use crate::replica::{Now, Replica};

/// Leaders spread when the node with the clock uses this much of its processor time, in percent.
const LOADED_PERCENT: u32 = 75;
/// They return when all nodes together use less than this. The gap allows for nodes of different sizes.
const RELIEVED_PERCENT: u32 = 50;
/// The maximum number of transfers that start together.
const AT_ONCE: usize = 128;
/// A leadership is not moved for balance during its first election timeouts.
const SETTLING: u32 = 5;
/// A node that alone cannot reach the clock gives its ranges away after this many election timeouts.
const WITHOUT_CLOCK: u32 = 2;

/// Why this node may have to give ranges away.
#[derive(Debug, Default)]
pub(super) struct Spread {
    pub(super) is_stopping: bool,
    pub(super) cpu_percent: u32,
    /// The verdict of the node with the clock, which a successor takes over.
    pub(super) is_loaded: bool,
    /// For how long others have reached the clock while this node has not.
    without_clock: Duration,
}

impl<L: LogReader, E: Engine> Store<L, E> {
    fn reaches_clock(&self, now: Now) -> bool {
        let Some(system) = self.replicas.system() else { return false };
        let standing = system.standing(&self.host(now, FIRST_RANGE));
        standing.leads
            || !standing.is_behind
                && standing.leader.is_some_and(|leader| self.peers.presence.is_alive(leader))
    }

    pub(super) fn may_lead(&self, now: Now) -> bool {
        self.is_accepted && !self.is_unfit() && self.reaches_clock(now)
    }

    fn is_unfit(&self) -> bool {
        let drains = |system: &Replica| system.state().layout().drains.contains_key(&self.peer().node);
        self.spread.is_stopping || self.peers.spare_bytes() == 0 || self.replicas.system().is_some_and(drains)
    }

    /// Returns the other nodes that may lead and pass `test`, each with the number of ranges that it leads.
    fn takers(&self, test: impl Fn(&Alive) -> bool) -> Vec<(usize, NodeId)> {
        let members =
            self.replicas.system().into_iter().flat_map(|system| system.configuration().members.keys());
        let alive = members.filter_map(|&node| Some((self.peers.presence.get(node)?, node)));
        alive
            .filter(|(alive, _)| alive.may_lead && test(alive))
            .map(|(alive, node)| (alive.leads as usize, node))
            .collect()
    }

    /// Gives ranges away if this node is stopping, draining, short of space, or cut off from the clock.
    pub(super) fn yield_if_unfit(&mut self, now: Now) {
        let (takers, timeout) = (self.takers(|_| true), self.settings.raft.election_timeout);
        let is_cut_off = !takers.is_empty() && !self.reaches_clock(now);
        let longer = self.spread.without_clock + self.settings.raft.heartbeat;
        self.spread.without_clock = if is_cut_off { longer } else { Duration::ZERO };
        if self.is_unfit() || self.spread.without_clock > WITHOUT_CLOCK * timeout {
            self.give_away(now, self.range_counts().led, takers, usize::MAX, |_| true);
        }
    }

    /// Reports how much of its processor time this node has used lately, in percent: of all its cores, or of the thread
    /// that runs the store, whichever is higher.
    pub fn set_cpu_percent(&mut self, percent: u32) {
        self.spread.cpu_percent = percent;
    }

    /// Decides whether one node can lead all ranges. Only the node with the clock does, so that all of them agree.
    pub(super) fn judge_load(&mut self) {
        let (Some(system), Some(clock)) = (self.replicas.system(), self.system_leader()) else { return };
        let Spread { cpu_percent, is_loaded, .. } = self.spread;
        let presence = &self.peers.presence;
        self.spread.is_loaded = if clock == self.peers.me() {
            let others = system.configuration().members.keys().filter_map(|node| presence.get(*node));
            let all = others.map(|alive| alive.cpu_percent).fold(cpu_percent, u32::saturating_add);
            cpu_percent >= LOADED_PERCENT || is_loaded && all >= RELIEVED_PERCENT
        } else {
            presence.get(clock.node).map_or(is_loaded, |alive| alive.is_loaded)
        };
    }

    /// Gives away what this node leads beyond its share.
    pub(super) fn spread_leaders(&mut self, now: Now) {
        let (counts, mut takers) = (self.range_counts(), self.takers(|alive| alive.is_caught_up));
        let (excess, limit) = if counts.total < self.settings.spread_ranges && !self.spread.is_loaded {
            takers.retain(|(_, node)| self.system_leader().is_some_and(|leader| leader.node == *node));
            (counts.led, usize::MAX)
        } else {
            let all = counts.led + takers.iter().map(|(leads, _)| leads).sum::<usize>();
            let share = all.div_ceil(takers.len() + 1);
            (counts.led.saturating_sub(share), share)
        };
        let settling = SETTLING * self.settings.raft.election_timeout;
        self.give_away(now, excess, takers, limit, |replica| {
            replica.leads_since().is_some_and(|since| now.time.since(since) >= settling)
                && !replica.is_sending_snapshot()
        });
    }

    /// Hands `count` ranges to the takers that lead fewest, until those lead `limit`.
    fn give_away(
        &mut self,
        now: Now,
        count: usize,
        mut takers: Vec<(usize, NodeId)>,
        limit: usize,
        may_go: impl Fn(&Replica) -> bool,
    ) {
        let mut left = count.min(AT_ONCE);
        if left == 0 || takers.is_empty() {
            return;
        }
        // A node that stops may not have the time for all of them.
        let is_hurried = self.spread.is_stopping;
        let led = self.replicas.children().filter(|child| child.leads_since().is_some() && may_go(child));
        let mut ranges: Vec<(bool, RangeId)> =
            led.map(|child| (is_hurried && child.is_resting(), child.state().range())).collect();
        // Mixed, because ranges with similar ids are often neighbours, and busy at the same time.
        ranges
            .sort_unstable_by_key(|(is_last, range)| (*is_last, range.0.wrapping_mul(0x9e37_79b9_7f4a_7c15)));
        for (_, range) in ranges {
            takers.sort_unstable();
            for (leads, node) in takers.iter_mut().filter(|(leads, _)| *leads < limit) {
                if self.with(now, range, |replica, host, _| replica.hand_over(host, *node)) == Some(true) {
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
