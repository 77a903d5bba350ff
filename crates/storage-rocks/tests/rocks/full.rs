//! Full disks.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::thread;
use std::time::{Duration, Instant};

use raft::{LogIndex, ReplicaId};
use storage::engine::{Batch, Engine, EngineError, Span, View};
use storage::log_store::{LogBatch, LogItem, LogReader, LogStore, LogStoreError};
use storage_rocks::disk::free_bytes;
use storage_rocks::log_store::{DiskLogStore, LogSettings};
use storage_rocks::{EngineSettings, RocksEngine};
use tempfile::TempDir;

use crate::rocks::files::{RANGE, append, entry};

/// Set on machines that cannot mount file systems, to skip these tests.
const NO_MOUNT: &str = "KV_NODE_TEST_NO_MOUNT";

/// A separate file system in memory.
pub struct Disk(TempDir);

impl Disk {
    pub fn new(options: &str) -> Option<Self> {
        let folder = TempDir::new().expect("a temporary folder");
        if mount(options, folder.path()) {
            return Some(Self(folder));
        }
        assert!(
            std::env::var_os(NO_MOUNT).is_some(),
            "a tmpfs cannot be mounted: run as root, or set {NO_MOUNT}=1 to skip the tests with a full disk"
        );
        None
    }

    pub fn path(&self) -> &Path {
        self.0.path()
    }

    fn grow(&self) {
        assert!(mount("remount,size=256m", self.path()));
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        let done = Command::new("umount").arg(self.path()).status();
        assert!(done.is_ok_and(|status| status.success()), "{} stays mounted", self.path().display());
    }
}

fn mount(options: &str, on: &Path) -> bool {
    let arguments = ["-t", "tmpfs", "-o", options, "tmpfs"];
    Command::new("mount").args(arguments).arg(on).status().is_ok_and(|status| status.success())
}

#[test]
fn an_engine_on_a_full_disk_stops() {
    let Some(disk) = Disk::new("size=16m") else { return };
    let settings =
        EngineSettings { memtable_bytes: 1 << 20, cache_bytes: 1 << 20, ..EngineSettings::default() };
    let engine = RocksEngine::open(disk.path(), &settings).expect("there should be room");
    let mut flushed = 0_u64;
    let error = (1..).find_map(|number: u64| {
        let mut batch = Batch::default();
        batch.put(number.to_be_bytes().to_vec(), noise(number));
        let done = engine.write(batch).and_then(|()| engine.flush());
        flushed = number - u64::from(done.is_err());
        done.err()
    });
    assert!(matches!(error, Some(EngineError::NoSpace { .. })), "{error:?}");
    assert!(flushed > 20);
    disk.grow();
    // There is room now, but the failure is permanent.
    assert_eq!(engine.write(Batch::default()).err(), error);
    assert_eq!(engine.flush().err(), error);
    drop(engine);
    let view = RocksEngine::open(disk.path(), &settings).expect("there should be room").view();
    for number in 1..=flushed {
        let found = view.get(&number.to_be_bytes()).expect("nothing should be damaged");
        assert_eq!(found.as_deref(), Some(&noise(number)[..]));
    }
    drop(view);
}

/// Writes this many megabytes of small values, and flushes them into one more file of the youngest level.
fn flush_one(engine: &RocksEngine, megabytes: u64) {
    let mut batch = Batch::default();
    for number in 0..megabytes * 1_000 {
        batch.put(number.to_be_bytes().to_vec(), noise_of(1_000, number));
    }
    engine.write(batch).and_then(|()| engine.flush()).expect("there should be room");
}

#[test]
fn a_compaction_that_does_not_fit_waits_for_space() {
    let Some(disk) = Disk::new("size=96m") else { return };
    let settings = EngineSettings { memtable_bytes: 8 << 20, ..EngineSettings::default() };
    let free = || free_bytes(disk.path()).expect("the free space should be known");
    let engine = RocksEngine::open(disk.path(), &settings).expect("there should be room");
    (0..11).for_each(|_| flush_one(&engine, 2));
    // Twelve files would be merged into one, which takes as much space as all of them.
    let filler = disk.path().join("filler");
    fs::write(&filler, vec![7; free() as usize - (12 << 20)]).expect("there should be room");
    engine.gauge().look_for_space().expect("the maintenance should succeed");
    (0..3).for_each(|_| flush_one(&engine, 1));
    drop(engine);
    let engine = RocksEngine::open(disk.path(), &settings).expect("it should open on a full disk");
    assert_eq!(engine.gauge().levels().youngest_files, 14);
    assert!(engine.view().get(&7_u64.to_be_bytes()).expect("the read should succeed").is_some());
    for number in 0..30_u64 {
        let mut batch = Batch::default();
        batch.put(number.to_be_bytes().to_vec(), vec![1]);
        engine.write(batch).and_then(|()| engine.flush()).expect("there should be room");
    }
    assert_eq!(
        engine.gauge().congestion_percent(),
        0,
        "deletes must not wait for compactions that cannot run"
    );
    fs::remove_file(&filler).expect("it should exist");
    wait_for_compaction(&engine);
}

