//! Damages the files in random places. Afterwards, a database must either contain everything or report the damage.

use std::collections::BTreeMap;
use std::fs::{self, OpenOptions};
use std::path::{Path, PathBuf};

use raft::{Entry, LogIndex};
use storage::engine::{Batch, Cursor, Engine, EngineError, Span, View};
use storage::log_store::{LogReader, LogStore, LogStoreError};
use storage_rocks::log_store::{DiskLogStore, LogSettings};
use storage_rocks::{EngineSettings, RocksEngine};
use tempfile::TempDir;

use crate::log_store::legacy::LegacyLog;
use crate::log_store::segments;
use crate::rocks::files::{RANGE, Rng, copy, ending, entry, flip_bit};

/// Damages a file in a random way, and returns a description.
fn damage(file: &Path, rng: &mut Rng) -> String {
    let length = usize::try_from(fs::metadata(file).expect("it should exist").len()).expect("it should fit");
    let at = rng.below(length);
    let done = match rng.below(8) {
        0 => {
            let file = OpenOptions::new().write(true).open(file).expect("it should exist");
            file.set_len(at as u64).expect("truncating should succeed");
            "truncated at"
        }
        1 => {
            let mut bytes = fs::read(file).expect("it should exist");
            let sector = at / 512 * 512;
            bytes[sector..length.min(sector + 512)].fill(0);
            fs::write(file, bytes).expect("the write should succeed");
            "a zeroed sector around"
        }
        2 => {
            fs::remove_file(file).expect("it should exist");
            "removed instead of damaged at"
        }
        _ => {
            flip_bit(file, at, rng.below(8));
            "a flipped bit in byte"
        }
    };
    format!("{}: {done} {at} of {length}", file.display())
}

/// Returns all files that matter. Nothing relies on RocksDB's LOG, LOCK, IDENTITY and OPTIONS.
fn files(folder: &Path) -> Vec<PathBuf> {
    let mut files = vec![folder.join("mark"), folder.join("db/segments/mark")];
    files.extend(segments(folder));
    for end in [".log", ".sst", ".blob", "CURRENT"] {
        files.extend(ending(folder, end));
    }
    let manifests = fs::read_dir(folder.join("db")).expect("a database should exist");
    let manifests = manifests.map(|file| file.expect("the folder should be readable").path());
    files.extend(manifests.filter(|file| file.to_string_lossy().contains("MANIFEST")));
    // An engine has write-ahead logs too, but they are empty.
    files.retain(|file| fs::metadata(file).is_ok_and(|file| file.len() > 0));
    files
}

/// Damages copies of a folder `rounds` times, each in the database in `within`. `check` returns whether the damage was
/// noticed, and fails if data is wrong or missing without notice.
pub(crate) fn sweep(folder: &Path, within: &str, rounds: usize, check: impl Fn(&Path, &str) -> bool) {
    let mut noticed = BTreeMap::<String, (usize, usize)>::new();
    let mut rng = Rng(1);
    for round in 0..rounds {
        let disk = TempDir::new().expect("a temporary folder");
        copy(folder, disk.path());
        let files = files(&disk.path().join(within));
        let file = &files[round % files.len()];
        let done = damage(file, &mut rng);
        let kind = file
            .extension()
            .or(file.file_stem())
            .expect("the file should have a name")
            .to_string_lossy()
            .into_owned();
        let counts = noticed.entry(kind.split('-').next().unwrap_or_default().into()).or_default();
        counts.0 += 1;
        counts.1 += usize::from(check(disk.path(), &done));
    }
    println!("kind of file: (damaged, noticed): {noticed:?}");
    assert!(noticed.values().all(|(_, noticed)| *noticed > 0), "{noticed:?}");
}

/// Creates the log of an earlier release, with entries in tables and in the write-ahead log.
fn log(folder: &Path) -> Vec<Entry> {
    let mut last = 0;
    for start in 0..4 {
        let log = if start == 0 { LegacyLog::with_replica(folder, RANGE) } else { LegacyLog::open(folder) };
        for _ in 0..40 {
            log.append(RANGE, (last + 1..last + 4).map(entry));
            last += 3;
        }
    }
    (1..=last).map(entry).collect()
}

fn read_log(folder: &Path) -> Result<Vec<Entry>, LogStoreError> {
    let store = DiskLogStore::open(folder, &LogSettings::default())?;
    store.reader().replicas()?;
    store.reader().entries(RANGE, LogIndex(1), LogIndex(u64::MAX), usize::MAX)
}

#[test]
fn damage_to_a_log_in_rocksdb_is_noticed() {
    let folder = TempDir::new().expect("a temporary folder");
    let entries = log(folder.path());
    sweep(folder.path(), "", 250, |folder, done| match read_log(folder) {
        Ok(found) => {
            assert!(found == entries, "{done}: {} of {} entries are left", found.len(), entries.len());
            false
        }
        Err(LogStoreError::Corruption { .. }) => true,
        Err(other) => panic!("{done}: {other}"),
    });
}

fn open_engine(folder: &Path) -> Result<RocksEngine, EngineError> {
    RocksEngine::open(
        folder,
        &EngineSettings { memtable_bytes: 64 << 10, cache_bytes: 1 << 20, ..EngineSettings::default() },
    )
}

