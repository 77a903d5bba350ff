//! Determines what has to be looked up again right before an action takes effect, because caches lag behind and the
//! plan is several calls old by then.

use std::collections::{BTreeMap, BTreeSet};

use crate::action::{Action, Change};
use crate::ids::{NodeId, Uid};
use crate::mutant::{Mutant, planted};
use crate::observed::{LeaderView, Observed, Role};
use crate::ranges::Placement;

/// A precondition of an action that has to be looked up again. If it no longer holds, the pass ends.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Precondition {
    /// The volume claims of the cluster, checked by [`Observed::has_claim`] for each existing claim. They determine
    /// once and for all which cluster this will be.
    Claims,
    /// The volume claim of a member that is to be removed, checked by [`Observed::has_claim`]. A claim that is only
    /// missing in the cache is no reason to remove a member.
    Claim(NodeId),
    /// The leader's view, checked by [`Observed::still_leads`] before the pod of this member is deleted.
    Leader(NodeId),
    /// The pods, checked by [`Observed::lost_pod`] before the pod of this member is deleted.
    Pods(NodeId),
}

impl Observed {
    /// Returns what has to be looked up again before `action` takes effect, in this order.
    #[must_use]
    pub fn preconditions(&self, action: &Action) -> Vec<Precondition> {
        match action {
            Action::RecordClusterId | Action::RecordAdoption { .. } => vec![Precondition::Claims],
            Action::ChangeMembers { changes, .. } => {
                let removed = changes.iter().filter_map(|change| match change {
                    Change::Remove(node) => Some(Precondition::Claim(*node)),
                    Change::Promote(_) | Change::Demote(_) => None,
                });
                removed.collect()
            }
            // Without a leader there is nobody to ask, and no majority to lose.
            Action::DeletePod { node, .. } if self.leader.is_none() => vec![Precondition::Pods(*node)],
            Action::DeletePod { node, .. } => vec![Precondition::Leader(*node), Precondition::Pods(*node)],
            _ => Vec::new(),
        }
    }

    /// Whether the claim of a member is still the one that was listed, or is still missing.
    #[must_use]
    pub fn has_claim(&self, node: NodeId, live: Option<&Uid>) -> bool {
        let claim = self.objects.get(&node).and_then(|objects| objects.claim.as_ref());
        claim.map(|claim| &claim.uid) == live
    }

    /// Returns a member other than `node` whose pod has been deleted or replaced since it was listed; such a member may
    /// still answer its leader for a moment. `live` maps members to their current pods and whether these are being
    /// deleted.
    #[must_use]
    pub fn lost_pod(&self, node: NodeId, live: &BTreeMap<NodeId, (Uid, bool)>) -> Option<NodeId> {
        let pods = self.objects.iter().filter_map(|(node, objects)| Some((*node, objects.pod.as_ref()?)));
        let is_same = |other: NodeId, uid: &Uid, deleting: bool| {
            live.get(&other).is_some_and(|live| (&live.0, live.1) == (uid, deleting))
        };
        let mut others = pods.filter(|(other, _)| *other != node);
        others.find(|(other, pod)| !is_same(*other, &pod.uid, pod.deleting)).map(|(other, _)| other)
    }

    /// Whether the same leader still leads the same members, and no voter other than `node` has stopped answering or
    /// fallen behind since, nor have the ranges become unsteady or come to need `node`. `live` is the leader's current
    /// view, if it answers and still leads.
    #[must_use]
    pub fn still_leads(&self, node: NodeId, live: Option<&LeaderView>) -> bool {
        let Some(then) = &self.leader else { return true };
        let is_same = |now: &LeaderView| {
            let is_same_leadership = now.term == then.term && now.configuration_at == then.configuration_at;
            is_same_leadership
                && now.ranges.is_some() == then.ranges.is_some()
                && (is_steady(now) || !is_steady(then))
                && (!now.must_run(node) || then.must_run(node))
                && able(then, node).is_subset(&able(now, node))
        };
        live.is_some_and(is_same) || planted(Mutant::RestartsSeveral)
    }
}

/// Whether every range has its copies, and a leader as far as this node knows.
fn is_steady(view: &LeaderView) -> bool {
    let is_whole = |placement: &Placement| placement.short_of_copies == 0 && placement.unavailable == 0;
    view.ranges.is_none_or(|own| own.leaderless == 0 && view.placement.as_ref().is_some_and(is_whole))
}

/// Returns the voters other than `node` that answer and have caught up. After a split, every member may be a voter.
fn able(view: &LeaderView, node: NodeId) -> BTreeSet<NodeId> {
    let voters = view.members.iter().filter(|member| member.role == Role::Voter || view.ranges.is_some());
    let others = voters.filter(|member| member.node != node);
    others.filter(|member| member.answers && member.caught_up).map(|member| member.node).collect()
}

impl Uid {
    /// Whether the object is still the one that the plan was based on. `live` is the current uid, or `None` if the
    /// object is gone.
    #[must_use]
    pub fn is_of(&self, live: Option<&str>) -> bool {
        live.is_some_and(|live| live == self.0)
    }
}
