//! Keeps the voters of a range in the regions of its rule, and apart: in different zones, then on different hosts.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::Add;

use crate::Reason;
use crate::group::Group;
use crate::leavers::badness;
use crate::planner::Planner;
use crate::sites::{Site, Sites};

/// How far replicas are from the regions of their rule, how many pairs of them share a zone, and how many a host. The
/// fewest pairs are reached by using as many zones as possible, evenly.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub(crate) struct Crowding {
    region: usize,
    zone: usize,
    host: usize,
}

impl Crowding {
    pub const WORST: Self = Self { region: usize::MAX, zone: usize::MAX, host: usize::MAX };

    /// Returns what a replica on one node adds to those on the others.
    pub fn at(index: usize, homes: impl Iterator<Item = usize>, rule: Option<usize>, sites: &Sites) -> Self {
        Self::beside(&sites[index], homes.filter(|&home| home != index), rule, sites)
    }

    /// Returns the least that a replica adds anywhere in the zone of a node.
    pub fn in_zone_of(
        site: &Site,
        homes: impl Iterator<Item = usize>,
        rule: Option<usize>,
        sites: &Sites,
    ) -> Self {
        Self { host: 0, ..Self::beside(site, homes, rule, sites) }
    }

    fn beside(site: &Site, others: impl Iterator<Item = usize>, rule: Option<usize>, sites: &Sites) -> Self {
        let pair = |home: usize| Self {
            region: usize::from(sites[home].region == site.region),
            zone: usize::from(sites[home].zone == site.zone),
            host: usize::from(sites[home].host == site.host),
        };
        let pairs = others.map(pair).fold(Self::default(), Self::add);
        Self { region: sites.regions.cost(rule, site.region, pairs.region), ..pairs }
    }

    pub fn is_nearer_to_rule(self, other: Self) -> bool {
        self.region < other.region
    }

    fn among(homes: &[usize], rule: Option<usize>, sites: &Sites) -> Self {
        let with_earlier = |at: usize| Self::at(homes[at], homes[..at].iter().copied(), rule, sites);
        (0..homes.len()).map(with_earlier).fold(Self::default(), Self::add)
    }

    /// Returns the least that so many voters can reach. Hosts lie within zones, and zones within regions, so the greedy
    /// choice is the best.
    fn least(voters: usize, rule: Option<usize>, sites: &Sites) -> Self {
        let mut homes = Vec::new();
        for _ in 0..voters {
            let free =
                (0..sites.len()).filter(|index| sites[*index].standing.is_fit() && !homes.contains(index));
            let next = free.min_by_key(|&index| Self::at(index, homes.iter().copied(), rule, sites));
            homes.extend(next);
        }
        Self::among(&homes, rule, sites)
    }
}

impl Add for Crowding {
    type Output = Self;

    fn add(self, other: Self) -> Self {
        Self {
            region: self.region + other.region,
            zone: self.zone + other.zone,
            host: self.host + other.host,
        }
    }
}

impl Planner<'_> {
    /// Moves one replica of each range that could be spread better.
    pub fn spread(&mut self) {
        let mut least_by_rule = BTreeMap::new();
        for at in 0..self.groups.len() {
            let (group, rule) = (&self.groups[at], self.groups[at].range.rule);
            let least = *least_by_rule
                .entry(rule)
                .or_insert_with(|| Crowding::least(self.goal.replication, rule, &self.sites));
            if group.is_idle()
                && !group.follows
                && Crowding::among(&group.homes, rule, &self.sites) > least
                && let Some((source, target, reason)) = self.way_apart(group)
            {
                self.copy(at, Some(source), target, reason);
            }
        }
    }

    fn way_apart(&self, group: &Group) -> Option<(usize, usize, Reason)> {
        let mut sources = group.homes.clone();
        sources.sort_by_cached_key(|&home| Reverse(badness(group, home, &self.sites)));
        sources.into_iter().find_map(|source| {
            let (after, target) = self.targets.best(&self.sites, group, Some(source), |_| true, |_| true)?;
            let before = group.crowding(source, &self.sites);
            let reason = if after.is_nearer_to_rule(before) { Reason::Rule } else { Reason::Spread };
            (after < before).then_some((source, target, reason))
        })
    }
}
