//! The engine after the installation of a snapshot.

use std::thread;

use bytes::Bytes;
use storage::engine::{Batch, Engine, Span, View};
use storage_rocks::{EngineSettings, RocksEngine};
use tempfile::TempDir;

/// More than the 36 files in the youngest level at which RocksDB stops a writer that is not throttled.
const FILES: u8 = 40;

/// Opens an engine in which other ranges have written before and after all keys of a test.
fn with_keys_at_both_ends(folder: &TempDir) -> RocksEngine {
    let engine = RocksEngine::open(folder.path(), &EngineSettings::default()).expect("it should open");
    let mut around = Batch::default();
    around.put(vec![0], vec![1]);
    around.put(vec![0xff], vec![1]);
    engine.write(around).expect("the write should succeed");
    engine
}

#[test]
fn a_snapshot_of_many_files_does_not_fill_the_youngest_level() {
    for had_data in [false, true] {
        let folder = TempDir::new().expect("a temporary folder");
        let engine = RocksEngine::open(folder.path(), &EngineSettings::default()).expect("it should open");
        // Each span is ingested as a separate file.
        let spans: Vec<_> = (0..FILES).map(|key| Span { start: vec![key], end: vec![key, 0xff] }).collect();
        if had_data {
            for value in 0..3 {
                let mut batch = Batch::default();
                (0..FILES).for_each(|key| batch.put(vec![key, 1], vec![value]));
                engine.write(batch).expect("the write should succeed");
                engine.flush().expect("the flush should succeed");
            }
        }
        engine.remove(&spans).expect("the removal should succeed");
        let mut entries = (0..FILES).map(|key| Ok((Bytes::from(vec![key, 1]), Bytes::from_static(b"7"))));
        engine.ingest(&spans, &mut entries).expect("the ingestion should succeed");
        let levels = engine.gauge().levels();
        assert!(levels.youngest_files < 4 && !levels.stopped, "had data: {had_data}, {levels:?}");
    }
}

#[test]
fn losing_what_other_ranges_wrote_during_an_install_is_no_damage() {
    let folder = TempDir::new().expect("a temporary folder");
    for key in 1..=5 {
        let engine = RocksEngine::open(folder.path(), &EngineSettings::default()).expect("it should open");
        let spans = [Span { start: vec![key], end: vec![key + 1] }];
        let mut entries = std::iter::once(Ok((Bytes::from(vec![key]), Bytes::new())));
        thread::scope(|scope| {
            let install =
                scope.spawn(|| engine.ingest(&spans, &mut entries).expect("the ingestion should succeed"));
            while !install.is_finished() {
                let mut batch = Batch::default();
                batch.put(vec![0], vec![key]);
                engine.write(batch).expect("the write should succeed");
            }
        });
    }
}

#[test]
fn a_snapshot_between_other_ranges_does_not_stop_their_writes() {
    let folder = TempDir::new().expect("a temporary folder");
    let engine = with_keys_at_both_ends(&folder);
    let staging = engine.staging("a").expect("it should open");
    let files: Vec<_> = (1..=FILES).map(|key| Span { start: vec![key], end: vec![key, 0xff] }).collect();
    let mut entries = (1..=FILES).map(|key| Ok((Bytes::from(vec![key, 1]), Bytes::from_static(b"7"))));
    staging.ingest(&files, &mut entries).expect("the ingestion should succeed");
    let spans = [Span { start: vec![1], end: vec![0xff] }];
    engine.remove(&spans).expect("the removal should succeed");
    engine.adopt(&spans, &staging).expect("the adoption should succeed");
    let levels = engine.gauge().levels();
    assert!(levels.youngest_files < 20 && !levels.stopped, "{levels:?}");
    assert!((1..=FILES).all(|key| engine.view().get(&[key, 1]) == Ok(Some(Bytes::from_static(b"7")))));
}

#[test]
fn making_room_for_a_new_range_rewrites_nothing() {
    let folder = TempDir::new().expect("a temporary folder");
    let engine = with_keys_at_both_ends(&folder);
    engine.remove(&[Span { start: vec![1], end: vec![2] }]).expect("the removal should succeed");
    assert_eq!(engine.gauge().levels().youngest_files, 1, "what was written is flushed, but not compacted");
}
