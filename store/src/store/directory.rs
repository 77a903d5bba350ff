//! Which range has which keys, according to the replicas of this node. It has holes where data are still on their
//! way, and may not show the latest splits. Each replica therefore checks its bounds itself.

use std::cell::OnceCell;
use std::collections::BTreeMap;
use std::ops::Bound::{Excluded, Included, Unbounded};

use bytes::Bytes;
use raft::RangeId;

use crate::range::RangeState;
use crate::request::Place;
use crate::transaction::Bounds;

/// The bounds of the replicas that are born.
#[derive(Debug, Default)]
pub(crate) struct Directory {
    /// The end and the id of each range by its start, which never changes.
    by_start: BTreeMap<Bytes, (Bytes, RangeId)>,
    has_all_keys: OnceCell<bool>,
    /// Rises when a bound or the leader of a child changes.
    pub(super) version: u64,
}

impl Directory {
    /// Notes the current bounds of a replica.
    pub(super) fn update(&mut self, state: &RangeState) {
        if state.is_born() {
            let descriptor = state.descriptor();
            self.by_start.insert(descriptor.start.clone(), (descriptor.end.clone(), state.range()));
            self.has_all_keys.take();
            self.version += 1;
        }
    }

    fn entry(&self, place: Place<'_>) -> Option<(&Bytes, RangeId)> {
        let last = match place {
            Place::At(key) => Included(key),
            Place::Below(key) => Excluded(key),
            Place::End => Unbounded,
        };
        let (start, (end, range)) = self.by_start.range::<[u8], _>((Unbounded, last)).next_back()?;
        place.is_within(start, end).then_some((start, *range))
    }

    pub(super) fn find(&self, place: Place<'_>) -> Option<RangeId> {
        self.entry(place).map(|(_, range)| range)
    }

    /// Returns the bounds of the range that has a key.
    pub(crate) fn bounds_at(&self, key: &[u8]) -> Option<Bounds> {
        let (start, _) = self.entry(Place::at(key))?;
        Some(Bounds { start: start.clone(), end: self.by_start.get(start)?.0.clone() })
    }

    /// Returns the ranges that have `key` or higher keys, in order.
    pub(super) fn from(&self, key: &[u8]) -> impl Iterator<Item = RangeId> {
        let first = self.entry(Place::at(key)).map_or(Excluded(key), |(start, _)| Included(start));
        self.by_start.range::<[u8], _>((first, Unbounded)).map(|(_, (_, range))| *range)
    }

    pub(super) fn has_all_keys(&self) -> bool {
        *self.has_all_keys.get_or_init(|| {
            // The first range starts at the empty key, and the last one has an empty end.
            let next_starts = self.by_start.keys().cycle().skip(1);
            !self.by_start.is_empty()
                && self.by_start.values().zip(next_starts).all(|((end, _), next)| end == next)
        })
    }
}
