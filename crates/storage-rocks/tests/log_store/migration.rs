//! The migration of logs from RocksDB to segments.

use std::fs;
use std::ops::RangeInclusive;
use std::path::Path;

use raft::{Entry, LogIndex};
use storage::log_store::{LogStore, LogStoreError};
use storage_rocks::disk::free_bytes;
use storage_rocks::log_store::{DiskLogStore, LogSettings};
use tempfile::TempDir;

use super::legacy::{LegacyLog, entry_key, format_record};
use super::{BUSY, Logs, open, read_all, segment_folder, segments};
use crate::rocks::files::{append, copy, ending, entry};
use crate::rocks::full::Disk;
use crate::strace::{run, trace};

const FOLDER: &str = "KV_STORAGE_TEST_FOLDER";

/// Creates a database that has the first half of `count` entries in tables, and the rest in its write-ahead log.
fn legacy_log(folder: &Path, count: u64) {
    LegacyLog::with_replica(folder, BUSY).append(BUSY, (1..=count / 2).map(entry));
    LegacyLog::open(folder).append(BUSY, (count / 2 + 1..=count).map(entry));
}

fn entries(indexes: RangeInclusive<u64>) -> Vec<Entry> {
    indexes.map(entry).collect()
}

#[track_caller]
fn assert_opens_with(folder: &Path, count: u64) {
    assert!(read_all(&open(folder).unwrap().reader()).unwrap() == [entries(1..=count)]);
}

/// Returns the record with the format, which older programs look at first.
fn stored_format(folder: &Path) -> Vec<u8> {
    LegacyLog::open(folder).db.get([0]).unwrap().unwrap().split_off(4)
}

#[test]
fn a_new_log_begins_in_segments_and_keeps_older_programs_out() {
    let folder = TempDir::new().unwrap();
    drop(open(folder.path()).unwrap());
    assert_eq!(segments(folder.path()).len(), 1);
    assert_eq!(stored_format(folder.path()), format_record(2).1);
}

/// The entries take several batches of the copy.
#[test]
fn the_first_start_moves_the_logs_and_frees_their_old_space() {
    let folder = TempDir::new().unwrap();
    legacy_log(folder.path(), 25_000);
    open(folder.path()).unwrap().write(&append(entries(25_001..=25_001))).unwrap();
    assert_opens_with(folder.path(), 25_001);
    let old_files = [".sst", ".blob", ".log"].into_iter().flat_map(|end| ending(folder.path(), end));
    let old_bytes: u64 = old_files.map(|file| fs::metadata(file).unwrap().len()).sum();
    assert!(old_bytes < 10_000, "{old_bytes}");
    assert_eq!(stored_format(folder.path()), format_record(2).1);
}

/// An earlier release may have gone on with the database after it had made a complete copy.
#[test]
fn an_outdated_copy_is_discarded() {
    let (folder, moved) = (TempDir::new().unwrap(), TempDir::new().unwrap());
    legacy_log(folder.path(), 100);
    copy(folder.path(), moved.path());
    drop(open(moved.path()).unwrap());
    copy(&segment_folder(moved.path()), &segment_folder(folder.path()));
    LegacyLog::open(folder.path()).append(BUSY, entries(101..=105));
    assert_opens_with(folder.path(), 105);
}

#[test]
#[ignore = "started by the tests below"]
fn opens() {
    open(Path::new(&std::env::var_os(FOLDER).unwrap())).unwrap();
}

/// Kills a process that opens a copy of `original`, once before each system call that syncs, renames or writes in place.
/// Passes each folder to `check`.
fn kill_everywhere(original: &Path, check: impl Fn(&Path)) {
    for calls in ["fsync", "fdatasync", "pwrite64", "?rename,?renameat,?renameat2"] {
        let is_killed_at = |count: &usize| {
            let folder = TempDir::new().unwrap();
            copy(original, folder.path());
            let options =
                [&format!("--trace={calls}")[..], &format!("--inject={calls}:signal=KILL:when={count}")];
            let (output, _) =
                run("log_store::migration::opens", &options, &[(FOLDER, folder.path().as_os_str())]);
            assert!(output.status.success() || output.status.code().is_none(), "{output:?}");
            println!("{calls}, call {count}");
            check(folder.path());
            !output.status.success()
        };
        assert!((1..).take_while(is_killed_at).count() > 1, "{calls}");
    }
}

#[test]
fn a_crash_at_any_point_of_the_migration_loses_nothing() {
    let folder = TempDir::new().unwrap();
    legacy_log(folder.path(), 100);
    kill_everywhere(folder.path(), |folder| assert_opens_with(folder, 100));
}

#[test]
fn a_crash_at_any_point_of_the_first_start_leaves_a_log_that_opens() {
    kill_everywhere(TempDir::new().unwrap().path(), |folder| {
        assert!(Logs::create(open(folder).unwrap()).is_intact());
    });
}

