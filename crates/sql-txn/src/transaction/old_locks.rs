//! Keeps a transaction away from the tables that a large commit of version 0.2.0 has locked, until that has ended.

use sql_catalog::keys;
use sql_types::{Error, Result};

use super::Transaction;
use crate::mutant::{Mutant, planted};
use crate::{Span, conflict};

impl Transaction {
    /// Returns the conflict after which it waits for the lock to go.
    pub(super) fn wait_for_unlock(&mut self) -> Error {
        self.this.needs_unlock = true;
        conflict()
    }

    /// Fails if a key belongs to a locked table, which may have only a part of the large commit.
    pub(super) fn check_unlocked(&mut self, key: &[u8]) -> Result<()> {
        let is_locked = self.this.base.lock().is_some_and(|lock| lock.covers(key));
        if is_locked && !planted(Mutant::LockedTableIsRead) { Err(self.wait_for_unlock()) } else { Ok(()) }
    }

    /// Fails if it cannot commit while its catalog has a lock.
    pub(super) fn check_may_commit(&mut self) -> Result<()> {
        let Some(lock) = self.this.base.lock().cloned() else { return Ok(()) };
        let mut is_blocked = self.this.edits.is_some();
        for span in lock.tables.iter().map(|table| Span::prefix(keys::table_prefix(*table))) {
            is_blocked |= self.this.expected.page(&span, 0)?.1.is_some() || self.this.writes.touches(span)?;
        }
        if is_blocked && !planted(Mutant::WriterIgnoresLock) { Err(self.wait_for_unlock()) } else { Ok(()) }
    }
}
