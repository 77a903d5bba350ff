//! Regions: where members run, what the cluster has been told, and its own moves of the leader.

use operator_plan::{NodeId, Regions, RegionsChange, Rule, RuleReport, RuleState};

use super::World;

/// A region without machines.
pub const MISSPELT: &str = "x";

impl World {
    /// Sets the regions of the spec, one letter each.
    pub fn ask_for_regions(&mut self, regions: &str) {
        self.spec.regions = regions.chars().map(String::from).collect();
    }

    /// Returns the region in which a member has to run, or else happens to.
    pub fn region(&self, node: NodeId) -> Option<String> {
        let assigned = self.object(node).and_then(|objects| objects.claim.as_ref()?.region.clone());
        let by_chance = || self.homes.chars().cycle().nth(usize::try_from(node.0 - 1).unwrap());
        assigned.or_else(|| by_chance().map(String::from))
    }

    /// Returns the regions of these members, in alphabetical order.
    pub fn regions_of(&self, nodes: impl IntoIterator<Item = NodeId>) -> String {
        let mut regions: Vec<String> = nodes.into_iter().filter_map(|node| self.region(node)).collect();
        regions.sort();
        regions.concat()
    }

    /// Whether the region of a member has machines now.
    pub(super) fn has_machines(&self, node: NodeId) -> bool {
        self.region(node).is_none_or(|region| region != MISSPELT && Some(region) != self.lost_region)
    }

    /// All machines of a region go down, with their disks intact.
    pub fn lose_region(&mut self, region: Option<&str>) {
        self.lost_region = region.map(str::to_owned);
        self.elect();
    }

    pub(super) fn set_regions(&mut self, change: RegionsChange) {
        let Some(told) = &mut self.told else { return };
        told.members.extend(change.members);
        told.members.retain(|node, region| !region.is_empty() && self.group.members.contains_key(node));
        let is_replaced = |old: &Rule| change.rules.iter().any(|new| new.prefix == old.prefix);
        told.rules.retain(|old| !is_replaced(old) && !change.removed_rules.contains(&old.prefix));
        told.rules.extend(change.rules);
    }

    pub(super) fn reported_regions(&self) -> Option<Regions> {
        let mut told = self.told.clone()?;
        told.members.retain(|node, _| self.group.members.contains_key(node));
        let report = |rule: &Rule| {
            let empty = rule.regions.iter().find(|region| !told.members.values().any(|own| own == *region));
            let state = empty.map_or(RuleState::Met, |region| RuleState::Unmet(format!("{region} is empty")));
            RuleReport { prefix: rule.prefix.clone(), state, needed_regions: Vec::new() }
        };
        Some(Regions { reports: told.rules.iter().map(report).collect(), ..told })
    }

    /// Returns the place of a member's region in the system rule of the cluster, if there is one.
    pub fn rank(&self, node: NodeId) -> Option<usize> {
        let told = self.told.as_ref()?;
        let system = told.rules.iter().find(|rule| rule.prefix.is_empty())?;
        Some(system.regions.iter().take_while(|region| Some(*region) != told.members.get(&node)).count())
    }

    /// Moves the leader to the best region at once, which is the worst that can happen to a transfer.
    pub(super) fn leader_returns(&mut self) {
        let is_fit = |node: &NodeId| self.is_caught_up(*node) && !self.decommissioning.contains_key(node);
        let best = self.voters().into_iter().filter(is_fit).min_by_key(|node| self.rank(*node));
        if let Some((best, leader)) = best.zip(self.group.leader)
            && self.rank(best) < self.rank(leader)
        {
            self.transfer(best);
        }
    }
}
