//! Which keys belong to which replica of this node. Data are stored by key alone, so two replicas must never have the same
//! key. A replica may be behind, so as routes its bounds are only a hint.

use std::collections::BTreeMap;
use std::ops::Bound::{Included, Unbounded};

use bytes::Bytes;
use keys::{Bounds, KeyPosition, LOWEST_KEY};
use raft::{RangeId, ReplicaId};

use crate::mutant::{Mutant, planted};
use crate::range::RangeState;

/// The keys and the ids of the replicas.
#[derive(Debug, Default)]
pub(crate) struct KeyOwners {
    /// The replicas that are initialized, by their start, which never changes.
    by_start: BTreeMap<Bytes, (Bounds, RangeId)>,
    /// The keys that a snapshot is replacing, and those of replicas that a crash could bring back.
    reserved: BTreeMap<RangeId, Bounds>,
    /// The id of the replica of each range, or the one after the last that was removed.
    lowest: BTreeMap<RangeId, ReplicaId>,
}

impl KeyOwners {
    /// Notes the current bounds of a replica. Returns those that it had before.
    pub(crate) fn update(&mut self, state: &RangeState) -> Option<Bounds> {
        let bounds = state.is_initialized().then(|| state.descriptor().bounds())?;
        self.by_start.insert(bounds.start.clone(), (bounds, state.range())).map(|(before, _)| before)
    }

    /// Takes a replica out of service. Its keys stay reserved.
    pub(crate) fn retire(&mut self, state: &RangeState) {
        let (range, bounds) = (state.range(), state.descriptor().bounds());
        if self.by_start.get(&bounds.start).is_some_and(|(_, holder)| *holder == range) {
            self.by_start.remove(&bounds.start);
        }
        if state.is_initialized() {
            self.reserve(range, bounds);
        }
    }

    pub(crate) fn reserve(&mut self, range: RangeId, bounds: Bounds) {
        self.reserved.insert(range, bounds);
    }

    pub(crate) fn release(&mut self, range: RangeId) -> Option<Bounds> {
        self.reserved.remove(&range)
    }

    pub(crate) fn is_reserved(&self, range: RangeId) -> bool {
        self.reserved.contains_key(&range)
    }

    /// Rules out the replicas of a range below `lowest`.
    pub(crate) fn raise(&mut self, range: RangeId, lowest: ReplicaId) {
        self.lowest.insert(range, lowest.max(self.lowest(range)));
    }

    pub(crate) fn lowest(&self, range: RangeId) -> ReplicaId {
        self.lowest.get(&range).copied().unwrap_or_default()
    }

    /// Returns whether a replica may exist here. One that was removed has forgotten its votes and its log.
    pub(crate) fn admits(&self, range: RangeId, replica: ReplicaId) -> bool {
        replica >= self.lowest(range) || planted(Mutant::RemovedReplicaReturns)
    }

    fn entry(&self, place: KeyPosition<'_>) -> Option<&(Bounds, RangeId)> {
        let (_, entry) = self.by_start.range::<[u8], _>((Unbounded, place.last_start())).next_back()?;
        place.is_within(&entry.0.start, &entry.0.end).then_some(entry)
    }

    pub(crate) fn find(&self, place: KeyPosition<'_>) -> Option<RangeId> {
        self.entry(place).map(|(_, range)| *range)
    }

    /// Returns the replicas that have `key` or higher keys, in order.
    pub(crate) fn from(&self, key: &[u8]) -> impl Iterator<Item = &(Bounds, RangeId)> {
        let first = self.entry(KeyPosition::at(key)).map_or(key.max(LOWEST_KEY), |(bounds, _)| &bounds.start);
        self.by_start.range::<[u8], _>((Included(first), Unbounded)).map(|(_, entry)| entry)
    }

    /// Returns the first of the [overlapping](KeyOwners::overlapping) ranges by key.
    pub(crate) fn first_overlapping(&self, bounds: &Bounds) -> Option<(&Bounds, RangeId)> {
        self.owned_within(bounds).take(1).chain(self.reserved_within(bounds)).min_by_key(|(of, _)| &of.start)
    }

    /// Returns the ranges that have or reserve some of these keys, with their bounds.
    pub(crate) fn overlapping(&self, bounds: &Bounds) -> impl Iterator<Item = (&Bounds, RangeId)> {
        self.owned_within(bounds).chain(self.reserved_within(bounds))
    }

    fn owned_within(&self, bounds: &Bounds) -> impl Iterator<Item = (&Bounds, RangeId)> {
        self.from(&bounds.start).take_while(|(of, _)| of.overlap(bounds)).map(|(of, range)| (of, *range))
    }

    fn reserved_within(&self, bounds: &Bounds) -> impl Iterator<Item = (&Bounds, RangeId)> {
        self.reserved.iter().filter(|(_, of)| of.overlap(bounds)).map(|(range, of)| (of, *range))
    }
}