/// A kill cannot show a missing sync, so this reads the system calls.
#[test]
fn the_copy_is_durable_before_the_database_is_retired() {
    let folder = TempDir::new().unwrap();
    legacy_log(folder.path(), 100);
    let options = ["-y", "-s", "0", "--signal=none", "--trace=write,pwrite64,fsync,fdatasync"];
    let calls = trace("log_store::migration::opens", &options, &[(FOLDER, folder.path().as_os_str())]);
    let calls: Vec<_> = calls.lines().collect();
    let last_of_copy = calls.iter().rposition(|call| call.contains("db/segments")).unwrap();
    assert!(calls[last_of_copy].contains("fsync(") && calls[last_of_copy].contains("segments/mark>"));
    let is_retiring = |call: &&str| call.contains("write(") && call.contains(".log>");
    // RocksDB itself writes an empty batch when it opens the database.
    let retired =
        last_of_copy + calls[last_of_copy..].iter().position(is_retiring).expect("it is retired last");
    let synced = |file: &str| {
        calls[retired..].iter().position(|call| call.contains("sync(") && call.contains(file)).unwrap()
    };
    assert!(synced(".log>") < synced("/mark>"));
}

#[test]
fn a_disk_without_space_for_the_copy_keeps_the_logs_and_says_what_is_needed() {
    let Some(disk) = Disk::new("size=64m") else { return };
    legacy_log(disk.path(), 10_000);
    let filler = disk.path().join("filler");
    let leave_free = |bytes: u64| {
        fs::write(&filler, []).unwrap();
        fs::write(&filler, vec![0; (free_bytes(disk.path()).unwrap() - bytes) as usize]).unwrap();
    };
    leave_free(6 << 20);
    let error = open(disk.path()).err().unwrap();
    let LogStoreError::NoSpaceToMigrate { needed, free } = error else { panic!("{error}") };
    assert!(free < needed && !segment_folder(disk.path()).exists(), "{error}");
    assert_eq!(stored_format(disk.path()), format_record(1).1);
    // RocksDB takes some space before the free space is measured.
    leave_free(needed + (1 << 20));
    assert_opens_with(disk.path(), 10_000);
}

/// The disk has enough bytes, but only as many inodes as RocksDB needs to open the database.
#[test]
fn a_copy_that_fills_the_disk_is_undone() {
    let original = TempDir::new().unwrap();
    LegacyLog::with_replica(original.path(), BUSY).append(BUSY, entries(1..=40_000));
    drop(LegacyLog::open(original.path()));
    let settings = LogSettings { segment_bytes: 64 << 10, ..LogSettings::default() };
    for free_inodes in 0.. {
        // Each round needs a new disk, because RocksDB leaves files behind if it cannot open the database.
        let Some(disk) = Disk::new("size=256m,nr_inodes=64") else { return };
        copy(original.path(), disk.path());
        let names = (0..).map(|number: u32| disk.path().join(number.to_string()));
        let fillers: Vec<_> = names.take_while(|file| fs::write(file, []).is_ok()).collect();
        let (freed, kept) = fillers.split_at(free_inodes);
        freed.iter().for_each(|file| fs::remove_file(file).unwrap());
        match DiskLogStore::open(disk.path(), &settings).err() {
            Some(LogStoreError::NoSpace) => continue,
            Some(LogStoreError::NoSpaceToMigrate { needed, free }) => assert!(needed <= free),
            other => panic!("{free_inodes} inodes: {other:?}"),
        }
        assert!(!segment_folder(disk.path()).exists());
        kept.iter().for_each(|file| fs::remove_file(file).unwrap());
        return assert_opens_with(disk.path(), 40_000);
    }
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

#[test]
fn a_log_of_a_newer_version_is_refused() {
    let folder = TempDir::new().unwrap();
    LegacyLog::open(folder.path()).write([format_record(3)]);
    assert_eq!(open(folder.path()).err(), Some(LogStoreError::NewerFormat { found: 3, supported: 2 }));
}

#[test]
fn a_missing_entry_and_a_record_under_the_wrong_key_are_damage() {
    let [second, third] = [2, 3].map(|index| entry_key(BUSY, LogIndex(index)));
    for is_missing in [true, false] {
        let folder = TempDir::new().unwrap();
        legacy_log(folder.path(), 4);
        let LegacyLog { db, .. } = LegacyLog::open(folder.path());
        if is_missing { db.delete(&second) } else { db.put(&second, db.get(&third).unwrap().unwrap()) }
            .unwrap();
        drop(db);
        assert!(matches!(open(folder.path()), Err(LogStoreError::Corruption { .. })));
        assert!(segments(folder.path()).is_empty());
    }
}
