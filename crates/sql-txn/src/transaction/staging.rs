//! Commits a transaction that does not fit into one write.
//!
//! 1. It opens a *record*, in whose name it holds locks.
//! 2. It locks the spans that it has read, and then makes sure that nothing in them has changed since its snapshot.
//! 3. It *stages* its changes as intents, and locks the single keys that it has read. The store tests these as it does so.
//! 4. One ordinary write, the *decision*, marks the record as committed. The store then turns the intents into versions.
//!
//! After a conflict it keeps its locks, so its replay cannot meet the same writers again.

use std::collections::BTreeMap;
use std::mem::replace;
use std::ops::ControlFlow;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt, TryStreamExt, stream};
use sql_catalog::keys;
use sql_spill::Workspace;
use sql_types::{Error, Result, SqlState, error};

use super::blind::write_blindly;
use super::reads::Reads;
use super::{Mark, Transaction};
use crate::database::{LoadRecord, OpenRecord};
use crate::locks::Waiter;
use crate::mutant::{Mutant, planted};
use crate::span::after;
use crate::{
    Change, Check, Condition, Database, Intent, Locker, Locks, Obstacle, Priority, Span, Stage, Staged,
    Timeouts, conflict,
};

/// The most changes in one call. Larger calls would hold up the writes of other clients.
const PAGE_KEYS: usize = 2_000;
/// How many calls are under way at once.
const AT_ONCE: usize = 4;
/// The most spans that the store locks for one attempt, and how many of them share a call.
const MAX_SPANS: usize = 1024;
const PAGE_SPANS: usize = 256;
/// The most spans that a record lists.
const LISTED_SPANS: usize = 64;
/// A transaction that has staged this often gives up its locks, so that it cannot keep others out for ever.
const MAX_ATTEMPTS: u32 = 4;
/// How often a call is tried while the cluster is unavailable or busy, and the pause in between.
const TRIES: u32 = 6;
const PAUSE: Duration = Duration::from_millis(200);

/// The locks of a transaction.
pub(super) struct Staging {
    record: OpenRecord,
    /// The number under which it has last staged, and how often that was for a commit.
    attempt: u32,
    commits: u32,
    /// Whether the transaction has started over since it last staged.
    is_replaying: bool,
    /// Whether statements rely on its locks, which then have to stay until the transaction ends.
    is_relied_on: bool,
}

/// What the write that decides a staged commit has in place of the conditions and the changes of the transaction.
pub(super) struct Decision {
    pub condition: Option<Condition>,
    pub change: Change,
}

/// Why an attempt to stage has stopped.
enum Stop {
    /// An older transaction is in the way, or a row lock. Waiting for it while holding locks could be a deadlock.
    Yields(Obstacle),
    Fails(Error),
}

impl From<Error> for Stop {
    fn from(error: Error) -> Self {
        Self::Fails(error)
    }
}

type Keys = BTreeMap<Bytes, (Check, Intent)>;

/// Makes the calls of one attempt.
struct Stager {
    database: Database,
    workspace: Workspace,
    locker: Locker,
    timeouts: Timeouts,
    /// Its priority, unless it cannot yield.
    priority: Option<Priority>,
    /// Whether it yields to row locks too. If it always did, a stream of small writers could starve it.
    yields_to_rows: bool,
    /// All that the calls have in common.
    stage: Stage,
}

/// The calls that are under way, each of which tells whether it has met a conflict.
struct Calls<'a> {
    running: FuturesUnordered<BoxFuture<'a, Result<bool, Stop>>>,
    has_conflict: bool,
}

impl Calls<'_> {
    /// Waits until at most so many are left.
    async fn settle(&mut self, most: usize) -> Result<(), Stop> {
        while self.running.len() > most
            && let Some(has_conflict) = self.running.next().await
        {
            self.has_conflict |= has_conflict? && !planted(Mutant::StagedConflictIsIgnored);
        }
        Ok(())
    }
}

impl Transaction {
    /// Gives up the locks that it has kept for a replay. They must not stay while the session waits for its client.
    pub fn release_locks(&mut self) {
        self.staging.take_if(|staging| !staging.is_relied_on);
        self.turns.clear();
    }

