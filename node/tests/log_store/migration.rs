//! The move from RocksDB to segments.

use std::fs;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc;
use std::thread;

use node::log_store::{DiskLogStore, LogSettings, Phase, Upkeep};
use storage::log_store::{LogStore, LogStoreError};
use store::types::ClusterVersion;
use tempfile::TempDir;

use super::{BUSY, Logs, QUIET, open, read_all, segment_folder, segments};
use crate::rocks::files::{copy, ending};
use crate::rocks::full::Disk;

fn open_old(folder: &Path) -> DiskLogStore {
    DiskLogStore::open(folder, &LogSettings { memtable_bytes: 256 << 10, ..LogSettings::default() }).unwrap()
}

fn old_logs(folder: &Path) -> Logs {
    let mut logs = Logs::create(open_old(folder));
    (0..20).for_each(|_| _ = logs.append(BUSY, 100, 500) + logs.append(QUIET, 3, u64::MAX));
    logs
}

#[test]
fn the_logs_stay_in_rocksdb_while_a_release_could_open_them() {
    let folder = TempDir::new().unwrap();
    let mut logs = old_logs(folder.path());
    logs.store.upgrade(ClusterVersion::TRANSACTIONS, Phase::Running).unwrap();
    assert!(!segment_folder(folder.path()).exists());
}

#[test]
fn readers_do_not_notice_the_move_and_the_old_space_is_freed() {
    let folder = TempDir::new().unwrap();
    let mut logs = old_logs(folder.path());
    let (reader, expected, is_done) = (logs.store.reader(), logs.expected(), AtomicBool::new(false));
    thread::scope(|scope| {
        scope.spawn(|| {
            while !is_done.load(Ordering::Relaxed) {
                assert!(read_all(&reader).unwrap() == expected);
            }
        });
        let upgraded = logs.store.upgrade(ClusterVersion::MANY_MEMBERS, Phase::Running);
        is_done.store(true, Ordering::Relaxed);
        upgraded.unwrap();
    });
    logs.append(BUSY, 1, u64::MAX);
    let expected = logs.expected();
    assert!(read_all(&reader).unwrap() == expected);
    drop((logs, reader));

    assert!(read_all(&open_old(folder.path()).reader()).unwrap() == expected);
    let old_files = [".sst", ".blob", ".log"].into_iter().flat_map(|end| ending(folder.path(), end));
    let old_bytes: u64 = old_files.map(|file| fs::metadata(file).unwrap().len()).sum();
    assert!(old_bytes < 10_000, "{old_bytes}");
}

#[test]
fn an_interrupted_move_begins_again() {
    let (folder, moved) = (TempDir::new().unwrap(), TempDir::new().unwrap());
    let bounds = old_logs(folder.path()).bounds;
    copy(folder.path(), moved.path());
    drop(open(moved.path()).unwrap());
    copy(&segment_folder(moved.path()), &segment_folder(folder.path()));
    // The copy is outdated from here on.
    let mut logs = Logs { store: open_old(folder.path()), bounds };
    logs.append(QUIET, 5, u64::MAX);
    assert!(segments(folder.path()).is_empty());
    logs.store.upgrade(ClusterVersion::NEWEST, Phase::Running).unwrap();
    assert!(logs.is_intact() && !segments(folder.path()).is_empty());
}

/// Checks that the logs go on in RocksDB, and that they move at the next start, after `meanwhile`.
fn assert_postponed(folder: &Path, mut logs: Logs, meanwhile: impl FnOnce()) {
    let (report, reports) = mpsc::channel();
    logs.store.when_in_segments(move || report.send(()).unwrap());
    logs.store.upgrade(ClusterVersion::NEWEST, Phase::Running).unwrap();
    logs.append(BUSY, 1, u64::MAX);
    assert!(logs.is_intact() && !segment_folder(folder).exists() && reports.try_recv().is_err());
    meanwhile();
    let expected = logs.expected();
    drop(logs);
    assert!(read_all(&open(folder).unwrap().reader()).unwrap() == expected);
    assert!(!segments(folder).is_empty());
}

#[test]
fn large_logs_do_not_move_while_others_wait() {
    let folder = TempDir::new().unwrap();
    let mut logs = Logs::create(DiskLogStore::open(folder.path(), &LogSettings::default()).unwrap());
    (0..30).for_each(|_| _ = logs.append(BUSY, 1_000, u64::MAX));
    assert_postponed(folder.path(), logs, || ());
}

#[test]
fn the_move_leaves_the_reserve_free() {
    let folder = TempDir::new().unwrap();
    let settings = LogSettings { reserve_bytes: u64::MAX, ..LogSettings::default() };
    let logs = Logs::create(DiskLogStore::open(folder.path(), &settings).unwrap());
    assert_postponed(folder.path(), logs, || ());
}

#[test]
fn a_volume_of_its_own_only_needs_room_for_the_log() {
    for (memtable_bytes, moves) in [(2 << 20, true), (16 << 20, false)] {
        let Some(disk) = Disk::new("size=64m") else { return };
        let settings = LogSettings { reserve_bytes: 5 << 30, memtable_bytes, ..LogSettings::default() };
        let mut logs = Logs::create(DiskLogStore::open(disk.path(), &settings).unwrap());
        logs.store.upgrade(ClusterVersion::NEWEST, Phase::Running).unwrap();
        assert_eq!(segment_folder(disk.path()).exists(), moves);
    }
}

/// The disk has enough bytes, but too few inodes.
#[test]
fn a_move_that_fills_the_disk_is_undone() {
    let Some(disk) = Disk::new("size=64m,nr_inodes=64") else { return };
    let mut logs = Logs::create(DiskLogStore::open(disk.path(), &LogSettings::default()).unwrap());
    logs.append(BUSY, 100, u64::MAX);
    let names = (0..).map(|number: u32| disk.path().join(number.to_string()));
    let mut fillers: Vec<_> = names.take_while(|file| fs::write(file, []).is_ok()).collect();
    fillers.drain(..2).for_each(|file| fs::remove_file(file).unwrap());
    assert_postponed(disk.path(), logs, || fillers.iter().for_each(|file| fs::remove_file(file).unwrap()));
}

#[test]
fn segments_without_their_database_are_kept() {
    let folder = TempDir::new().unwrap();
    drop(Logs::create(open(folder.path()).unwrap()));
    let files = ending(folder.path(), "").into_iter().chain([folder.path().join("mark")]);
    files.filter(|file| file.is_file()).for_each(|file| fs::remove_file(file).unwrap());
    assert!(matches!(open(folder.path()), Err(LogStoreError::Corruption { .. })));
    assert!(!segments(folder.path()).is_empty());
}
