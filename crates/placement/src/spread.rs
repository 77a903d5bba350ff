//! Keeps the voters of a range apart: in different zones, then on different hosts.

use std::cmp::Reverse;
use std::ops::Add;

use crate::Reason;
use crate::group::Group;
use crate::leavers::badness;
use crate::planner::Planner;
use crate::sites::Sites;

/// How many pairs of replicas share a zone, and how many a host. The fewest pairs are reached by using as
/// many zones as possible, evenly.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub(crate) struct Crowding {
    zone: usize,
    host: usize,
}

impl Crowding {
    pub const WORST: Self = Self { zone: usize::MAX, host: usize::MAX };

    /// Returns the pairs that a replica on one node forms with those on the others.
    pub fn at(index: usize, homes: impl Iterator<Item = usize>, sites: &Sites) -> Self {
        let site = &sites[index];
        let pair = |home: usize| Self {
            zone: usize::from(sites[home].zone == site.zone),
            host: usize::from(sites[home].host == site.host),
        };
        homes.filter(|&home| home != index).map(pair).fold(Self::default(), Self::add)
    }

    /// Returns the pairs that a replica forms anywhere in a zone.
    pub fn in_zone(zone: usize, homes: impl Iterator<Item = usize>, sites: &Sites) -> Self {
        Self { zone: homes.filter(|&home| sites[home].zone == zone).count(), host: 0 }
    }

    fn among(homes: &[usize], sites: &Sites) -> Self {
        let with_earlier = |at: usize| Self::at(homes[at], homes[..at].iter().copied(), sites);
        (1..homes.len()).map(with_earlier).fold(Self::default(), Self::add)
    }

    /// Returns the least that so many voters can reach. Hosts lie within zones, so the greedy choice is the
    /// best.
    fn least(voters: usize, sites: &Sites) -> Self {
        let mut homes = Vec::new();
        for _ in 0..voters {
            let free =
                (0..sites.len()).filter(|index| sites[*index].standing.is_fit() && !homes.contains(index));
            let next = free.min_by_key(|&index| Self::at(index, homes.iter().copied(), sites));
            homes.extend(next);
        }
        Self::among(&homes, sites)
    }
}

impl Add for Crowding {
    type Output = Self;

    fn add(self, other: Self) -> Self {
        Self { zone: self.zone + other.zone, host: self.host + other.host }
    }
}

impl Planner<'_> {
    /// Moves one replica of each range that could be spread better.
    pub fn spread(&mut self) {
        let least = Crowding::least(self.goal.replication, &self.sites);
        for at in 0..self.groups.len() {
            let group = &self.groups[at];
            if group.is_idle()
                && !group.follows
                && Crowding::among(&group.homes, &self.sites) > least
                && let Some((source, target)) = self.way_apart(group)
            {
                self.copy(at, Some(source), target, Reason::Spread);
            }
        }
    }

    fn way_apart(&self, group: &Group) -> Option<(usize, usize)> {
        let mut sources = group.homes.clone();
        sources.sort_by_cached_key(|&home| Reverse(badness(group, home, &self.sites)));
        sources.into_iter().find_map(|source| {
            let (crowding, target) =
                self.targets.best(&self.sites, group, Some(source), |_| true, |_| true)?;
            (crowding < Crowding::at(source, group.homes.iter().copied(), &self.sites))
                .then_some((source, target))
        })
    }
}
