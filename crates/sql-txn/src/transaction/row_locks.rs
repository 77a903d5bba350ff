//! The row locks of a transaction. The first few thousand are in the memory of the store, and further ones are staged.

use std::collections::BTreeSet;

use bytes::Bytes;
use sql_catalog::{ColumnId, IfLocked, RowMode, keys};
use sql_types::{Error, Oid, Result};

use super::large_rows::is_stub;
use super::{Isolation, Mark, Transaction};
use crate::locks::{Kind, Waiter, Wish, lost};
use crate::mutant::{Mutant, planted};
use crate::{Condition, LockedRow, Locker, Obstacle, Takes, conflict};

/// The most keys in one call.
const PAGE_KEYS: usize = 256;
/// How often a commit gives up the lock that it has queued for when it meets another one.
const BRIEF_TURNS: u32 = 4;

/// How a statement locks rows that it has found.
#[derive(Clone, Copy)]
pub struct RowLock<'a> {
    /// The mode.
    pub mode: RowMode,
    /// What to do about the locks of others.
    pub if_locked: IfLocked,
    /// How many rows it needs.
    pub most: usize,
    /// Whether its query has a `LIMIT`.
    pub has_limit: bool,
    /// The snapshot in which it has found them, or an earlier one.
    pub since: u64,
    /// If present, only these columns are needed.
    pub columns: Option<&'a [ColumnId]>,
}

/// What has become of a row that was to be locked.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Found {
    /// It is locked, and as it was.
    Same,
    /// It is locked, and has this value by now.
    Changed(Bytes),
    /// It has been deleted.
    Gone,
    /// Another transaction has locked it, and the statement does not wait.
    Busy,
}

impl Transaction {
    /// Makes it a transaction of the session with these locks.
    #[must_use]
    pub fn with_locker(mut self, locker: &Locker) -> Self {
        self.locker = Some(locker.clone());
        self
    }

    /// Returns its locker, and the number for the locks that it takes now.
    pub(super) fn locker(&mut self) -> (Locker, u64) {
        let locker = self.locker.get_or_insert_with(|| Locker::new(&self.database, u32::MAX, || ())).clone();
        let numbers = self.this.numbers.get_or_insert_with(|| locker.next_numbers());
        self.numbers = Some(self.numbers.as_ref().map_or(numbers.start, |all| all.start)..numbers.end);
        (locker, (numbers.start + self.this.now.0).min(numbers.end - 1))
    }

    pub(super) fn waiter<'a>(&'a self, locker: &'a Locker) -> Waiter<'a> {
        Waiter::new(locker, &self.workspace, self.rules.timeouts)
    }

    /// Returns whether a number belongs to one of its locks.
    fn is_own(&self) -> impl Fn(u64) -> bool + use<> {
        let (numbers, turns) = (
            self.numbers.clone().unwrap_or_default(),
            Vec::from_iter(self.turns.iter().map(|turn| turn.number)),
        );
        move |number| numbers.contains(&number) || turns.contains(&number)
    }

    /// Releases the locks that it has taken after a mark, except for those that are staged. It must not commit before it has
    /// rolled back to that mark.
    pub fn unlock_after(&mut self, mark: Mark) {
        self.forget_after(mark);
        if let Some((locker, numbers)) = self.locker.as_ref().zip(self.this.numbers.as_ref()) {
            locker.release((numbers.start + mark.0 + 1).min(numbers.end)..numbers.end);
        }
    }

    pub(super) fn unlock_all(&mut self) {
        self.turns.clear();
        if let Some((locker, numbers)) = self.locker.as_ref().zip(self.numbers.take()) {
            locker.release(numbers);
        }
    }

    /// Returns whether others could write a key.
    fn is_shared(&self, key: &[u8]) -> bool {
        let is_temporary = keys::table_of(key).is_some_and(|table| self.catalog().is_temporary(table));
        !is_temporary
            && !self.is_new(key)
            && !self.is_loading()
            && key.len() <= self.database.limits().key_bytes
    }

