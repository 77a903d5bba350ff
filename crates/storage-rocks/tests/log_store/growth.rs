//! How the file of a new segment grows.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use storage::log_store::LogStore;
use storage_rocks::disk::free_bytes;
use storage_rocks::log_store::Upkeep;
use tempfile::TempDir;

use super::{BUSY, Logs, marked_end, open_with, read_all, segments};
use crate::rocks::full::Disk;

const SEGMENT_BYTES: usize = 8 << 20;
const STEP: usize = 256 << 10;
const PAGE: usize = 4 << 10;

fn create() -> (TempDir, Logs) {
    let folder = TempDir::new().unwrap();
    let logs = Logs::create(open_with(folder.path(), SEGMENT_BYTES).unwrap());
    (folder, logs)
}

/// Returns the length of the newest segment.
fn length(folder: &Path) -> usize {
    segments(folder).pop().unwrap().metadata().unwrap().len() as usize
}

/// Returns how much the kernel has charged this thread for writes to disks.
fn charged_bytes() -> usize {
    let counters = fs::read_to_string("/proc/thread-self/io").unwrap();
    counters.lines().find_map(|line| line.strip_prefix("write_bytes: ")).unwrap().parse().unwrap()
}

#[test]
fn small_records_rarely_make_the_file_longer() {
    let (folder, mut logs) = create();
    let mut lengths = BTreeSet::new();
    for round in 0..200 {
        if round == 100 {
            let bounds = logs.bounds;
            drop(logs);
            logs = Logs { store: open_with(folder.path(), SEGMENT_BYTES).unwrap(), bounds };
        }
        logs.append(BUSY, 10, u64::MAX);
        lengths.insert(length(folder.path()));
        assert!(length(folder.path()) <= marked_end(folder.path()) + STEP + PAGE);
    }
    assert!(lengths.len() <= marked_end(folder.path()) / STEP + 3, "{lengths:?}");
    let expected = logs.expected();
    drop(logs);
    assert!(read_all(&open_with(folder.path(), SEGMENT_BYTES).unwrap().reader()).unwrap() == expected);
}

#[test]
fn large_records_get_no_zeros_ahead() {
    let (folder, mut logs) = create();
    for _ in 0..3 {
        logs.append(BUSY, 500, u64::MAX);
        assert_eq!(length(folder.path()), marked_end(folder.path()).next_multiple_of(PAGE));
    }
}

#[test]
fn a_record_is_written_even_if_the_zeros_do_not_fit() {
    let Some(disk) = Disk::new("size=16m") else { return };
    let mut logs = Logs::create(open_with(disk.path(), SEGMENT_BYTES).unwrap());
    let bounds = logs.bounds;
    drop(logs);
    logs = Logs { store: open_with(disk.path(), SEGMENT_BYTES).unwrap(), bounds };
    let free = || free_bytes(disk.path()).unwrap() as usize;
    fs::write(disk.path().join("filler"), vec![1; free() - STEP / 2]).unwrap();
    (0..3).for_each(|_| _ = logs.append(BUSY, 10, u64::MAX));
    assert!(logs.is_intact() && free() > STEP / 4, "{}", free());
}

#[test]
fn the_reported_size_is_that_of_the_records() {
    let (folder, mut logs) = create();
    while marked_end(folder.path()) < SEGMENT_BYTES {
        logs.append(BUSY, 1_000, u64::MAX);
    }
    let sealed = marked_end(folder.path());
    logs.append(BUSY, 1, u64::MAX);
    assert_eq!(logs.store.segment_bytes(), sealed + marked_end(folder.path()));
}

#[test]
fn a_small_record_does_not_make_all_zeros_dirty() {
    let (_folder, mut logs) = create();
    let before = charged_bytes();
    (0..200).for_each(|_| _ = logs.append(BUSY, 1, u64::MAX));
    let charged = charged_bytes() - before;
    assert!(charged < STEP + 200 * 4 * PAGE, "{charged}");
}