type Content = Vec<(Vec<u8>, Vec<u8>)>;

fn engine(folder: &Path) -> Content {
    let engine = open_engine(folder).expect("nothing should be damaged");
    let mut content = BTreeMap::new();
    for flush in 0..12_u32 {
        let mut batch = Batch::default();
        for number in 0..60 {
            let key = (flush * 31 + number * 7).to_be_bytes().to_vec();
            let value = vec![flush as u8; if number % 16 == 0 { 5_000 } else { 150 }];
            batch.put(key.clone(), value.clone());
            content.insert(key, value);
        }
        engine.write(batch).expect("the write should succeed");
        engine.flush().expect("the flush should succeed");
    }
    content.into_iter().collect()
}

fn read_engine(engine: &RocksEngine) -> Result<Content, EngineError> {
    let view = engine.view();
    let span = Span { start: Vec::new(), end: vec![0xff; 5] };
    let mut cursor = view.cursor(&span);
    let mut content = Content::new();
    cursor.seek(&span.start)?;
    while let Some((key, value)) = cursor.entry() {
        content.push((key.to_vec(), value.to_vec()));
        cursor.next()?;
    }
    Ok(content)
}

fn is_noticed(found: Result<Content, EngineError>, content: &Content, done: &str) -> bool {
    match found {
        Ok(found) => {
            assert!(found == *content, "{done}: {} of {} keys are left", found.len(), content.len());
            false
        }
        Err(EngineError::Corruption { .. }) => true,
        Err(other) => panic!("{done}: {other}"),
    }
}

#[test]
fn damage_to_an_engine_is_noticed() {
    let folder = TempDir::new().expect("a temporary folder");
    let content = engine(folder.path());
    let read = |folder: &Path| read_engine(&open_engine(folder)?);
    sweep(folder.path(), "", 250, |folder, done| is_noticed(read(folder), &content, done));
}

/// Creates a staging area with several files.
fn staging(folder: &Path) -> Content {
    let engine = open_engine(folder).expect("nothing should be damaged");
    let area = engine.staging("1").expect("it should open");
    let mut content = Content::new();
    for piece in 0..5_u8 {
        let entry = |key: u8| (vec![piece, key], vec![key; if key.is_multiple_of(16) { 5_000 } else { 150 }]);
        let entries: Vec<_> = (0..250).map(entry).collect();
        let span = Span { start: vec![piece], end: vec![piece + 1] };
        let mut source = entries.iter().map(|(key, value)| Ok((key.clone().into(), value.clone().into())));
        area.ingest(&[span], &mut source).expect("the ingestion should succeed");
        content.extend(entries);
    }
    content
}

#[test]
fn damage_to_a_staging_area_is_noticed() {
    let folder = TempDir::new().expect("a temporary folder");
    let content = staging(folder.path());
    let read = |folder: &Path| {
        let engine = open_engine(folder)?;
        engine.adopt(&[Span { start: vec![0], end: vec![9] }], &engine.staging("1")?)?;
        read_engine(&engine)
    };
    sweep(folder.path(), "staged/1", 150, |folder, done| is_noticed(read(folder), &content, done));
}

/// Creates a log in RocksDB whose last write can be torn. Returns the newest write-ahead log, where its last write begins, its
/// content, and the mark from before that write.
fn torn(folder: &Path) -> (PathBuf, usize, Vec<u8>, Vec<u8>) {
    let (legacy, mark) = (LegacyLog::with_replica(folder, RANGE), folder.join("mark"));
    // Together with the last write, this spans several blocks of 32 KiB.
    legacy.append(RANGE, (1..100).map(entry));
    let log = ending(folder, ".log").pop().expect("a write-ahead log should exist");
    let (before, marked) =
        (fs::metadata(&log).expect("it should exist").len(), fs::read(mark).expect("the mark should exist"));
    legacy.append(RANGE, (100..250).map(entry));
    let bytes = fs::read(&log).expect("it should exist");
    (log, usize::try_from(before).expect("it should fit"), bytes, marked)
}

/// A loss of power may leave any part of a write that was not reported yet.
#[test]
fn a_torn_write_is_discarded() {
    let folder = TempDir::new().expect("a temporary folder");
    let (log, before, bytes, mark) = torn(folder.path());
    let name = log.strip_prefix(folder.path()).expect("the log should be in the folder");
    let mut rng = Rng(3);
    for round in 0..60 {
        let disk = TempDir::new().expect("a temporary folder");
        copy(folder.path(), disk.path());
        fs::write(disk.path().join("mark"), &mark).expect("the write should succeed");
        let mut left = bytes.clone();
        let cut = before + rng.below(left.len() - before);
        // The file may end early, or have its full length while all or some of its last bytes are still zeros.
        match round % 3 {
            0 => left.truncate(cut),
            1 => left[cut..].fill(0),
            _ => left[cut..bytes.len().min(cut + 4_096)].fill(0),
        }
        fs::write(disk.path().join(name), left).expect("the write should succeed");
        let found = read_log(disk.path()).map(|found| found.len());
        assert_eq!(found, Ok(99), "round {round}: cut at {cut}, {before} were synced, of {}", bytes.len());
    }
}
