//! The temporary objects of a session, between its transactions.
//!
//! Their descriptors and the positions of their sequences are only here. The store has the rows, a key for each table, and
//! the session's *record*, which holds the number of the *revision* that the last change of these objects has made.
//! Whoever discards the rows deletes that record, and a transaction that relies on them reads it. So a session notices if
//! its gateway was taken for dead, and finds out whether a change of unknown outcome has been committed.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use sql_catalog::{Catalog, Object, keys, session_record};
use sql_spill::Host;
use sql_types::{Budget, Oid, Reservation, Result};

use super::{Database, Lot, Setting, Source};
use crate::{Condition, Span, Transaction, Write, lock};

/// How many revisions of unknown outcome are kept. If an older one is committed after all, the session loses its objects.
const MAX_DOUBTFUL: usize = 16;
/// The most tables that one write discards.
const TABLES_AT_ONCE: usize = 250;

/// The temporary objects of a session. Clones share them. Once all are dropped, the gateway discards the rows.
#[derive(Clone)]
pub struct Temporaries(Arc<Mutex<State>>);

struct State {
    database: Database,
    /// The id of the session's database.
    home: Oid,
    /// The number of the session in its gateway. It takes another one after its rows were discarded.
    session: u64,
    present: Revision,
    /// The revisions after `present` whose commits may have been applied, or may still be. At most one of them can.
    doubtful: Vec<Revision>,
    /// The highest number that a revision has got.
    numbered: u64,
    /// Where the sequences are, by their storage.
    positions: BTreeMap<Oid, Setting>,
    /// It covers the largest of the revisions, since they share most of their memory.
    memory: Reservation,
}

/// The temporary objects as a commit leaves them.
#[derive(Default)]
pub(crate) struct Revision {
    /// It is 0 before the first commit, while there is no record.
    pub number: u64,
    /// The [temporary part](Catalog::temporary_part) of its catalog.
    pub catalog: Option<Arc<Catalog>>,
    /// Roughly the memory of the descriptors.
    pub bytes: usize,
    /// The last values of the sequences that the commit has created or restarted, by their storage.
    pub started: Vec<(Oid, i64)>,
}

/// The temporary objects as a try of a transaction has found them.
pub(crate) struct Stamp {
    pub home: Oid,
    session: u64,
    revision: u64,
    pub catalog: Option<Arc<Catalog>>,
    pub bytes: usize,
    /// Whether a later revision may have been committed.
    pub is_doubtful: bool,
}

impl Stamp {
    /// Returns the key of the session's record.
    pub fn record(&self, database: &Database) -> Bytes {
        keys::session(database.gateway(), self.session)
    }
}

impl Temporaries {
    /// Returns those of a new session in the database `home`, which count against its budget.
    #[must_use]
    pub fn new(database: &Database, home: Oid, budget: &Budget) -> Self {
        let (present, doubtful, numbered, positions) = Default::default();
        let (database, session, memory) = (database.clone(), database.register_session(), budget.reserve());
        Self(Arc::new(Mutex::new(State {
            database,
            home,
            session,
            present,
            doubtful,
            numbered,
            positions,
            memory,
        })))
    }

    /// Like [`Database::begin`], for a transaction that sees only the session's database, with these objects.
    #[must_use]
    pub fn begin(&self, budget: &Budget, host: Option<Arc<dyn Host>>) -> Transaction {
        let database = lock(&self.0).database.clone();
        Transaction::new(database, Some(self.clone()), budget, host)
    }

    /// Returns whether the session may have any.
    #[must_use]
    pub fn may_exist(&self) -> bool {
        let state = lock(&self.0);
        state.present.catalog.is_some() || !state.doubtful.is_empty()
    }

    /// Discards the rows at the end of the session. If that fails, the gateway does it later.
    pub async fn discard(self) -> Result<()> {
        let (database, session, is_recorded) = {
            let state = lock(&self.0);
            (state.database.clone(), state.session, state.numbered > 0)
        };
        if is_recorded { discard(&database, database.gateway(), session).await } else { Ok(()) }
    }

    pub(crate) fn stamp(&self) -> Stamp {
        let State { home, session, present, doubtful, .. } = &*lock(&self.0);
        let (revision, catalog, bytes) = (present.number, present.catalog.clone(), present.bytes);
        Stamp { home: *home, session: *session, revision, catalog, bytes, is_doubtful: !doubtful.is_empty() }
    }

