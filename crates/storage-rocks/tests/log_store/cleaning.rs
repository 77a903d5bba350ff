//! The space that segments take, and what it costs to free it.

use std::collections::BTreeMap;
use std::fs::File;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use raft::{Entry, LogIndex, Payload, RangeId, ReplicaId, Term};
use storage::log_store::{LogBatch, LogItem, LogStore};
use storage_rocks::log_store::{DiskLogStore, LogSettings, Upkeep};
use tempfile::TempDir;

use super::{BUSY, Logs, QUIET, SEGMENT_BYTES, open, read_all, segments};
use crate::rocks::files::append;

/// Those that wait to be recycled, the slack of the cleaner, and the newest.
const EXTRA_SEGMENTS: usize = 6 + 2 + 1;

fn newest_number(folder: &Path) -> usize {
    segments(folder).pop().unwrap().file_stem().unwrap().to_str().unwrap().parse().unwrap()
}

/// Writes a busy log beside a quiet one of this many entries. Returns how often each byte was written.
fn write_amplification(quiet_entries: u64) -> f64 {
    let folder = TempDir::new().unwrap();
    let mut logs = Logs::create(open(folder.path()).unwrap());
    let (mut appended, mut most_live) = (logs.append(QUIET, quiet_entries, u64::MAX), 0);
    for round in 0..600 {
        appended += logs.append(BUSY, 10, 200) + logs.append(QUIET, u64::from(round % 20 == 0), u64::MAX);
        if round % 10 == 0 {
            most_live = most_live.max(logs.expected().iter().flatten().map(Entry::size).sum());
            let count = segments(folder.path()).len();
            assert!(
                count <= 2 * most_live / SEGMENT_BYTES + EXTRA_SEGMENTS,
                "{count} segments, {most_live} bytes"
            );
            assert!(logs.is_intact());
        }
    }
    let expected = logs.expected();
    drop(logs);
    assert!(read_all(&open(folder.path()).unwrap().reader()).unwrap() == expected);
    (newest_number(folder.path()) * SEGMENT_BYTES) as f64 / appended as f64
}

#[test]
fn a_short_quiet_log_holds_no_segments_and_costs_little() {
    let written = write_amplification(0);
    assert!(written < 1.1, "{written}");
}

#[test]
fn a_long_quiet_log_is_not_moved_more_often_than_others_are_written() {
    let written = write_amplification(1_000);
    assert!(written < 2.0, "{written}");
}

/// Writes a log that is cut by this many entries at a time. Returns the numbers of its segments and of their files.
fn segments_and_files(cut: u64, flush_bytes: usize) -> (usize, usize) {
    let folder = TempDir::new().unwrap();
    let settings = LogSettings { segment_bytes: SEGMENT_BYTES, flush_bytes, ..LogSettings::default() };
    let mut logs = Logs::create(DiskLogStore::open(folder.path(), &settings).unwrap());
    // They stay open, so that no new file gets the number of a deleted one.
    let mut files = BTreeMap::new();
    for _ in 0..25 * cut / 10 {
        logs.append(BUSY, 10, cut);
        let newest = File::open(segments(folder.path()).pop().unwrap()).unwrap();
        files.insert(newest.metadata().unwrap().ino(), newest);
    }
    (newest_number(folder.path()), files.len())
}

#[test]
fn a_steady_log_needs_no_new_files() {
    let (segments, files) = segments_and_files(200, 0);
    assert!(segments > 40 && files < 10, "{files} files");
}

#[test]
fn the_files_that_a_large_flush_frees_are_all_recycled() {
    let (segments, files) = segments_and_files(1_000, 13 * SEGMENT_BYTES);
    assert!(segments > 250 && files < 30, "{files} files for {segments} segments");
}

fn assert_small(folder: &Path) {
    let bytes: u64 = segments(folder).iter().map(|file| file.metadata().unwrap().len()).sum();
    assert!(bytes as usize <= (EXTRA_SEGMENTS + 2) * SEGMENT_BYTES, "{bytes}");
}

/// A node that is short of space gets no more entries.
#[test]
fn the_space_of_a_long_log_is_freed_without_further_writes() {
    let folder = TempDir::new().unwrap();
    let mut logs = Logs::create(open(folder.path()).unwrap());
    (0..40).for_each(|_| _ = logs.append(BUSY, 100, u64::MAX) + logs.append(QUIET, 1, u64::MAX));
    logs.append(BUSY, 0, 10);
    assert!(segments(folder.path()).len() > 30);
    assert!((0..20).any(|_| !logs.store.tidy().unwrap()) && logs.is_intact());
    assert_small(folder.path());
}

#[test]
fn a_log_of_tiny_entries_is_left_alone() {
    let folder = TempDir::new().unwrap();
    let mut logs = Logs::create(open(folder.path()).unwrap());
    // Checkpoints take their largest share of the segments.
    let items = (3..200).map(|range| LogItem::Create(RangeId(range), ReplicaId(1))).collect();
    logs.store.write(&LogBatch { items }).unwrap();
    let tiny = |index| Entry { index: LogIndex(index), term: Term(1), payload: Payload::Noop };
    for first in (1..60_000).step_by(200) {
        logs.store.write(&append((first..first + 200).map(tiny).collect())).unwrap();
    }
    assert!(!logs.store.tidy().unwrap());
}

#[test]
fn large_batches_leave_no_large_files() {
    let folder = TempDir::new().unwrap();
    let mut logs = Logs::create(open(folder.path()).unwrap());
    (0..6).for_each(|_| _ = logs.append(BUSY, 600, u64::MAX));
    (0..200).for_each(|_| _ = logs.append(BUSY, 10, 10));
    assert_small(folder.path());
    let largest = segments(folder.path()).iter().map(|file| file.metadata().unwrap().len()).max();
    assert!(largest.unwrap() as usize <= 2 * SEGMENT_BYTES, "{largest:?}");
}
