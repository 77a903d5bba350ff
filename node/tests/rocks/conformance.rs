//! The conformance suites, which the models in memory pass too.

use std::fs;
use std::fs::OpenOptions;
use std::path::PathBuf;

use node::log_store::{DiskLogStore, LogSettings};
use node::rocks::{EngineSettings, RocksEngine};
use raft::{LogIndex, RangeId};
use storage::conformance::{self, EngineHarness, LogHarness};
use storage::engine::EngineError;
use storage::log_store::{LogBatch, LogStore, LogStoreError};
use storage::memory::Choose;
use tempfile::TempDir;

use crate::rocks::files::{self, ending, flip_bit};

/// A folder on a disk. Closing a handle makes nothing durable, so dropping it is the same as a crash.
struct OnDisk(TempDir);

impl OnDisk {
    fn new() -> Self {
        Self(TempDir::new().expect("a temporary folder"))
    }

    fn path(&self) -> PathBuf {
        self.0.path().join("data")
    }
}

impl EngineHarness for OnDisk {
    type Engine = RocksEngine;

    fn open(&mut self) -> Result<RocksEngine, EngineError> {
        // Small, so that memtables are also flushed automatically.
        RocksEngine::open(
            &self.path(),
            &EngineSettings { memtable_bytes: 64 << 10, cache_bytes: 1 << 20, ..EngineSettings::default() },
        )
    }

    fn crash(&mut self, _: Choose<'_>) {}

    fn damage(&mut self, choose: Choose<'_>) -> bool {
        let tables = ending(&self.path(), ".sst");
        let Some(table) = tables.get(choose(tables.len().max(1))) else { return false };
        // The first block of data begins at the start of the file, and has at least this length.
        flip_bit(table, choose(20), choose(8));
        true
    }
}

/// Returns the key of an entry, in the format that existing disks use.
fn entry_key(range: RangeId, index: LogIndex) -> Vec<u8> {
    [&[16][..], &range.0.to_be_bytes(), &[4], &index.0.to_be_bytes()].concat()
}

impl LogHarness for OnDisk {
    type Store = DiskLogStore;

    fn open(&mut self) -> Result<DiskLogStore, LogStoreError> {
        DiskLogStore::open(&self.path(), &LogSettings::default())
    }

    fn crash(&mut self, _: DiskLogStore, _: Choose<'_>) {}

    fn crash_during(&mut self, mut store: DiskLogStore, batch: &LogBatch, choose: Choose<'_>) {
        let mark = self.path().join("mark");
        let length = |file: &PathBuf| fs::metadata(file).expect("it should exist").len();
        let log = ending(&self.path(), ".log").pop().expect("a write-ahead log should exist");
        let (marked, before) = (fs::read(&mark).expect("the mark should exist"), length(&log));
        store.write(batch).expect("the batch should be valid");
        drop(store);
        // Part of the write reached the disk, and nobody was told of it.
        let written = usize::try_from(length(&log) - before).expect("it should fit");
        let log = OpenOptions::new().write(true).open(&log).expect("it should exist");
        log.set_len(before + choose(written + 1) as u64).expect("truncating should succeed");
        fs::write(mark, marked).expect("the write should succeed");
    }

    fn damage(&mut self, range: RangeId, index: LogIndex) -> bool {
        let key = entry_key(range, index);
        for log in ending(&self.path(), ".log").into_iter().rev() {
            let bytes = fs::read(&log).expect("it should exist");
            if let Some(at) = bytes.windows(key.len()).rposition(|window| window == key) {
                flip_bit(&log, at + key.len() + index.0 as usize % 8, index.0 as usize % 7);
                return true;
            }
        }
        false
    }

    fn lose(&mut self, range: RangeId, index: LogIndex) -> bool {
        let options = rocksdb::Options::default();
        let db = rocksdb::DB::open(&options, self.path().join("db")).expect("nothing should be damaged yet");
        let key = entry_key(range, index);
        let there = db.get(&key).expect("nothing should be damaged yet").is_some();
        db.delete(&key).expect("the deletion should succeed");
        there
    }
}

#[test]
fn the_engine() {
    for seed in 0..8 {
        conformance::engine(OnDisk::new, seed, 400).expect("the engine on disk");
    }
}

#[test]
fn a_damaged_engine() {
    for seed in 0..6 {
        conformance::engine_damage(OnDisk::new, seed, 10).expect("damage on disk");
    }
}

#[test]
fn tables_between_engines() {
    for seed in 0..6 {
        conformance::tables(OnDisk::new, seed, 4).expect("tables between engines on disk");
    }
}

#[test]
fn the_log_store() {
    for seed in 0..8 {
        conformance::log_store(OnDisk::new, seed, 300).expect("the log store on disk");
    }
}

#[test]
fn a_damaged_log() {
    for seed in 0..6 {
        conformance::log_damage(OnDisk::new, seed, 10).expect("damage on disk");
    }
}

#[test]
fn a_log_of_a_newer_version_is_refused() {
    let mut disk = OnDisk::new();
    drop(LogHarness::open(&mut disk).expect("an empty folder should open"));
    let db =
        rocksdb::DB::open(&rocksdb::Options::default(), disk.path().join("db")).expect("it should exist");
    let checksum = crc32fast::hash(&[0, 3, 0, 0, 0]);
    db.put([0], [&checksum.to_le_bytes()[..], &[3, 0, 0, 0]].concat()).expect("the write should succeed");
    drop(db);
    let opened = LogHarness::open(&mut disk).err();
    assert_eq!(opened, Some(LogStoreError::NewerFormat { found: 3, supported: 2 }));
}

#[test]
fn a_record_under_the_wrong_key_is_damage() {
    let mut disk = OnDisk::new();
    let mut store = LogHarness::open(&mut disk).expect("an empty folder should open");
    let create = storage::log_store::LogItem::Create(files::RANGE, raft::ReplicaId(1));
    store.write(&LogBatch { items: vec![create] }).expect("it should be empty");
    store
        .write(&files::append((1..5).map(files::entry).collect()))
        .expect("the entries should follow the log");
    drop(store);
    let db =
        rocksdb::DB::open(&rocksdb::Options::default(), disk.path().join("db")).expect("it should exist");
    let third = db
        .get(entry_key(files::RANGE, LogIndex(3)))
        .expect("the read should succeed")
        .expect("it should exist");
    db.put(entry_key(files::RANGE, LogIndex(2)), third).expect("the write should succeed");
    drop(db);
    assert!(matches!(LogHarness::open(&mut disk), Err(LogStoreError::Corruption { .. })));
}