    /// Returns whether the running statement has to lock a key that it depends on.
    pub(super) fn must_lock(&self, key: &[u8]) -> bool {
        self.locks_rows() && self.is_shared(key)
    }

    /// Locks the first of some keys, and at least one. Returns `None` if the first is locked and the wish is not to wait.
    pub(super) async fn take_locks(&mut self, keys: &[Bytes], wish: Wish) -> Result<Option<Vec<LockedRow>>> {
        self.check_may_write()?;
        let most = PAGE_KEYS.min(self.database.limits().operations / 4).max(1);
        let keys = &keys[..keys.len().min(most)];
        keys.iter().try_for_each(|key| self.check_unlocked(key))?;
        for (table, storage) in BTreeSet::from_iter(keys.iter().filter_map(|key| keys::storage_of(key))) {
            self.rely_on(table, storage).await?;
        }
        // Unlike a statement of READ COMMITTED, this level must notice what is committed while it waits.
        if self.rules.isolation == Isolation::RepeatableRead {
            self.snapshot().await?;
        }
        self.turns.clear();
        let (locker, number) = self.locker();
        let taken = if self.staging.is_some() || locker.row_count() >= self.database.limits().operations / 4 {
            Box::pin(self.stage_locks(keys, wish)).await?
        } else {
            let locked = locker.take(keys, Wish { number, ..wish }, self.waiter(&locker)).await?;
            locked.map(|locked| (locked.rows, locked.moment))
        };
        let Some((rows, moment)) = taken else { return Ok(None) };
        if self.this.snapshot.is_none() {
            self.database.catalogs().vouch(self.this.base.version(), moment);
            self.adopt(moment.timestamp).await?;
        }
        if rows.iter().any(|row| row.grant.is_some()) || self.is_weak() {
            self.this.locked_at = self.this.locked_at.max(moment.timestamp);
        }
        Ok(Some(rows))
    }

    /// Returns the whole row for a value that has come with a lock.
    async fn locked_value(
        &mut self,
        key: &Bytes,
        row: LockedRow,
        columns: Option<&[ColumnId]>,
    ) -> Result<Option<Bytes>> {
        match row.value {
            Some(stub) if is_stub(key, &stub) => {
                Box::pin(self.whole_row(key, stub, columns, Some(self.this.locked_at))).await.map(Some)
            }
            value => Ok(value),
        }
    }

    /// Locks the first of some rows that the statement has found, and at least one.
    pub async fn lock_rows(&mut self, keys: &[Bytes], lock: RowLock<'_>) -> Result<Vec<Found>> {
        let RowLock { mode, if_locked, most, since, columns, .. } = lock;
        let locker = self.locker().0;
        self.this.must_see_holders |= mode > RowMode::KeyShare;
        // Whether a key needs no call, and else whether the transaction has its own value for it.
        let classify = |transaction: &mut Self, key: &Bytes| {
            let (is_own, holding) =
                (transaction.has_written(key, None)?, locker.holding(key, Kind::Row, mode));
            let is_known =
                holding.is_some_and(|own| is_own || own.written.is_some_and(|written| written <= since));
            Ok::<_, Error>((is_known || !transaction.is_shared(key), is_own))
        };
        let (class, mut count) = (classify(self, &keys[0])?, 1);
        while count < keys.len().min(PAGE_KEYS) && classify(self, &keys[count])? == class {
            count += 1;
        }
        let (keys, (is_known, is_own)) = (&keys[..count], class);
        if is_known {
            return Ok(vec![Found::Same; count.min(most)]);
        }
        // A row that has changed was locked a moment ago, so a worker may skip it. If the worker locked such rows one by one,
        // only to find their jobs done, it would never catch up with the other workers.
        let skips_changed = if_locked == IfLocked::Skip
            && lock.has_limit
            && mode > RowMode::KeyShare
            && self.rules.isolation != Isolation::RepeatableRead;
        let takes = if skips_changed { Takes::Unchanged } else { Takes::Present };
        let (takes, since) = if is_own { (Takes::All, u64::MAX) } else { (takes, since) };
        let wish = Wish { if_locked, takes, most, since, ..Wish::new(0, Kind::Row, mode) };
        let Some(rows) = self.take_locks(keys, wish).await? else { return Ok(vec![Found::Busy]) };
        let mut all = Vec::with_capacity(rows.len());
        for (key, row) in keys.iter().zip(rows) {
            let found = match (row.grant, row.written) {
                (_, None) if !is_own => Found::Gone,
                (None, _) => Found::Busy,
                _ if planted(Mutant::LockedRowIsNotRead) => Found::Same,
                _ => self.locked_value(key, row, columns).await?.map_or(Found::Same, Found::Changed),
            };
            all.push(found);
        }
        // That mode only promises that the keys of a row stay, which the caller has to compare.
        let counts = |found: &Found| {
            *found == Found::Gone || matches!(found, Found::Changed(_)) && mode > RowMode::KeyShare
        };
        if all.iter().any(counts) {
            self.check_change(&keys[0], lock).await?;
        }
        Ok(all)
    }

