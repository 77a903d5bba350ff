//! Removals free disk space, and room in the cache.

use std::time::{Duration, Instant};

use keys::Timestamp;
use storage::engine::{Batch, Engine, Span, View};
use storage::key::etcd::history;
use storage_rocks::{EngineSettings, RocksEngine};
use tempfile::TempDir;

use crate::rocks::small::value;

const KEYS: u32 = 20_000;
/// How often to check the size, because RocksDB does not report when a compaction finishes.
const LOOK: Duration = Duration::from_millis(10);

/// Waits until the engine takes at most `bytes` on disk. Calls `waits` between checks.
fn wait_until_small(engine: &RocksEngine, bytes: u64, waits: impl Fn()) {
    let begun = Instant::now();
    while engine.gauge().levels().table_bytes > bytes {
        assert!(begun.elapsed() < Duration::from_secs(60), "{:?}", engine.gauge().levels());
        std::thread::sleep(LOOK);
        waits();
    }
}

/// Flushes `value` under all `keys`, and then their removals. Waits until nearly all space is free again.
fn space_returns_by_itself(keys: impl Iterator<Item = Vec<u8>> + Clone, value: &[u8]) {
    let folder = TempDir::new().expect("a temporary folder");
    let engine = RocksEngine::open(folder.path(), &EngineSettings::default()).expect("it should open");
    let change = |change: &dyn Fn(&mut Batch, Vec<u8>)| {
        let mut batch = Batch::default();
        keys.clone().for_each(|key| change(&mut batch, key));
        engine.write(batch).expect("the write should succeed");
        engine.flush().expect("the flush should succeed");
        engine.gauge().levels().table_bytes
    };
    let full = change(&|batch, key| batch.put(key, value.to_vec()));
    change(&|batch, key| batch.delete(key));
    wait_until_small(&engine, full / 100, || {});
}

#[test]
fn removals_free_space_without_further_writes() {
    space_returns_by_itself((0..KEYS).map(|key| key.to_be_bytes().to_vec()), &[7; 1_000]);
}

/// RocksDB does not expect these removals to free much, because the values are not in its tables.
#[test]
fn swept_history_with_large_values_frees_space_without_further_writes() {
    space_returns_by_itself((0..10_000).map(|event| history(Timestamp(event))), &value(1, 5_000));
}

/// Such removals end up among the values of a middle level, and no more writes come to push them down.
#[test]
fn scattered_removals_free_space_on_a_full_disk() {
    const KEYS: u32 = 60_000;
    let folder = TempDir::new().expect("a temporary folder");
    let (memtable_bytes, table_bytes, reserve_bytes) = (2 << 20, 2 << 20, u64::MAX);
    let settings = EngineSettings { memtable_bytes, table_bytes, reserve_bytes, ..EngineSettings::default() };
    let engine = RocksEngine::open(folder.path(), &settings).expect("it should open");
    let flush = |batch| engine.write(batch).and_then(|()| engine.flush()).expect("the write should succeed");
    for first in 0..40 {
        let mut batch = Batch::default();
        let keys = (first..KEYS).step_by(40);
        keys.for_each(|key| batch.put(key.to_be_bytes().to_vec(), value(key.into(), 1_000)));
        flush(batch);
    }
    let full = engine.gauge().levels().table_bytes;
    let mut batch = Batch::default();
    (0..KEYS).step_by(13).for_each(|key| batch.delete(key.to_be_bytes().to_vec()));
    flush(batch);
    wait_until_small(&engine, full / 100 * 94, || engine.keep_up().expect("the maintenance should succeed"));
    let view = engine.view();
    for key in 0..KEYS {
        let found = view.get(&key.to_be_bytes()).expect("the read should succeed");
        assert_eq!(found.is_some(), key % 13 > 0, "{key}");
    }
}

#[test]
fn the_blocks_of_replaced_tables_leave_the_cache() {
    let folder = TempDir::new().expect("a temporary folder");
    let engine = RocksEngine::open(folder.path(), &EngineSettings::default()).expect("it should open");
    let mut batch = Batch::default();
    (0..KEYS).for_each(|key| batch.put(key.to_be_bytes().to_vec(), vec![7; 1_000]));
    engine.write(batch).expect("the write should succeed");
    engine.flush().expect("the flush should succeed");
    assert!((0..KEYS).all(|key| engine.view().get(&key.to_be_bytes()).is_ok_and(|found| found.is_some())));
    let (cached, begun) = (|| engine.gauge().levels().cache_bytes, Instant::now());
    let full = cached();
    assert!(full > u64::from(KEYS) * 1_000, "{full}");
    engine.remove(&[Span { start: vec![0], end: vec![0xff] }]).expect("the removal should succeed");
    while cached() > full / 1_000 {
        assert!(begun.elapsed() < Duration::from_secs(60), "{} of {full} bytes are cached", cached());
        std::thread::sleep(LOOK);
    }
}

#[test]
fn removed_large_values_free_space_although_their_files_hold_others() {
    let folder = TempDir::new().expect("a temporary folder");
    let engine = RocksEngine::open(folder.path(), &EngineSettings::default()).expect("it should open");
    let key = |number: u32| number.to_be_bytes().to_vec();
    for file in 0..8 {
        let mut batch = Batch::default();
        (0..100).for_each(|at| batch.put(key(at * 8 + file), vec![file as u8; 64 << 10]));
        engine.write(batch).expect("the write should succeed");
        engine.flush().expect("the flush should succeed");
    }
    let full = engine.gauge().levels().table_bytes;
    // Deletes half of the values in each file.
    let mut batch = Batch::default();
    (0..800).filter(|number| number / 8 % 2 == 0).for_each(|number| batch.delete(key(number)));
    engine.write(batch).expect("the write should succeed");
    engine.flush().expect("the flush should succeed");
    wait_until_small(&engine, full / 10 * 6, || engine.keep_up().expect("the maintenance should succeed"));
    let view = engine.view();
    for number in 0..800 {
        let found = view.get(&key(number)).expect("the read should succeed");
        assert_eq!(found.is_some(), number / 8 % 2 == 1, "{number}");
        assert!(found.is_none_or(|value| value == vec![(number % 8) as u8; 64 << 10]));
    }
}
