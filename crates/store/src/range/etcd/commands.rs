//! Evaluates commands on the leader, over the updates in flight.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;

use bytes::Bytes;
use keys::{Bounds, Timestamp};
use storage::engine::{Cursor, Engine, View};
use storage::key::etcd::attachments_span;

use super::draft::Draft;
use super::history::revision_at;
use super::keyspace::Keyspace;
use super::pending::Unapplied;
use super::tables::Indexed;
use super::{EtcdState, Failure, Lease, Pending, within};
use crate::command::etcd::{
    Answer, Command, Error, Grant, Import, KeyRange, KeyValue, MAX_FIRST_REVISION, NO_LEASE, REVISION_JUMP,
    Revision, Revisions, Update,
};
use crate::command::request::{Limits, Requester};
use crate::mutant::{Mutant, planted};
use crate::range::{SkippingView, StateError, TombstoneSpans};

/// The longest TTL in seconds, as in etcd.
const MAX_TTL: i64 = 9_000_000_000;

/// The keyspace that the log will lead to.
pub(in crate::range) struct Leader<'a, E> {
    pub(in crate::range) state: &'a EtcdState,
    pub(in crate::range) pending: &'a Pending,
    pub(in crate::range) engine: &'a E,
    pub(in crate::range) tombstone_spans: &'a TombstoneSpans,
    pub(in crate::range) limits: &'a Limits,
}

