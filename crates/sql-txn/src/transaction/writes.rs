//! The writes of a transaction, with the earlier values that marks can still see.

use std::collections::BTreeMap;

use bytes::Bytes;
use sql_types::{Reservation, Result, bail};

use super::Mark;
use crate::{Limits, Span, too_large};

/// The memory that a write takes beyond its key and its value, in bytes.
const OVERHEAD: usize = 256;
/// What a commit needs for the version of the catalog, in bytes.
const VERSION_BYTES: usize = 32;

/// A new value, or `None` for a deletion.
type Change = Option<Bytes>;

pub(super) struct Writes {
    limits: Limits,
    /// The changes of each key, oldest first, each with the first mark that sees it.
    changes: BTreeMap<Bytes, Vec<(Mark, Change)>>,
    /// The key of each change, oldest first.
    log: Vec<(Mark, Bytes)>,
    /// The size of the keys with their latest values.
    bytes: usize,
    memory: Reservation,
}

fn size(key: &[u8], change: &Change) -> usize {
    key.len() + change.as_ref().map_or(0, Bytes::len)
}

fn seen_from(changes: &[(Mark, Change)], from: Mark) -> Option<&Change> {
    changes.iter().rev().find(|(mark, _)| *mark <= from).map(|(_, change)| change)
}

impl Writes {
    pub fn new(limits: Limits, memory: Reservation) -> Self {
        Self { limits, changes: BTreeMap::new(), log: Vec::new(), bytes: 0, memory }
    }

    pub fn is_empty(&self) -> bool {
        self.changes.is_empty()
    }

    /// Returns the bytes that a commit has left for the conditions of the transaction.
    pub fn spare_bytes(&self) -> usize {
        self.limits.request_bytes.saturating_sub(self.bytes + VERSION_BYTES)
    }

    pub fn get(&self, key: &[u8], from: Mark) -> Option<&Change> {
        seen_from(self.changes.get(key)?, from)
    }

    /// Returns the first mark that sees the latest change of a key.
    pub fn changed_at(&self, key: &[u8]) -> Option<Mark> {
        Some(self.changes.get(key)?.last()?.0)
    }

    /// Returns the changes in a span, in ascending order.
    pub fn within(&self, span: &Span, from: Mark) -> impl DoubleEndedIterator<Item = (&Bytes, &Change)> {
        let changes = self.changes.range::<Bytes, _>(&span.start..(&span.end).max(&span.start));
        changes.filter_map(move |(key, changes)| Some((key, seen_from(changes, from)?)))
    }

    /// Returns each key with its latest change.
    pub fn latest(&self) -> impl Iterator<Item = (&Bytes, &Change)> {
        self.changes.iter().filter_map(|(key, changes)| Some((key, &changes.last()?.1)))
    }

    /// Returns the keys whose changes a mark does not see, each with its latest change.
    pub fn since(&self, mark: Mark) -> BTreeMap<Bytes, Change> {
        let keys = self.log.iter().rev().take_while(|(made, _)| *made > mark);
        keys.filter_map(|(_, key)| Some((key.clone(), self.get(key, Mark::LATEST)?.clone()))).collect()
    }

    /// Fails unless one write can have all changes, and so many `more`.
    pub fn check_fit(&self, more: usize) -> Result<()> {
        let Limits { request_bytes, operations, .. } = self.limits;
        if self.changes.len() + more > operations {
            return Err(too_large(format!("It may change {operations} rows and index entries in all.")));
        }
        if self.bytes + VERSION_BYTES > request_bytes {
            return Err(too_large(format!("It may write {request_bytes} bytes of rows and index entries.")));
        }
        Ok(())
    }

    /// Adds a change.
    pub fn set(&mut self, key: Bytes, change: Change, now: Mark) -> Result<()> {
        let Limits { key_bytes, value_bytes, .. } = self.limits;
        if key.len() > key_bytes {
            bail!(PROGRAM_LIMIT_EXCEEDED, "index row size {} exceeds maximum {key_bytes}", key.len());
        }
        if let Some(size) = change.as_ref().map(Bytes::len).filter(|size| *size > value_bytes) {
            bail!(PROGRAM_LIMIT_EXCEEDED, "row is too big: size {size}, maximum size {value_bytes}");
        }
        let replaced = self.get(&key, Mark::LATEST).map(|old| size(&key, old));
        self.memory.grow(size(&key, &change) + OVERHEAD)?;
        self.bytes = self.bytes - replaced.unwrap_or(0) + size(&key, &change);
        let changes = self.changes.entry(key.clone()).or_insert_with(|| Vec::with_capacity(1));
        match changes.pop_if(|(mark, _)| *mark == now) {
            Some((_, unseen)) => self.memory.shrink(size(&key, &unseen) + OVERHEAD),
            None => self.log.push((now, key)),
        }
        changes.push((now, change));
        Ok(())
    }

    /// Undoes the changes that a mark does not see.
    pub fn roll_back_to(&mut self, mark: Mark) {
        while let Some((_, key)) = self.log.pop_if(|(made, _)| *made > mark) {
            let Some(changes) = self.changes.get_mut(&key) else { continue };
            let undone = changes.pop().map_or(0, |(_, change)| size(&key, &change));
            self.memory.shrink(undone + OVERHEAD);
            self.bytes = self.bytes - undone + changes.last().map_or(0, |(_, change)| size(&key, change));
            if changes.is_empty() {
                self.changes.remove(&key);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use sql_types::{Budget, SqlState};

    use super::*;

    #[test]
    fn rolling_back_frees_room_and_memory() {
        let budget = Budget::new(1 << 20);
        let mut writes = Writes::new(Limits { operations: 2, ..Limits::default() }, budget.reserve());
        writes.set("a".into(), Some("1".into()), Mark(1)).unwrap();
        let (used, spare) = (budget.used(), writes.spare_bytes());
        writes.set("a".into(), None, Mark(2)).unwrap();
        writes.set("b".into(), Some("2".into()), Mark(2)).unwrap();
        writes.set("b".into(), Some("33".into()), Mark(2)).unwrap();
        assert_eq!(writes.check_fit(0), Ok(()));
        assert_eq!(writes.check_fit(1).unwrap_err().state, SqlState::PROGRAM_LIMIT_EXCEEDED);
        assert_eq!(writes.get(b"a", Mark(1)), Some(&Some("1".into())));
        assert_eq!(writes.get(b"a", Mark::LATEST), Some(&None));
        writes.roll_back_to(Mark(1));
        assert_eq!((budget.used(), writes.spare_bytes(), writes.latest().count()), (used, spare, 1));
    }
}
