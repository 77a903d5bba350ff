//! The directory: where each range is. It is part of the system range, so every node has a copy.
//!
//! It corresponds to the region metadata of TiKV's placement driver, and to CockroachDB's meta ranges.
//!
//! The leader of a range writes its description after each change, so the directory lags behind. After a split it has a
//! hole or an overlap until both halves are described. As a route, a description is therefore only a hint. But it holds
//! nothing that is not committed, so it can prove that a replica was removed, or that a range was merged.

mod codec;
mod description;

pub use description::{Description, Seat};

use std::ops::Bound::{Excluded, Included, Unbounded};
use std::sync::Arc;

use bytes::Bytes;
use imbl::{OrdMap, OrdSet};
use keys::{Bounds, KeyPosition, LOWEST_KEY};
use raft::{NodeId, RangeId, ReplicaId};

use crate::mutant::{Mutant, planted};

/// The descriptions of all user ranges. Copies share their memory, so other threads can have one at no cost.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Directory {
    by_range: OrdMap<RangeId, Arc<Description>>,
    /// The start of a range never changes.
    by_start: OrdMap<Bytes, Arc<Description>>,
    /// The ranges that were merged into others.
    merged: OrdSet<RangeId>,
}

impl Directory {
    /// Returns the description of a range.
    #[must_use]
    pub fn get(&self, range: RangeId) -> Option<&Description> {
        self.by_range.get(&range).map(Arc::as_ref)
    }

    /// Returns the description of the range with this start key.
    pub(crate) fn starting_at(&self, start: &[u8]) -> Option<&Description> {
        self.by_start.get(start).map(Arc::as_ref)
    }

    /// Returns the number of ranges.
    pub(crate) fn len(&self) -> usize {
        self.by_start.len()
    }

    /// Returns all descriptions, in the order of their keys.
    pub fn iter(&self) -> impl Iterator<Item = &Description> {
        self.by_start.values().map(Arc::as_ref)
    }

    /// Returns the descriptions from the one that is [nearest](Directory::nearest) to `key` on.
    pub(crate) fn from(&self, key: &[u8]) -> impl Iterator<Item = &Description> {
        let first = self.nearest(KeyPosition::at(key)).map_or(key, |first| &first.bounds.start);
        self.by_start.range::<_, [u8]>((Included(first), Unbounded)).map(|(_, of)| &**of)
    }

    /// Returns the last range that starts at or before a place. If it ends before that, it has just been split, and its
    /// members have the other half as well.
    pub(crate) fn nearest(&self, place: KeyPosition<'_>) -> Option<&Description> {
        self.by_start.range::<_, [u8]>((Unbounded, place.last_start())).next_back().map(|(_, of)| &**of)
    }

    /// Returns the bounds of the range with a key. Those of two keys are equal or do not overlap.
    pub(crate) fn bounds_at(&self, key: &[u8]) -> Option<Bounds> {
        let Bounds { start, end } = &self.nearest(KeyPosition::at(key))?.bounds;
        let next = self.by_start.range::<_, Bytes>((Excluded(start), Unbounded)).next();
        let end = next.map(|(next, _)| next).filter(|next| end.is_empty() || *next < end).unwrap_or(end);
        Some(Bounds { start: start.clone(), end: end.clone() }).filter(|bounds| bounds.contains(key))
    }

    /// Returns whether the range after this one is described. If that is its child, a majority of it is initialized.
    pub(crate) fn has_next(&self, of: &Description) -> bool {
        of.bounds.end.is_empty() || self.by_start.contains_key(&of.bounds.end)
    }

    /// Returns whether every key belongs to exactly one description.
    #[must_use]
    pub fn is_complete(&self) -> bool {
        let mut next = LOWEST_KEY;
        self.iter().all(|of| std::mem::replace(&mut next, &of.bounds.end) == of.bounds.start)
            && next.is_empty()
    }

    /// Returns whether a range was merged into another one.
    #[must_use]
    pub fn is_merged(&self, range: RangeId) -> bool {
        self.merged.contains(&range)
    }

    /// Returns whether a range has removed this replica. A description from before it was added proves nothing.
    pub(crate) fn has_removed(&self, range: RangeId, node: NodeId, replica: ReplicaId) -> bool {
        self.get(range).is_some_and(|of| {
            of.seat(node).is_none_or(|seat| seat.replica != replica)
                && (replica < of.next_replica || planted(Mutant::RemovedByOldDescription))
        })
    }

    /// Returns whether a description would change the directory.
    pub(crate) fn is_news(&self, new: &Description) -> bool {
        let is_newer = |old: &Description| new.age() >= old.age() || planted(Mutant::OldDescriptionWins);
        (!self.is_merged(new.range) || planted(Mutant::MergedRangeReturns))
            && self.get(new.range).is_none_or(|old| old != new && is_newer(old))
    }

    /// Adds a description. Returns the ranges that it shows to be merged: their first key has gone to a higher epoch.
    pub(crate) fn insert(&mut self, new: Description) -> Vec<RangeId> {
        let covered = self.by_start.range::<_, Bytes>(&new.bounds.start..);
        let covered = covered.take_while(|(start, _)| new.bounds.contains(start)).map(|(_, of)| of);
        let merged: Vec<_> =
            covered.filter(|of| of.range != new.range && of.epoch < new.epoch).map(|of| of.range).collect();
        merged.iter().for_each(|range| self.insert_merged(*range));
        let new = Arc::new(new);
        self.by_start.insert(new.bounds.start.clone(), Arc::clone(&new));
        self.by_range.insert(new.range, new);
        merged
    }

    pub(crate) fn insert_merged(&mut self, range: RangeId) {
        if let Some(old) = self.by_range.remove(&range) {
            self.by_start.remove(&old.bounds.start);
        }
        self.merged.insert(range);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_split_is_complete_once_both_halves_are_described() {
        let halves = [Description::example(2, 3, "\0", "m"), Description::example(3, 3, "m", "")];
        for first in 0..2 {
            let mut directory = Directory::default();
            assert!(!directory.is_complete());
            directory.insert(Description::example(2, 2, "\0", ""));
            assert!(directory.is_complete());
            assert_eq!(directory.insert(halves[first].clone()), []);
            assert!(!directory.is_complete());
            assert_eq!(directory.bounds_at(b"a").as_ref(), Some(&halves[0].bounds));
            assert_eq!(directory.bounds_at(b"z").is_some(), first == 1);
            assert_eq!(directory.insert(halves[1 - first].clone()), []);
            assert!(directory.is_complete() && !directory.is_news(&Description::example(2, 2, "\0", "")));
        }
    }

    #[test]
    fn a_merged_range_never_returns() {
        let mut directory = Directory::default();
        directory.insert(Description::example(2, 3, "\0", "m"));
        directory.insert(Description::example(3, 3, "m", ""));
        assert_eq!(directory.insert(Description::example(2, 4, "\0", "")), [RangeId(3)]);
        directory.insert(Description::example(2, 5, "\0", "m"));
        assert!(directory.is_merged(RangeId(3)) && !directory.is_news(&Description::example(3, 3, "m", "")));
    }

    #[test]
    fn only_a_newer_configuration_removes_a_replica() {
        let mut directory = Directory::default();
        directory.insert(Description::example(2, 2, "\0", ""));
        let is_removed = |node, replica| directory.has_removed(RangeId(2), NodeId(node), ReplicaId(replica));
        assert_eq!(
            [is_removed(1, 4), is_removed(1, 1), is_removed(2, 2), is_removed(2, 5)],
            [false, true, true, false]
        );
    }
}
