//! How far the rules are followed, as the leader of the cluster sees it.

use std::collections::BTreeMap;

use bytes::Bytes;
use placement::{Obstacle, Rule, RuleState, RuleStatus, needed_regions};
use raft::{NodeId, Status};

use crate::command::layout::{self, Layout};
use crate::range::RangeKind;
use crate::replica::ReplicaStatus;
use crate::store::Store;

impl<L, E> Store<L, E> {
    /// Returns the status of each rule, if this node leads the cluster. The plans judge the user ranges, and all of
    /// those depend on the first range.
    pub(crate) fn rules(&self, status: &ReplicaStatus) -> Option<BTreeMap<Bytes, RuleStatus>> {
        let first = self.replicas.first().filter(|first| first.is_ready_to_lead())?;
        let (regions, raft) = (&first.state().layout().regions, &status.raft);
        let unsplit = |prefix: &Bytes| {
            let state = if prefix.is_empty() { RuleState::Met } else { RuleState::Splitting };
            RuleStatus { state, ..RuleStatus::default() }
        };
        let planned = match first.state().kind() {
            RangeKind::System | RangeKind::User => self.balancer.rules(first)?,
            RangeKind::Unsplit => regions.rules().keys().map(unsplit).collect(),
        };
        let answers = |node: &NodeId| {
            *node == raft.node || raft.followers.iter().any(|of| of.node == *node && of.answers)
        };
        let live: Vec<_> = raft.configuration.voters().filter(answers).map(|node| regions.of(node)).collect();
        let complete = |((prefix, rule), mut status): ((&Bytes, &layout::Rule), RuleStatus)| {
            let needed = needed_regions(raft.configuration.voters().count(), &live);
            status.needed_regions.extend(needed.map(str::to_owned));
            if prefix.is_empty() {
                status.state =
                    status.state.max(state_of_first(&rule.places, first.state().layout(), raft, answers));
            }
            (prefix.clone(), status)
        };
        Some(regions.rules().iter().zip(planned).map(complete).collect())
    }
}

/// Judges the first range by the system rule. A voter that drains does not count, because it will not lead.
fn state_of_first(
    rule: &Rule,
    layout: &Layout,
    leader: &Status,
    answers: impl Fn(&NodeId) -> bool,
) -> RuleState {
    let (regions, all) = (&layout.regions, || leader.configuration.voters());
    let staying = || all().filter(|node| !layout.drains.contains_key(node));
    let lack = rule.quotas(all().count()).find_map(|(region, needs)| {
        let has = staying().filter(|node| regions.of(*node) == region).count();
        (has < needs).then(|| Obstacle::TooFewVoters { region: region.clone(), has, needs })
    });
    let rank = |node| rule.rank(regions.of(node));
    match lack {
        Some(obstacle) => RuleState::Unmet(obstacle),
        None if staying().filter(answers).any(|node| rank(node) < rank(leader.node)) => {
            RuleState::MovingLeaders
        }
        None => RuleState::Met,
    }
}
