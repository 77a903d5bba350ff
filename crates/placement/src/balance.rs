//! Evens out space and load: from the fullest node to the emptiest, until all are inside the band.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use crate::Reason;
use crate::gauge::Measure;
use crate::group::Group;
use crate::planner::Planner;
use crate::sites::{Site, Standing};
use crate::targets::Targets;

/// How many of a node's ranges are tried for load. The others would change little for the price of a copy.
const BUSIEST: usize = 32;

impl Planner<'_> {
    /// Plays through all moves that even out one measure.
    pub fn balance(&mut self, measure: Measure) {
        let reason = match measure {
            Measure::Space => Reason::Space,
            Measure::Load => Reason::Load,
        };
        self.targets = Targets::new(&self.sites, measure);
        let fill = |planner: &Self, index: usize| (planner.sites[index].gauge(measure).fill(), index);
        let mut sources: BinaryHeap<_> = (0..self.sites.len())
            .filter(|&index| self.is_source(index, measure))
            .map(|index| fill(self, index))
            .collect();
        if sources.is_empty() {
            return;
        }
        let mut candidates = self.candidates(sources.iter().map(|&(_, index)| index), measure);
        while let Some((_, source)) = sources.pop() {
            if !self.is_source(source, measure) {
                continue;
            }
            // The gaps only shrink, so a range that cannot move now is not tried again.
            while let Some(at) = candidates[source].pop() {
                if let Some(target) = self.target_of_move(&self.groups[at], source, measure) {
                    self.copy(at, Some(source), target, reason);
                    sources.push(fill(self, source));
                    break;
                }
            }
        }
    }

    fn is_source(&self, index: usize, measure: Measure) -> bool {
        let site = &self.sites[index];
        let is_far_above = |other: usize| site.gauge(measure).is_far_above(self.sites[other].gauge(measure));
        site.standing == Standing::Sound && self.targets.emptiest().is_some_and(is_far_above)
    }

    /// Returns the ranges that each source could give up, the first choice last.
    fn candidates(&self, sources: impl Iterator<Item = usize>, measure: Measure) -> Vec<Vec<usize>> {
        let mut candidates = vec![Vec::new(); self.sites.len()];
        for (at, group) in self.groups.iter().enumerate() {
            if group.is_idle() && !group.is_pinned && group.amount(measure) > 0 {
                group.homes.iter().for_each(|&home| candidates[home].push(at));
            }
        }
        for source in sources {
            let ranges = &mut candidates[source];
            match measure {
                Measure::Space => ranges.sort_unstable_by_key(|&at| scatter(at, source)),
                Measure::Load => {
                    let rank = |&at: &usize| (self.groups[at].range.load, at);
                    if ranges.len() > BUSIEST {
                        ranges.select_nth_unstable_by_key(BUSIEST, |at| Reverse(rank(at)));
                        ranges.truncate(BUSIEST);
                    }
                    ranges.sort_unstable_by_key(rank);
                }
            }
        }
        candidates
    }

    fn target_of_move(&self, group: &Group, source: usize, measure: Measure) -> Option<usize> {
        if group.is_moving {
            return None;
        }
        let from = &self.sites[source];
        let (gauge, amount) = (from.gauge(measure), group.amount(measure));
        let empty_enough = |to: &Site| gauge.is_far_above(to.gauge(measure));
        let improves = |to: &Site| {
            to.can_easily_take(group)
                && gauge.stays_above(to.gauge(measure), amount)
                && gauge.gain(to.gauge(measure), amount) > 0
                // Load never costs space, or the two would push a range back and forth.
                && (measure == Measure::Space || from.space.gain(&to.space, group.weight) >= 0)
        };
        self.targets.best(&self.sites, group, Some(source), empty_enough, improves).map(|(_, target)| target)
    }
}

/// Shuffles the ranges of a node, so that a new node does not get one stretch of keys, which may be a hot
/// one.
fn scatter(at: usize, source: usize) -> u64 {
    const GOLDEN_RATIO: u64 = 0x9e37_79b9_7f4a_7c15;
    (at as u64).wrapping_add((source as u64) << 32).wrapping_mul(GOLDEN_RATIO)
}