    /// Fails unless the statement can go on after a row has changed under it.
    pub async fn check_change(&mut self, key: &[u8], lock: RowLock<'_>) -> Result<()> {
        // The statement may return the newer row.
        self.this.must_see_holders = true;
        match self.rules.isolation {
            Isolation::RepeatableRead => Err(self.final_conflict()),
            _ if lock.if_locked == IfLocked::Skip => Ok(()),
            Isolation::Serializable => Err(conflict()),
            Isolation::ReadCommitted => {
                let Some(table) = keys::table_of(key).filter(|_| !planted(Mutant::MovedRowIsSkipped)) else {
                    return Ok(());
                };
                // The row may be under another key by now, and yet another row under this one.
                let moved = self.database.store().get(keys::moved(table), Some(self.this.locked_at)).await?;
                if moved.written > Some(lock.since) { Err(conflict()) } else { Ok(()) }
            }
        }
    }

    /// Returns the error `40001`, which the client has to see.
    pub fn final_conflict(&mut self) -> Error {
        self.this.is_conflict_final = true;
        conflict()
    }

    /// Notes that it gives a row of a table another primary key, for statements that wait for that row.
    pub fn note_moved_row(&mut self, table: Oid, key: &[u8]) -> Result<()> {
        if self.is_shared(key) { self.put(keys::moved(table), Bytes::new()) } else { Ok(()) }
    }

    /// Returns whether [`Transaction::lock_first`] can take the place of reading a row and then locking it.
    pub fn may_lock_first(&mut self, key: &Bytes, mode: RowMode) -> Result<bool> {
        Ok(self.this.snapshot.is_none()
            && self.rules.isolation != Isolation::RepeatableRead
            && mode > RowMode::KeyShare
            && self.is_shared(key)
            && !self.has_written(key, None)?
            && self.locker().0.holding(key, Kind::Row, mode).is_none())
    }

    /// Locks a row as the only read of a statement. If it exists, it counts as changed.
    pub async fn lock_first(&mut self, key: &Bytes, lock: RowLock<'_>) -> Result<Found> {
        let wish = Wish {
            if_locked: lock.if_locked,
            takes: Takes::Present,
            since: 0,
            ..Wish::new(0, Kind::Row, lock.mode)
        };
        let row = self.take_locks(std::slice::from_ref(key), wish).await?.and_then(|mut rows| rows.pop());
        let Some(row) = row.filter(|row| row.grant.is_some() || row.written.is_none()) else {
            return Ok(Found::Busy);
        };
        self.note_read(key)?;
        Ok(self.locked_value(key, row, lock.columns).await?.map_or(Found::Gone, Found::Changed))
    }