    /// Returns whether the value of the record is that of a stamp. Otherwise the objects become what the record says.
    pub(crate) fn confirm(&self, stamp: &Stamp, record: Option<&Bytes>) -> bool {
        let is_of = |revision: u64| record == (revision > 0).then(|| session_record(revision)).as_ref();
        let state = &mut *lock(&self.0);
        if !is_of(stamp.revision) && (state.session, state.present.number) == (stamp.session, stamp.revision)
        {
            let committed = state.doubtful.drain(..).find(|revision| is_of(revision.number));
            if committed.is_none() {
                // Whoever discards the rows may not have finished, and would delete a new record with the old number.
                state.database.unregister_session(state.session);
                state.session = state.database.register_session();
            }
            state.adopt(committed.unwrap_or_default());
        }
        is_of(stamp.revision)
    }

    /// Reserves the memory for a revision that is about to be committed, and returns a number for it.
    pub(crate) fn prepare(&self, bytes: usize) -> Result<u64> {
        let state = &mut *lock(&self.0);
        state.memory.grow(bytes.saturating_sub(state.memory.bytes()))?;
        state.numbered += 1;
        Ok(state.numbered)
    }

    /// Takes a revision that has been committed.
    pub(crate) fn publish(&self, revision: Revision) {
        lock(&self.0).adopt(revision);
    }

    /// Keeps a revision until the record shows whether it has been committed.
    pub(crate) fn doubt(&self, revision: Revision) {
        let doubtful = &mut lock(&self.0).doubtful;
        if doubtful.len() == MAX_DOUBTFUL {
            doubtful.remove(0);
        }
        doubtful.push(revision);
    }

    /// Gives back the memory of a revision that has not been committed.
    pub(crate) fn abandon(&self) {
        lock(&self.0).trim();
    }

    /// Replaces the descriptors without a new revision, after the stored objects that they depend on have changed.
    pub(crate) fn adapt(&self, catalog: Option<Arc<Catalog>>) {
        lock(&self.0).present.catalog = catalog;
    }

    /// Returns where a sequence is, unless it has yet to start.
    pub(crate) fn position(&self, source: Source) -> Option<Setting> {
        lock(&self.0).positions.get(&source.storage).copied()
    }

    pub(crate) fn set_position(&self, source: Source, setting: Setting) {
        lock(&self.0).positions.insert(source.storage, setting);
    }

    /// Returns as many values of a sequence as its `CACHE` asks for, unless it has ended.
    pub(crate) fn draw(&self, source: Source) -> Option<Lot> {
        let run =
            source.series.run_after(self.position(source).map(|position| position.last), source.cache)?;
        self.set_position(source, Setting { last: run.last(), next: None });
        Some(Lot { run, written: 0 })
    }
}

impl State {
    /// Makes a revision the present one. It has changed the record, so no other revision can be committed any more.
    fn adopt(&mut self, revision: Revision) {
        let started = revision.started.iter().map(|&(storage, last)| (storage, Setting { last, next: None }));
        self.positions.extend(started);
        let objects = revision.catalog.iter().flat_map(|catalog| catalog.temporary_objects());
        let position = |object: &Object| match object {
            Object::Sequence(sequence) => self.positions.remove_entry(&sequence.storage),
            _ => None,
        };
        self.positions = objects.filter_map(position).collect();
        self.present = revision;
        self.doubtful.clear();
        self.trim();
    }

    fn trim(&mut self) {
        let needed = self.doubtful.iter().map(|revision| revision.bytes).fold(self.present.bytes, usize::max);
        self.memory.shrink(self.memory.bytes().saturating_sub(needed));
    }
}

impl Drop for State {
    fn drop(&mut self) {
        self.database.unregister_session(self.session);
    }
}

impl Database {
    fn register_session(&self) -> u64 {
        let number = self.0.next_session.fetch_add(1, Relaxed);
        lock(&self.0.sessions).insert(number);
        number
    }

    fn unregister_session(&self, number: u64) {
        lock(&self.0.sessions).remove(&number);
    }
}

/// Leaves a job for each temporary table of a session, and deletes its records.
pub(super) async fn discard(database: &Database, gateway: u64, session: u64) -> Result<()> {
    let (store, record) = (database.store(), keys::session(gateway, session));
    let most = ((database.limits().operations - 1) / 2).clamp(1, TABLES_AT_ONCE);
    let mut rest = Some(Span::prefix(record.clone()));
    while let Some(span) = rest {
        let page = store.scan_keys(span, most).await?;
        rest = page.rest;
        if page.rows.is_empty() {
            continue;
        }
        // Each write deletes the record, because a session that is still alive may have written it again.
        let mut changes = vec![(record.clone(), None)];
        for (key, _) in page.rows {
            if let Some((.., Some(table))) = keys::split_session(&key) {
                changes.extend([(keys::job(&keys::table_prefix(table)), Some(Bytes::new())), (key, None)]);
            }
        }
        // A large commit only looks at the record when it takes its lock.
        store.commit(Write::freeing_space(vec![Condition::Is(keys::LOCK.into(), None)], changes)).await?;
    }
    Ok(())
}
