//! Keeps the lock of a large commit alive while its transaction runs here, and ends one whose owner has gone.
//!
//! As with temporary schemas, a gateway counts its own rounds of silence, so clocks need not agree.

use std::sync::atomic::Ordering::Relaxed;

use bytes::Bytes;
use sql_catalog::Lock;
use sql_types::Result;

use super::Database;
use crate::large_commit::LargeCommit;
use crate::lock;

/// The number of rounds in [`Limits::silence`](crate::Limits::silence).
const TIMEOUT_ROUNDS: u32 = 5;
/// How often a waiting transaction looks at the catalog in that time.
const LOOKS: u32 = 100;

/// A transaction that wants the lock. Once this is dropped, the gateway ends its large commit.
pub(crate) struct Owner {
    database: Database,
    pub id: u64,
    /// How often it has started over since it asked.
    pub conflicts: u32,
}

impl Owner {
    pub fn new(database: &Database) -> Self {
        let id = database.0.priorities.fetch_add(1, Relaxed);
        lock(&database.0.owners).insert(id);
        Self { database: database.clone(), id, conflicts: 0 }
    }

    pub fn has(&self, lock: &Lock) -> bool {
        (lock.gateway, lock.owner) == (self.database.gateway(), self.id)
    }
}

impl Drop for Owner {
    fn drop(&mut self) {
        lock(&self.database.0.owners).remove(&self.id);
    }
}

impl Database {
    /// Waits until the large commit that is under way has ended, if there is one. [`Database::maintain`] must be running.
    pub async fn await_large_commit(&self) -> Result<()> {
        let locked = self.catalogs().present().await?;
        while locked.lock().is_some() && self.catalogs().present().await?.version() == locked.version() {
            self.store().sleep(self.limits().silence / LOOKS).await;
        }
        Ok(())
    }
}

/// The version of a lock and its owner's last sign of life, with the number of rounds for which they have stayed the same.
type Silence = ((u64, Option<Bytes>), u32);

pub(super) async fn watch(database: &Database) {
    let mut silence = Silence::default();
    for number in 0..=i64::MAX {
        database.store().sleep(database.limits().silence / TIMEOUT_ROUNDS).await;
        // The next round tries again, and clients hear of a store that fails.
        let _ = round(database, number, &mut silence).await;
    }
}

async fn round(database: &Database, number: i64, (sign, rounds): &mut Silence) -> Result<()> {
    let catalog = database.catalogs().cached();
    let Some(held) = catalog.lock() else { return Ok(()) };
    let commit = LargeCommit {
        store: database.store(),
        version: catalog.version(),
        priority: None,
        frees_space: false,
    };
    if held.gateway != database.gateway() {
        let present = (commit.version, commit.sign_of_life().await?);
        *rounds = if present == *sign { rounds.saturating_add(1) } else { 0 };
        *sign = present;
        if *rounds < TIMEOUT_ROUNDS {
            return Ok(());
        }
    } else if lock(&database.0.owners).contains(&held.owner) {
        return commit.give_sign_of_life(number).await;
    }
    commit.end().await?;
    database.catalogs().present().await.map(drop)
}
