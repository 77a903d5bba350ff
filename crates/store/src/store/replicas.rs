//! The replicas of a node, and their counts.

use std::collections::BTreeMap;

use raft::RangeId;

use super::FIRST_RANGE;
use crate::replica::{Replica, Standing};

/// The user ranges as one node sees them. Until the cluster is split there is one, which only `total` and `replicas` count.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct RangeCounts {
    /// Whether the first range has become the system range.
    pub is_split: bool,
    /// The ranges of the cluster.
    pub total: usize,
    /// Those that have a replica here.
    pub replicas: usize,
    /// Those that this node leads.
    pub led: usize,
    /// The replicas that are idle, and send no heartbeats.
    pub resting: usize,
    /// Those that have had writes lately.
    pub busy: usize,
    /// The voting replicas that know no leader.
    pub leaderless: usize,
    /// The ranges in which this node has a vote, but lacks data or has heard from no leader since the start.
    pub behind: usize,
}

impl RangeCounts {
    /// Returns whether this node has a current copy of every range that counts on it.
    #[must_use]
    pub fn is_caught_up(&self) -> bool {
        self.behind == 0
    }

    /// Returns the counts that include a range.
    fn including(&mut self, standing: Standing) -> impl Iterator<Item = &mut usize> {
        let counts = [
            (&mut self.replicas, true),
            (&mut self.led, standing.leads),
            (&mut self.busy, standing.is_busy),
            (&mut self.resting, standing.is_resting),
            (&mut self.leaderless, standing.is_leaderless),
            (&mut self.behind, standing.is_behind),
        ];
        counts.into_iter().filter_map(|(count, includes)| includes.then_some(count))
    }
}

/// The replicas by range. The first one is kept apart, because the others read its state.
#[derive(Debug, Default)]
pub(super) struct Replicas {
    first: Option<Replica>,
    children: BTreeMap<RangeId, (Box<Replica>, Standing)>,
    counts: RangeCounts,
}

/// A child that is away for a step of [work](super::work). It is still counted.
#[derive(Debug)]
pub(super) struct Lent {
    pub(super) replica: Box<Replica>,
    standing: Standing,
}

impl Replicas {
    pub(super) fn insert(&mut self, range: RangeId, replica: Replica, standing: Standing) {
        if range == FIRST_RANGE {
            self.first = Some(replica);
        } else {
            self.children.insert(range, (Box::new(replica), standing));
            self.counts.including(standing).for_each(|count| *count += 1);
        }
    }

    pub(super) fn remove(&mut self, child: RangeId) -> Option<Box<Replica>> {
        let (replica, standing) = self.children.remove(&child)?;
        self.counts.including(standing).for_each(|count| *count -= 1);
        Some(replica)
    }

    pub(super) fn lend(&mut self, child: RangeId) -> Option<Lent> {
        self.children.remove(&child).map(|(replica, standing)| Lent { replica, standing })
    }

    pub(super) fn give_back(&mut self, Lent { replica, standing }: Lent) {
        self.children.insert(replica.state().range(), (replica, standing));
    }

    pub(super) fn first(&self) -> Option<&Replica> {
        self.first.as_ref()
    }

    /// Returns the first replica once it has applied its split.
    pub(super) fn system(&self) -> Option<&Replica> {
        self.first().filter(|first| first.state().is_system())
    }

    pub(super) fn get(&self, range: RangeId) -> Option<&Replica> {
        if range == FIRST_RANGE { self.first() } else { self.children.get(&range).map(|(child, _)| &**child) }
    }

    /// Returns a replica and, for a child, the first one.
    pub(super) fn with_system(&mut self, range: RangeId) -> Option<(&mut Replica, Option<&Replica>)> {
        if range == FIRST_RANGE {
            return Some((self.first.as_mut()?, None));
        }
        Some((&mut self.children.get_mut(&range)?.0, self.first.as_ref()))
    }

    pub(super) fn ids(&self) -> impl Iterator<Item = RangeId> {
        self.first.iter().map(|_| FIRST_RANGE).chain(self.children.keys().copied())
    }

    pub(super) fn children(&self) -> impl Iterator<Item = &Replica> {
        self.children.values().map(|(child, _)| &**child)
    }

    /// Returns the number of children, and of those that are busy.
    pub(super) fn sharing(&self) -> (usize, usize) {
        (self.counts.replicas, self.counts.busy)
    }

    /// Returns the counts. `missing` ranges should have a voter here, but have no data.
    pub(super) fn counts(&self, missing: usize) -> RangeCounts {
        let Some(system) = self.system() else {
            return RangeCounts { total: 1, replicas: 1, ..RangeCounts::default() };
        };
        let total = system.state().directory().iter().len().max(self.counts.replicas).max(1);
        RangeCounts { is_split: true, total, behind: self.counts.behind + missing, ..self.counts }
    }

    /// Counts a child anew. Returns whether its leader has changed.
    pub(super) fn recount(&mut self, range: RangeId, standing: Standing) -> bool {
        let Some((_, counted)) = self.children.get_mut(&range).filter(|(_, counted)| *counted != standing)
        else {
            return false;
        };
        let before = std::mem::replace(counted, standing);
        self.counts.including(before).for_each(|count| *count -= 1);
        self.counts.including(standing).for_each(|count| *count += 1);
        before.leader != standing.leader
    }
}