    pub(super) fn has_staged_locks(&self) -> bool {
        self.staging.as_ref().is_some_and(|staging| staging.is_relied_on)
    }

    /// Gives up its locks after a conflict, if keeping them has not helped. A replay that has not even reached its commit
    /// may have met these very locks, as it does when it draws from a sequence that it goes on to restart.
    pub(super) fn count_conflict(&mut self) {
        self.staging.take_if(|staging| {
            let has_failed =
                replace(&mut staging.is_replaying, true) && !planted(Mutant::ReplayKeepsLocksForEver);
            !staging.is_relied_on && (has_failed || staging.commits >= MAX_ATTEMPTS)
        });
    }

    /// Forgets its locks if they have expired.
    pub(super) async fn check_locks(&mut self) -> Result<()> {
        if let Some(staging) = &self.staging
            && self.database.open_owner(&staging.record.owner).await?.is_none()
        {
            self.has_lost_staged_locks |= staging.is_relied_on;
            self.staging = None;
        }
        Ok(())
    }

    /// Returns what makes the calls of its next attempt, and opens its record if it has none.
    async fn next_stager(
        &mut self,
        since: u64,
        priority: Option<Priority>,
        frees_space: bool,
    ) -> Result<Stager> {
        let locker = self.locker().0;
        let staging = match &mut self.staging {
            Some(staging) => staging,
            None => {
                // Whoever cannot yield counts as older than all that can.
                let priority = priority.unwrap_or(Priority { age: 0, id: 0 });
                let record = OpenRecord::create(&self.database, priority, locker.session(), frees_space);
                let record = record.await.map_err(before_decision)?;
                self.staging.insert(Staging {
                    record,
                    attempt: 0,
                    commits: 0,
                    is_replaying: false,
                    is_relied_on: false,
                })
            }
        };
        staging.attempt = if planted(Mutant::ReplayKeepsItsAttempt) { 1 } else { staging.attempt + 1 };
        staging.is_relied_on |= priority.is_none();
        let (owner, session, attempt) = (staging.record.owner.clone(), locker.session(), staging.attempt);
        Ok(Stager {
            database: self.database.clone(),
            workspace: self.workspace.clone(),
            locker,
            timeouts: self.rules.timeouts,
            priority: priority.filter(|_| !staging.is_relied_on),
            yields_to_rows: !staging.is_relied_on && self.stops < MAX_ATTEMPTS,
            stage: Stage { owner, session, attempt, since, frees_space, locks: Locks::Spans(Vec::new()) },
        })
    }

    /// Takes locks before its commit, which then last until the transaction ends.
    pub(super) async fn stage_early(&mut self, locks: Locks, since: u64, waits: bool) -> Result<Staged> {
        let stager = self.next_stager(since, None, true).await?;
        if !waits {
            return self.database.store().stage(Stage { locks, ..stager.stage }).await;
        }
        match stager.send(locks).await {
            Ok((timestamp, has_conflict)) => Ok(Staged::Done { timestamp, has_conflict }),
            Err(Stop::Fails(error)) => Err(error),
            Err(Stop::Yields(_)) => {
                Err(Error::internal("a transaction has given up locks that it relies on"))
            }
        }
    }

