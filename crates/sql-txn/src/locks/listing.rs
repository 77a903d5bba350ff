//! What `pg_locks` and `pg_blocking_pids` show of a session.

use std::sync::Weak;

use sql_catalog::{RowMode, TableMode, keys};
use sql_types::Oid;

use super::Locker;
use super::wait::Blocked;
use crate::lock;

/// A lock that a session has or waits for.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Listed {
    /// A table.
    Table(Oid, TableMode),
    /// An advisory lock: see [`keys::advisory_lock`].
    #[expect(missing_docs, reason = "that function explains the fields")]
    Advisory { database: Oid, arguments: u8, bits: u64, is_shared: bool },
    /// A row of a table. As in PostgreSQL, only the one that it waits for is listed.
    Row(Oid),
    /// The end of a transaction that has staged its locks.
    Transaction,
}

impl Locker {
    /// Returns its locks, each with whether it has been granted.
    #[must_use]
    pub fn list(&self) -> Vec<(Listed, bool)> {
        let state = self.state();
        let mut all = Vec::from_iter(
            state.tables.iter().map(|table| (Listed::Table(table.id, table.mode), table.is_granted)),
        );
        let used = state.uses.keys().filter_map(|key| keys::split_table_lock(key));
        all.extend(used.map(|(table, mode)| (Listed::Table(table, mode), true)));
        all.extend(
            state
                .blocked
                .iter()
                .filter(|blocked| blocked.key.is_none())
                .map(|_| (Listed::Transaction, false)),
        );
        for (key, holdings) in &state.held {
            let is_awaited = state.blocked.as_ref().is_some_and(|blocked| blocked.key.as_ref() == Some(key));
            for holding in holdings.iter().filter(|holding| holding.grant.is_some() || is_awaited) {
                let (is_shared, is_granted) = (holding.mode == RowMode::Share, holding.grant.is_some());
                let table = keys::split_table_lock(key)
                    .filter(|_| is_shared)
                    .map(|(table, mode)| Listed::Table(table, mode));
                let advisory = keys::split_advisory_lock(key).map(|(database, arguments, bits)| {
                    Listed::Advisory { database, arguments, bits, is_shared }
                });
                let row = keys::table_of(key).filter(|_| !is_granted).map(Listed::Row);
                all.extend(table.or(advisory).or(row).map(|listed| (listed, is_granted)));
            }
        }
        all.sort_unstable();
        all.dedup();
        all
    }

    /// Returns whether it has been waiting for a moment.
    #[must_use]
    pub fn is_blocked(&self) -> bool {
        self.state().blocked.is_some()
    }

    /// Returns the ids of the processes that it waits for.
    #[must_use]
    pub fn blockers(&self) -> Vec<u32> {
        let Some(Blocked { key, mut sessions, .. }) = self.state().blocked.clone() else { return Vec::new() };
        let local = |session| {
            lock(&self.0.database.locks().lockers).get(&session).and_then(Weak::upgrade).map(Locker)
        };
        // It may not have heard yet that a blocker is done.
        let is_done =
            |blocker: Locker| key.as_ref().is_some_and(|key| !blocker.state().held.contains_key(key));
        sessions.retain(|session| !local(*session).is_some_and(is_done));
        // The others are gateways, and their jobs.
        sessions
            .into_iter()
            .map(|session| (session >> 32) as u32)
            .filter(|id| (1..u32::MAX).contains(id))
            .collect()
    }
}
