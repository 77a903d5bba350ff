//! The regions and the rules as a plan sees them: numbered.

use crate::{Cluster, Rule};

/// What a voter costs outside the regions of its rule. That is more than all voters can cost inside.
const ELSEWHERE: usize = 1 << 16;

/// The regions that have nodes, and what the rules want of them.
pub(crate) struct Regions {
    /// In ascending order. The rest of the crate names a region by its index here.
    names: Vec<String>,
    rules: Vec<Wanted>,
}

struct Wanted {
    /// The voters for each region, if the rule names it.
    quotas: Vec<Option<usize>>,
    readers: Vec<usize>,
}

impl Regions {
    /// Without rules, all nodes count as one region.
    pub fn new(cluster: &Cluster) -> Self {
        let nodes = cluster.nodes.iter().filter(|_| !cluster.rules.is_empty());
        let mut names: Vec<_> = nodes.map(|node| node.region.clone()).collect();
        names.sort_unstable();
        names.dedup();
        let wanted = |rule: &Rule| {
            let quota = |name| rule.quotas(cluster.replication).find(|(region, _)| *region == name);
            Wanted {
                quotas: names.iter().map(|name| Some(quota(name)?.1)).collect(),
                readers: rule.readers.iter().filter_map(|name| names.binary_search(name).ok()).collect(),
            }
        };
        Self { rules: cluster.rules.iter().map(wanted).collect(), names }
    }

    pub fn find(&self, name: &str) -> Option<usize> {
        self.names.binary_search_by(|known| known.as_str().cmp(name)).ok()
    }

    pub fn name(&self, region: usize) -> &str {
        self.names.get(region).map_or("", String::as_str)
    }

    /// Returns what a voter costs in a region that has `others` already. Within the quota it is free. Beyond that, the
    /// regions of the rule are filled evenly, and then all others.
    pub fn cost(&self, rule: Option<usize>, region: usize, others: usize) -> usize {
        let Some(rule) = rule.and_then(|rule| self.rules.get(rule)) else { return 0 };
        match rule.quotas[region] {
            Some(quota) if others < quota => 0,
            Some(_) => 1 + others,
            None => ELSEWHERE + others,
        }
    }

    /// Returns the regions in which a rule wants readers, as far as they have nodes.
    pub fn readers(&self, rule: Option<usize>) -> &[usize] {
        rule.and_then(|rule| self.rules.get(rule)).map_or(&[], |rule| &rule.readers)
    }
}
