//! Staging areas: what they cost, and what a crash may leave of them.

use std::collections::BTreeMap;
use std::fs;
use std::io::ErrorKind;
use std::ops::Range;
use std::os::unix::fs::{MetadataExt, symlink};
use std::path::Path;

use bytes::Bytes;
use storage::engine::{Batch, Engine, IngestEntry, Span, View};
use storage_rocks::{EngineSettings, RocksEngine};
use tempfile::TempDir;

use crate::rocks::files::{Rng, ending};

const PIECES: u8 = 6;
/// The number of keys in a piece. Every 20th has a large value.
const KEYS: u8 = 200;
const SMALL: usize = 100;
const LARGE: usize = 100_000;

fn open(folder: &Path) -> RocksEngine {
    // The smallest tables, so that a piece can have several.
    let settings = EngineSettings { memtable_bytes: 1 << 20, table_bytes: 0, ..EngineSettings::default() };
    RocksEngine::open(folder, &settings).expect("it should open")
}

/// Returns a value that cannot be compressed. It is always the same for a key.
fn value([piece, key]: [u8; 2]) -> Bytes {
    let length = if key % 20 == 7 { LARGE } else { SMALL };
    let mut rng = Rng(u64::from(piece) << 8 | u64::from(key));
    (0..length).map(|_| rng.below(256) as u8).collect()
}

fn keys(pieces: Range<u8>) -> impl Iterator<Item = [u8; 2]> {
    pieces.flat_map(|piece| (0..KEYS).map(move |key| [piece, key]))
}

fn span(pieces: Range<u8>) -> [Span; 1] {
    [Span { start: vec![pieces.start], end: vec![pieces.end] }]
}

fn ingest(engine: &RocksEngine, pieces: Range<u8>) {
    let mut entries = keys(pieces.clone()).map(|key| IngestEntry::Ok((Bytes::from_owner(key), value(key))));
    engine.ingest(&span(pieces), &mut entries).expect("the ingestion should succeed");
}

/// Checks all values, except those that were removed.
fn check(engine: &RocksEngine, removed: impl Fn([u8; 2]) -> bool) {
    let view = engine.view();
    for key in keys(0..PIECES) {
        let found = view.get(&key).expect("nothing should be damaged");
        assert!(found == (!removed(key)).then(|| value(key)), "{key:?}");
    }
}

/// Returns the disk space that a folder takes, in bytes. Linked files count once.
fn space(folder: &Path) -> u64 {
    fn add(folder: &Path, files: &mut BTreeMap<u64, u64>) {
        for file in fs::read_dir(folder).expect("the folder should exist") {
            let file = file.expect("the folder should be readable");
            let about = match file.metadata() {
                // RocksDB deletes obsolete files in the background.
                Err(error) if error.kind() == ErrorKind::NotFound => continue,
                about => about.expect("the file should be readable"),
            };
            files.insert(about.ino(), about.blocks() * 512);
            if about.is_dir() {
                add(&file.path(), files);
            }
        }
    }
    let mut files = BTreeMap::new();
    add(folder, &mut files);
    files.values().sum()
}

/// No hard link leads to another file system, so this is like a volume that has none.
#[test]
fn adoption_copies_the_files_if_it_cannot_link_them() {
    let folder = TempDir::new().expect("a temporary folder");
    let device = |folder: &TempDir| fs::metadata(folder).expect("it should exist").dev();
    let Some(other) = TempDir::new_in("/dev/shm").ok().filter(|other| device(other) != device(&folder))
    else {
        eprintln!("SKIPPED, this machine has no second file system at /dev/shm");
        return;
    };
    drop(open(folder.path()));
    let staged = folder.path().join("staged");
    fs::remove_dir(&staged).and_then(|()| symlink(&other, &staged)).expect("it should be replaced");
    let engine = open(folder.path());
    let area = engine.staging("1").expect("it should open");
    (0..PIECES).for_each(|piece| ingest(&area, piece..piece + 1));
    engine.adopt(&span(0..PIECES), &area).expect("the adoption should succeed");
    assert_eq!(fs::read_dir(folder.path().join("incoming")).expect("it should exist").count(), 0);
    drop(area);
    check(&engine.staging("1").expect("it should open"), |_| false);
    engine.discard_staging("1").expect("the deletion should succeed");
    drop(engine);
    check(&open(folder.path()), |_| false);
}

#[test]
fn adoption_shares_the_files() {
    let folder = TempDir::new().expect("a temporary folder");
    for piece in 0..PIECES {
        ingest(&open(folder.path()).staging("1").expect("it should open"), piece..piece + 1);
    }
    let engine = open(folder.path());
    let area = engine.staging("1").expect("it should open");
    let before = space(folder.path());
    assert!(before > u64::from(PIECES) * 1_000_000);
    engine.adopt(&span(0..PIECES), &area).expect("the adoption should succeed");
    check(&engine, |_| false);
    let more = space(folder.path()).saturating_sub(before);
    assert!(more < 64 << 10, "adopting {before} bytes took {more} more");
    assert_eq!(fs::read_dir(folder.path().join("incoming")).expect("it should exist").count(), 0);
    check(&area, |_| false);
    drop(area);
    engine.discard_staging("1").expect("the deletion should succeed");
    check(&engine, |_| false);
    drop(engine);

    let engine = open(folder.path());
    assert_eq!(engine.stagings(), Ok(Vec::new()));
    check(&engine, |_| false);
    // Removes one key per piece, so that all files are compacted, which moves large values to files of their own.
    assert_eq!(ending(folder.path(), ".blob").len(), 0);
    let spans: Vec<_> =
        (0..PIECES).map(|piece| Span { start: vec![piece, 50], end: vec![piece, 51] }).collect();
    engine.remove(&spans).expect("the removal should succeed");
    let moved: u64 = ending(folder.path(), ".blob")
        .iter()
        .map(|file| fs::metadata(file).expect("the file should exist").len())
        .sum();
    assert!(moved > u64::from(PIECES) * 1_000_000, "{moved} bytes were moved");
    check(&engine, |[_, key]| key == 50);
}

