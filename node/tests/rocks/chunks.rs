//! How much a flush puts into the disk's queue. Only its system calls show that.

use std::fs;
use std::process::{Command, Stdio};

use node::rocks::{EngineSettings, RocksEngine};
use store::storage::engine::{Batch, Engine};
use tempfile::TempDir;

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
    let folder = TempDir::new().unwrap();
    let trace = folder.path().join("trace");
    let status = Command::new("strace")
        // The filter lets the calls that are not traced run at full speed.
        .args(["-f", "-qq", "--seccomp-bpf"])
        .args(options)
        .args(["-o".as_ref(), trace.as_os_str(), std::env::current_exe().unwrap().as_os_str()])
        .args(["--exact", "rocks::chunks::flushes_a_table", "--ignored"])
        .stdout(Stdio::null())
        .status();
    assert!(status.unwrap().success());
    fs::read_to_string(trace).unwrap().matches("SYNC_FILE_RANGE_WAIT_BEFORE").count()
}

#[test]
fn a_flush_waits_for_small_chunks_unless_the_disk_has_a_long_round_trip() {
    let fast = waits(&["--trace=sync_file_range"]);
    let slow = waits(&["--trace=sync_file_range,fsync", "--inject=fsync:delay_enter=10000"]);
    assert!(fast > 16 && (2..=3).contains(&slow), "{fast} and {slow}");
}
