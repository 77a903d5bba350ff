//! What a replica keeps of the keyspace in memory, and how it applies an update.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use keys::Timestamp;
use storage::FIRST_RANGE;
use storage::engine::Batch;
use storage::key::{Local, local};

use super::tables::{decode_revisions, store, store_revisions};
use crate::command::etcd::{Change, EventId, Grant, NO_LEASE, Revisions, Update};
use crate::command::request::Requester;
use crate::range::state::codec::{decoded, encoded};
use crate::range::{AppliedEntries, ApplyFault, StateError, effort};
use crate::types::LeaseName;

/// The revisions and the leases of the keyspace, at the applied position.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct EtcdState {
    revisions: Revisions,
    leases: BTreeMap<i64, Lease>,
}

/// A lease of the keyspace.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Lease {
    /// Its id, TTL and owner.
    pub grant: Grant,
    /// How many keys it has.
    pub keys: usize,
    /// Their total length.
    pub key_bytes: usize,
}

/// The leases that some changes have touched, as they are afterwards. `None` for one that has ended.
pub(super) type Touched = BTreeMap<i64, Option<Lease>>;

impl Lease {
    pub(super) fn new(grant: Grant) -> Self {
        Self { grant, keys: 0, key_bytes: 0 }
    }

    /// Returns how long it lives without a keep-alive.
    #[must_use]
    pub fn duration(&self) -> Duration {
        Duration::from_secs(self.grant.ttl.cast_unsigned())
    }

    /// Returns whether a caller may renew it, end it, attach keys to it, and list those.
    pub(crate) fn is_open_to(&self, by: Requester) -> bool {
        !by.confined || self.grant.owner.is_none_or(|owner| by.owner == Some(owner))
    }

    pub(super) fn decode(what: Local, stored: &Bytes) -> Result<Self, StateError> {
        decoded(what, stored, |from| {
            let grant = from.etcd_grant()?;
            Ok(Self { grant, keys: from.number()? as usize, key_bytes: from.number()? as usize })
        })
    }

    pub(super) fn store(&self, batch: &mut Batch) {
        let stored = encoded(size_of::<Self>(), |out| {
            out.etcd_grant(&self.grant);
            out.count(self.keys);
            out.count(self.key_bytes);
        });
        batch.put(local(FIRST_RANGE, Local::EtcdLease(self.grant.id)), stored);
    }
}

/// Moves the key of a change from its old lease to its new one. `before` finds the leases that are not `touched` yet.
pub(super) fn reattach(change: &Change, touched: &mut Touched, before: impl Fn(i64) -> Option<Lease>) {
    let old = change.previous.map_or(NO_LEASE, |previous| previous.lease);
    let new = change.put.as_ref().map_or(NO_LEASE, |(metadata, _)| metadata.lease);
    for (id, sign) in [(old, -1), (new, 1)] {
        if old != new
            && id != NO_LEASE
            && let Some(lease) = touched.entry(id).or_insert_with(|| before(id))
        {
            lease.keys = lease.keys.saturating_add_signed(sign);
            lease.key_bytes = lease.key_bytes.saturating_add_signed(sign * change.key.len().cast_signed());
        }
    }
}

/// Returns what an update makes of the leases that `before` finds.
pub(super) fn touched_by(update: &Update, before: impl Fn(i64) -> Option<Lease>) -> Touched {
    let mut touched: Touched =
        update.granted.iter().map(|grant| (grant.id, Some(Lease::new(*grant)))).collect();
    update.changes.iter().for_each(|change| reattach(change, &mut touched, &before));
    touched.extend(update.revoked.iter().map(|id| (*id, None)));
    touched
}

impl EtcdState {
    /// Returns the revisions.
    #[must_use]
    pub fn revisions(&self) -> Revisions {
        self.revisions
    }

    /// Returns the leases by id.
    #[must_use]
    pub fn leases(&self) -> &BTreeMap<i64, Lease> {
        &self.leases
    }

    pub(in crate::range) fn load_revisions(&mut self, stored: &Bytes) -> Result<(), StateError> {
        decode_revisions(stored).map(|revisions| self.revisions = revisions)
    }

    pub(in crate::range) fn load_lease(&mut self, id: i64, stored: &Bytes) -> Result<(), StateError> {
        self.leases.insert(id, Lease::decode(Local::EtcdLease(id), stored)?);
        Ok(())
    }

    pub(in crate::range) fn apply(
        &mut self,
        update: &Update,
        timestamp: Timestamp,
        applied: &mut AppliedEntries,
    ) -> Result<(), ApplyFault> {
        let (revision, before) = (update.revisions.current, self.revisions);
        let expected = before.current + i64::from(!update.changes.is_empty());
        let may_jump = update.revisions.import != before.import;
        if revision < expected || revision > expected && !may_jump {
            return Err(ApplyFault::WrongRevision { found: revision, expected });
        }
        let batch = &mut applied.batch;
        for (position, change) in (0..).zip(&update.changes) {
            applied.etcd_effort += effort(store(EventId { revision, position }, timestamp, change, batch));
        }
        for (id, lease) in touched_by(update, |id| self.leases.get(&id).copied()) {
            match lease {
                Some(lease) => {
                    lease.store(batch);
                    self.leases.insert(id, lease);
                }
                None => {
                    batch.delete(local(FIRST_RANGE, Local::EtcdLease(id)));
                    self.leases.remove(&id);
                }
            }
        }
        if update.revisions != before {
            self.revisions = update.revisions;
            store_revisions(&self.revisions, batch);
        }
        applied.renewed.extend(update.timed().map(LeaseName::Etcd));
        Ok(())
    }
}
