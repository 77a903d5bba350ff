//! Tests of the logs in segments, and of their migration from RocksDB.

mod cleaning;
mod conformance;
mod growth;
pub(crate) mod legacy;
mod migration;
mod recovery;
mod syncs;

use std::fs;
use std::path::{Path, PathBuf};

use raft::{BaseWrite, Entry, LogIndex, LogPosition, LogWrite, RangeId, ReplicaId, SnapshotMeta, Term};
use storage::log_store::{LogBatch, LogItem, LogReader, LogStore, LogStoreError};
use storage_rocks::log_store::{DiskLogStore, LogSettings};

use crate::rocks::files::{entry, write};

const SEGMENT_BYTES: usize = 64 << 10;
const BUSY: RangeId = RangeId(1);
const QUIET: RangeId = RangeId(2);

/// Opens the logs in a folder, with segments of this size.
fn open_with(folder: &Path, segment_bytes: usize) -> Result<DiskLogStore, LogStoreError> {
    DiskLogStore::open(folder, &LogSettings { segment_bytes, ..LogSettings::default() })
}

fn open(folder: &Path) -> Result<DiskLogStore, LogStoreError> {
    open_with(folder, SEGMENT_BYTES)
}

fn segment_folder(folder: &Path) -> PathBuf {
    folder.join("db/segments")
}

fn mark(folder: &Path) -> PathBuf {
    segment_folder(folder).join("mark")
}

/// Returns the segments, the newest last.
pub(crate) fn segments(folder: &Path) -> Vec<PathBuf> {
    let files = fs::read_dir(segment_folder(folder)).into_iter().flatten().map(|file| file.unwrap().path());
    let mut segments: Vec<_> =
        files.filter(|file| file.extension().is_some_and(|end| end == "segment")).collect();
    segments.sort();
    segments
}

/// Returns the offset at which the mark says that the last record ends.
fn marked_end(folder: &Path) -> usize {
    u32::from_le_bytes(*fs::read(mark(folder)).unwrap().first_chunk().unwrap()) as usize
}

/// Returns the entries of all ranges.
fn read_all(reader: &impl LogReader) -> Result<Vec<Vec<Entry>>, LogStoreError> {
    let replicas = reader.replicas()?.into_iter();
    replicas
        .map(|(range, of)| reader.entries(range, of.base.last.index.next(), of.last, usize::MAX))
        .collect()
}

/// The logs of two ranges, and what they should contain.
struct Logs {
    store: DiskLogStore,
    /// The base and the last index of each.
    bounds: [(u64, u64); 2],
}

impl Logs {
    fn create(mut store: DiskLogStore) -> Self {
        let items = [BUSY, QUIET].map(|range| LogItem::Create(range, ReplicaId(1))).into();
        store.write(&LogBatch { items }).unwrap();
        Self { store, bounds: [(0, 0); 2] }
    }

    /// Appends `count` entries, and cuts the log if it has more than twice `kept`. Returns the size of the entries.
    fn append(&mut self, range: RangeId, count: u64, kept: u64) -> usize {
        let (base, last) = &mut self.bounds[usize::from(range == QUIET)];
        let cut = (*last - *base > kept.saturating_mul(2)).then(|| {
            *base = *last - kept;
            let meta =
                SnapshotMeta { last: LogPosition::new(LogIndex(*base), Term(1)), ..SnapshotMeta::empty() };
            BaseWrite { meta, reset: false }
        });
        let item = LogItem::Write(
            range,
            LogWrite { base: cut, ..write((*last + 1..=*last + count).map(entry).collect()) },
        );
        *last += count;
        let bytes = item.entry_bytes();
        self.store.write(&LogBatch { items: vec![item] }).unwrap();
        bytes
    }

    /// Writes until segments have been cleaned and recycled.
    fn age(&mut self) {
        for round in 0..150 {
            self.append(BUSY, 10, 100);
            self.append(QUIET, u64::from(round % 10 == 0), u64::MAX);
        }
    }

    fn expected(&self) -> Vec<Vec<Entry>> {
        self.bounds.iter().map(|(base, last)| (base + 1..=*last).map(entry).collect()).collect()
    }

    fn is_intact(&self) -> bool {
        read_all(&self.store.reader()).unwrap() == self.expected()
    }
}