#[test]
fn interrupted_creations_and_deletions_are_harmless() {
    let folder = TempDir::new().expect("a temporary folder");
    let engine = open(folder.path());
    drop(engine.staging("1").expect("it should open"));
    drop(engine);
    let staged = folder.path().join("staged");
    // RocksDB creates these last.
    for file in ["CURRENT", ".log"].iter().flat_map(|end| ending(&staged.join("1"), end)) {
        fs::remove_file(file).expect("it should exist");
    }
    fs::create_dir(staged.join("2")).expect("it should not exist");
    fs::write(staged.join("2/mark"), []).expect("the write should succeed");
    fs::create_dir(staged.join("3")).expect("it should not exist");
    fs::create_dir_all(staged.join("4.discarded/db")).expect("it should not exist");

    let engine = open(folder.path());
    assert_eq!(engine.stagings(), Ok(["1", "2", "3"].map(String::from).to_vec()));
    assert!(!staged.join("4.discarded").exists());
    for name in ["1", "2", "3"] {
        ingest(&engine.staging(name).expect("it should open"), 0..1);
        engine.discard_staging(name).expect("the deletion should succeed");
    }
    assert_eq!(fs::read_dir(staged).expect("it should exist").count(), 0);
}

fn assert_estimate(engine: &RocksEngine, pieces: Range<u8>) {
    let actual = keys(pieces.clone()).map(|key| key.len() + value(key).len()).sum::<usize>() as f64;
    let estimate =
        engine.estimate(&span(pieces.clone())).expect("the estimate should succeed").stored_bytes as f64;
    assert!((0.8..1.2).contains(&(estimate / actual)), "{pieces:?}: {estimate} instead of {actual}");
}

#[test]
fn sizes_are_estimated() {
    let folder = TempDir::new().expect("a temporary folder");
    let engine = RocksEngine::open(folder.path(), &EngineSettings::default()).expect("it should open");
    let area = engine.staging("1").expect("it should open");
    ingest(&area, 0..PIECES);
    assert_estimate(&area, 0..PIECES);
    assert_estimate(&area, 1..PIECES);
    // In memtables, and then in tables and files with large values.
    let mut batch = Batch::default();
    keys(0..PIECES).for_each(|key| batch.put(key.to_vec(), value(key)));
    engine.write(batch).expect("the write should succeed");
    assert_estimate(&engine, 0..PIECES);
    engine.flush().expect("the flush should succeed");
    assert_estimate(&engine, 0..PIECES);
    assert_estimate(&engine, 1..PIECES);
}

/// A range that has moved here has its large values in its tables, unlike those that were written here.
#[test]
fn large_values_are_not_attributed_to_an_ingested_range() {
    const VALUES: u32 = 2_000;
    const LENGTH: usize = 4 << 10;
    let folder = TempDir::new().expect("a temporary folder");
    let engine = RocksEngine::open(folder.path(), &EngineSettings::default()).expect("it should open");
    let entries = |piece: u8| {
        let mut rng = Rng(piece.into());
        (0..VALUES).map(move |number| {
            let value: Bytes = (0..LENGTH).map(|_| rng.below(256) as u8).collect();
            ([&[piece][..], &number.to_be_bytes()].concat(), value)
        })
    };
    let mut batch = Batch::default();
    (0..3).flat_map(entries).for_each(|(key, value)| batch.put(key, value));
    engine.write(batch).expect("the write should succeed");
    let mut moved = entries(3).map(|(key, value)| Ok((key.into(), value)));
    engine.ingest(&span(3..4), &mut moved).expect("the ingestion should succeed");
    for piece in 0..4 {
        let estimate =
            engine.estimate(&span(piece..piece + 1)).expect("the estimate should succeed").stored_bytes;
        let ratio = estimate as f64 / (VALUES as usize * LENGTH) as f64;
        assert!((0.5..1.5).contains(&ratio), "piece {piece}: {ratio}");
    }
}

/// The files of an ingestion are compressed.
#[test]
fn the_size_of_compressed_data_is_estimated() {
    let folder = TempDir::new().expect("a temporary folder");
    let engine = RocksEngine::open(folder.path(), &EngineSettings::default()).expect("it should open");
    let entries = (0..10_000_u32).map(|key| {
        let value = format!("{{\"name\": \"user {key}\", \"groups\": [\"reader\", \"reader\", \"reader\"]}}");
        (Bytes::copy_from_slice(&key.to_be_bytes()), Bytes::from(value))
    });
    let content: usize = entries.clone().map(|(key, value)| key.len() + value.len()).sum();
    let spans = [Span { start: vec![0], end: vec![1] }];
    engine.ingest(&spans, &mut entries.map(Ok)).expect("the ingestion should succeed");
    let sizes = engine.estimate(&spans).expect("the estimate should succeed");
    let (stored, estimate) = (sizes.stored_bytes as f64, sizes.content_bytes as f64);
    assert!(stored < content as f64 / 2.0, "{stored} of {content}");
    assert!((0.8..1.3).contains(&(estimate / content as f64)), "{estimate} instead of {content}");
}
