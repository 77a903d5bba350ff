//! Gets whose data are on the disk, and not in memory.

use std::fs::File;
use std::path::Path;

use futures_util::future::join_all;
use raft::NodeId;
use rustix::fs::{Advice, fadvise};
use tempfile::TempDir;
use walkdir::WalkDir;

use crate::store_loop::rig::{Node, block_on, found, get, put};

const KEYS: usize = 4_000;
const AT_ONCE: usize = 50;

fn value(key: usize) -> String {
    let mut rng = crate::rocks::files::Rng(key as u64 + 1);
    (0..3_000).map(|_| char::from(b'0' + rng.below(64) as u8)).collect()
}

/// Makes the kernel forget what it has cached of the files in `folder`, which must be synced.
fn evict(folder: &Path) {
    let files = WalkDir::new(folder).into_iter().flatten().filter(|entry| entry.file_type().is_file());
    for file in files.filter_map(|entry| File::open(entry.path()).ok()) {
        fadvise(file, 0, None, Advice::DontNeed).unwrap();
    }
}

/// Reads all keys in a scattered order, and returns how many of the gets were prefetched.
async fn read_all(node: &Node, at_once: usize, mut between: impl FnMut()) -> u64 {
    let before = node.handle.counters().prefetches.get();
    let keys: Vec<_> = (0..KEYS).map(|at| at * 1_237 % KEYS).collect();
    for keys in keys.chunks(at_once) {
        between();
        let replies = join_all(keys.iter().map(|key| node.requests.call(get(&key.to_string())))).await;
        assert!(replies.into_iter().map(found).eq(keys.iter().map(|key| Some(value(*key)))));
    }
    node.handle.counters().prefetches.get() - before
}

#[test]
fn gets_are_only_prefetched_while_they_read_from_the_disk() {
    // The temporary folder may be in memory.
    let data = TempDir::new_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    block_on(async {
        let node = Node::alone(data.path());
        node.bootstrap(vec![(NodeId(1), node.disk())]).await;
        node.until_it_leads().await;
        for first in (0..KEYS).step_by(AT_ONCE) {
            let puts =
                (first..first + AT_ONCE).map(|key| node.requests.call(put(&key.to_string(), &value(key))));
            assert!(join_all(puts).await.iter().all(Result::is_ok));
        }
        node.stop();

        let node = Node::alone(data.path());
        node.until_it_leads().await;
        // One at a time. Otherwise the kernel may have read ahead for other gets what a sample is about to read.
        let cold = read_all(&node, 1, || evict(&data.path().join("engine"))).await;
        assert!(cold > KEYS as u64 / 2, "{cold}");
        // The data fit into the cache of the node.
        read_all(&node, AT_ONCE, || ()).await;
        let warm = read_all(&node, AT_ONCE, || ()).await;
        assert!(warm < KEYS as u64 / 50, "{warm}");
        node.stop();
    });
}
