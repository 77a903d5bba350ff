//! Commits a transaction that does not fit into one write, and keeps other transactions out of its way.

use std::time::Duration;

use bytes::Bytes;
use futures_util::future::try_join;
use futures_util::{StreamExt, TryStreamExt, stream};
use sql_catalog::{Lock, Object, keys};
use sql_types::{Error, Oid, Result, SqlState};

use super::{Attempt, Mark, Transaction};
use crate::database::Owner;
use crate::large_commit::{Chunks, LargeCommit};
use crate::mutant::{Mutant, planted};
use crate::{Span, Store, conflict, unknown};

/// How many spans or keys are validated at once.
const AT_ONCE: usize = 16;
const CONFLICTS_UNDER_LOCK: u32 = 3;
/// How often the owner tries to complete a commit that is decided, and the pause in between.
const TRIES: u32 = 10;
const PAUSE: Duration = Duration::from_millis(200);

impl Transaction {
    /// Sets whether it may commit in many writes. Otherwise it fails with `54000` as soon as it outgrows one.
    pub fn allow_large_commit(&mut self, is_allowed: bool) {
        self.may_be_large = is_allowed;
    }

    /// Gives up the lock that it has kept for a replay. It must not stay while the session waits for its client.
    pub fn release_lock(&mut self) {
        self.owner = None;
    }

    /// Counts a conflict. Under the lock, only snapshots that get too old cause any, so it gives that up after a few.
    pub(super) fn count_conflict(&mut self) {
        self.owner.take_if(|owner| {
            owner.conflicts += 1;
            owner.conflicts > CONFLICTS_UNDER_LOCK
        });
    }

    /// Returns whether its catalog has a lock that an earlier try has taken.
    pub(super) fn has_lock(&self) -> bool {
        self.owner.as_ref().zip(self.this.base.lock()).is_some_and(|(owner, lock)| owner.has(lock))
    }

    /// Returns whether it cannot write until the large commit of another transaction has ended.
    pub(super) fn is_blocked(&self) -> bool {
        let Attempt { base, writes, expected, needs_unlock, .. } = &self.this;
        let Some(lock) = base.lock().filter(|_| !self.has_lock()) else { return false };
        let mut keys = writes.latest().map(|(key, _)| key).chain(expected.keys());
        self.this.edits.is_some()
            || (*needs_unlock || keys.any(|key| lock.covers(key))) && !planted(Mutant::WriterIgnoresLock)
    }

    /// Returns the timestamp at which to read a key, unless the read is to choose the snapshot.
    pub(super) fn timestamp_for(&mut self, key: &[u8]) -> Option<u64> {
        if self.this.loading.is_some() {
            return self.this.loading;
        }
        // Under its own lock, no chunk has been applied, and the snapshot lasts longer.
        let Some(lock) = self.this.base.lock().filter(|lock| lock.covers(key) && !self.has_lock()) else {
            return self.this.snapshot;
        };
        self.this.needs_unlock = true;
        // The rows of its own load may be newer than the lock, and the large commit knows nothing of them.
        if self.this.loads.iter().any(|load| load.covers(key)) || planted(Mutant::LockedTableIsReadInPresent)
        {
            return self.this.snapshot;
        }
        Some(lock.timestamp)
    }

