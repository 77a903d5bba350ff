//! The updates that a leader has proposed but not applied yet.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Bound;

use bytes::Bytes;
use keys::Bounds;
use raft::LogIndex;

use super::state::touched_by;
use super::tables::Indexed;
use super::{EtcdState, Lease};
use crate::command::etcd::{Change, EventId, Revision, Revisions, Update};

/// Changes that the engine does not have. A transaction may read at any revision, so all of them are kept.
#[derive(Clone, Debug, Default)]
pub(super) struct Unapplied(BTreeMap<Bytes, VecDeque<(EventId, Change)>>);

/// What the updates in flight make of the keyspace.
#[derive(Clone, Debug, Default)]
pub(in crate::range) struct Pending {
    pub(super) changes: Unapplied,
    /// Both with the last entry that has changed them.
    revisions: Option<(LogIndex, Revisions)>,
    leases: BTreeMap<i64, (LogIndex, Option<Lease>)>,
    /// The leases whose timers are out of date, each with the last entry that makes it so.
    timed: BTreeMap<i64, LogIndex>,
}

/// Returns what the last of these changes up to a revision has made of its key, if there is such a change.
fn last_at(changes: &VecDeque<(EventId, Change)>, at: Revision) -> Option<Option<Indexed>> {
    let (id, change) = changes.iter().rfind(|(id, _)| id.revision <= at)?;
    Some(change.put.as_ref().map(|(metadata, _)| Indexed { id: *id, metadata: *metadata }))
}

impl Unapplied {
    pub(super) const NONE: Self = Self(BTreeMap::new());

    pub(super) fn push(&mut self, id: EventId, change: &Change) {
        self.0.entry(change.key.clone()).or_default().push_back((id, change.clone()));
    }

    /// Returns the state of a key at a revision, if one of the changes decides it.
    pub(super) fn get(&self, key: &[u8], at: Revision) -> Option<Option<Indexed>> {
        last_at(self.0.get(key)?, at)
    }

    /// The same for all keys within bounds, in order.
    pub(super) fn within(
        &self,
        keys: &Bounds,
        at: Revision,
    ) -> impl Iterator<Item = (&Bytes, Option<Indexed>)> {
        let end = if keys.end.is_empty() { Bound::Unbounded } else { Bound::Excluded(&keys.end[..]) };
        let changed = self.0.range::<[u8], _>((Bound::Included(&keys.start[..]), end));
        changed.filter_map(move |(key, changes)| Some((key, last_at(changes, at)?)))
    }

    /// Returns the value of a put, if it is one of the changes.
    pub(super) fn value(&self, key: &[u8], put: EventId) -> Option<Bytes> {
        let (_, change) = self.0.get(key)?.iter().rfind(|(id, _)| *id == put)?;
        change.put.as_ref().map(|(_, value)| value.clone())
    }
}

impl Pending {
    pub(in crate::range) fn accept(&mut self, state: &EtcdState, index: LogIndex, update: &Update) {
        for (position, change) in (0..).zip(&update.changes) {
            self.changes.push(EventId { revision: update.revisions.current, position }, change);
        }
        let touched = touched_by(update, |id| self.lease(state, id));
        self.leases.extend(touched.into_iter().map(|(id, lease)| (id, (index, lease))));
        self.timed.extend(update.timed().map(|id| (id, index)));
        self.revisions = Some((index, update.revisions));
    }

    /// Removes the oldest update, which is now part of the applied state.
    pub(in crate::range) fn applied(&mut self, index: LogIndex, update: &Update) {
        for change in &update.changes {
            let Some(changes) = self.changes.0.get_mut(&change.key) else { continue };
            changes.pop_front();
            if changes.is_empty() {
                self.changes.0.remove(&change.key);
            }
        }
        for id in touched_by(update, |_| None).keys() {
            if self.leases.get(id).is_some_and(|(last, _)| *last == index) {
                self.leases.remove(id);
            }
        }
        for id in update.timed() {
            if self.timed.get(&id) == Some(&index) {
                self.timed.remove(&id);
            }
        }
        self.revisions.take_if(|(last, _)| *last == index);
    }

    pub(in crate::range) fn is_timing(&self, id: i64) -> bool {
        self.timed.contains_key(&id)
    }

    pub(super) fn revisions(&self, state: &EtcdState) -> Revisions {
        self.revisions.map_or(state.revisions(), |(_, revisions)| revisions)
    }

    pub(super) fn lease(&self, state: &EtcdState, id: i64) -> Option<Lease> {
        self.leases.get(&id).map_or_else(|| state.leases().get(&id).copied(), |(_, lease)| *lease)
    }

    /// Returns whether a lease begins, ends, gets a key or loses one.
    pub(super) fn has_touched(&self, id: i64) -> bool {
        self.leases.contains_key(&id)
    }

    /// Returns the ids of all leases.
    pub(super) fn leases<'a>(&'a self, state: &'a EtcdState) -> impl Iterator<Item = i64> {
        let applied = state.leases().keys().filter(|id| !self.leases.contains_key(id));
        applied.chain(self.leases.iter().filter(|(_, (_, lease))| lease.is_some()).map(|(id, _)| id)).copied()
    }

    /// Returns an upper bound for the number of leases.
    pub(super) fn most_leases(&self, state: &EtcdState) -> usize {
        state.leases().len() + self.leases.len()
    }
}
