//! The differences that a transaction makes to the groups of materialized views.
//!
//! It keeps each in a slot of its own, where its statements see it and savepoints undo it. The commit adds that to a stored
//! slot, whose value is no part of the snapshot.

use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use sql_catalog::slots;
use sql_types::Result;

use super::reading::AT_ONCE;
use super::{Mark, Transaction};
use crate::Condition;
use crate::database::Slot;
use crate::large_commit::Change;
use crate::mutant::{Mutant, planted};

/// A difference that is added to a stored slot.
pub(super) struct Addition {
    _slot: Slot,
    old: Option<Bytes>,
    pub change: Change,
}

impl Addition {
    pub fn condition(&self) -> Option<Condition> {
        (!planted(Mutant::SlotIsWrittenBlindly))
            .then(|| Condition::Is(self.change.0.clone(), self.old.clone()))
    }
}

impl Transaction {
    /// Adds counters to a group, or subtracts them. They have the form of a slot.
    pub fn add_to_group(&mut self, group: &[u8], counters: &[u8], subtracts: bool) -> Result<()> {
        let key = slots::key(group, slots::OWN);
        let own = self.this.writes.get(&key, Mark::LATEST).and_then(Option::as_deref);
        let sum = slots::add(own, counters, subtracts)?;
        self.this.differences.insert(key.clone());
        self.set(key, sum)
    }

    /// Returns what it has written, without the differences.
    pub(super) fn changes(&self) -> impl Iterator<Item = Change> {
        let plain = self.this.writes.latest().filter(|(key, _)| !self.this.differences.contains(*key));
        plain.map(|(key, change)| (key.clone(), change.clone()))
    }

    /// Takes a slot for each difference, and adds up the two.
    pub(super) async fn additions(&self, is_contended: bool) -> Result<Vec<Addition>> {
        let own = |key: &Bytes| {
            let difference = self.this.writes.get(key, Mark::LATEST)?.clone()?;
            Some((Slot::take(&self.database, key.slice(..key.len() - 1), is_contended), difference))
        };
        let taken = Vec::from_iter(self.this.differences.iter().filter_map(own));
        let values = self.present(taken.iter().map(|(slot, _)| slot.key()).collect()).await?;
        let add = |((slot, difference), old): ((Slot, Bytes), Option<Bytes>)| {
            let change = (slot.key(), slots::add(old.as_deref(), &difference, false)?);
            Ok(Addition { _slot: slot, old, change })
        };
        taken.into_iter().zip(values).map(add).collect()
    }

    /// Returns whether another writer has changed one of the slots.
    pub(super) async fn has_lost_slot(&self, additions: &[Addition]) -> Result<bool> {
        let values =
            self.present(additions.iter().map(|addition| addition.change.0.clone()).collect()).await?;
        Ok(additions.iter().zip(values).any(|(addition, value)| addition.old != value))
    }

    async fn present(&self, keys: Vec<Bytes>) -> Result<Vec<Option<Bytes>>> {
        if keys.is_empty() {
            return Ok(Vec::new());
        }
        let store = self.database.store();
        let reads = stream::iter(keys).map(|key| store.get(key, None)).buffered(AT_ONCE);
        reads.map_ok(|read| read.value).boxed().try_collect().await
    }
}
