//! The locks of a range. They are part of its replicated state.
//!
//! A lock holds the changes of a prepared transaction, like a prewrite in TiKV or a write intent in CockroachDB.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use keys::{Bounds, Timestamp};

use super::{Access, AccessTable, Priority};
use crate::command::effects::Change;

/// The promise of a range that its part of a transaction can be committed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Lock {
    /// The id of the transaction.
    pub transaction: Timestamp,
    /// The range with this key knows what became of the transaction.
    pub anchor: Bytes,
    /// Its priority.
    pub priority: Priority,
    /// The timestamp of the entry that wrote the lock. That of the commit is higher.
    pub written_at: Timestamp,
    /// The keys that are locked.
    pub accesses: Vec<Access>,
    /// What a commit changes, by strictly rising keys.
    pub changes: Vec<Change>,
}

impl Lock {
    fn within(&self, bounds: &Bounds) -> Option<Lock> {
        let accesses: Vec<_> = self.accesses.iter().filter_map(|access| access.within(bounds)).collect();
        let changes = self.changes.iter().filter(|change| bounds.contains(&change.key)).cloned().collect();
        (!accesses.is_empty()).then(|| Lock { accesses, changes, anchor: self.anchor.clone(), ..*self })
    }

    /// Returns about how many bytes it takes in memory.
    pub(crate) fn size(&self) -> usize {
        let of_change =
            |of: &Change| size_of::<Change>() + of.key.len() + of.value.as_ref().map_or(0, Bytes::len);
        let parts = self.accesses.iter().map(Access::size).chain(self.changes.iter().map(of_change));
        size_of::<Self>() + self.anchor.len() + parts.sum::<usize>()
    }
}

/// Locks by transaction and by key.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Locks {
    by_transaction: BTreeMap<Timestamp, Arc<Lock>>,
    table: AccessTable<Timestamp>,
    bytes: usize,
}

impl Locks {
    /// Returns all locks, by the id of their transaction.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = &Arc<Lock>> {
        self.by_transaction.values()
    }

    /// Returns the lock of a transaction.
    #[must_use]
    pub fn get(&self, transaction: Timestamp) -> Option<&Arc<Lock>> {
        self.by_transaction.get(&transaction)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.by_transaction.is_empty()
    }

    /// Returns whether there is no room for a lock with these accesses, if all locks together may take `budget` bytes.
    pub(crate) fn is_full_for(&self, accesses: &[Access], budget: usize) -> bool {
        self.bytes >= budget || self.table.is_full_for(accesses)
    }

    pub(crate) fn insert(&mut self, lock: Arc<Lock>) {
        self.remove(lock.transaction);
        for access in &lock.accesses {
            self.table.insert(lock.transaction, access);
        }
        self.bytes += lock.size();
        self.by_transaction.insert(lock.transaction, lock);
    }

    pub(crate) fn remove(&mut self, transaction: Timestamp) -> Option<Arc<Lock>> {
        let lock = self.by_transaction.remove(&transaction)?;
        self.table.remove(transaction, &lock.accesses);
        self.bytes -= lock.size();
        Some(lock)
    }

    /// Returns the locks that collide with `access`, some of them more than once.
    pub(crate) fn colliding(&self, access: &Access) -> impl Iterator<Item = &Arc<Lock>> {
        self.table.colliding(access).filter_map(|transaction| self.get(transaction))
    }

    /// Returns the share of one half of a split.
    pub(crate) fn within(&self, bounds: &Bounds) -> Locks {
        let mut half = Locks::default();
        self.iter().filter_map(|lock| lock.within(bounds)).for_each(|lock| half.insert(Arc::new(lock)));
        half
    }
}
