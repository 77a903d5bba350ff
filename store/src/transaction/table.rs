//! Finds the holders of colliding accesses.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound::{Included, Unbounded};

use bytes::Bytes;

use super::Access;

/// The accesses of holders of type `H`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct AccessTable<H> {
    /// The holders of single keys: those that share the key, and those with exclusive access.
    keys: [BTreeMap<Bytes, BTreeSet<H>>; 2],
    /// Spans are rare, so they have no index.
    spans: BTreeMap<H, Vec<Access>>,
}

impl<H> Default for AccessTable<H> {
    fn default() -> Self {
        Self { keys: Default::default(), spans: BTreeMap::new() }
    }
}

impl<H: Copy + Ord> AccessTable<H> {
    /// Adds an access. Returns whether it is new.
    pub(crate) fn insert(&mut self, holder: H, access: &Access) -> bool {
        if access.keys.end.is_none() {
            let keys = &mut self.keys[usize::from(access.is_exclusive)];
            return keys.entry(access.keys.start.clone()).or_default().insert(holder);
        }
        let spans = self.spans.entry(holder).or_default();
        let is_new = !spans.contains(access);
        spans.extend(is_new.then(|| access.clone()));
        is_new
    }

    /// Removes a holder, given all of its accesses.
    pub(crate) fn remove(&mut self, holder: H, accesses: &[Access]) {
        self.spans.remove(&holder);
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
        let collides = |held: &Access| (held.is_exclusive || *is_exclusive) && held.keys.overlap(keys);
        let of_spans = self.spans.iter().filter(move |(_, held)| held.iter().any(collides));
        of_keys.chain(of_spans.map(|(holder, _)| holder)).copied()
    }
}
