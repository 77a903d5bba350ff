//! The differences that a transaction makes to the groups of materialized views.
//!
//! It keeps each in a slot of its own, where its statements see it and savepoints undo it. The commit adds that to a stored
//! slot, whose value is no part of the snapshot.

use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use sql_catalog::{keys, slots};
use sql_types::Result;

use super::reading::AT_ONCE;
use super::{Mark, Transaction};
use crate::database::Slot;
use crate::mutant::{Mutant, planted};
use crate::{Change, Condition};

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
        let own = self.this.writes.get(&key, Mark::LATEST)?.flatten();
        let sum = slots::add(own.as_deref(), counters, subtracts)?;
        self.this.grouped.extend(keys::storage_of(&key).map(|(_, storage)| storage));
        self.set(key, sum)
    }

    /// Removes the differences from some of its changes, and returns each with its group.
    pub(super) fn take_differences(&self, changes: &mut Vec<Change>) -> Vec<(Bytes, Bytes)> {
        let is_difference = |(key, _): &mut Change| {
            key.last() == Some(&slots::OWN)
                && keys::storage_of(key).is_some_and(|(_, storage)| self.this.grouped.contains(&storage))
        };
        let differences = changes.extract_if(.., is_difference);
        differences.filter_map(|(key, difference)| Some((key.slice(..key.len() - 1), difference?))).collect()
    }

    /// Removes the differences from some of its changes, and returns the changes that add them to the first slots of their
    /// groups as these are in the snapshot. A staged commit locks those slots, and other writers then take other slots.
    pub(super) async fn add_to_first_slots(&self, changes: &mut Vec<Change>) -> Result<Vec<Change>> {
        let differences = self.take_differences(changes);
        let keys = Vec::from_iter(differences.iter().map(|(group, _)| slots::key(group, 0)));
        let stored = keys.iter().filter(|key| !self.is_new(key)).cloned().collect();
        let mut values = self.slots_at(stored, self.this.snapshot).await?.into_iter();
        let add = |(key, (_, difference)): (Bytes, (Bytes, Bytes))| {
            let old = if self.is_new(&key) { None } else { values.next().flatten() };
            Ok((key, slots::add(old.as_deref(), &difference, false)?))
        };
        keys.into_iter().zip(differences).map(add).collect()
    }

    /// Takes a slot for each difference, and adds up the two.
    pub(super) async fn additions(
        &self,
        differences: &[(Bytes, Bytes)],
        is_contended: bool,
    ) -> Result<Vec<Addition>> {
        let take = |(group, difference): &(Bytes, Bytes)| {
            (Slot::take(&self.database, group.clone(), is_contended), difference.clone())
        };
        let taken = Vec::from_iter(differences.iter().map(take));
        let values = self.slots_at(taken.iter().map(|(slot, _)| slot.key()).collect(), None).await?;
        let add = |((slot, difference), old): ((Slot, Bytes), Option<Bytes>)| {
            let change = (slot.key(), slots::add(old.as_deref(), &difference, false)?);
            Ok(Addition { _slot: slot, old, change })
        };
        taken.into_iter().zip(values).map(add).collect()
    }

    /// Returns whether another writer has changed one of the slots.
    pub(super) async fn has_lost_slot(&self, additions: &[Addition]) -> Result<bool> {
        let values =
            self.slots_at(additions.iter().map(|addition| addition.change.0.clone()).collect(), None).await?;
        Ok(additions.iter().zip(values).any(|(addition, value)| addition.old != value))
    }

    async fn slots_at(&self, keys: Vec<Bytes>, at: Option<u64>) -> Result<Vec<Option<Bytes>>> {
        if keys.is_empty() {
            return Ok(Vec::new());
        }
        let store = self.database.store();
        let reads = stream::iter(keys).map(|key| store.get(key, at)).buffered(AT_ONCE);
        reads.map_ok(|read| read.value).boxed().try_collect().await
    }
}
