//! How far the rules are followed, as the leader of the cluster sees it.

use std::collections::BTreeMap;

use bytes::Bytes;
use placement::{Obstacle, Rule, RuleState, RuleStatus, needed_regions};
use raft::{NodeId, Status};

use crate::command::layout::{self, Regions};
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
                status.state = status.state.max(state_of_first(&rule.places, regions, raft, &live));
            }
            (prefix.clone(), status)
        };
        Some(regions.rules().iter().zip(planned).map(complete).collect())
    }
}

/// Judges the first range by the system rule. `live` has the region of each voter that responds.
fn state_of_first(rule: &Rule, regions: &Regions, leader: &Status, live: &[&str]) -> RuleState {
    let voters = || leader.configuration.voters().map(|node| regions.of(node));
    let lack = rule.quotas(voters().count()).find_map(|(region, needs)| {
        let has = voters().filter(|of| of == region).count();
        (has < needs).then(|| Obstacle::TooFewVoters { region: region.clone(), has, needs })
    });
    match lack {
        Some(obstacle) => RuleState::Unmet(obstacle),
        None if live.iter().any(|of| rule.rank(of) < rule.rank(regions.of(leader.node))) => {
            RuleState::MovingLeaders
        }
        None => RuleState::Met,
    }
}