    /// Locks keys in their order, waiting for others, and returns what the store has said of each.
    pub(super) async fn lock_all(&mut self, keys: &[Bytes], wish: Wish) -> Result<Vec<LockedRow>> {
        let mut rows = Vec::with_capacity(keys.len());
        while rows.len() < keys.len() {
            let taken = self.take_locks(&keys[rows.len()..], wish).await?;
            rows.extend(taken.ok_or_else(|| Error::internal("a lock was not waited for"))?);
        }
        Ok(rows)
    }

    /// Locks keys that the statement is about to delete, if it [has to](Transaction::locks_rows).
    pub async fn lock_to_delete(&mut self, mut keys: Vec<Bytes>) -> Result<()> {
        let locker = self.locker().0;
        keys.retain(|key| self.must_lock(key) && locker.holding(key, Kind::Row, RowMode::Update).is_none());
        self.lock_all(&keys, Wish::new(0, Kind::Row, RowMode::Update)).await.map(drop)
    }

    /// Returns the newest values of keys that the statement may go on to set, each with whether it is later than the
    /// snapshot. If it [has to](Transaction::locks_rows), it locks the keys that `takes` names.
    pub async fn get_to_set(&mut self, keys: Vec<Bytes>, takes: Takes) -> Result<Vec<(Option<Bytes>, bool)>> {
        if !self.locks_rows() {
            return Ok(self
                .get_many(keys, Mark::LATEST)
                .await?
                .into_iter()
                .map(|value| (value, false))
                .collect());
        }
        let mut asked = Vec::new();
        for key in &keys {
            asked.push(self.must_lock(key) && !self.has_written(key, None)?);
        }
        let part = |is_asked: bool| {
            Vec::from_iter(
                keys.iter().zip(&asked).filter(|(_, of)| **of == is_asked).map(|(key, _)| key.clone()),
            )
        };
        let wish = Wish { takes, since: 0, ..Wish::new(0, Kind::Row, RowMode::NoKeyUpdate) };
        let mut locked = self.lock_all(&part(true), wish).await?.into_iter();
        let mut read = self.get_many(part(false), Mark::LATEST).await?.into_iter();
        let mut values = Vec::with_capacity(keys.len());
        for (key, is_asked) in keys.iter().zip(&asked) {
            values.push(match is_asked.then(|| locked.next()).flatten() {
                Some(row) => {
                    let is_later = row.written > self.this.snapshot;
                    (self.locked_value(key, row, None).await?, is_later)
                }
                None => (read.next().flatten(), false),
            });
        }
        Ok(values)
    }

    /// Returns whether each of some keys exists, and keeps it from changing if that is as `expected`.
    pub(super) async fn lock_expected(&mut self, keys: &[Bytes], exists: bool) -> Result<Vec<bool>> {
        let locker = self.locker().0;
        let is_kept = |key: &Bytes| {
            exists
                && locker.holding(key, Kind::Row, RowMode::KeyShare).is_some_and(|own| own.written.is_some())
        };
        let kept = Vec::from_iter(keys.iter().map(is_kept));
        let asked = Vec::from_iter(
            keys.iter().zip(&kept).filter(|(_, is_kept)| !**is_kept).map(|(key, _)| key.clone()),
        );
        let (mode, takes) =
            if exists { (RowMode::KeyShare, Takes::Present) } else { (RowMode::NoKeyUpdate, Takes::Absent) };
        let mut rows =
            self.lock_all(&asked, Wish { takes, ..Wish::new(0, Kind::Row, mode) }).await?.into_iter();
        Ok(kept
            .into_iter()
            .map(|is_kept| is_kept || rows.next().is_some_and(|row| row.written.is_some()))
            .collect())
    }

    /// Returns the conditions that its locks, and those of its session, have not been lost.
    pub(super) fn lock_conditions(&self) -> Vec<Condition> {
        self.locker.as_ref().map(|locker| locker.conditions(self.is_own())).unwrap_or_default()
    }

    /// Notes that its commit has ended its row locks.
    pub(super) fn forget_row_locks(&mut self) {
        if let Some(locker) =
            self.locker.as_ref().filter(|_| self.numbers.is_some() || !self.turns.is_empty())
        {
            locker.committed(self.is_own());
        }
    }

