//! How far the memtables of a large database grow.

use std::fs;
use std::path::Path;
use std::time::Duration;

use bytes::Bytes;
use rand::RngExt;
use storage::engine::{Engine, Span};
use storage_rocks::{EngineSettings, RocksEngine};
use tempfile::TempDir;

use crate::store_loop::rig::{Node, block_on};

const MIB: usize = 1 << 20;
/// Smaller than a large value.
const VALUE: usize = 2 << 10;

/// Waits until RocksDB's newest file of options has memtables of this size. No event reports that.
async fn until_memtables_have(data: &Path, mibs: usize) {
    let wanted = format!(" write_buffer_size={}\n", mibs * MIB);
    loop {
        let is_options =
            |file: &_| Path::file_name(file).unwrap().as_encoded_bytes().starts_with(b"OPTIONS-");
        let newest = fs::read_dir(data.join("engine/db"))
            .unwrap()
            .map(|file| file.unwrap().path())
            .filter(|file| is_options(file))
            .max();
        if fs::read_to_string(newest.unwrap()).is_ok_and(|options| options.contains(&wanted)) {
            return;
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

#[test]
fn a_running_node_lets_the_memtables_of_a_large_database_grow() {
    let folder = TempDir::new().unwrap();
    let (data, max_scale) = (folder.path(), 2.0);
    let settings = EngineSettings {
        memtable_bytes: 2 * MIB,
        table_bytes: 2 * MIB,
        max_scale,
        ..EngineSettings::default()
    };
    block_on(async {
        Node::alone(data).stop();
        // No range has these keys.
        let entry = |key: u64| {
            (
                Bytes::from([&[0xf0], &key.to_be_bytes()[..]].concat()),
                Bytes::from_iter(rand::rng().random_iter().take(VALUE)),
            )
        };
        let mut entries = (0..(64 * MIB / VALUE) as u64).map(entry).map(Ok);
        let engine = RocksEngine::open(&data.join("engine"), &settings).unwrap();
        engine.ingest(&[Span { start: vec![0xf0], end: vec![0xf1] }], &mut entries).unwrap();
        drop(engine);

        let node = Node::alone_on(data, settings);
        until_memtables_have(data, 4).await;
        node.stop();
    });
}
