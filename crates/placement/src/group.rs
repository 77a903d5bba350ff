//! A range as a plan sees it: its members, sorted by what becomes of them.

use raft::NodeId;

use crate::gauge::Measure;
use crate::goal::Goal;
use crate::sites::{SLOTS_PER_TRANSFER, Sites, Standing};
use crate::spread::Crowding;
use crate::{Duty, Range};

/// A range.
pub(crate) struct Group<'a> {
    pub range: &'a Range,
    /// What it counts for in the balance of space.
    pub weight: u64,
    /// The slots that a copy of it takes.
    pub slots: usize,
    pub goal: usize,
    pub voters: usize,
    pub live_voters: usize,
    /// Where it has voters once its moves have ended.
    pub homes: Vec<usize>,
    /// Its learners that stay learners.
    pub readers: Vec<usize>,
    /// Its other learners.
    pub learners: Vec<NodeId>,
    /// The members on fit nodes that are beyond its goal, the worst first.
    pub leavers: Vec<usize>,
    /// The voters on nodes that are not fit, the worst first.
    pub unfit: Vec<(Standing, NodeId)>,
    /// Whether it moves onto the nodes of the range before it.
    pub follows: bool,
    /// Whether balancing must leave it alone, because of a merge.
    pub is_pinned: bool,
    /// Whether it has a step in this plan, or waits for its turn.
    pub is_moving: bool,
    pub is_blocked: bool,
}

impl<'a> Group<'a> {
    pub fn new(range: &'a Range, sites: &Sites, goal: Goal, least_bytes: u64) -> Self {
        let mut group = Self {
            range,
            weight: range.bytes.max(least_bytes).max(1),
            slots: if range.bytes <= least_bytes { 1 } else { SLOTS_PER_TRANSFER },
            goal: 0,
            voters: 0,
            live_voters: 0,
            homes: Vec::with_capacity(range.voters.len() + 1),
            readers: Vec::new(),
            learners: Vec::new(),
            leavers: Vec::new(),
            unfit: Vec::new(),
            follows: false,
            is_pinned: false,
            is_moving: false,
            is_blocked: false,
        };
        let (mut remaining, mut leaving) = (0, 0);
        for voter in distinct(&range.voters) {
            group.voters += 1;
            let Some(index) = sites.find(voter) else {
                group.unfit.push((Standing::Gone, voter));
                continue;
            };
            let site = &sites[index];
            group.live_voters += usize::from(site.is_live);
            leaving += usize::from(site.duty == Duty::Leaves);
            remaining += usize::from(site.duty != Duty::Leaves);
            if site.standing.is_fit() {
                group.homes.push(index);
            } else {
                group.unfit.push((site.standing, voter));
            }
        }
        group.goal = goal.voters(remaining, leaving);
        group.unfit.sort_by_key(|&(standing, id)| (std::cmp::Reverse(standing), id == range.leader));
        group.sort_learners(sites);
        group
    }

    /// The first learner in a region that needs a reader is that reader. The others are on their way to a vote, or out.
    fn sort_learners(&mut self, sites: &Sites) {
        let range = self.range;
        let mut usable = Vec::new();
        for id in distinct(&range.learners).filter(|id| !range.voters.contains(id)) {
            let found = sites.find(id).filter(|&at| sites[at].standing.is_fit() && sites[at].spare_bytes > 0);
            let lacks_reader = |region| {
                sites.regions.readers(range.rule).contains(&region) && !self.has_copy_in(region, sites)
            };
            match found {
                Some(index) if lacks_reader(sites[index].region) => self.readers.push(index),
                _ => {
                    self.learners.push(id);
                    usable.extend(found.filter(|&index| sites[index].standing == Standing::Sound));
                }
            }
        }
        if self.is_available() {
            self.homes.extend(usable);
        }
    }

    pub fn has_copy_in(&self, region: usize, sites: &Sites) -> bool {
        self.homes.iter().chain(&self.readers).any(|&index| sites[index].region == region)
    }

    /// Returns whether a region is left to a reader. Only a repair puts a voter there: during any other move, the reader
    /// would look like one more candidate for a vote, and the move might be undone.
    pub fn leaves_to_reader(&self, region: usize, sites: &Sites) -> bool {
        sites.regions.readers(self.range.rule).contains(&region)
            && self.homes.iter().all(|&home| sites[home].region != region)
    }

    /// Returns whether a reader may still be getting its copy. One that is silent gets nothing.
    pub fn feeds_readers(&self, sites: &Sites) -> bool {
        !self.range.are_learners_fed
            && !self.readers.is_empty()
            && self.readers.iter().all(|&reader| sites[reader].is_live)
    }

    /// Returns how crowded a voter on a node is among the other homes.
    pub fn crowding(&self, index: usize, sites: &Sites) -> Crowding {
        Crowding::at(index, self.homes.iter().copied(), self.range.rule, sites)
    }

    pub fn is_voter(&self, id: NodeId) -> bool {
        self.range.voters.contains(&id)
    }

    pub fn is_available(&self) -> bool {
        self.live_voters * 2 > self.voters
    }

    /// Returns whether it has nothing else to do, and could take a step.
    pub fn is_idle(&self) -> bool {
        self.is_available() && !self.range.is_held && !self.is_moving && !self.is_blocked
    }

    pub fn amount(&self, measure: Measure) -> u64 {
        match measure {
            Measure::Space => self.weight,
            Measure::Load => self.range.load,
        }
    }
}

fn distinct(ids: &[NodeId]) -> impl Iterator<Item = NodeId> {
    ids.iter().enumerate().filter(|&(at, id)| !ids[..at].contains(id)).map(|(_, &id)| id)
}
