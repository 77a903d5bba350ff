//! Ends the *large commits* of version 0.2.0. A gateway of that version may die during one, and a backup may hold one.
//!
//! Such a commit has a [`Lock`](sql_catalog::Lock) in the catalog, and a *record*. It is aborted by deleting the record,
//! unless that says it is decided. Then its *chunks* are applied in turn. The last chunk has the changes of the catalog, and
//! is applied with the removal of the lock. Every write is conditional on the record, so no timer affects safety.
//!
//! | key after the version of the lock | value |
//! |---|---|
//! | nothing | the record: empty, or once it is decided the numbers of the next chunk and of the last (4 bytes each) |
//! | `b` | the owner's sign of life |
//! | `c`, the numbers of a chunk and of a part (4 bytes each) | a part of the chunk, which is as large as a value may be |
//!
//! A chunk has each key after its length, and each value after its length plus one, or 0 for a deletion (4 bytes each).

use std::time::Duration;

use bytes::{Buf, Bytes};
use sql_catalog::keys;
use sql_types::{Error, Result};

use super::{Database, version_is, version_value};
use crate::mutant::{Mutant, planted};
use crate::{Change, Condition, Outcome, Span, Store, Write};

/// The number of rounds in [`Limits::silence`](crate::Limits::silence).
const TIMEOUT_ROUNDS: u32 = 5;
/// How often a waiting transaction looks at the catalog in that time.
const LOOKS: u32 = 100;
/// The number of changes that remove the lock. Its gateway has made sure that a write can have so many.
const UNLOCK_CHANGES: usize = 4;
/// The pause after a chunk was not applied.
const PAUSE: Duration = Duration::from_millis(5);

impl Database {
    /// Waits until the large commit that is under way has ended, if there is one. [`Database::maintain`] must be running.
    pub(crate) async fn await_large_commit(&self) -> Result<()> {
        let locked = self.catalogs().present().await?;
        while locked.lock().is_some() && self.catalogs().present().await?.version() == locked.version() {
            self.store().sleep(self.limits().silence / LOOKS).await;
        }
        Ok(())
    }
}

/// The version of a lock and its owner's last sign of life, with the number of rounds for which they have stayed the same.
/// A gateway counts its own rounds, so clocks need not agree.
type Silence = ((u64, Option<Bytes>), u32);

pub(super) async fn watch(database: &Database) {
    let mut silence = Silence::default();
    loop {
        database.store().sleep(database.limits().silence / TIMEOUT_ROUNDS).await;
        // The next round tries again, and clients hear of a store that fails.
        let _ = round(database, &mut silence).await;
    }
}

async fn round(database: &Database, (sign, rounds): &mut Silence) -> Result<()> {
    let catalog = database.catalogs().cached();
    if catalog.lock().is_none() {
        return Ok(());
    }
    let commit = LargeCommit { store: database.store(), version: catalog.version() };
    let present = (commit.version, commit.store.get(commit.key(&[b"b"]), None).await?.value);
    *rounds = if present == *sign { rounds.saturating_add(1) } else { 0 };
    *sign = present;
    if *rounds >= TIMEOUT_ROUNDS {
        commit.end().await?;
        database.catalogs().present().await?;
    }
    Ok(())
}

fn decode(mut chunk: Bytes) -> Option<Vec<Change>> {
    let take = |chunk: &mut Bytes, length: u32| {
        (length as usize <= chunk.len()).then(|| chunk.split_to(length as usize))
    };
    let mut changes = Vec::new();
    while !chunk.is_empty() {
        let length = chunk.try_get_u32().ok()?;
        let key = take(&mut chunk, length).filter(|key| key.starts_with(keys::PREFIX))?;
        let value = match chunk.try_get_u32().ok()? {
            0 => None,
            length => Some(take(&mut chunk, length - 1)?),
        };
        changes.push((key, value));
    }
    Some(changes)
}

struct LargeCommit<'a> {
    store: &'a dyn Store,
    /// The version of the catalog that has its lock.
    version: u64,
}

