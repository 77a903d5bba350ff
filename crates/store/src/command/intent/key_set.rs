//! Sets of keys that consist of spans.

use std::ops::Range;

use bytes::Bytes;
use keys::Bounds;

/// Spans in ascending order. None is empty, and no two overlap.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct KeySet(Vec<Bounds>);

impl KeySet {
    /// Returns the set of these spans, unless they are empty, overlap or are out of order.
    #[must_use]
    pub fn of(spans: Vec<Bounds>) -> Option<Self> {
        Self::are_ordered(&spans).then_some(Self(spans))
    }

    pub(crate) fn are_ordered(spans: &[Bounds]) -> bool {
        spans.iter().all(|span| span.overlap(span))
            && spans.is_sorted_by(|one, next| !one.end.is_empty() && one.end <= next.start)
    }

    /// Returns the spans.
    #[must_use]
    pub fn spans(&self) -> &[Bounds] {
        &self.0
    }

    /// Returns the smallest span with all keys, if there are any.
    #[must_use]
    pub fn hull(&self) -> Option<Bounds> {
        Some(self.0.first()?.hull(self.0.last()?))
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the length of all bounds.
    pub(crate) fn bytes(&self) -> usize {
        self.0.iter().map(|span| span.start.len() + span.end.len()).sum()
    }

    /// Returns the index of the first span that has keys from `key` on.
    fn reaching(&self, key: &[u8]) -> usize {
        self.0.partition_point(|span| !span.end.is_empty() && span.end <= key)
    }

    fn overlapping(&self, keys: &Bounds) -> Range<usize> {
        let first = self.reaching(&keys.start);
        first..first + self.0[first..].partition_point(|span| span.overlap(keys))
    }

    pub(crate) fn contains(&self, key: &[u8]) -> bool {
        self.0.get(self.reaching(key)).is_some_and(|span| span.contains(key))
    }

    pub(crate) fn overlaps(&self, keys: &Bounds) -> bool {
        !self.overlapping(keys).is_empty()
    }

    /// Returns the part that lies within `keys`.
    pub(crate) fn within(&self, keys: &Bounds) -> Self {
        Self(self.0[self.overlapping(keys)].iter().filter_map(|span| span.intersection(keys)).collect())
    }

    /// Adds a span that is not empty. Its bounds are copied, so that they keep no larger buffer in memory.
    pub(crate) fn add(&mut self, keys: &Bounds) {
        let copy =
            Bounds { start: Bytes::copy_from_slice(&keys.start), end: Bytes::copy_from_slice(&keys.end) };
        let joined = self.overlapping(keys);
        let hull = self.0[joined.clone()].iter().fold(copy, |hull, span| hull.hull(span));
        self.0.splice(joined, [hull]);
    }

    pub(crate) fn remove(&mut self, keys: &Bounds) {
        let cut = self.overlapping(keys);
        let spans = &self.0[cut.clone()];
        let below = spans.first().filter(|first| first.start < keys.start);
        let below = below.map(|first| Bounds { start: first.start.clone(), end: keys.start.clone() });
        let above = spans.last().filter(|last| keys.end_before(&last.end));
        let above = above.map(|last| Bounds { start: keys.end.clone(), end: last.end.clone() });
        self.0.splice(cut, below.into_iter().chain(above));
    }
}

impl<'a> FromIterator<&'a Bounds> for KeySet {
    fn from_iter<I: IntoIterator<Item = &'a Bounds>>(spans: I) -> Self {
        let mut set = Self::default();
        spans.into_iter().for_each(|span| set.add(span));
        set
    }
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;

    /// An end of 10 stands for no upper bound.
    fn span(start: u8, end: u8) -> Bounds {
        Bounds { start: vec![start].into(), end: if end == 10 { Bytes::new() } else { vec![end].into() } }
    }

    proptest! {
        #[test]
        fn a_set_has_the_keys_that_were_added_and_not_removed(
            steps in vec((any::<bool>(), 1..10_u8, 1..=10_u8), 0..12),
        ) {
            let (mut set, mut expected) = (KeySet::default(), [false; 10]);
            for (adds, start, end) in steps {
                let keys = start..end.max(start);
                let is_any = keys.clone().any(|key| expected[usize::from(key)]);
                prop_assert_eq!(set.overlaps(&span(start, end)), is_any);
                prop_assert_eq!(set.within(&span(start, end)).is_empty(), !is_any);
                if adds && start < end { set.add(&span(start, end)) } else { set.remove(&span(start, end)) }
                keys.for_each(|key| expected[usize::from(key)] = adds);
                prop_assert!(KeySet::are_ordered(set.spans()));
                prop_assert!((1..10).all(|key| set.contains(&[key]) == expected[usize::from(key)]));
            }
        }
    }
}
