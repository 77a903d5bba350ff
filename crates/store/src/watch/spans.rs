//! The spans of the watches that follow the feeds.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use keys::Bounds;

use super::WatchId;

/// Finds watches by key.
///
/// All keys of a span begin with what its bounds have in common. So a key only has to be compared with the spans that are
/// filed under one of its prefixes, and those are few if watches are on single keys or on prefixes.
#[derive(Debug, Default)]
pub(super) struct Spans {
    by_prefix: BTreeMap<Bytes, BTreeMap<Bounds, BTreeSet<WatchId>>>,
    /// How many of these prefixes have each length.
    lengths: BTreeMap<usize, usize>,
    /// The keys of all spans, as disjoint spans in order. `None` after a change.
    union: Option<Vec<Bounds>>,
}

fn prefix_of(keys: &Bounds) -> Bytes {
    keys.start.slice(..keys.start.iter().zip(&keys.end).take_while(|(start, end)| start == end).count())
}

impl Spans {
    pub(super) fn insert(&mut self, keys: &Bounds, id: WatchId) {
        let prefix = prefix_of(keys);
        let length = prefix.len();
        let filed = self.by_prefix.entry(prefix).or_insert_with(|| {
            *self.lengths.entry(length).or_default() += 1;
            BTreeMap::new()
        });
        let watches = filed.entry(keys.clone()).or_insert_with(|| {
            self.union = None;
            BTreeSet::new()
        });
        watches.insert(id);
    }

    /// Removes a watch. Returns whether it was the last one with this span.
    pub(super) fn remove(&mut self, keys: &Bounds, id: WatchId) -> bool {
        let prefix = prefix_of(keys);
        let Some(filed) = self.by_prefix.get_mut(&prefix) else { return false };
        if !filed.get_mut(keys).is_some_and(|watches| watches.remove(&id) && watches.is_empty()) {
            return false;
        }
        filed.remove(keys);
        if filed.is_empty() {
            self.by_prefix.remove(&prefix);
            self.lengths.entry(prefix.len()).and_modify(|count| *count -= 1);
            self.lengths.retain(|_, count| *count > 0);
        }
        self.union = None;
        true
    }

    /// Returns the spans that have a key, each with its watches.
    pub(super) fn with_key<'a>(
        &'a self,
        key: &[u8],
    ) -> impl Iterator<Item = (&'a Bounds, &'a BTreeSet<WatchId>)> {
        let prefixes = self.lengths.keys().map_while(|length| key.get(..*length));
        prefixes
            .filter_map(|prefix| self.by_prefix.get(prefix))
            .flatten()
            .filter(|(keys, _)| keys.contains(key))
    }

    /// Returns the smallest span that covers the watched keys within `bounds`, if there are any.
    pub(super) fn watched_within(&mut self, bounds: &Bounds) -> Option<Bounds> {
        let union = self.union.get_or_insert_with(|| union(self.by_prefix.values().flat_map(BTreeMap::keys)));
        let first = union.partition_point(|keys| !keys.end.is_empty() && keys.end <= bounds.start);
        let last = union.partition_point(|keys| bounds.end.is_empty() || keys.start < bounds.end);
        let overlapping = union.get(first..last)?;
        overlapping.first()?.hull(overlapping.last()?).intersection(bounds)
    }
}

fn union<'a>(spans: impl Iterator<Item = &'a Bounds>) -> Vec<Bounds> {
    let mut spans: Vec<_> = spans.cloned().collect();
    spans.sort_unstable();
    spans.dedup_by(|next, last| {
        let overlap = last.overlap(next);
        if overlap {
            *last = last.hull(next);
        }
        overlap
    });
    spans
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn key() -> impl Strategy<Value = Bytes> {
        prop::collection::vec(1..4u8, 0..4).prop_map(Bytes::from)
    }

    fn span() -> impl Strategy<Value = Bounds> {
        (key(), key())
            .prop_map(|(start, end)| Bounds { start, end })
            .prop_filter("it has keys", |keys| keys.contains(&keys.start))
    }

    proptest! {
        #[test]
        fn lookups_match_a_comparison_with_every_span(
            all in prop::collection::vec(span(), 1..12),
            key in key().prop_filter("keys are not empty", |key| !key.is_empty()),
            bounds in span(),
        ) {
            let mut spans = Spans::default();
            let all: Vec<_> = all.into_iter().zip((0..).map(WatchId)).collect();
            all.iter().for_each(|(keys, id)| spans.insert(keys, *id));
            spans.watched_within(&bounds);
            spans.remove(&all[0].0, all[0].1);

            let found: BTreeSet<_> = spans.with_key(&key).flat_map(|(_, watches)| watches).collect();
            let expected = all[1..].iter().filter(|(keys, _)| keys.contains(&key)).map(|(_, id)| id);
            prop_assert_eq!(found, expected.collect());
            let parts = all[1..].iter().filter_map(|(keys, _)| keys.intersection(&bounds));
            prop_assert_eq!(spans.watched_within(&bounds), parts.reduce(|one, other| one.hull(&other)));
        }
    }
}
