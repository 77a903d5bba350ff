//! A get or a condition only reads the tables that may have the version that it wants, and none if a memtable has it.

use keys::Timestamp;
use raft::{Entry, LogIndex, Payload, Term};
use storage::FIRST_RANGE;
use storage::engine::{Batch, Cursor, Engine, View};
use storage::key::{user_span, version};
use storage_rocks::{EngineSettings, RocksEngine};
use store::command::effects::{Body, Effects, encode};
use store::command::request::{Condition, Limits, Test, Write};
use store::range::{Evaluated, Evaluator, Overlay, RangeState, TombstoneSpans, apply};
use store::types::{ClusterVersion, MedianClock};
use tempfile::TempDir;

const KEYS: u32 = 10_000;
const VALUE: usize = 1_000;

fn write(engine: &RocksEngine, keys: impl Iterator<Item = u32>, at: u64) {
    let mut batch = Batch::default();
    keys.for_each(|key| batch.put(version(&key.to_be_bytes(), Timestamp(at)), vec![at as u8; VALUE]));
    engine.write(batch).expect("the write should succeed");
}

/// Returns the timestamp of the newest version at or below `at`.
fn seek(view: &impl View, key: u32, at: u64) -> Option<u8> {
    let found = view.seek_version(version(&key.to_be_bytes(), Timestamp(at)), |_, value| value[0]);
    found.expect("the read should succeed")
}

/// Returns an engine with a table of even keys.
fn with_even_keys(folder: &TempDir) -> RocksEngine {
    let engine = RocksEngine::open(folder.path(), &EngineSettings::default()).expect("it should open");
    write(&engine, (0..KEYS).map(|key| 2 * key), 1);
    engine.flush().expect("the flush should succeed");
    engine
}

fn assert_odd_keys_read_little(engine: &RocksEngine, mut is_absent: impl FnMut(u32) -> bool) {
    let cached = || engine.gauge().levels().cache_bytes;
    let before = cached();
    assert!((0..KEYS).step_by(10).all(|key| is_absent(2 * key + 1)));
    let read = cached() - before;
    assert!(read < u64::from(KEYS) * VALUE as u64 / 10, "{read} bytes were read");
}

#[test]
fn a_transaction_that_has_read_absent_keys_commits_with_hardly_any_blocks() {
    let folder = TempDir::new().expect("a temporary folder");
    let (engine, version, term) = (with_even_keys(&folder), ClusterVersion::NEWEST, Term(1));
    let state = &mut RangeState::load(&engine.view(), FIRST_RANGE, version).expect("the state should load");
    let (epoch, body) = (state.descriptor().epoch, Body::SetClusterVersion { version });
    let payload = Payload::Command(encode(&Effects { epoch, timestamp: Timestamp(9), body, anchor: None }));
    apply(state, &[Entry { index: LogIndex(1), term, payload }]).expect("the version should be raised");
    let overlay = &Overlay::begin(term, state).expect("the term should have begun");
    let evaluator = Evaluator {
        state,
        overlay,
        engine: &engine,
        tombstone_spans: &TombstoneSpans::new(1),
        limits: &Limits::default(),
        system: None,
    };
    assert_odd_keys_read_little(&engine, |key| {
        let (key, test) =
            (key.to_be_bytes().to_vec().into(), Test::Unchanged { since: Timestamp(0), end: None });
        let write = Write { conditions: vec![Condition { key, test }], ..Write::default() };
        matches!(evaluator.write(write, &mut MedianClock::default()), Ok(Evaluated::Propose(_)))
    });
}

#[test]
fn gets_of_absent_keys_read_hardly_any_blocks() {
    let folder = TempDir::new().expect("a temporary folder");
    let engine = with_even_keys(&folder);
    let view = engine.view();
    assert_odd_keys_read_little(&engine, |key| seek(&view, key, 9).is_none());

    let mut cursor = view.cursor(&user_span(b"", b""));
    cursor.seek(&version(&7_u32.to_be_bytes(), Timestamp(9))).expect("the read should succeed");
    let next = version(&8_u32.to_be_bytes(), Timestamp(1));
    assert_eq!(cursor.entry().map(|(key, _)| key), Some(&next[..]), "a cursor must not use the filters");
}

#[test]
fn gets_of_keys_that_were_just_written_read_no_table() {
    let folder = TempDir::new().expect("a temporary folder");
    let engine = with_even_keys(&folder);
    write(&engine, (0..KEYS).map(|key| 2 * key), 2);
    let (view, cached) = (engine.view(), || engine.gauge().levels().cache_bytes);
    let before = cached();
    assert!((0..KEYS).all(|key| seek(&view, 2 * key, 9) == Some(2)));
    assert_eq!(cached(), before);
}

#[test]
fn gets_of_overwritten_keys_read_only_the_newest_table() {
    let folder = TempDir::new().expect("a temporary folder");
    let engine = with_even_keys(&folder);
    for at in 2..=3 {
        // The first call changes the options for new tables.
        engine.keep_up().expect("the engine should keep up");
        write(&engine, (0..KEYS).map(|key| 2 * key), at);
        engine.flush().expect("the flush should succeed");
    }
    let (view, cached) = (engine.view(), || engine.gauge().levels().cache_bytes);
    let before = cached();
    assert!((0..KEYS).all(|key| seek(&view, 2 * key, 9) == Some(3)));
    let read = cached() - before;
    assert!(read < u64::from(KEYS) * VALUE as u64 * 3 / 2, "{read} bytes were read");
}

#[test]
fn a_version_that_is_removed_from_the_memtable_hides_nothing() {
    let folder = TempDir::new().expect("a temporary folder");
    let engine = with_even_keys(&folder);
    write(&engine, [4].into_iter(), 2);
    let (before, mut removal) = (engine.view(), Batch::default());
    removal.delete(version(&4_u32.to_be_bytes(), Timestamp(2)));
    engine.write(removal).expect("the write should succeed");
    assert_eq!([&before, &engine.view()].map(|view| seek(view, 4, 9)), [Some(2), Some(1)]);
}

#[test]
fn each_view_finds_the_versions_of_its_time_in_all_tables() {
    let folder = TempDir::new().expect("a temporary folder");
    let engine = RocksEngine::open(folder.path(), &EngineSettings::default()).expect("it should open");
    let mut views = vec![engine.view()];
    for at in 1..=3 {
        // Key 255 ends with a byte that no other follows, and key 256 with an escaped one.
        write(&engine, [255, 256].into_iter(), 2 * at);
        views.push(engine.view());
        assert_eq!(seek(&engine.view(), 255, 99), Some(2 * at as u8));
        if at < 3 {
            engine.flush().expect("the flush should succeed");
        }
    }
    for (writes, view) in (0..).zip(views) {
        for at in 0..8 {
            let newest = Some((at / 2 * 2).min(2 * writes) as u8).filter(|found| *found > 0);
            for view in [view.clone(), view.clone().in_passing()] {
                let found = [254, 255, 256, 257].map(|key| seek(&view, key, at));
                assert_eq!(found, [None, newest, newest, None], "{writes} writes, at {at}");
            }
        }
    }
}
