//! Fills new storage with any number of rows and index entries, and finds the duplicates among their keys.
//!
//! A key above all earlier keys of its storage cannot be a duplicate, and is written at once. So input that is sorted
//! streams through. The other keys are sorted, and then *merged* into what is stored.

use std::collections::BTreeMap;
use std::mem::{replace, take};
use std::ops::Range;

use bytes::Bytes;
use futures_util::future::try_join;
use sql_catalog::keys;
use sql_spill::{Allowance, Sorter, Workspace};
use sql_types::{Error, Oid, Result};

use super::Transaction;
use super::blind::{Batches, write_all};
use super::merging::{Merging, Next};
use super::writes::check_key;
use crate::database::LoadRecord;
use crate::{Change, Database, Limits};

/// The memory that an entry takes beyond its key and its value, in bytes.
const OVERHEAD: usize = 4 * size_of::<Change>();
/// The same for its scratch space.
const SORTED_OVERHEAD: usize = 32;
/// What has to be sorted is merged once it takes this fraction of the scratch space.
const SCRATCH_SHARE: u64 = 4;
/// A step takes at most this fraction of the memory.
const MEMORY_SHARE: usize = 16;

/// Storage that belongs to no table yet. Unless a commit adopts it, it is discarded some time after this is dropped.
///
/// After an error, or once one of its futures was dropped, it may lack keys and must not be adopted.
pub struct Bulk {
    database: Database,
    workspace: Workspace,
    limits: Limits,
    record: LoadRecord,
    storages: Range<Oid>,
    lanes: BTreeMap<Oid, Lane>,
    /// The memory of all that is ready to be sent.
    memory: Allowance,
    /// The entries that have come out of order, and their size.
    unsorted: Option<(Sorter, u64)>,
    merging: Option<Merging>,
}

/// One storage. Its keys have writes of their own, so that these seldom involve several ranges.
#[derive(Default)]
struct Lane {
    /// The highest key that is ready or has been sent.
    highest: Vec<u8>,
    ready: Batches,
}

impl Lane {
    fn add(&mut self, key: Bytes, value: Bytes, limits: &Limits) -> Result<()> {
        if key > self.highest {
            key[..].clone_into(&mut self.highest);
        }
        self.ready.add(key, value, limits)
    }
}

fn lane_of<'a>(lanes: &'a mut BTreeMap<Oid, Lane>, key: &[u8]) -> Result<&'a mut Lane> {
    let (_, storage) = keys::storage_of(key).ok_or_else(|| Error::internal("a row has no storage"))?;
    Ok(lanes.entry(storage).or_default())
}

impl Bulk {
    /// Returns the ids of its storages.
    #[must_use]
    pub fn storages(&self) -> Range<Oid> {
        self.storages.clone()
    }

    /// Returns how many entries and bytes are worth adding between two [sends](Bulk::send).
    #[must_use]
    pub fn step(&self) -> (usize, usize) {
        let bytes = self.limits.request_bytes.min(self.workspace.budget.limit() / MEMORY_SHARE);
        (self.limits.operations.saturating_mul(2), bytes)
    }

    /// Adds a row or an index entry. Keys with an empty value count as no duplicates.
    pub fn add(&mut self, key: Bytes, value: Bytes) -> Result<()> {
        check_key(&key, &self.limits)?;
        let (lane, size) = (lane_of(&mut self.lanes, &key)?, key.len() + value.len());
        if key > lane.highest && self.memory.try_grow(size + OVERHEAD) {
            return lane.add(key, value, &self.limits);
        }
        let (sorter, bytes) = self.unsorted.get_or_insert_with(|| (Sorter::new(self.workspace.clone()), 0));
        *bytes += (size + SORTED_OVERHEAD) as u64;
        sorter.push(&key, 0, Some(&value))
    }

    /// Writes what is ready. Meanwhile, more can be added.
    pub fn send(&mut self) -> impl Future<Output = Result<()>> + use<> {
        let writes = Vec::from_iter(self.lanes.values_mut().flat_map(|lane| take(&mut lane.ready).writes));
        let memory = replace(&mut self.memory, self.workspace.allowance());
        let (record, database, workspace) =
            (self.record.key.clone(), self.database.clone(), self.workspace.clone());
        async move {
            let _memory = memory;
            write_all(writes, &record, &database, &workspace).await
        }
    }

    /// Returns whether it has to [merge](Bulk::merge) before more is added.
    #[must_use]
    pub fn is_crowded(&self) -> bool {
        // Each merge may read all that is stored, so even without scratch space they must not be too frequent.
        let room = self.workspace.limits().bytes.max(self.workspace.budget.limit() as u64) / SCRATCH_SHARE;
        self.merging.is_some() || self.unsorted.as_ref().is_some_and(|(_, bytes)| *bytes >= room)
    }

    /// Returns whether all that was added is in the store.
    #[must_use]
    pub fn is_written(&self) -> bool {
        self.unsorted.is_none()
            && self.merging.is_none()
            && self.lanes.values().all(|lane| lane.ready.writes.is_empty())
    }

    /// Takes a step towards writing all that was added. It fails for good if it returns a key, which was added twice.
    pub async fn merge(&mut self) -> Result<Option<Bytes>> {
        let sending = self.send();
        if self.merging.is_some() {
            return Ok(try_join(sending, self.take_sorted()).await?.1);
        }
        // The merge looks for these keys in the store.
        sending.await?;
        self.merging =
            self.unsorted.take().map(|(sorter, _)| sorter.finish().map(Merging::new)).transpose()?;
        self.take_sorted().await
    }

    /// Makes the next sorted entries ready, unless it meets a duplicate.
    async fn take_sorted(&mut self) -> Result<Option<Bytes>> {
        let (entries, bytes) = self.step();
        for _ in 0..entries {
            let Some(merging) = self.merging.as_mut().filter(|_| self.memory.bytes() < 2 * bytes) else {
                break;
            };
            let Some(key) = merging.key() else {
                self.merging = None;
                break;
            };
            let lane = lane_of(&mut self.lanes, key)?;
            match merging.next(&lane.highest, self.database.store()).await? {
                Next::Entry(key, value) => {
                    self.memory.grow(key.len() + value.len() + OVERHEAD)?;
                    lane.add(key, value, &self.limits)?;
                }
                Next::Repeated => {}
                Next::Duplicate(key) => return Ok(Some(key)),
            }
        }
        Ok(None)
    }
}

impl Transaction {
    /// Returns so many new storages for a table. They do not depend on this transaction.
    pub async fn begin_bulk(&self, table: Oid, count: u32) -> Result<Bulk> {
        let (database, workspace) = (self.database.clone(), self.workspace.clone());
        let first = database.new_ids(count).await?;
        let (storages, limits, memory) = (first..first + count, database.limits(), workspace.allowance());
        let record = LoadRecord::create(&database, table, storages.clone()).await?;
        let (lanes, unsorted, merging) = Default::default();
        Ok(Bulk { database, workspace, limits, record, storages, lanes, memory, unsorted, merging })
    }

    /// Makes the commit keep storages that are [written](Bulk::is_written). Returns false if they have been discarded, or
    /// adopted before. No delayed write reaches them after that commit.
    pub async fn adopt_bulk(&mut self, bulk: &Bulk) -> Result<bool> {
        let is_there = self.expect_present(vec![bulk.record.key.clone()]).await? == [true];
        if is_there {
            self.delete(bulk.record.key.clone())?;
        }
        Ok(is_there)
    }
}