    /// Does all that precedes the decision.
    pub(super) async fn stage(&mut self) -> Result<Decision> {
        let since = self.snapshot().await?;
        let (priority, frees_space, mut spans) =
            (self.priority_from(since), self.frees_space(), self.spans_to_lock()?);
        let most = self.database.limits().key_bytes;
        let earlier =
            Vec::from_iter(self.this.earlier.reads().map(|(span, since)| (span.clone().fit(most), since)));
        let tested = Vec::from_iter(spans.spans().map(|span| (span, since)).chain(earlier.iter().cloned()));
        earlier.into_iter().for_each(|(span, _)| spans.add(span));
        // Only a lack of memory merges spans that far, which would lock the transaction out of its own record.
        if spans.overlap(&Span::prefix(keys::OWNERS)) {
            return Err(error!(OUT_OF_MEMORY, "out of memory for the keys that the transaction has read"));
        }
        let spans = Vec::from_iter(spans.spans());
        self.release_claims();
        loop {
            let stager = self.next_stager(since, Some(priority), frees_space).await?;
            let operations = self.database.limits().operations;
            let result = self.stage_all(&stager, &spans, &tested).await;
            let staging =
                self.staging.as_mut().ok_or_else(|| Error::internal("a staged commit has no record"))?;
            (staging.commits, staging.is_replaying) = (staging.commits + 1, false);
            let record = &staging.record;
            match result {
                Ok(changed) => {
                    let condition = (!planted(Mutant::DecisionIgnoresRecord)).then(|| record.is_open());
                    let change = (
                        record.owner.record.clone(),
                        Some(record.committed(staging.attempt, changed.spans())),
                    );
                    return Ok(Decision { condition, change });
                }
                // The gateway has just learned that the nodes allow less, so the next attempt fits.
                Err(Stop::Fails(error))
                    if error.state == SqlState::PROGRAM_LIMIT_EXCEEDED
                        && self.database.limits().operations < operations =>
                {
                    return Err(conflict());
                }
                Err(Stop::Fails(error)) => return Err(before_decision(error)),
                Err(Stop::Yields(obstacle)) => {
                    // While others wait for its record, its own wait would look like a deadlock.
                    if let Some(staging) = self.staging.take() {
                        staging.record.abort().await;
                    }
                    self.await_obstacle(obstacle).await?;
                }
            }
        }
    }

    /// Returns the spans that it has read, apart from single keys, which become expected keys.
    fn spans_to_lock(&mut self) -> Result<Reads> {
        let mut spans = Reads::new(MAX_SPANS, self.workspace.budget.reserve());
        for span in self.this.reads.spans() {
            if span.is_key() && self.this.expected.get(&span.start)?.is_none() {
                self.this.expected.insert(&span.start, Check::Unchanged)?;
            } else {
                spans.add(span.fit(self.database.limits().key_bytes));
            }
        }
        Ok(spans)
    }

    /// Returns the spans in which it has staged changes.
    async fn stage_all(
        &mut self,
        stager: &Stager,
        spans: &[Span],
        tested: &[(Span, u64)],
    ) -> Result<Reads, Stop> {
        stager.lock_spans(spans, tested).await?;
        let mut calls = Calls { running: FuturesUnordered::new(), has_conflict: false };
        let (mut changed, mut bulk) = (Reads::new(LISTED_SPANS, self.workspace.budget.reserve()), Vec::new());
        let mut rest = Some(Span::prefix(keys::PREFIX));
        while let Some(span) = rest.take() {
            let (mut keys, later) = self.next_keys(span.clone()).await?;
            rest = later;
            if let Some(storage) = self.bulk_span(&keys, rest.as_ref()) {
                rest = Some(Span { start: storage.end.clone(), ..span });
                bulk.push(storage);
                continue;
            }
            if calls.has_conflict {
                // The replay will have other changes. It only needs what it reads to stay as it is.
                keys.retain(|_, (check, _)| *check != Check::None);
                keys.values_mut().for_each(|(check, intent)| *intent = lock_for(*check));
            }
            note_changes(&keys, &mut changed);
            calls.running.push(stager.lock_keys(keys).boxed());
            calls.settle(AT_ONCE - 1).await?;
        }
        calls.settle(0).await?;
        if calls.has_conflict {
            return Err(conflict().into());
        }
        for span in bulk {
            self.write_in_bulk(span, stager, &mut calls, &mut changed).await?;
        }
        if calls.has_conflict { Err(conflict().into()) } else { Ok(changed) }
    }

