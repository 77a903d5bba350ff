//! Takes the leadership of the first range to the region that the system rule prefers. The store does the same for all
//! user ranges together.

use std::collections::BTreeMap;

use raft::{FollowerStatus, Time};
use storage::engine::Engine;

use super::{Context, Now, Replica, Settings};
use crate::mutant::{Mutant, planted};

/// For how many election timeouts a node has to be fit before a rule gives it a leadership. Otherwise a region that comes
/// and goes would keep stopping the ranges.
const PROBATION: u32 = 10;

/// Returns whether a node that has been fit `since` some time may get leaderships by a rule.
pub(crate) fn has_proved_fit(since: Time, now: Now, settings: &Settings) -> bool {
    now.time.since(since) >= PROBATION * settings.raft.election_timeout || planted(Mutant::ReturnsAtOnce)
}

impl Replica {
    /// Notes which voters in better regions are fit, and hands over to the best that has been so for long enough.
    pub(super) fn follow_system_rule<L, E: Engine>(&mut self, context: &Context<'_, L, E>) {
        let Some(leadership) = &mut self.leadership else { return };
        let (now, layout, members) = (context.now, self.state.layout(), self.group.configuration());
        let rank = |node| layout.regions.rank(&[], node);
        let (own, before) = (rank(context.peers.me().node), std::mem::take(&mut leadership.fit_since));
        if own == 0 {
            return;
        }
        let is_fit = |of: &&FollowerStatus| {
            // The nodes of a single range send no such reports.
            let may_lead = || context.peers.liveness.get(of.node).is_some_and(|alive| alive.may_lead);
            of.caught_up
                && members.is_voter(of.node)
                && !layout.drains.contains_key(&of.node)
                && context.peers.last_spare_bytes(now, members, of.node) > 0
                && (!self.state.kind().is_oracle() || may_lead())
        };
        let followers = self.group.raft().status(now.time).followers;
        let better = followers.iter().filter(|of| rank(of.node) < own).filter(is_fit);
        let mut fit: BTreeMap<_, _> =
            better.map(|of| (of.node, before.get(&of.node).copied().unwrap_or(now.time))).collect();
        let proved = fit.iter().filter(|(_, since)| has_proved_fit(**since, now, context.settings));
        let best = proved.map(|(node, _)| *node).min_by_key(|node| rank(*node));
        // Writes wait during an attempt, so a failed one begins a new probation.
        if let Some(best) = best.filter(|best| !self.is_sending_snapshot() && self.hand_over(context, *best))
        {
            fit.remove(&best);
        }
        if let Some(leadership) = &mut self.leadership {
            leadership.fit_since = fit;
        }
    }
}
