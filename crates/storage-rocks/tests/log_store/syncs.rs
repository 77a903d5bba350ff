//! The order of writes, syncs and renames. Killing a process cannot show a missing sync, so this reads its system calls.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use tempfile::TempDir;

use super::{BUSY, Logs, mark, open};
use crate::strace::trace;

const FOLDER: &str = "KV_STORAGE_TEST_FOLDER";

#[test]
#[ignore = "started by the test below"]
fn creates_recycles_and_deletes_segments() {
    let folder = std::env::var_os(FOLDER).unwrap();
    let folder = Path::new(&folder);
    let mut logs = Logs::create(open(folder).unwrap());
    (0..20).for_each(|_| _ = logs.append(BUSY, 100, u64::MAX));
    logs.age();
    // The last record is found at the next start, but nobody knows whether its sync has succeeded.
    let (bounds, old_mark) = (logs.bounds, fs::read(mark(folder)).unwrap());
    logs.append(BUSY, 0, u64::MAX);
    drop(logs);
    fs::write(mark(folder), old_mark).unwrap();
    Logs { store: open(folder).unwrap(), bounds }.age();
}

#[test]
fn nothing_relies_on_what_is_not_durable_yet() {
    let folder = TempDir::new().unwrap();
    let traced = "--trace=pwrite64,fsync,fdatasync,?rename,?renameat,?renameat2,?unlink,?unlinkat";
    let calls = trace(
        "log_store::syncs::creates_recycles_and_deletes_segments",
        &["-y", "-s", "0", "--signal=none", traced],
        &[(FOLDER, folder.path().join("log").as_os_str())],
    );

    // The files with changes that are not durable. The folder has the empty name.
    let mut dirty = BTreeSet::new();
    let (mut seen, mut written, mut latest, mut repeated) = (BTreeSet::new(), BTreeSet::new(), None, 0);
    for (call, rest) in calls.lines().filter_map(|line| line.split_once("db/segments")) {
        let file = rest.trim_start_matches('/').split(['>', '"']).next().unwrap();
        let kind =
            ["pwrite", "sync", "rename", "unlink"].into_iter().find(|kind| call.contains(kind)).unwrap();
        assert!(kind == "sync" || dirty.is_empty(), "{call}{rest} comes before the sync of {dirty:?}");
        match kind {
            "sync" => _ = dirty.remove(file),
            "pwrite" if file != "mark" => _ = dirty.insert(file),
            "rename" => _ = dirty.insert(""),
            _ => {}
        }
        if kind == "pwrite" && file.ends_with(".segment") {
            let offset = rest.rsplit(", ").next().unwrap().split([')', ' ']).next().unwrap();
            repeated += usize::from(written.contains(&(file, offset)));
            latest = Some((file, offset));
        } else if kind == "pwrite" && file == "mark" {
            // The mark follows each record, but not the zeros ahead of one.
            written.extend(latest.take());
        }
        seen.insert((kind, file.ends_with(".segment")));
    }
    assert_eq!(seen.len(), 8, "{seen:?}");
    assert_eq!(repeated, 1, "the record after the old mark must be written again");
}
