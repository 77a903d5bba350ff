//! Incompressible values cause few attempts at compression, and hardly affect other values.

use std::iter::repeat_n;

use bytes::Bytes;
use rocksdb::{DB, Options};
use storage::engine::{Engine, Span};
use storage_rocks::{EngineSettings, RocksEngine};
use tempfile::TempDir;

use super::files::ending;
use super::small;

const VALUE: usize = 1_000;
/// The values in a block.
const BLOCK: usize = 16;

/// Writes one value per item, compressible if the item is true. Returns the space that they take, in whole blocks.
fn stored_blocks(compressible: impl Iterator<Item = bool>) -> usize {
    let entry = |(key, compresses): (usize, bool)| {
        let value = if compresses { vec![0; VALUE] } else { small::value(key as u64, VALUE) };
        (Bytes::copy_from_slice(&key.to_be_bytes()), Bytes::from(value))
    };
    let entries: Vec<_> = compressible.enumerate().map(entry).collect();
    let folder = TempDir::new().unwrap();
    let engine = RocksEngine::open(folder.path(), &EngineSettings::default()).unwrap();
    engine.ingest(&[Span { start: vec![0], end: vec![1] }], &mut entries.iter().cloned().map(Ok)).unwrap();
    drop(engine);
    // Reading must not depend on our compressor.
    let plain = DB::open_for_read_only(&Options::default(), folder.path().join("db"), false).unwrap();
    assert!(entries.iter().all(|(key, value)| plain.get(key).unwrap().as_deref() == Some(&value[..])));
    let tables = ending(folder.path(), ".sst");
    tables.iter().map(|table| table.metadata().unwrap().len() as usize).sum::<usize>() / (BLOCK * VALUE)
}

/// Returns the items for `random` incompressible blocks, then `zeros` compressible ones.
fn blocks(random: usize, zeros: usize) -> impl Iterator<Item = bool> + Clone {
    repeat_n(false, random * BLOCK).chain(repeat_n(true, zeros * BLOCK))
}

#[test]
fn blocks_are_skipped_after_many_failures() {
    let stored = stored_blocks(blocks(66, 6));
    assert!(stored >= 66 + 6, "{stored}");
}

#[test]
fn compression_resumes_within_eight_blocks() {
    let stored = stored_blocks(blocks(66, 100));
    assert!(stored < 66 + 12, "{stored}");
}

#[test]
fn fewer_failures_in_a_row_change_nothing() {
    let stored = stored_blocks(repeat_n(blocks(58, 6), 4).flatten());
    assert!(stored < 4 * (58 + 2), "{stored}");
}
