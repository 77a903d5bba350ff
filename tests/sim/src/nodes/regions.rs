//! Hosts in three regions, an administrator who keeps changing the rules, and the loss of whole regions.

use bytes::Bytes;
use raft::{NodeId, RangeId};
use storage::FIRST_RANGE;
use store::command::layout::{LayoutChange, Places, RegionsChange, Rule};
use store::command::request::Request;

use super::coverage::Mark;
use super::workload::{KEYS, key};
use super::world::World;
use crate::kit::fault::Blow;
use crate::kit::{Rng, Violation};

const REGIONS: [&str; 3] = ["a", "b", "c"];
/// The distances between the regions, in percent of the longest.
const DISTANCES: [[u64; 3]; 3] = [[0, 30, 70], [30, 0, 100], [70, 100, 0]];

fn region(host: usize) -> usize {
    host % REGIONS.len()
}

/// Returns the delay from one host to another, if the longest round trip is as given.
pub fn distance(from: usize, to: usize, round_trip: u64) -> u64 {
    round_trip * DISTANCES[region(from)][region(to)] / 200
}

fn draw_rule(rng: &mut Rng, has_prefix: bool) -> Rule {
    let mut regions = REGIONS.map(String::from).to_vec();
    regions.extend(rng.per_mille(150).then(|| "nowhere".to_owned()));
    rng.shuffle(&mut regions);
    let mut readers = regions.split_off(rng.pick(&[1, 1, 2, 3]));
    readers.truncate(if has_prefix { rng.index(3) } else { 0 });
    Rule { places: Places { regions, readers }, is_local: has_prefix && rng.per_mille(800) }
}

impl World {
    /// Changes a rule, moves a leader by hand, or strikes a region.
    pub(super) fn arrange_regions(&mut self) -> Result<(), Violation> {
        let regions = &self.monitor.first().state.layout().regions;
        let (rng, keys) = (&mut self.rng.operator, &KEYS[..self.plan.keys]);
        let rules = match rng.below(if regions.has_local() { 12 } else { 1 }) {
            0 | 1 => [(); 2].map(|()| (key(rng, keys), Some(draw_rule(rng, true)))).into(),
            2 => [(Bytes::new(), Some(draw_rule(rng, false)))].into(),
            3 => regions.rules().keys().filter(|_| rng.coin()).map(|prefix| (prefix.clone(), None)).collect(),
            4 => {
                let lost = rng.index(REGIONS.len());
                return self.lose_region(lost);
            }
            _ => {
                let (range, pick) = (self.monitor.range_of(&key(rng, keys)), rng.next() as u32);
                return self.transfer(range, pick).map(drop);
            }
        };
        let members =
            self.address.iter().map(|(node, host)| (*node, REGIONS[region(*host)].to_owned())).collect();
        self.administer(
            FIRST_RANGE,
            Request::ChangeLayout(LayoutChange::Regions(RegionsChange { members, rules })),
        )
    }

    /// Cuts a region off, or crashes its hosts.
    fn lose_region(&mut self, lost: usize) -> Result<(), Violation> {
        self.coverage.hit(Mark::RegionLost);
        let (inside, outside): (Vec<_>, Vec<_>) =
            (0..self.hosts.len()).partition(|host| region(*host) == lost);
        if self.rng.fault.per_mille(300) {
            return inside.into_iter().try_for_each(|host| self.blow(host, Blow::Crash));
        }
        let pairs = inside
            .iter()
            .flat_map(|&one| outside.iter().flat_map(move |&other| [(one, other), (other, one)]));
        let length = self.rng.fault.range(self.plan.election, self.plan.election * 4);
        self.cut(pairs.collect(), length)
    }

    /// Returns whether the rule of a range wants a reader in the region of a node.
    pub(super) fn may_be_reader(&self, range: RangeId, node: NodeId) -> bool {
        let regions = &self.monitor.first().state.layout().regions;
        let rule = regions.rule_at(&self.monitor.ranges[&range].descriptor().start);
        rule.is_some_and(|(_, rule)| rule.places.readers.iter().any(|region| region == regions.of(node)))
    }
}
