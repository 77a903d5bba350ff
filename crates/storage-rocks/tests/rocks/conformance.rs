//! The conformance suites, which the models in memory pass too.

use std::path::PathBuf;

use storage::conformance::{self, EngineHarness};
use storage::engine::EngineError;
use storage::memory::Choose;
use storage_rocks::{EngineSettings, RocksEngine};
use tempfile::TempDir;

use crate::rocks::files::{ending, flip_bit};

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