    /// Returns the first keys of a span that it has changed or expects, and what remains of the span.
    async fn next_keys(&mut self, span: Span) -> Result<(Keys, Option<Span>)> {
        let most = PAGE_KEYS.min(self.database.limits().operations / 2).max(1);
        let (mut changes, mut rest) = self.this.writes.page(span.clone(), false, Mark::LATEST, most)?;
        let (checks, next) = self.this.expected.page(&span.before(rest.as_ref(), false), most)?;
        if let Some(next) = next {
            changes.retain(|(key, _)| *key < next);
            rest = Some(span.resume_at(&next, false));
        }
        let is_locked = |check: &Check| *check != Check::Exists || !planted(Mutant::ParentIsNotLocked);
        let checks = checks.into_iter().filter(|(_, check)| is_locked(check));
        let mut keys = Keys::from_iter(checks.map(|(key, check)| (key, (check, lock_for(check)))));
        let slots = self.add_to_first_slots(&mut changes).await?;
        let changes = changes.into_iter().map(|change| (change, Check::None));
        for ((key, value), check) in changes.chain(slots.into_iter().map(|slot| (slot, Check::Unchanged))) {
            keys.entry(key).or_insert((check, Intent::Share)).1 = value.map_or(Intent::Delete, Intent::Put);
        }
        Ok((keys, rest))
    }

    /// Returns the rest of a new storage from these keys on, if they and more all lie in it.
    fn bulk_span(&self, keys: &Keys, rest: Option<&Span>) -> Option<Span> {
        let first = keys.keys().next().filter(|first| self.is_new(first))?;
        let prefix = keys::storage_prefix_of(first)
            .filter(|prefix| rest.is_some_and(|rest| rest.start.starts_with(prefix)))?;
        Some(Span { start: first.clone(), ..Span::prefix(first.slice_ref(prefix)) })
    }

    /// Writes a part of a new storage at once, as a load does. Nobody can see it before the commit, so it needs no intents.
    async fn write_in_bulk<'a>(
        &mut self,
        span: Span,
        stager: &'a Stager,
        calls: &mut Calls<'a>,
        changed: &mut Reads,
    ) -> Result<(), Stop> {
        if !planted(Mutant::ReplayReusesFilledStorage) {
            self.drawn.forget_ids();
        }
        let (table, storage) =
            keys::storage_of(&span.start).ok_or_else(|| Error::internal("a row has no storage"))?;
        if !self.this.filled.contains_key(&storage) {
            let record = LoadRecord::create(&self.database, table, storage..storage + 1).await?;
            self.this.filled.insert(storage, record);
        }
        let record = self.this.filled[&storage].key.clone();
        let adoption = Keys::from([(record.clone(), (Check::Exists, Intent::Delete))]);
        note_changes(&adoption, changed);
        changed.add(span.clone());
        let mut rest = Some(span);
        while let Some(span) = rest {
            let (keys, later) = self.next_keys(span).await?;
            calls.running.push(stager.fill(record.clone(), keys).boxed());
            calls.settle(AT_ONCE - 1).await?;
            rest = later;
        }
        // Once its deletion is staged, no write can test the record any more.
        calls.settle(0).await?;
        calls.running.push(stager.lock_keys(adoption).boxed());
        calls.settle(0).await
    }
}

/// Returns the lock that keeps a check true.
fn lock_for(check: Check) -> Intent {
    if check == Check::Exists { Intent::KeyShare } else { Intent::Share }
}

/// Adds the span of the changes in each storage.
fn note_changes(keys: &Keys, changed: &mut Reads) {
    let changes = keys.iter().filter(|(_, (_, intent))| matches!(intent, Intent::Put(_) | Intent::Delete));
    let changes = Vec::from_iter(changes.map(|(key, _)| key));
    for run in changes.chunk_by(|a, b| keys::storage_prefix_of(a) == keys::storage_prefix_of(b)) {
        changed.add(Span { start: run[0].clone(), end: after(run[run.len() - 1]) });
    }
}

impl Stager {
    /// Locks spans, and fails with a conflict if any key in a `tested` part of them has changed since its snapshot.
    async fn lock_spans(&self, spans: &[Span], tested: &[(Span, u64)]) -> Result<(), Stop> {
        let mut locked_at = self.stage.since;
        for page in spans.chunks(PAGE_SPANS) {
            let page = if planted(Mutant::SpanIsNotLocked) {
                vec![Span::key(page[0].start.clone())]
            } else {
                page.to_vec()
            };
            locked_at = locked_at.max(self.send(Locks::Spans(page)).await?.0);
        }
        let tested =
            Vec::from_iter(tested.iter().filter(|_| !planted(Mutant::ReadsAreNotValidated)).cloned());
        let checks = stream::iter(tested)
            .map(|(span, since)| self.validate(span, since, locked_at))
            .buffer_unordered(AT_ONCE);
        Ok(checks.boxed().try_collect().await?)
    }

