//! The conformance suites of the store.

use std::fs;
use std::path::PathBuf;

use raft::{LogIndex, RangeId};
use storage::conformance::{self, LogHarness};
use storage::log_store::{LogBatch, LogStore, LogStoreError};
use storage::memory::Choose;
use storage_rocks::log_store::DiskLogStore;
use tempfile::TempDir;

use super::legacy::LegacyLog;
use super::{mark, marked_end, open_with, segments};
use crate::rocks::files::flip_bit;

const SECTOR: usize = 512;
/// Every few batches fill a segment of this size.
const TINY: usize = 1 << 10;

struct OnDisk {
    folder: TempDir,
    segment_bytes: usize,
    /// Whether each start finds the logs in RocksDB.
    migrates: bool,
}

impl OnDisk {
    fn new(segment_bytes: usize, migrates: bool) -> Self {
        Self { folder: TempDir::new().unwrap(), segment_bytes, migrates }
    }

    /// Returns the only segment, and where the last copy of an entry begins in it.
    fn find(&self, range: RangeId, index: LogIndex) -> Option<(PathBuf, usize)> {
        let [segment] = segments(self.folder.path()).try_into().unwrap();
        let start = [&[11][..], &range.0.to_le_bytes()].concat();
        let is_entry = |change: &[u8]| change.starts_with(&start) && change.ends_with(&index.0.to_le_bytes());
        fs::read(&segment).unwrap().windows(21).rposition(is_entry).map(|at| (segment, at))
    }
}

impl LogHarness for OnDisk {
    type Store = DiskLogStore;

    fn open(&mut self) -> Result<DiskLogStore, LogStoreError> {
        if self.migrates {
            let converted = TempDir::new().unwrap();
            LegacyLog::create(converted.path(), &open_with(self.folder.path(), self.segment_bytes)?.reader());
            self.folder = converted;
        }
        open_with(self.folder.path(), self.segment_bytes)
    }

    fn crash(&mut self, _: DiskLogStore, _: Choose<'_>) {}

    /// Leaves any subset of the sectors that the record has changed.
    fn crash_during(&mut self, mut store: DiskLogStore, batch: &LogBatch, choose: Choose<'_>) {
        let folder = self.folder.path();
        let before: Vec<_> =
            segments(folder).into_iter().map(|file| (fs::read(&file).unwrap(), file)).collect();
        let last = before.last().unwrap();
        let (marked, start) = (fs::read(mark(folder)).unwrap(), marked_end(folder));
        store.write(batch).unwrap();
        drop(store);
        let newest = segments(folder).pop().unwrap();
        let mut content = fs::read(&newest).unwrap();
        let (old, start) = if newest == last.1 {
            (&last.0, start)
        } else {
            // The checkpoint of a new segment is durable by then.
            (&before[0].0, 24 + u32::from_le_bytes(*content[16..].first_chunk().unwrap()) as usize)
        };
        for sector in (start / SECTOR * SECTOR..marked_end(folder)).step_by(SECTOR).filter(|_| choose(3) == 0)
        {
            (sector.max(start)..sector + SECTOR)
                .for_each(|at| content[at] = old.get(at).copied().unwrap_or(0));
        }
        fs::write(newest, content).unwrap();
        fs::write(mark(folder), marked).unwrap();
        // Nothing is deleted before the sync, and a recycled segment was not needed before the write.
        before
            .iter()
            .filter(|(_, file)| !file.exists())
            .for_each(|(content, file)| fs::write(file, content).unwrap());
    }

    fn damage(&mut self, range: RangeId, index: LogIndex) -> bool {
        self.find(range, index)
            .map(|(segment, at)| flip_bit(&segment, at + 25, index.0 as usize % 8))
            .is_some()
    }

    fn lose(&mut self, range: RangeId, index: LogIndex) -> bool {
        let Some((segment, at)) = self.find(range, index) else { return false };
        let mut content = fs::read(&segment).unwrap();
        let length = u32::from_le_bytes(*content[at + 9..].first_chunk().unwrap()) as usize;
        content.drain(at..at + 13 + length);
        fs::write(segment, content).unwrap();
        true
    }
}

#[test]
fn segments_that_are_recycled_often() {
    for seed in 0..8 {
        conformance::log_store(|| OnDisk::new(TINY, false), seed, 600).unwrap();
    }
}

#[test]
fn segments_that_grow_in_steps() {
    for seed in 0..2 {
        conformance::log_store(|| OnDisk::new(256 << 10, false), seed, 600).unwrap();
    }
}

#[test]
fn logs_that_are_migrated_at_every_start() {
    for seed in 0..4 {
        conformance::log_store(|| OnDisk::new(TINY, true), seed, 200).unwrap();
    }
}

#[test]
fn a_damaged_segment() {
    for seed in 0..4 {
        conformance::log_damage(|| OnDisk::new(16 << 20, false), seed, 10).unwrap();
    }
}
