//! What a start makes of torn writes, and of damaged or missing files.

use std::fs;
use std::path::Path;

use raft::{Entry, LogIndex};
use storage::log_store::{LogReader, LogStore, LogStoreError};
use tempfile::TempDir;

use super::{BUSY, Logs, QUIET, mark, marked_end, open, read_all, segment_folder, segments};
use crate::rocks::damage::sweep;
use crate::rocks::files::flip_bit;

fn aged() -> (TempDir, Logs) {
    let folder = TempDir::new().unwrap();
    let mut logs = Logs::create(open(folder.path()).unwrap());
    logs.age();
    (folder, logs)
}

fn close(logs: Logs) -> Vec<Vec<Entry>> {
    logs.expected()
}

fn reopen(folder: &Path) -> Result<Vec<Vec<Entry>>, LogStoreError> {
    read_all(&open(folder)?.reader())
}

#[track_caller]
fn assert_damaged<T>(result: Result<T, LogStoreError>, cause: &str) {
    let error = result.err();
    assert!(
        matches!(&error, Some(LogStoreError::Corruption { detail }) if detail.contains(cause)),
        "{error:?}"
    );
}

#[test]
fn damage_to_any_file_is_noticed_or_harmless() {
    let (folder, logs) = aged();
    let expected = close(logs);
    sweep(folder.path(), "", 250, |folder, done| match reopen(folder) {
        Ok(found) => {
            assert!(found == expected, "{done}");
            false
        }
        Err(LogStoreError::Corruption { .. }) => true,
        Err(other) => panic!("{done}: {other}"),
    });
}

#[test]
fn the_last_record_is_torn_unless_it_was_reported() {
    let (folder, mut logs) = aged();
    let (expected, old_mark) = (logs.expected(), fs::read(mark(folder.path())).unwrap());
    logs.append(QUIET, 1, u64::MAX);
    drop(logs);
    flip_bit(&segments(folder.path()).pop().unwrap(), marked_end(folder.path()) - 1, 0);
    assert_damaged(reopen(folder.path()), "what is missing was durable");
    fs::write(mark(folder.path()), old_mark).unwrap();
    assert!(reopen(folder.path()).unwrap() == expected);
}

/// After a loss of power, the mark can be many writes behind.
#[test]
fn a_record_before_another_one_is_never_torn() {
    let folder = TempDir::new().unwrap();
    let mut logs = Logs::create(open(folder.path()).unwrap());
    let (start, old_mark) = (marked_end(folder.path()), fs::read(mark(folder.path())).unwrap());
    logs.append(BUSY, 1, u64::MAX);
    let end = marked_end(folder.path());
    logs.append(BUSY, 1, u64::MAX);
    let expected = close(logs);
    fs::write(mark(folder.path()), old_mark).unwrap();
    let segment = segments(folder.path()).pop().unwrap();
    for byte in (start..start + 17).chain([end - 1]) {
        flip_bit(&segment, byte, 3);
        assert_damaged(reopen(folder.path()), "a later write follows");
        flip_bit(&segment, byte, 3);
    }
    assert!(reopen(folder.path()).unwrap() == expected, "a refused start must change nothing");
}

#[test]
fn the_last_record_of_an_older_segment_is_never_torn() {
    let folder = TempDir::new().unwrap();
    let mut logs = Logs::create(open(folder.path()).unwrap());
    let old_mark = fs::read(mark(folder.path())).unwrap();
    logs.append(BUSY, 200, u64::MAX);
    logs.append(QUIET, 1, u64::MAX);
    drop(logs);
    fs::write(mark(folder.path()), old_mark).unwrap();
    flip_bit(&segments(folder.path())[0], 10_000, 0);
    assert_damaged(reopen(folder.path()), "the next segment does not begin there");
}

#[test]
fn a_missing_segment_is_noticed() {
    let folder = TempDir::new().unwrap();
    let mut logs = Logs::create(open(folder.path()).unwrap());
    (0..3).for_each(|_| _ = logs.append(BUSY, 200, u64::MAX));
    let expected = close(logs);
    let causes = ["the segment with entry 1 ", "the segment with entry 1 ", "what is missing was durable"];
    for (segment, cause) in segments(folder.path()).iter().zip(causes) {
        let elsewhere = segment.with_extension("elsewhere");
        fs::rename(segment, &elsewhere).unwrap();
        assert_damaged(reopen(folder.path()), cause);
        fs::rename(elsewhere, segment).unwrap();
    }
    assert!(reopen(folder.path()).unwrap() == expected);
    fs::remove_dir_all(segment_folder(folder.path())).unwrap();
    assert_damaged(reopen(folder.path()), "has lost its segments");
}

#[test]
fn a_segment_of_another_disk_is_noticed() {
    let [(folder, logs), (other, _)] = [aged(), aged()];
    drop(logs);
    fs::copy(segments(other.path()).pop().unwrap(), segments(folder.path()).pop().unwrap()).unwrap();
    assert_damaged(reopen(folder.path()), "the next segment does not begin there");
}

#[test]
fn files_that_a_crash_has_left_are_deleted() {
    let (folder, mut logs) = aged();
    let oldest = segments(folder.path()).remove(0);
    let content = fs::read(&oldest).unwrap();
    logs.age();
    let (expected, leftovers) = (close(logs), [oldest, segment_folder(folder.path()).join("next")]);
    leftovers.iter().for_each(|file| fs::write(file, &content).unwrap());
    assert!(reopen(folder.path()).unwrap() == expected);
    assert!(!leftovers.iter().any(|file| file.exists()));
}

#[test]
fn damage_after_the_start_is_noticed_and_not_copied() {
    let folder = TempDir::new().unwrap();
    let mut logs = Logs::create(open(folder.path()).unwrap());
    logs.append(QUIET, 1, u64::MAX);
    flip_bit(&segments(folder.path())[0], marked_end(folder.path()) - 1, 0);
    assert_damaged(logs.store.reader().entries(QUIET, LogIndex(1), LogIndex(1), 0), "has a wrong checksum");
    logs.append(BUSY, 200, u64::MAX);
    logs.append(BUSY, 0, 0);
    assert_damaged(logs.store.write(&Default::default()), "entry 1 has a wrong checksum");
}