fn wait_for_compaction(engine: &RocksEngine) {
    engine.gauge().look_for_space().expect("the maintenance should succeed");
    let begun = Instant::now();
    while engine.gauge().levels().youngest_files > 0 {
        assert!(begun.elapsed() < Duration::from_secs(30), "{:?}", engine.gauge().levels());
        thread::sleep(Duration::from_millis(10));
    }
}

#[test]
fn a_range_is_adopted_without_a_compaction_that_does_not_fit() {
    let Some(disk) = Disk::new("size=96m") else { return };
    let settings = EngineSettings { memtable_bytes: 8 << 20, ..EngineSettings::default() };
    let engine = RocksEngine::open(disk.path(), &settings).expect("there should be room");
    // These are merged into one table that reaches across the new range, whose files then fill the youngest level.
    let mut batch = Batch::default();
    batch.put(vec![99], vec![1]);
    engine.write(batch).expect("there should be room");
    (0..12).for_each(|_| flush_one(&engine, 3));
    wait_for_compaction(&engine);
    // Otherwise the replaced files would free their space later.
    drop(engine);
    let engine = RocksEngine::open(disk.path(), &settings).expect("it should open");
    let free = free_bytes(disk.path()).expect("the free space should be known");
    fs::write(disk.path().join("filler"), vec![7; free as usize - (2 << 20)]).expect("there should be room");
    engine.gauge().look_for_space().expect("the maintenance should succeed");
    let span = |start, end| [Span { start: vec![start], end: vec![end] }];
    let area = engine.staging("1").expect("it should open");
    for key in 10..30 {
        let mut entries = [Ok((vec![key].into(), vec![1].into()))].into_iter();
        area.ingest(&span(key, key + 1), &mut entries).expect("there should be room");
    }
    engine.adopt(&span(10, 30), &area).expect("there should be room");
    assert!(engine.view().get(&[29]).expect("the read should succeed").is_some());
}

/// It depends on chance where a flush and a writer meet the end of the space. Unless the writer waits for a free memtable
/// by itself, a write can hang inside RocksDB, and so does this test.
#[test]
fn a_writer_that_outruns_the_flushes_on_a_full_disk_stops() {
    let settings = EngineSettings { memtable_bytes: 1 << 20, ..EngineSettings::default() };
    let value = noise(0);
    for _ in 0..24 {
        let Some(disk) = Disk::new("size=16m") else { return };
        let engine = RocksEngine::open(disk.path(), &settings).expect("there should be room");
        let error = (0..1_000_u64).find_map(|number| {
            let mut batch = Batch::default();
            batch.put(number.to_be_bytes().to_vec(), value.clone());
            engine.write(batch).err()
        });
        assert!(matches!(error, Some(EngineError::NoSpace { .. } | EngineError::Io { .. })), "{error:?}");
    }
}

#[test]
fn a_log_on_a_full_disk_stops() {
    let Some(disk) = Disk::new("size=16m") else { return };
    let settings = LogSettings { segment_bytes: 1 << 20, ..LogSettings::default() };
    let mut store = DiskLogStore::open(disk.path(), &settings).expect("there should be room");
    store
        .write(&LogBatch { items: vec![LogItem::Create(RANGE, ReplicaId(1))] })
        .expect("there should be room");
    let mut written = 0;
    let error = loop {
        let batch = append((written + 1..written + 101).map(entry).collect());
        match store.write(&batch) {
            Ok(()) => written += 100,
            Err(error) => break error,
        }
    };
    assert_eq!(error, LogStoreError::NoSpace);
    assert_eq!(store.write(&LogBatch::default()), Err(LogStoreError::NoSpace));
    drop(store);
    disk.grow();
    let store = DiskLogStore::open(disk.path(), &settings).expect("there should be room");
    let found = store.reader().entries(RANGE, LogIndex(1), LogIndex(u64::MAX), usize::MAX);
    let found = found.expect("nothing should be damaged");
    assert!(found.len() as u64 >= written && written > 1_000, "{} of {written} are there", found.len());
    assert!(found.into_iter().enumerate().all(|(at, found)| found == entry(at as u64 + 1)));
}

/// Returns bytes that cannot be compressed.
fn noise(seed: u64) -> Vec<u8> {
    noise_of(200_000, seed)
}

fn noise_of(bytes: usize, seed: u64) -> Vec<u8> {
    let mut rng = crate::rocks::files::Rng(seed);
    (0..bytes).map(|_| rng.below(256) as u8).collect()
}
