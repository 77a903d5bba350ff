//! How much a flush puts into the disk's queue. Only its system calls show that.

use storage::engine::{Batch, Engine};
use storage_rocks::{EngineSettings, RocksEngine};
use tempfile::TempDir;

use crate::strace::trace;

#[test]
#[ignore = "started by the test below"]
fn flushes_a_table() {
    // A real disk may be busy with other tests, which would make it look slow.
    let folder = TempDir::new_in("/dev/shm").unwrap();
    let engine = RocksEngine::open(folder.path(), &EngineSettings::default()).unwrap();
    let mut batch = Batch::default();
    (0..12_000_u32).for_each(|key| batch.put(key.to_be_bytes().into(), vec![0; 1 << 10]));
    engine.write(batch).and_then(|()| engine.flush()).unwrap();
}

/// Returns how often that flush waits for its last chunk, with these options of strace.
fn waits(options: &[&str]) -> usize {
    trace("rocks::chunks::flushes_a_table", options, &[]).matches("SYNC_FILE_RANGE_WAIT_BEFORE").count()
}

#[test]
fn a_flush_waits_for_small_chunks_unless_the_disk_has_a_long_round_trip() {
    let fast = waits(&["--trace=sync_file_range"]);
    let slow = waits(&["--trace=sync_file_range,fsync", "--inject=fsync:delay_enter=10000"]);
    assert!(fast > 16 && (2..=3).contains(&slow), "{fast} and {slow}");
}
