//! RocksDB's list of files grows with every flush and compaction, and a start reads all of it into memory.

use std::fs;

use storage::engine::{Batch, Engine, View};
use storage_rocks::{EngineSettings, RocksEngine};
use tempfile::TempDir;

#[test]
fn a_large_manifest_is_replaced_while_the_engine_runs() {
    let folder = TempDir::new().unwrap();
    let open = || RocksEngine::open(folder.path(), &EngineSettings::default()).unwrap();
    let manifest = || fs::read_to_string(folder.path().join("db/CURRENT")).unwrap();
    // The manifest has the first and the last key of each table, so 50 flushes add over 1.5 MiB.
    let (engine, key) = (open(), vec![1; 16 << 10]);
    let first = manifest();
    for number in 1..=50 {
        let mut batch = Batch::default();
        batch.put(key.clone(), vec![number]);
        engine.write(batch).unwrap();
        engine.flush().unwrap();
    }
    assert_ne!(manifest(), first);
    drop(engine);
    assert_eq!(open().view().get(&key).unwrap().unwrap(), [50][..]);
}
