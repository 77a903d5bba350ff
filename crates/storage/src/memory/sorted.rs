//! An ordered map with cheap copies, made of sorted chunks that are shared until they are modified.

use std::sync::Arc;

use bytes::Bytes;

/// A chunk that reaches this length is split in half.
const CHUNK: usize = 32;

/// A value, and whether it is damaged.
#[derive(Clone, Debug)]
pub(super) struct Record {
    pub(super) value: Bytes,
    pub(super) damaged: bool,
}

type Chunk = Vec<(Bytes, Record)>;

/// An ordered map. None of its chunks is empty.
#[derive(Clone, Debug, Default)]
pub(super) struct SortedMap {
    chunks: Arc<Vec<Arc<Chunk>>>,
}

/// A position in a map: a chunk and an entry in it. The end of the map is (number of chunks, 0).
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct Position(usize, usize);

impl SortedMap {
    /// Returns the first position whose key is not below `key`.
    pub(super) fn lower_bound(&self, key: &[u8]) -> Position {
        let chunk =
            self.chunks.partition_point(|chunk| chunk.last().is_some_and(|(last, _)| &last[..] < key));
        let entries = self.chunks.get(chunk).map_or(0, |chunk| chunk.partition_point(|(k, _)| &k[..] < key));
        Position(chunk, entries)
    }

    pub(super) fn at(&self, position: Position) -> Option<(&Bytes, &Record)> {
        self.chunks.get(position.0)?.get(position.1).map(|(key, record)| (key, record))
    }

    pub(super) fn after(&self, position: Position) -> Position {
        match self.chunks.get(position.0) {
            Some(chunk) if position.1 + 1 < chunk.len() => Position(position.0, position.1 + 1),
            Some(_) => Position(position.0 + 1, 0),
            None => position,
        }
    }

    pub(super) fn before(&self, position: Position) -> Option<Position> {
        if position.1 > 0 {
            return Some(Position(position.0, position.1 - 1));
        }
        let chunk = position.0.checked_sub(1)?;
        Some(Position(chunk, self.chunks.get(chunk)?.len().saturating_sub(1)))
    }

    pub(super) fn get(&self, key: &[u8]) -> Option<&Record> {
        self.at(self.lower_bound(key)).filter(|(found, _)| &found[..] == key).map(|(_, record)| record)
    }

    pub(super) fn insert(&mut self, key: Bytes, value: Bytes) {
        let record = Record { value, damaged: false };
        let Position(mut at, mut entry) = self.lower_bound(&key);
        let chunks = Arc::make_mut(&mut self.chunks);
        if at == chunks.len() {
            match at.checked_sub(1) {
                Some(last) => {
                    at = last;
                    entry = chunks[last].len();
                }
                None => chunks.push(Arc::default()),
            }
        }
        let chunk = Arc::make_mut(&mut chunks[at]);
        match chunk.get_mut(entry) {
            Some((found, old)) if *found == key => *old = record,
            _ => chunk.insert(entry, (key, record)),
        }
        if chunk.len() >= CHUNK {
            let upper = chunk.split_off(CHUNK / 2);
            chunks.insert(at + 1, Arc::new(upper));
        }
    }

    pub(super) fn remove(&mut self, key: &[u8]) {
        let Position(at, entry) = self.lower_bound(key);
        if self.at(Position(at, entry)).is_none_or(|(found, _)| &found[..] != key) {
            return;
        }
        let chunks = Arc::make_mut(&mut self.chunks);
        let chunk = Arc::make_mut(&mut chunks[at]);
        chunk.remove(entry);
        if chunk.is_empty() {
            chunks.remove(at);
        }
    }

    /// Makes the value of a key unreadable. Returns whether the key exists.
    pub(super) fn damage(&mut self, key: &[u8]) -> bool {
        let Some(Record { value, .. }) = self.get(key).cloned() else { return false };
        let Position(at, entry) = self.lower_bound(key);
        let chunk = Arc::make_mut(&mut Arc::make_mut(&mut self.chunks)[at]);
        chunk[entry].1 = Record { value, damaged: true };
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeMap;

    fn keys(map: &SortedMap) -> Vec<Bytes> {
        let mut position = map.lower_bound(b"");
        let mut found = Vec::new();
        while let Some((key, _)) = map.at(position) {
            found.push(key.clone());
            position = map.after(position);
        }
        found
    }

    #[test]
    fn it_behaves_like_an_ordered_map_with_independent_copies() {
        let mut map = SortedMap::default();
        let mut model = BTreeMap::new();
        let mut copies = Vec::new();
        for step in 0..4_000u32 {
            let number = step.wrapping_mul(2_654_435_761) >> 22;
            let key = Bytes::copy_from_slice(&number.to_be_bytes());
            if step % 3 == 2 || step > 3_000 {
                map.remove(&key);
                model.remove(&key);
            } else {
                map.insert(key.clone(), Bytes::new());
                model.insert(key, ());
            }
            if step % 500 == 0 {
                copies.push((map.clone(), model.clone()));
            }
        }
        copies.push((map, model));
        for (map, model) in &copies {
            assert!(map.chunks.iter().all(|chunk| !chunk.is_empty() && chunk.len() < CHUNK));
            assert!(keys(map).iter().eq(model.keys()));
            for number in 0..1_024u32 {
                let key = number.to_be_bytes();
                assert_eq!(map.get(&key).is_some(), model.contains_key(&key[..]));
                let before = map.before(map.lower_bound(&key)).and_then(|position| map.at(position));
                let expected = model.range(..Bytes::copy_from_slice(&key)).next_back();
                assert_eq!(before.map(|(key, _)| key), expected.map(|(key, ())| key));
            }
        }
    }
}