impl<E: Engine> Leader<'_, E> {
    pub(in crate::range) fn revisions(&self) -> Revisions {
        self.pending.revisions(self.state)
    }

    /// Returns an update that changes nothing.
    pub(in crate::range) fn unchanged(&self) -> Update {
        Update { revisions: self.revisions(), ..Update::default() }
    }

    /// Returns the effects of a command, and its answer. `now` is the timestamp that its entry would get.
    pub(in crate::range) fn evaluate(
        &self,
        command: Command,
        by: Requester,
        now: Timestamp,
    ) -> Result<(Update, Answer), Failure> {
        let done = |update| (update, Answer::Done);
        match command {
            Command::Import(id, step) => self.import(id, step).map(done),
            _ if self.revisions().import.is_some() => Err(Error::Importing.into()),
            Command::Txn(txn) => {
                txn.check()?;
                self.draft(by, |draft| draft.run(&txn).map(Answer::Txn))
            }
            Command::Compact(revision) => Ok(done(self.compact(revision)?)),
            Command::Grant { id, ttl } => {
                let free = || (now.0.cast_signed().max(1)..).find(|id| self.lease(*id).is_err());
                let id = if id == NO_LEASE { free().ok_or(Error::LeaseExists)? } else { id };
                let grant = Grant { owner: by.owner, ..self.grant(id, ttl, 1)? };
                if self.lease(id).is_ok() {
                    return Err(Error::LeaseExists.into());
                }
                Ok((Update { granted: vec![grant], ..self.unchanged() }, described(grant, Vec::new())))
            }
            Command::Revoke(id) => {
                self.own_lease(id, by)?;
                self.revoke(id).map(done)
            }
            Command::KeepAlive(id) => {
                let lease = self.own_lease(id, by)?;
                Ok((Update { renewed: vec![id], ..self.unchanged() }, described(lease.grant, Vec::new())))
            }
            Command::TimeToLive { id, with_keys: false } => {
                Ok((self.unchanged(), described(self.lease(id)?.grant, Vec::new())))
            }
            Command::TimeToLive { id, with_keys: true } => {
                let lease = self.own_lease(id, by)?;
                Ok((self.unchanged(), described(lease.grant, self.attached(id)?.into_keys().collect())))
            }
            Command::Leases => {
                Ok((self.unchanged(), Answer::Leases(self.pending.leases(self.state).collect())))
            }
        }
    }

    fn keyspace(&self) -> Keyspace<'_, SkippingView<E::View>> {
        Keyspace::new(
            self.tombstone_spans.view(self.engine.view()),
            &self.pending.changes,
            self.limits.etcd_keys,
            self.limits.entry_bytes,
        )
    }

    fn draft<T>(
        &self,
        by: Requester,
        run: impl FnOnce(&mut Draft<'_, SkippingView<E::View>>) -> Result<T, Failure>,
    ) -> Result<(Update, T), Failure> {
        let leases = |id| self.pending.lease(self.state, id);
        let mut draft = Draft::new(self.keyspace(), self.revisions(), &leases, by, self.limits);
        let result = run(&mut draft)?;
        Ok((draft.into_update(), result))
    }

    fn compact(&self, revision: Revision) -> Result<Update, Error> {
        match self.revisions() {
            before if revision <= before.compacted => Err(Error::Compacted),
            before if revision > before.current => Err(Error::FutureRevision),
            before => {
                Ok(Update { revisions: Revisions { compacted: revision, ..before }, ..Update::default() })
            }
        }
    }

    /// Compacts at `aged`, and raises the GC threshold to just below `compacted`, as far as either moves anything. A watch
    /// may begin at the revision of a compaction, so its changes have to stay. So do all after the timestamp `held`.
    pub(in crate::range) fn collect(
        &self,
        aged: Revision,
        compacted: Revision,
        held: Option<Timestamp>,
    ) -> Result<Update, StateError> {
        let mut revisions = self.revisions();
        if aged > 1 && revisions.import.is_none() {
            revisions.compacted = revisions.compacted.max(aged);
        }
        if compacted - 1 > revisions.threshold {
            let held = held.map(|held| revision_at(&self.engine.view(), held)).transpose()?;
            revisions.threshold = revisions.threshold.max(held.unwrap_or(Revision::MAX).min(compacted - 1));
        }
        Ok(Update { revisions, ..Update::default() })
    }

    fn lease(&self, id: i64) -> Result<Lease, Error> {
        self.pending.lease(self.state, id).ok_or(Error::LeaseNotFound)
    }

    fn own_lease(&self, id: i64, by: Requester) -> Result<Lease, Error> {
        Some(self.lease(id)?).filter(|lease| lease.is_open_to(by)).ok_or(Error::NotOwner)
    }

    /// Returns a new lease without an owner, if there is room for `count` more.
    fn grant(&self, id: i64, ttl: i64, count: usize) -> Result<Grant, Error> {
        if ttl > MAX_TTL {
            return Err(Error::TtlTooLarge);
        }
        within("the number of leases", self.pending.most_leases(self.state) + count, self.limits.leases)?;
        Ok(Grant { id, ttl: ttl.max(self.limits.shortest_ttl_millis.div_ceil(1_000).into()), owner: None })
    }

    /// Returns the keys of a lease.
    fn attached(&self, id: i64) -> Result<BTreeMap<Bytes, Indexed>, Failure> {
        let none = Unapplied::NONE;
        let in_flight = if planted(Mutant::RevokeMissesInFlight) { &none } else { &self.pending.changes };
        let (view, at) = (self.engine.view(), self.revisions().current);
        let has_it = |put: &Indexed| put.metadata.lease == id;
        let mut attached = BTreeMap::new();
        if self.pending.has_touched(id) {
            let all = Bounds { start: Bytes::new(), end: Bytes::new() };
            attached.extend(
                in_flight.within(&all, at).filter_map(|(key, put)| Some((key.clone(), put.filter(has_it)?))),
            );
        }
        let span = attachments_span(Some(id));
        let mut cursor = view.cursor(&span);
        cursor.seek(&span.start)?;
        while let Some((key, stored)) = cursor.entry() {
            let (key, applied) = (&key[span.start.len()..], Indexed::attached(id, stored)?);
            let put = in_flight.get(key, at).unwrap_or(Some(applied)).filter(has_it);
            attached.extend(put.map(|put| (Bytes::copy_from_slice(key), put)));
            cursor.next()?;
        }
        Ok(attached)
    }

    fn revoke(&self, id: i64) -> Result<Update, Failure> {
        let attached = self.attached(id)?;
        let (update, ()) = self.draft(Requester::default(), |draft| {
            Ok(attached.into_iter().try_for_each(|(key, put)| draft.change(key, None, Some(put)))?)
        })?;
        Ok(Update { revoked: vec![id], ..update })
    }

    fn import(&self, id: u64, step: Import) -> Result<Update, Failure> {
        let before = self.revisions();
        match (step, before.import) {
            (_, Some(other)) if other != id => Err(Error::Importing.into()),
            (Import::Begin(_), Some(_)) | (Import::End, None) => Ok(self.unchanged()),
            (Import::Leases(_) | Import::Keys(_), None) => Err(Error::NotImporting.into()),
            (Import::Begin(exported), None) => {
                let exported = usize::try_from(exported).map_err(|_| Error::InvalidImport)?;
                within("the revision of the export", exported, MAX_FIRST_REVISION as usize)?;
                self.check_empty()?;
                let first = (exported as Revision + REVISION_JUMP).max(before.current + 1);
                let revisions = Revisions { import: Some(id), ..Revisions::beginning_at(first) };
                Ok(Update { revisions, ..Update::default() })
            }
            (Import::Leases(mut leases), Some(_)) => {
                let mut seen = BTreeSet::from([NO_LEASE]);
                leases.retain(|(id, _)| self.lease(*id).is_err() && seen.insert(*id));
                let granted = leases.iter().map(|(id, ttl)| self.grant(*id, *ttl, leases.len()));
                Ok(Update { granted: granted.collect::<Result<_, _>>()?, ..self.unchanged() })
            }
            (Import::Keys(keys), Some(_)) => {
                let add = |draft: &mut Draft<'_, _>| {
                    keys.into_iter().try_for_each(|kv| import_key(draft, kv, before.compacted))
                };
                self.draft(Requester::default(), add).map(|(update, ())| update)
            }
            (Import::End, Some(_)) => Ok(Update {
                revisions: Revisions::beginning_at(before.current + 1),
                renewed: self.pending.leases(self.state).collect(),
                ..Update::default()
            }),
        }
    }

    fn check_empty(&self) -> Result<(), Failure> {
        let mut is_used = self.pending.leases(self.state).next().is_some();
        self.keyspace().scan(&KeyRange::all(), self.revisions().current, |_, _| {
            is_used = true;
            ControlFlow::Break(())
        })?;
        if is_used { Err(Error::NotEmpty.into()) } else { Ok(()) }
    }
}

fn described(Grant { id, ttl, .. }: Grant, keys: Vec<Bytes>) -> Answer {
    Answer::Lease { id, ttl, remaining: ttl, keys }
}

/// Checks a key from another history, for a keyspace that begins at the revision `first`.
pub(super) fn check_imported(
    KeyValue { key, metadata, .. }: &KeyValue,
    first: Revision,
) -> Result<(), Error> {
    let is_sound = (1..=metadata.mod_revision).contains(&metadata.create_revision)
        && metadata.mod_revision < first
        && metadata.version > 0;
    if key.is_empty() || !is_sound { Err(Error::InvalidImport) } else { Ok(()) }
}

/// Adds a key of an import that has begun at the revision `first`.
fn import_key<V: View>(draft: &mut Draft<'_, V>, kv: KeyValue, first: Revision) -> Result<(), Failure> {
    check_imported(&kv, first)?;
    let KeyValue { key, value, metadata } = kv;
    if metadata.lease != NO_LEASE {
        draft.check_lease(metadata.lease)?;
    }
    match draft.present(&key)? {
        Some(present) if present.metadata == metadata => Ok(()),
        present => Ok(draft.change(key, Some((metadata, value)), present)?),
    }
}