    /// Returns whether it is known to have lost a lock.
    #[must_use]
    pub fn has_lost_lock(&self) -> bool {
        self.has_lost_staged_locks
            || self.numbers.is_some()
                && self.locker.as_ref().is_some_and(|locker| locker.has_lost(self.is_own()))
    }

    /// Returns whether it has locks of its own, beside those that the gateway shares.
    pub(super) fn has_locks(&self) -> bool {
        self.has_staged_locks()
            || self.numbers.is_some()
                && self.locker.as_ref().is_some_and(|locker| locker.holds_any(self.is_own()))
    }

    /// Asks the store about its locks of one kind, or about all that its commit depends on, and fails if one is lost.
    pub(super) async fn vouch_for_locks(&mut self, kind: Option<Kind>) -> Result<()> {
        if let Some(locker) = self.locker.clone() {
            let is_own = self.is_own();
            if kind == Some(Kind::Table) {
                locker.renew_shared().await?;
            }
            locker
                .renew(|own| {
                    kind.is_none_or(|kind| kind == own.kind)
                        && (is_own(own.number) || own.kind == Kind::Session)
                })
                .await?;
            if kind.is_none() && locker.has_lost(|_| true) {
                return Err(self.final_conflict_unless_own());
            }
        }
        if self.has_staged_locks() && kind.is_none() {
            self.check_locks().await?;
        }
        if self.has_lost_lock() { Err(lost()) } else { Ok(()) }
    }

    /// Returns the error for a lost lock. Starting over cannot help if that belongs to the session.
    fn final_conflict_unless_own(&mut self) -> Error {
        self.turns.clear();
        let is_own = self.is_own();
        self.this.is_conflict_final |=
            self.locker.as_ref().is_some_and(|locker| locker.has_lost(|number| !is_own(number)));
        lost()
    }

    /// Waits until a lock no longer stops its commit. It keeps a row's lock for the next try.
    pub(super) async fn await_obstacle(&mut self, obstacle: Obstacle) -> Result<()> {
        self.release_claims();
        // What stops it may be the next holder of a lock that it has lost. Waiting for that one could be a deadlock.
        if self.is_weak() && self.has_locks() {
            self.vouch_for_locks(None).await?;
        }
        // Holding one such lock while waiting for another could be a deadlock that no statement has asked for. But in the
        // end it has to, or the holders of two busy rows could keep it out for ever.
        self.stops += 1;
        if self.stops <= BRIEF_TURNS {
            self.turns.clear();
        }
        let locker = self.locker().0;
        locker.settle().await;
        match obstacle {
            Obstacle::Owner(owner) => self.waiter(&locker).await_owner(&owner).await,
            Obstacle::Row(key, mode) => {
                let turn = locker.await_turn(key, mode, self.waiter(&locker)).await?;
                self.turns.push(turn);
                Ok(())
            }
        }
    }

    /// Takes an advisory lock, for the transaction or for its session. Returns false if another session has it, and this one
    /// is not to wait.
    pub async fn lock_advisory(
        &mut self,
        key: Bytes,
        mode: RowMode,
        if_locked: IfLocked,
        outlasts: bool,
    ) -> Result<bool> {
        let locker = self.locker().0;
        if outlasts {
            let timestamp = locker.lock_for_session(key, mode, if_locked, self.waiter(&locker)).await?;
            self.this.locked_at = self.this.locked_at.max(timestamp.unwrap_or_default());
            return Ok(timestamp.is_some());
        }
        let wish = Wish { if_locked, is_fair: true, ..Wish::new(0, Kind::Row, mode) };
        Ok(locker.holding(&key, Kind::Row, mode).is_some() || self.take_locks(&[key], wish).await?.is_some())
    }

    /// Returns the locks of its session.
    pub fn session_locks(&mut self) -> Locker {
        self.locker().0
    }
}
