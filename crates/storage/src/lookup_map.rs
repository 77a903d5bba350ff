//! A hash map for deterministic code.

use std::hash::Hash;

use rustc_hash::FxHashMap;

/// A map for ids that are looked up with every message or request. A search in a `BTreeMap` of some dozen ranges takes
/// several times as long, because the processor cannot predict its branches.
///
/// It cannot be iterated in hash order. The hash is not keyed, so clients must not be able to choose the keys.
#[derive(Clone, Debug)]
pub struct LookupMap<K, V>(FxHashMap<K, V>);

impl<K: Copy + Ord + Hash, V> LookupMap<K, V> {
    /// Returns the value of a key.
    pub fn get(&self, key: K) -> Option<&V> {
        self.0.get(&key)
    }

    /// Returns the value of a key, to change it.
    pub fn get_mut(&mut self, key: K) -> Option<&mut V> {
        self.0.get_mut(&key)
    }

    /// Sets the value of a key, and returns the one that it had.
    pub fn insert(&mut self, key: K, value: V) -> Option<V> {
        self.0.insert(key, value)
    }

    /// Removes a key, and returns its value.
    pub fn remove(&mut self, key: K) -> Option<V> {
        self.0.remove(&key)
    }

    /// Returns the entries in the order of their keys, which takes a sort.
    pub fn sorted(&self) -> impl Iterator<Item = (K, &V)> {
        let mut entries: Vec<_> = self.0.iter().map(|(key, value)| (*key, value)).collect();
        entries.sort_unstable_by_key(|(key, _)| *key);
        entries.into_iter()
    }

    /// Returns the number of entries.
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// Returns whether there are no entries.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl<K, V> Default for LookupMap<K, V> {
    fn default() -> Self {
        Self(FxHashMap::default())
    }
}

impl<K: Eq + Hash, V: PartialEq> PartialEq for LookupMap<K, V> {
    fn eq(&self, other: &Self) -> bool {
        self.0 == other.0
    }
}

impl<K: Eq + Hash, V: Eq> Eq for LookupMap<K, V> {}

impl<K: Eq + Hash, V> FromIterator<(K, V)> for LookupMap<K, V> {
    fn from_iter<I: IntoIterator<Item = (K, V)>>(entries: I) -> Self {
        Self(entries.into_iter().collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entries_come_in_the_order_of_their_keys() {
        let map: LookupMap<u64, u64> = (0..1000).map(|n| (n * 7 % 1000, n)).collect();
        assert!(map.sorted().map(|(key, _)| key).eq(0..1000));
    }
}