impl LargeCommit<'_> {
    fn key(&self, rest: &[&[u8]]) -> Bytes {
        [keys::LARGE_COMMITS, &self.version.to_be_bytes(), &rest.concat()].concat().into()
    }

    fn record(&self) -> Bytes {
        self.key(&[])
    }

    /// Returns a write that is only applied while the record has this value. Full disks accept it, because the lock holds
    /// up every `DROP`.
    fn write_at(&self, record: Bytes, changes: Vec<Change>) -> Write {
        Write::freeing_space(vec![Condition::Is(self.record(), Some(record))], changes)
    }

    /// Completes the commit if it is decided, and aborts it otherwise. Returns once the lock is gone.
    async fn end(&self) -> Result<()> {
        loop {
            let read = self.store.get(self.record(), None).await?;
            let write = match read.value {
                Some(record) if record.is_empty() => self.write_at(record, vec![(self.record(), None)]),
                Some(record) => self.next_step(record, read.moment.timestamp).await?,
                None if self.store.get(keys::VERSION.into(), None).await?.value
                    != version_value(self.version).1 =>
                {
                    return Ok(());
                }
                None => self.clean_up().await?,
            };
            if write.changes.iter().any(|(key, _)| key == keys::VERSION) {
                self.store.raise_barrier(self.version + 1).await?;
            }
            // Whatever became of the write, the next round sees it.
            if !matches!(self.store.write(write).await?, Outcome::Applied(_)) {
                self.store.sleep(PAUSE).await;
            }
        }
    }

    /// Returns the write that applies the next chunk.
    async fn next_step(&self, record: Bytes, at: u64) -> Result<Write> {
        let ([next, last], []) = record.as_chunks() else {
            return Err(Error::corrupt("the record of a large commit"));
        };
        let (next, last) = (u32::from_be_bytes(*next), u32::from_be_bytes(*last));
        let mut write = self.write_at(record, self.unlock());
        if next < last {
            write.changes =
                vec![(self.record(), Some([next + 1, last].map(u32::to_be_bytes).concat().into()))];
            write.conditions.retain(|_| !planted(Mutant::ChunkIsAppliedTwice));
        }
        write.changes.extend(self.chunk(next, at).await?);
        Ok(write)
    }

    /// Returns the next write after an abort. The chunks go first, since they may have filled the disks.
    async fn clean_up(&self) -> Result<Write> {
        let (mut rest, mut changes) = (Some(Span::prefix(self.record())), Vec::new());
        while let Some(span) = rest.filter(|_| changes.is_empty()) {
            let (page, _) = self.store.scan(span, false, UNLOCK_CHANGES, None).await?;
            changes.extend(page.rows.into_iter().map(|(key, _)| (key, None)));
            rest = page.rest;
        }
        let changes = if changes.is_empty() { self.unlock() } else { changes };
        Ok(Write::freeing_space(vec![version_is(self.version)], changes))
    }

    fn unlock(&self) -> Vec<Change> {
        let changes: [Change; UNLOCK_CHANGES] = [
            (keys::LOCK.into(), None),
            (self.record(), None),
            (keys::job(&self.record()), Some(Bytes::new())),
            version_value(self.version + 1),
        ];
        changes.into()
    }

    async fn chunk(&self, number: u32, at: u64) -> Result<Vec<Change>> {
        let (span, mut chunk) = (Span::prefix(self.key(&[b"c", &number.to_be_bytes()])), Vec::new());
        let append = |_: &Bytes, part: &Bytes| {
            chunk.extend_from_slice(part);
            Ok(())
        };
        self.store.scan_all(span, at, append).await?;
        decode(chunk.into()).ok_or_else(|| Error::corrupt("a chunk of a large commit"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stored_chunk_can_be_read() {
        let row = ([keys::table_prefix(1), vec![1]].concat().into(), Some(Bytes::new()));
        let stored = b"\0\0\0\x0b\xffsql/t\0\0\0\x01\x01\0\0\0\x01\0\0\0\x06\xffsql/i\0\0\0\0";
        assert_eq!(decode(stored[..].into()), Some(vec![row, (keys::IDS.into(), None)]));
        assert_eq!(decode(stored[..stored.len() - 1].into()), None);
    }
}
