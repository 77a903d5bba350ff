//! The table locks of a transaction.
//!
//! A table has a key for each of the three weak modes, which their users share, and one for the strong modes. A strong lock
//! takes the keys of the weak modes that it conflicts with, the weakest first, and then that one. Each key stands in for the
//! weaker ones. So a transaction that a strong lock waits for can go on to any weak mode.
//!
//! No commit tests these keys, which lie in another range. Instead, whoever relies on a strong lock changes the version of
//! the catalog under it, and a transaction has its table locks vouched for before it commits with a later version.

use std::time::Duration;

use bytes::Bytes;
use sql_catalog::{Catalog, IfLocked, Object, RowMode, TableMode, keys};
use sql_types::{Oid, Result, SqlState};

use super::earlier::is_written_alike;
use super::{Isolation, Mark, Transaction};
use crate::locks::{Kind, Timeouts, Waiter, Wish};
use crate::mutant::{Mutant, planted};
use crate::{Span, conflict};

/// By this fraction of [`Limits::silence`](crate::Limits::silence), each try between writers waits longer than the last.
const PATIENCE: u32 = 50;
/// The pause after such a try, as a multiple of its wait.
const PAUSE: u32 = 4;

/// How a schema change locks a table.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum ChangeLock {
    /// It keeps writers out, but lets new ones pass while it waits for a long transaction.
    BetweenWriters,
    /// It queues for this mode.
    Queued(TableMode),
}

/// Returns the keys that a mode takes, in their order, each with its mode in the store.
fn locks_for(table: Oid, mode: TableMode) -> Vec<(Bytes, RowMode)> {
    use TableMode::*;
    let excluded: &[TableMode] = match mode {
        AccessShare | RowShare | RowExclusive => {
            return vec![(keys::table_lock(table, mode), RowMode::Share)];
        }
        ShareUpdateExclusive => &[ShareUpdateExclusive],
        Share | ShareRowExclusive => &[RowExclusive, ShareUpdateExclusive],
        Exclusive => &[RowShare, RowExclusive, ShareUpdateExclusive],
        AccessExclusive => &[AccessShare, RowShare, RowExclusive, ShareUpdateExclusive],
    };
    excluded.iter().map(|mode| (keys::table_lock(table, *mode), RowMode::Update)).collect()
}

impl Transaction {
    /// Returns whether other sessions know a table.
    pub(super) fn is_public(&self, table: Oid) -> bool {
        !self.this.base.is_temporary(table) && matches!(self.this.base.object(table), Some(Object::Table(_)))
    }

    /// Takes the weak locks of a statement, if its level is below SERIALIZABLE. That rarely needs a call of the store.
    pub async fn use_tables(&mut self, tables: &[(Oid, TableMode)]) -> Result<()> {
        if !self.is_weak() {
            return Ok(());
        }
        for &(table, mode) in tables {
            let ((locker, number), key) = (self.locker(), keys::table_lock(table, mode));
            let stronger = &TableMode::ALL[mode as usize + 1..=TableMode::ShareUpdateExclusive as usize];
            if locker.uses(&key)
                || stronger.iter().any(|mode| locker.uses(&keys::table_lock(table, *mode)))
                || !self.is_public(table)
            {
                continue;
            }
            let version = match locker.join(&key, number) {
                Some(version) => version,
                None => Box::pin(locker.share(&key, number, self.waiter(&locker))).await?,
            };
            self.tables_vouched = self.tables_vouched.min(version);
            // A statement that has queued must not go on with the plan that it had before.
            let cached = self.database.latest_catalog();
            let is_stale = cached.version() > self.this.base.version() && !self.fits(&cached);
            if is_stale && (self.rules.isolation == Isolation::ReadCommitted || self.this.snapshot.is_none())
            {
                return Err(conflict());
            }
        }
        Ok(())
    }

    /// Takes a lock in the name of its session. Returns whether that was new, or `None` if it is not to be waited for and
    /// another transaction is in the way.
    pub(super) async fn take_table(
        &mut self,
        table: Oid,
        mode: TableMode,
        if_locked: IfLocked,
    ) -> Result<Option<bool>> {
        self.take_table_within(table, mode, if_locked, self.rules.timeouts).await
    }

    async fn take_table_within(
        &mut self,
        table: Oid,
        mode: TableMode,
        if_locked: IfLocked,
        timeouts: Timeouts,
    ) -> Result<Option<bool>> {
        let ((locker, number), mut is_new) = (self.locker(), false);
        self.tables_vouched = self.tables_vouched.min(self.database.latest_catalog().version());
        locker.note_table(number, table, mode, false);
        for (key, mode) in locks_for(table, mode) {
            if locker.holding(&key, Kind::Table, mode).is_some() {
                continue;
            }
            if mode == RowMode::Update {
                self.database.hand_back(&key).await?;
            }
            let wish = Wish { if_locked, ..Wish::new(number, Kind::Table, mode) };
            let waiter = Waiter::new(&locker, &self.workspace, timeouts);
            let Some(locked) = locker.take(&[key], wish, waiter).await? else { return Ok(None) };
            self.database.catalogs().catch_up_with(locked.moment).await?;
            is_new = true;
        }
        locker.note_table(number, table, mode, true);
        Ok(Some(is_new))
    }

