//! How far the memtables of a large database grow.

use std::fs;
use std::path::Path;
use std::time::Duration;

use bytes::Bytes;
use node::rocks::{EngineSettings, MaxScale, RocksEngine};
use raft::NodeId;
use storage::engine::{Engine, Span};
use tempfile::TempDir;

use crate::rocks::files::ending;
use crate::rocks::small::value;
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
        let newest = ending(&data.join("engine"), "").into_iter().filter(|file| is_options(file)).max();
        if fs::read_to_string(newest.unwrap()).is_ok_and(|options| options.contains(&wanted)) {
            return;
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

#[test]
fn memtables_inherit_the_memory_of_the_log_once_it_is_in_segments() {
    let folder = TempDir::new().unwrap();
    let (data, max_scale) = (folder.path(), MaxScale { beside_log: 1.5, alone: 2.0 });
    let settings = EngineSettings {
        memtable_bytes: 2 * MIB,
        table_bytes: 2 * MIB,
        max_scale,
        ..EngineSettings::default()
    };
    block_on(async {
        Node::alone(data).stop();
        // No range has these keys.
        let entry =
            |key: u64| (Bytes::from([&[0xf0], &key.to_be_bytes()[..]].concat()), value(key, VALUE).into());
        let mut entries = (0..(64 * MIB / VALUE) as u64).map(entry).map(Ok);
        let engine = RocksEngine::open(&data.join("engine"), &settings).unwrap();
        engine.ingest(&[Span { start: vec![0xf0], end: vec![0xf1] }], &mut entries).unwrap();
        drop(engine);

        let node = Node::alone_on(data, settings.clone());
        until_memtables_have(data, 3).await;
        node.bootstrap(vec![(NodeId(1), node.disk())]).await;
        until_memtables_have(data, 4).await;
        node.stop();

        let node = Node::alone_on(data, settings);
        until_memtables_have(data, 4).await;
        node.stop();
    });
}
