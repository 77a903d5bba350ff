//! The cluster moves its leader to the first region of the system rule that has a fit voter. It would undo a transfer to
//! a later region, possibly before the operator has taken its next step.

use super::Regions;
use crate::ids::NodeId;
use crate::members::Members;
use crate::observed::Role;

impl Regions {
    /// Returns the place of a member's region in the system rule. Members outside it come last.
    fn rank(&self, node: NodeId) -> Option<usize> {
        let regions = &self.rules.iter().find(|rule| rule.prefix.is_empty())?.regions;
        let own = self.members.get(&node);
        Some(regions.iter().position(|region| Some(region) == own).unwrap_or(regions.len()))
    }
}

impl Members<'_> {
    /// Returns a rank that is lowest for the members that the cluster prefers as its leader. `None` without a system rule.
    pub fn rank(&self, node: NodeId) -> Option<usize> {
        self.view?.regions.as_ref()?.rank(node)
    }

    /// Whether the cluster would give leadership back to its leader after a transfer to this voter.
    pub fn would_return_from(&self, to: NodeId) -> bool {
        let leader = self.view.and_then(|view| self.get(view.leader));
        leader.is_some_and(|leader| leader.role == Role::Voter && self.rank(leader.node) < self.rank(to))
    }
}
