//! The steps by which a transaction commits in many writes.
//!
//! 1. A schema change takes the [`Lock`], and creates a *record*.
//! 2. The transaction validates its reads, and stores its changes in *chunks*.
//! 3. The record is marked as decided. Until then, anybody may abort the commit by deleting the record.
//! 4. The chunks are applied in turn, and the record counts them. Anybody may do that.
//! 5. A schema change applies the last chunk, which has the changes of the catalog, and removes the lock and the record.
//!    The transaction takes effect here.
//!
//! Every write is conditional on the record, so no timer affects safety.
//!
//! | key after the version of the lock | value |
//! |---|---|
//! | nothing | the record: empty, or once it is decided the numbers of the next chunk and of the last (4 bytes each) |
//! | `b` | the owner's sign of life |
//! | `c`, the numbers of a chunk and of a part (4 bytes each) | a part of the chunk, which is as large as a value may be |
//!
//! A chunk has each key after its length, and each value after its length plus one, or 0 for a deletion (4 bytes each).

use std::time::Duration;

use bytes::{Buf, BufMut, Bytes};
use sql_catalog::{Lock, keys};
use sql_types::{Error, Result};

use crate::database::{encode_number, version_changes, version_is, version_value};
use crate::mutant::{Mutant, planted};
use crate::{Condition, Limits, Outcome, Priority, Span, Store, Write, too_large};

/// The most changes in a chunk. Larger writes would hold up those of other clients.
const CHUNK_CHANGES: usize = 2_000;
/// The number of changes that remove the lock.
const UNLOCK_CHANGES: usize = 4;
/// The bytes that a change takes in a chunk, beyond its key and its value.
const LENGTH_BYTES: usize = 8;
/// The pause after a chunk was not applied.
const PAUSE: Duration = Duration::from_millis(5);
const UNDECIDED: Bytes = Bytes::new();

/// A key with its new value, or with `None` to delete it.
pub(crate) type Change = (Bytes, Option<Bytes>);

/// The changes of a transaction, divided into writes.
pub(crate) struct Chunks {
    rows: Vec<Vec<Change>>,
    /// The size of the last of these.
    bytes: usize,
    catalog: Vec<Change>,
    limits: Limits,
}

fn size((key, value): &Change) -> usize {
    LENGTH_BYTES + key.len() + value.as_ref().map_or(0, Bytes::len)
}

impl Chunks {
    /// Fails if the changes of the catalog do not fit into one write.
    pub fn new(changes: impl Iterator<Item = Change>, limits: Limits) -> Result<Self> {
        let mut chunks = Self { rows: Vec::new(), bytes: 0, catalog: Vec::new(), limits };
        changes.for_each(|change| chunks.add(change));
        let catalog = &chunks.catalog;
        if catalog.len() + UNLOCK_CHANGES > limits.operations
            || catalog.iter().map(size).sum::<usize>() > limits.value_bytes
        {
            let detail = "Its changes of the schema do not fit into one write of the cluster.";
            return Err(too_large(detail.to_owned()).with_hint("Change fewer objects in each transaction."));
        }
        Ok(chunks)
    }

    pub fn add(&mut self, change: Change) {
        if keys::table_of(&change.0).is_none() {
            return self.catalog.push(change);
        }
        self.bytes += size(&change);
        let most = CHUNK_CHANGES.min(self.limits.operations - 1);
        match self.rows.last_mut().filter(|chunk| chunk.len() < most && self.bytes <= self.limits.value_bytes)
        {
            Some(chunk) => chunk.push(change),
            None => {
                self.bytes = size(&change);
                self.rows.push(vec![change]);
            }
        }
    }

    pub fn rows(&self) -> &[Vec<Change>] {
        &self.rows
    }

    fn all(&self) -> impl Iterator<Item = &Vec<Change>> {
        self.rows.iter().chain([&self.catalog])
    }
}

fn encode(chunk: &[Change]) -> Bytes {
    let mut out = Vec::with_capacity(chunk.iter().map(size).sum());
    for (key, value) in chunk {
        out.put_u32(key.len() as u32);
        out.put_slice(key);
        out.put_u32(value.as_ref().map_or(0, |value| value.len() as u32 + 1));
        out.put_slice(value.as_deref().unwrap_or_default());
    }
    out.into()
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

fn decided(next: u32, last: u32) -> Option<Bytes> {
    Some([next.to_be_bytes(), last.to_be_bytes()].concat().into())
}

/// One large commit.
pub(crate) struct LargeCommit<'a> {
    pub store: &'a dyn Store,
    /// The version of the catalog that has its lock.
    pub version: u64,
    pub priority: Option<Priority>,
    /// Whether its transaction frees space, so that it may begin on a full disk.
    pub frees_space: bool,
}