    /// After a conflict, it keeps the lock if it has got that. So the next try cannot meet another writer.
    pub(super) async fn commit_large(&mut self) -> Result<()> {
        let database = self.database.clone();
        let (mut chunks, tables) = (Chunks::new(self.changes(), database.limits())?, self.tables_used());
        let (priority, frees_space) = (self.commit_priority(), self.frees_space());
        let mut commit =
            LargeCommit { store: database.store(), version: self.this.base.version(), priority, frees_space };
        if let Some(lock) = self.this.base.lock() {
            if !self.has_lock() || tables.iter().any(|table| lock.tables.binary_search(table).is_err()) {
                (self.owner, self.this.needs_unlock) = (None, true);
                return Err(conflict());
            }
        } else {
            let previous = commit.version;
            commit.version = database.catalogs().announce(previous).await?;
            let owner = self.owner.insert(Owner::new(&database)).id;
            let lock = Lock { tables, gateway: database.gateway(), owner, timestamp: 0 };
            let locked_at = commit.lock(&lock, previous).await.map_err(before_decision)?;
            self.release_claims();
            // The gateway only gives signs of life for a lock that it knows of.
            database.catalogs().present().await?;
            self.validate(locked_at).await?;
        }
        let _owner = self.owner.take();
        // The lock keeps other writers out of the slots.
        for addition in self.additions(false).await? {
            chunks.add(addition.change);
        }
        commit.stage(&chunks).await.map_err(before_decision)?;
        commit.decide(&chunks).await?;
        for _ in 0..TRIES {
            if commit.end().await.is_ok() {
                // This only saves the next transaction a conflict.
                let _ = database.catalogs().present().await;
                return Ok(());
            }
            commit.store.sleep(PAUSE).await;
        }
        Err(unknown().with_detail("It is decided, and will take effect once the cluster accepts its writes."))
    }

    /// Returns the committed tables that it has read or written.
    fn tables_used(&self) -> Vec<Oid> {
        let Attempt { base, reads, writes, expected, .. } = &self.this;
        let is_used = |table: &Oid| {
            let span = Span::prefix(keys::table_prefix(*table));
            reads.overlap(&span) && !planted(Mutant::ReadTableIsNotLocked)
                || writes.within(&span, Mark::LATEST).next().is_some()
                || expected.range(span.start..span.end).next().is_some()
        };
        base.objects()
            .filter(|object| matches!(object, Object::Table(_)))
            .map(Object::id)
            .filter(is_used)
            .collect()
    }

    /// Fails with a conflict unless all that it has read or assumed is the same at the timestamp of its lock.
    async fn validate(&self, locked_at: u64) -> Result<()> {
        if planted(Mutant::ReadsAreNotValidated) {
            return Ok(());
        }
        let (store, Attempt { snapshot, reads, expected, .. }) = (self.database.store(), &self.this);
        let mut checks =
            Vec::from_iter(expected.iter().map(|(key, exists)| Check::Exists(key.clone(), *exists)));
        checks.extend(snapshot.iter().flat_map(|since| reads.spans().map(|span| Check::Same(span, *since))));
        let results = stream::iter(checks).map(|check| check.run(store, locked_at));
        results.buffer_unordered(AT_ONCE).boxed().try_collect().await
    }
}

/// A part of a validation.
enum Check {
    /// Whether a key exists.
    Exists(Bytes, bool),
    /// A span has the same rows as at this timestamp.
    Same(Span, u64),
}

impl Check {
    async fn run(self, store: &dyn Store, at: u64) -> Result<()> {
        let holds = match self {
            Self::Exists(key, exists) => store.get(key, Some(at)).await?.value.is_some() == exists,
            Self::Same(span, since) => {
                let span = span.fit(store.limits().key_bytes);
                let (then, now) =
                    try_join(digest(store, span.clone(), since), digest(store, span, at)).await?;
                then == now
            }
        };
        if holds { Ok(()) } else { Err(conflict()) }
    }
}

async fn digest(store: &dyn Store, span: Span, at: u64) -> Result<blake3::Hash> {
    let mut hasher = blake3::Hasher::new();
    let add = |key: &Bytes, value: &Bytes| {
        for part in [key, value] {
            hasher.update(&part.len().to_le_bytes()).update(part);
        }
        Ok(())
    };
    store.scan_all(span, at, add).await?;
    Ok(hasher.finalize())
}

/// Only the decision commits the transaction. So it can start over after an earlier write of unknown outcome.
fn before_decision(error: Error) -> Error {
    if error.state == SqlState::TRANSACTION_RESOLUTION_UNKNOWN { conflict() } else { error }
}