    async fn validate(&self, span: Span, since: u64, until: u64) -> Result<()> {
        let store = self.database.store();
        let first = || store.each_change(span.clone(), since, until, |_| Ok(ControlFlow::Break(())));
        if self.persist(first).await?.is_break() { Err(conflict()) } else { Ok(()) }
    }

    /// Returns whether a check has failed.
    async fn lock_keys(&self, keys: Keys) -> Result<bool, Stop> {
        if keys.is_empty() {
            return Ok(false);
        }
        let keys = keys.into_iter().map(|(key, (check, intent))| (key, check, intent));
        Ok(self.send(Locks::Keys(keys.collect())).await?.1)
    }

    /// Writes keys of a new storage while the record of its load exists.
    async fn fill(&self, record: Bytes, keys: Keys) -> Result<bool, Stop> {
        self.workspace.note_progress();
        let value =
            |intent: &Intent| if let Intent::Put(value) = intent { Some(value.clone()) } else { None };
        let changes = Vec::from_iter(keys.iter().map(|(key, (_, intent))| (key.clone(), value(intent))));
        if changes.is_empty()
            || self.persist(|| write_blindly(self.database.store(), &record, &changes)).await?.is_none()
        {
            return Ok(false);
        }
        // The lock of an earlier attempt is in the way, or a span that has grown beyond what was read.
        self.lock_keys(keys).await
    }

    /// Takes locks, and returns from when they are held, and whether a check has failed.
    async fn send(&self, locks: Locks) -> Result<(u64, bool), Stop> {
        let stage = Stage { locks, ..self.stage.clone() };
        let waiter = || Waiter::new(&self.locker, &self.workspace, self.timeouts);
        // Without these, the holders of busy rows could take turns at keeping it out.
        let mut turns = Vec::new();
        loop {
            match self.persist(|| self.database.store().stage(stage.clone())).await? {
                Staged::Done { timestamp, has_conflict } => {
                    self.workspace.note_progress();
                    return Ok((timestamp, has_conflict));
                }
                Staged::Locked(row @ Obstacle::Row(..)) if self.yields_to_rows => {
                    return Err(Stop::Yields(row));
                }
                Staged::Locked(Obstacle::Row(key, mode)) => {
                    turns.push(self.persist(|| self.locker.await_turn(key.clone(), mode, waiter())).await?);
                }
                Staged::Locked(Obstacle::Owner(other)) => {
                    let open = self.persist(|| self.database.open_owner(&other)).await?;
                    if open.is_some_and(|open| Some(open.priority) < self.priority)
                        && !planted(Mutant::YoungerWaitsWithLocks)
                    {
                        return Err(Stop::Yields(Obstacle::Owner(other)));
                    }
                    self.persist(|| async { waiter().await_owner(&other).await }).await?;
                }
            }
        }
    }

    /// Makes a call that may be repeated. An election must not undo the work of many minutes.
    async fn persist<T, F: Future<Output = Result<T>>>(&self, call: impl Fn() -> F) -> Result<T> {
        let mut tries = 1;
        loop {
            self.workspace.check_interrupt()?;
            match call().await {
                Err(error)
                    if tries < TRIES
                        && [SqlState::SYSTEM_ERROR, SqlState::INSUFFICIENT_RESOURCES]
                            .contains(&error.state) =>
                {
                    self.database.store().sleep(PAUSE).await;
                }
                result => return result,
            }
            tries += 1;
        }
    }
}

/// Only the decision commits the transaction. So it can start over after an earlier write of unknown outcome.
fn before_decision(error: Error) -> Error {
    if error.state == SqlState::TRANSACTION_RESOLUTION_UNKNOWN { conflict() } else { error }
}