impl LargeCommit<'_> {
    fn key(&self, rest: &[&[u8]]) -> Bytes {
        [keys::LARGE_COMMITS, &self.version.to_be_bytes(), &rest.concat()].concat().into()
    }

    fn record(&self) -> Bytes {
        self.key(&[])
    }

    /// Returns a write that is only applied while the record has this value.
    fn write_at(&self, record: Bytes, changes: Vec<Change>) -> Write {
        self.write_if(Condition::Is(self.record(), Some(record)), changes)
    }

    fn write_if(&self, condition: Condition, changes: Vec<Change>) -> Write {
        Write { conditions: vec![condition], changes, priority: self.priority, frees_space: self.frees_space }
    }

    /// Takes the lock, unless the catalog no longer has the `previous` version. Returns its timestamp.
    pub async fn lock(&self, lock: &Lock, previous: u64) -> Result<u64> {
        let mut changes = vec![(keys::LOCK.into(), Some(lock.encode()?)), (self.record(), Some(UNDECIDED))];
        changes.extend(version_changes(previous, self.version));
        self.store.commit(self.write_if(version_is(previous), changes)).await
    }

    pub async fn give_sign_of_life(&self, number: i64) -> Result<()> {
        let changes = vec![(self.key(&[b"b"]), Some(encode_number(number)))];
        let conditions = vec![Condition::Exists(self.record())];
        self.store.write(Write::freeing_space(conditions, changes)).await.map(drop)
    }

    pub async fn sign_of_life(&self) -> Result<Option<Bytes>> {
        Ok(self.store.get(self.key(&[b"b"]), None).await?.value)
    }

    /// Stores the chunks. That must be tried only once for a lock, because a part may still arrive after a failure.
    pub async fn stage(&self, chunks: &Chunks) -> Result<()> {
        for (number, chunk) in (0_u32..).zip(chunks.all()) {
            let encoded = encode(chunk);
            for (part, bytes) in (0_u32..).zip(encoded.chunks(self.store.limits().value_bytes)) {
                let key = self.key(&[b"c", &number.to_be_bytes(), &part.to_be_bytes()]);
                self.store
                    .commit(self.write_at(UNDECIDED, vec![(key, Some(encoded.slice_ref(bytes)))]))
                    .await?;
            }
        }
        Ok(())
    }

    /// Decides that the transaction commits, unless it was aborted.
    pub async fn decide(&self, chunks: &Chunks) -> Result<()> {
        let mut write = self.write_at(UNDECIDED, vec![(self.record(), decided(0, chunks.rows.len() as u32))]);
        if planted(Mutant::AbortedCommitIsDecided) {
            write.conditions.clear();
        }
        // The nodes may have lower limits than the gateway knows of, and must not refuse a chunk once it is too late. The
        // parts have shown that the values fit. These conditions, which always hold, do so for the number and the length of keys.
        let most = chunks
            .rows
            .iter()
            .map(|chunk| chunk.len() + 1)
            .fold(chunks.catalog.len() + UNLOCK_CHANGES, usize::max);
        // Two conditions are there anyway: that on the record, and the one that asks the clock.
        let mut unused =
            Vec::from_iter((2..most as u32).map(|number| self.key(&[b"u", &number.to_be_bytes()]).to_vec()));
        if let Some(key) = unused.first_mut() {
            key.resize(chunks.all().flatten().map(|(key, _)| key.len()).fold(key.len(), usize::max), 0);
        }
        write.conditions.extend(unused.into_iter().map(|key| Condition::Is(key.into(), None)));
        self.store.commit(write).await.map(drop)
    }

    /// Completes the commit if it is decided, and aborts it otherwise. Returns once the lock is gone.
    pub async fn end(&self) -> Result<()> {
        loop {
            let read = self.store.get(self.record(), None).await?;
            let write = match read.value {
                Some(record) if record == UNDECIDED => self.write_at(record, vec![(self.record(), None)]),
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
            // Any gateway may end any commit. Until then, its chunks stay, and its lock holds up every `DROP`.
            let write = Write { frees_space: true, ..write };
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
            write.changes = vec![(self.record(), decided(next + 1, last))];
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
        Ok(self.write_if(version_is(self.version), changes))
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

    fn row(number: u8, bytes: usize) -> Change {
        ([keys::table_prefix(1), vec![number]].concat().into(), Some(vec![7; bytes].into()))
    }

    #[test]
    fn chunks_are_limited_by_number_and_by_size() {
        let limits = Limits { operations: 5, value_bytes: 200, ..Limits::default() };
        let sizes = [1, 1, 1, 1, 1, 200, 100, 100];
        let changes = (0..).zip(sizes).map(|(number, bytes)| row(number, bytes));
        let chunks = Chunks::new(changes.chain([(keys::descriptor(1), None)]), limits).unwrap();
        assert_eq!(Vec::from_iter(chunks.all().map(Vec::len)), [4, 1, 1, 1, 1, 1]);
        assert!(Chunks::new([1, 2].map(|id| (keys::descriptor(id), None)).into_iter(), limits).is_err());
    }

    #[test]
    fn a_chunk_keeps_its_format() {
        let chunk = vec![row(1, 0), (keys::IDS.into(), None)];
        let stored = b"\0\0\0\x0b\xffsql/t\0\0\0\x01\x01\0\0\0\x01\0\0\0\x06\xffsql/i\0\0\0\0";
        assert_eq!(encode(&chunk), &stored[..]);
        assert_eq!(decode(encode(&chunk)), Some(chunk));
        assert_eq!(decode(stored[..stored.len() - 1].into()), None);
    }
}
