//! Finds the holders of colliding accesses.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound::{Included, Unbounded};

use bytes::Bytes;

use super::{Access, Keys};

/// A search visits every holder of spans, so no more are admitted.
const MAX_SPAN_HOLDERS: usize = 1_024;

/// The accesses of holders of type `H`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct AccessTable<H> {
    /// The holders of single keys: those that share the key, and those with exclusive access.
    keys: [BTreeMap<Bytes, BTreeSet<H>>; 2],
    /// The spans of each holder, divided in the same way.
    spans: [BTreeMap<H, Spans>; 2],
}

/// Spans that do not overlap, by their start.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
struct Spans(BTreeMap<Bytes, Keys>);

impl Spans {
    fn first_overlapping(&self, keys: &Keys) -> Option<&Keys> {
        let before = self.0.range::<Bytes, _>(..&keys.start).next_back();
        let after = self.0.range::<Bytes, _>(&keys.start..).next();
        before.into_iter().chain(after).map(|(_, span)| span).find(|span| span.overlap(keys))
    }

    /// Adds a span that is not empty. Returns whether that has added any keys.
    fn insert(&mut self, mut span: Keys) -> bool {
        while let Some(other) = self.first_overlapping(&span).cloned() {
            // An empty end is the highest.
            let end = std::cmp::max_by_key(span.end, other.end.clone(), |end| {
                end.clone().map(|end| (end.is_empty(), end))
            });
            span = Keys { start: span.start.min(other.start.clone()), end };
            if span == other {
                return false;
            }
            self.0.remove(&other.start);
        }
        self.0.insert(span.start.clone(), span);
        true
    }
}

/// Returns accesses to the same keys without repeats, so that a search for all of them visits a key only a few times.
pub(crate) fn merged(accesses: impl Iterator<Item = Access>) -> Vec<Access> {
    let (mut merged, mut spans) = (Vec::new(), [Spans::default(), Spans::default()]);
    for access in accesses {
        if access.keys.end.is_some() {
            spans[usize::from(access.is_exclusive)].insert(access.keys);
        } else {
            merged.push(access);
        }
    }
    merged.sort_unstable_by(|a, b| a.keys.start.cmp(&b.keys.start).then(b.is_exclusive.cmp(&a.is_exclusive)));
    merged.dedup_by(|later, first| later.keys == first.keys);
    for (Spans(spans), is_exclusive) in spans.into_iter().zip([false, true]) {
        merged.extend(spans.into_values().map(|keys| Access { keys, is_exclusive }));
    }
    merged
}

impl<H> Default for AccessTable<H> {
    fn default() -> Self {
        Self { keys: Default::default(), spans: Default::default() }
    }
}

impl<H: Copy + Ord> AccessTable<H> {
    /// Returns whether these accesses would make searches too slow.
    pub(crate) fn is_full_for(&self, accesses: &[Access]) -> bool {
        self.spans.iter().map(BTreeMap::len).sum::<usize>() >= MAX_SPAN_HOLDERS
            && accesses.iter().any(|access| access.keys.end.is_some())
    }

    /// Adds an access. Returns whether it is new.
    pub(crate) fn insert(&mut self, holder: H, access: &Access) -> bool {
        if access.keys.end.is_none() {
            let keys = &mut self.keys[usize::from(access.is_exclusive)];
            return keys.entry(access.keys.start.clone()).or_default().insert(holder);
        }
        self.spans[usize::from(access.is_exclusive)].entry(holder).or_default().insert(access.keys.clone())
    }

    /// Removes a holder, given all of its accesses.
    pub(crate) fn remove(&mut self, holder: H, accesses: &[Access]) {
        for spans in &mut self.spans {
            spans.remove(&holder);
        }
        for access in accesses {
            let keys = &mut self.keys[usize::from(access.is_exclusive)];
            if let Some(holders) = keys.get_mut(&access.keys.start)
                && holders.remove(&holder)
                && holders.is_empty()
            {
                keys.remove(&access.keys.start);
            }
        }
    }

    /// Returns the holders that collide with `access`, some of them more than once.
    pub(crate) fn colliding(&self, access: &Access) -> impl Iterator<Item = H> {
        let Access { keys, is_exclusive } = access;
        let of_keys = self.keys[usize::from(!is_exclusive)..].iter().flat_map(|held| {
            let from_start = held.range::<Bytes, _>((Included(&keys.start), Unbounded));
            from_start.take_while(|(key, _)| keys.contains(key)).flat_map(|(_, holders)| holders)
        });
        let of_spans = self.spans[usize::from(!is_exclusive)..]
            .iter()
            .flatten()
            .filter(|(_, held)| held.first_overlapping(keys).is_some());
        of_keys.chain(of_spans.map(|(holder, _)| holder)).copied()
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn access() -> impl Strategy<Value = Access> {
        (0..12u8, prop::option::of(0..5u8), any::<bool>()).prop_map(|(start, length, is_exclusive)| {
            let end =
                length.map(|length| if length == 0 { Bytes::new() } else { vec![start + length].into() });
            Access { keys: Keys { start: vec![start].into(), end }, is_exclusive }
        })
    }

    proptest! {
            #[test]
            fn merging_keeps_the_keys_and_drops_the_repeats(all in prop::collection::vec(access(), 0..40)) {
                let merged = merged(all.iter().cloned());
                for key in 0..20 {
                    let uses = |of: &[Access]| -> Vec<bool> {
                        of.iter().filter(|of| of.keys.contains(&[key])).map(|of| of.is_exclusive).collect()
                    };
                    prop_assert_eq!(uses(&merged).into_iter().max(), uses(&all).into_iter().max());
                    prop_assert!(uses(&merged).len() <= 3);
                }
            }

            #[test]
            fn collisions_are_those_of_a_comparison_key_by_key(
                holders in prop::collection::vec(prop::collection::vec(access(), 0..8), 4),
                wanted in access(),
            ) {
                let mut table = AccessTable::default();
                for (holder, accesses) in holders.iter().enumerate() {
                    for access in accesses {
                        table.insert(holder, access);
                        prop_assert!(!table.insert(holder, access));
                    }
                }
                table.remove(0, &holders[0]);
                let collides = |held: &Access| {
                    (held.is_exclusive || wanted.is_exclusive)
                        && (0..20).any(|key| held.keys.contains(&[key]) && wanted.keys.contains(&[key]))
                };
                let expected: BTreeSet<_> = (1..4).filter(|at| holders[*at].iter().any(collides)).collect();
                prop_assert_eq!(table.colliding(&wanted).collect::<BTreeSet<_>>(), expected);
            }
    }
}
