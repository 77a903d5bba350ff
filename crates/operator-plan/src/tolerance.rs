//! Whether a member may go now. The leader judges that by the voters of all ranges. Members older than version 0.2.0 do
//! not, so the rules that use its response also look at the members themselves.

use std::collections::BTreeSet;

use crate::ids::NodeId;
use crate::members::Members;
use crate::mutant::{Mutant, planted};
use crate::observed::{LeaderView, MemberView, Observed};
use crate::repair;

/// The failures that the cluster survives right now, according to its leader.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Tolerance {
    /// The members without which some range has no majority. If it has none now, they may hold what it needs to recover.
    pub needed: BTreeSet<NodeId>,
    /// The zones whose loss would leave a range without a majority.
    pub needed_zones: Vec<String>,
}

impl LeaderView {
    /// Whether the leader reports that some range needs this member.
    pub(crate) fn needs(&self, node: NodeId) -> bool {
        self.tolerance.as_ref().is_some_and(|tolerance| tolerance.needed.contains(&node))
    }

    /// Whether a member has to keep running. A single voter or a single copy is needed for ever, so waiting would only
    /// block upgrades and the maintenance of machines.
    pub(crate) fn must_run(&self, node: NodeId) -> bool {
        let has_single_copies = self.placement.as_ref().is_some_and(|placement| placement.replication == 1);
        let is_ignored = planted(Mutant::SecondVoterRestarted);
        self.needs(node) && self.voters() > 1 && !has_single_copies && !is_ignored
    }
}

impl Members<'_> {
    /// Returns the members that [have to keep running](LeaderView::must_run).
    pub fn needed(&self) -> impl Iterator<Item = &MemberView> {
        self.iter().filter(|member| self.view.is_some_and(|view| view.must_run(member.node)))
    }
}

/// Returns the members whose lost disks leave ranges without a majority, unless another member may still bring it back.
pub(crate) fn lost_with_ranges(observed: &Observed, members: &Members<'_>) -> Vec<NodeId> {
    let Some(view) = members.view.filter(|_| observed.are_ranges_down()) else { return Vec::new() };
    let (lost, others): (Vec<_>, Vec<_>) =
        members.iter().partition(|member| repair::has_lost_disk(observed, member));
    if others.iter().any(|member| !member.answers && view.needs(member.node)) {
        return Vec::new();
    }
    lost.iter().map(|member| member.node).filter(|node| view.needs(*node)).collect()
}