    /// Keeps writers out of a table, but lets them pass while it waits for a long transaction: it withdraws, and tries
    /// again with more patience. Returns whether the lock is new.
    async fn take_table_between_writers(&mut self, table: Oid) -> Result<Option<bool>> {
        let (database, own) = (self.database.clone(), self.rules.timeouts);
        let (mut patience, mut left) = (Duration::ZERO, own.lock.unwrap_or(Duration::MAX));
        loop {
            patience += database.limits().silence / PATIENCE;
            let (before, timeouts) = (self.mark(), Timeouts { lock: Some(patience.min(left)), ..own });
            match self.take_table_within(table, TableMode::ShareRowExclusive, IfLocked::Wait, timeouts).await
            {
                Err(error) if error.state == SqlState::LOCK_NOT_AVAILABLE && patience < left => {}
                result => return result,
            }
            self.unlock_after(before);
            self.locker().0.settle().await;
            let pause = (patience * PAUSE).min(left - patience);
            database.sleep(pause).await;
            left -= patience + pause;
        }
    }

    /// Runs `LOCK TABLE` for one table. Returns false if it is not to wait, and another transaction is in the way. Unless the
    /// transaction `has_queried`, its snapshot is yet to be chosen.
    pub async fn lock_table(
        &mut self,
        table: Oid,
        mode: TableMode,
        if_locked: IfLocked,
        has_queried: bool,
    ) -> Result<bool> {
        if !self.is_public(table) {
            return Ok(true);
        }
        let Some(is_new) = self.take_table(table, mode, if_locked).await? else { return Ok(false) };
        // SERIALIZABLE takes no locks for its writes.
        if mode >= TableMode::Share
            && !planted(Mutant::TableLockMissesOptimists)
            && !self.lock_span(Span::prefix(keys::table_prefix(table)), if_locked == IfLocked::Wait).await?
        {
            return Ok(false);
        }
        if is_new && mode > TableMode::RowExclusive && !planted(Mutant::TableLockKeepsVersion) {
            self.database.raise_version().await?;
        }
        if !has_queried && self.present_catalog.is_none() {
            self.this.is_snapshot_provisional = true;
        } else if !self.is_weak() && self.present_catalog.is_none() {
            self.this.locked_at = self.database.catalogs().probe().await?.timestamp;
            self.this.must_see_holders = true;
        }
        Ok(true)
    }

    /// Returns the tables that it has changed after a mark, or at all, with the locks that they need if the statement asks
    /// for this one.
    pub fn changed_tables(&self, after: Option<Mark>, lock: ChangeLock) -> Vec<(Oid, ChangeLock)> {
        let [changed, parents] = self.changed_after(after);
        let catalogs = [&self.this.base, self.catalog()].map(Catalog::untracked);
        let needed = |table| {
            let spares_writers = lock < ChangeLock::Queued(TableMode::AccessExclusive)
                && is_written_alike(table, &catalogs[0], &catalogs[1]);
            if spares_writers { ChangeLock::Queued(TableMode::ShareUpdateExclusive) } else { lock }
        };
        let of_parent = lock.min(ChangeLock::Queued(TableMode::ShareRowExclusive));
        let parents = parents.into_iter().map(|table| (table, of_parent));
        changed.into_iter().map(|table| (table, needed(table))).chain(parents).collect()
    }

    /// Waits for the transactions that use some tables, and keeps new ones out. Returns whether it has taken a lock for that.
    pub(super) async fn take_for_change(&mut self, tables: Vec<(Oid, ChangeLock)>) -> Result<bool> {
        if !self.rules.has_weak_neighbours || planted(Mutant::SchemaChangeTakesNoLock) {
            return Ok(false);
        }
        let mut is_new = false;
        for (table, lock) in tables {
            let taken = match lock {
                _ if !self.is_public(table) => None,
                ChangeLock::BetweenWriters => self.take_table_between_writers(table).await?,
                ChangeLock::Queued(mode) => self.take_table(table, mode, IfLocked::Wait).await?,
            };
            is_new |= taken == Some(true);
        }
        Ok(is_new)
    }

    /// Locks tables for a schema change that has run. It fails with a conflict if the statement has to run again, because of
    /// what their users have committed meanwhile.
    pub async fn lock_for_change(&mut self, tables: Vec<(Oid, ChangeLock)>) -> Result<()> {
        if self.take_for_change(tables).await? {
            let now = self.database.catalogs().probe().await?.timestamp;
            self.refresh(now).await?;
        }
        Ok(())
    }

    /// Makes sure that its table locks were still held after the version of its catalog was committed.
    pub(super) async fn vouch_for_tables(&mut self) -> Result<()> {
        let version = self.this.base.version();
        if self.tables_vouched < version && !planted(Mutant::LostTableLockCommits) {
            Box::pin(self.vouch_for_locks(Some(Kind::Table))).await?;
            self.tables_vouched = version;
        }
        Ok(())
    }
}
