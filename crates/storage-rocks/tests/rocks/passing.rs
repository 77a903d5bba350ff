//! Reading everything once does not displace frequently read data from the cache.

use storage::engine::{Batch, Cursor, Engine, Span, View};
use storage_rocks::{EngineSettings, RocksEngine};
use tempfile::TempDir;

/// The sizes of small values, and of large values that are stored in separate files.
const SIZES: [usize; 2] = [1_000, 20_000];
const KEYS: u32 = 2_000;

fn read_all(view: &impl View) -> usize {
    let span = Span { start: vec![0], end: vec![0xff] };
    let mut cursor = view.cursor(&span);
    cursor.seek(&span.start).expect("the read should succeed");
    let mut bytes = 0;
    while let Some((_, value)) = cursor.entry() {
        bytes += value.len();
        cursor.next().expect("the read should succeed");
    }
    bytes
}

#[test]
fn nothing_that_is_scanned_in_passing_is_cached() {
    let folder = TempDir::new().expect("a temporary folder");
    let settings = EngineSettings { cache_bytes: 64 << 20, ..EngineSettings::default() };
    let engine = RocksEngine::open(folder.path(), &settings).expect("it should open");
    let mut batch = Batch::default();
    (0..KEYS).for_each(|key| batch.put(key.to_be_bytes().to_vec(), vec![7; SIZES[key as usize % 2]]));
    engine.write(batch).expect("the write should succeed");
    engine.flush().expect("the flush should succeed");
    let cached = || engine.gauge().levels().cache_bytes;
    let before = cached();
    let all = read_all(&engine.view().in_passing());
    assert_eq!(all, SIZES.iter().sum::<usize>() * KEYS as usize / 2);
    let passed = cached() - before;
    assert!(passed < all as u64 / 100, "{passed} of {all} bytes are cached");
    read_all(&engine.view());
    let kept = cached() - before;
    assert!(kept > all as u64 / 2, "{kept} of {all} bytes are cached");
}
