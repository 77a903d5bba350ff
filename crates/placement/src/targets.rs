//! Finds the best node for a new replica without looking at all of them.

use std::collections::BTreeSet;

use crate::gauge::Measure;
use crate::group::Group;
use crate::sites::{Site, Sites, Standing};
use crate::spread::Crowding;

/// The live serving nodes of each zone, the emptiest first.
pub(crate) struct Targets {
    measure: Measure,
    zones: Vec<BTreeSet<(u64, usize)>>,
}

impl Targets {
    pub fn new(sites: &Sites, measure: Measure) -> Self {
        let mut zones = vec![BTreeSet::new(); sites.iter().map(|site| site.zone + 1).max().unwrap_or(0)];
        for (index, site) in sites.iter().enumerate().filter(|(_, site)| site.standing == Standing::Sound) {
            zones[site.zone].insert((site.gauge(measure).fill(), index));
        }
        Self { measure, zones }
    }

    /// Changes a node, and keeps its place in the order right.
    pub fn update(&mut self, sites: &mut Sites, index: usize, change: impl FnOnce(&mut Site)) {
        let site = &mut sites[index];
        let zone = &mut self.zones[site.zone];
        let is_target = zone.remove(&(site.gauge(self.measure).fill(), index));
        change(site);
        if is_target {
            zone.insert((site.gauge(self.measure).fill(), index));
        }
    }

    pub fn emptiest(&self) -> Option<usize> {
        self.zones.iter().filter_map(BTreeSet::first).min().map(|&(_, index)| index)
    }

    /// Returns the least crowded node that can take a replica of the range, and of those the emptiest.
    ///
    /// A replica that replaces the one on `source` is never more crowded than that. The search of a zone ends
    /// at the first node that is not `empty_enough`, and skips those that are not `suitable`.
    pub fn best(
        &self,
        sites: &Sites,
        group: &Group,
        source: Option<usize>,
        empty_enough: impl Fn(&Site) -> bool,
        suitable: impl Fn(&Site) -> bool,
    ) -> Option<(Crowding, usize)> {
        let others = || group.homes.iter().copied().filter(|&home| Some(home) != source);
        let rule = group.range.rule;
        let limit = source.map_or(Crowding::WORST, |source| group.crowding(source, sites));
        let mut best = (limit, u64::MAX, usize::MAX);
        for nodes in &self.zones {
            let Some(&(_, first)) = nodes.first() else { continue };
            let at_least = Crowding::in_zone_of(&sites[first], others(), rule, sites);
            if at_least > best.0 || source.is_some() && group.leaves_to_reader(sites[first].region, sites) {
                continue;
            }
            for &(fill, index) in nodes {
                let site = &sites[index];
                if (at_least, fill, index) > best || !empty_enough(site) {
                    break;
                }
                if !site.can_take(group) || group.homes.contains(&index) || group.readers.contains(&index) {
                    continue;
                }
                let candidate = (Crowding::at(index, others(), rule, sites), fill, index);
                if candidate < best && suitable(site) {
                    best = candidate;
                }
            }
        }
        let (crowding, _, index) = best;
        (index < sites.len()).then_some((crowding, index))
    }
}
