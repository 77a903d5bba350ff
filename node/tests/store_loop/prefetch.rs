//! Requests whose data are on the disk, and not in memory.

use std::fs::{File, read_dir, read_to_string};
use std::path::Path;

use bytes::Bytes;
use futures_util::future::join_all;
use raft::NodeId;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use rustix::fs::{Advice, fadvise};
use store::command::etcd::{self, Command};
use store::command::request::{
    Condition, Consistency, Operation, Query, Read, Request, Response, Scan, Test, Write, WriteOutcome,
};
use tempfile::TempDir;
use walkdir::WalkDir;

use crate::store_loop::rig::{Node, block_on, found, get, put};

const KEYS: usize = 4_000;
const AT_ONCE: usize = 50;

fn value(key: usize) -> String {
    let mut rng = StdRng::seed_from_u64(key as u64);
    (0..3_000).map(|_| char::from(b'0' + rng.random_range(0..64))).collect()
}

/// Makes the kernel forget what it has cached of the files in `folder`, which must be synced.
fn evict(folder: &Path) {
    let files = WalkDir::new(folder).into_iter().flatten().filter(|entry| entry.file_type().is_file());
    for file in files.filter_map(|entry| File::open(entry.path()).ok()) {
        fadvise(file, 0, None, Advice::DontNeed).unwrap();
    }
}

/// The usual temporary folder may be in memory.
fn on_disk() -> TempDir {
    TempDir::new_in(env!("CARGO_TARGET_TMPDIR")).unwrap()
}

/// Returns a node that has written all keys, and has none of them in its cache.
async fn filled(data: &Path, put: impl Fn(usize) -> Request) -> Node {
    let node = Node::alone(data);
    node.bootstrap(vec![(NodeId(1), node.disk())]).await;
    node.until(|summary| summary.serves_writes).await;
    for first in (0..KEYS).step_by(AT_ONCE) {
        let puts = (first..first + AT_ONCE).map(|key| node.requests.call(put(key)));
        assert!(join_all(puts).await.iter().all(Result::is_ok));
    }
    node.stop();
    let node = Node::alone(data);
    node.until_it_leads().await;
    node
}

fn scattered() -> impl Iterator<Item = usize> {
    (0..KEYS).map(|at| at * 1_237 % KEYS)
}

/// Reads all keys in a scattered order, and returns how many of the gets were prefetched.
async fn read_all(node: &Node, at_once: usize, mut between: impl FnMut()) -> u64 {
    let before = node.handle.counters().prefetches.get();
    let keys: Vec<_> = scattered().collect();
    for keys in keys.chunks(at_once) {
        between();
        let responses = join_all(keys.iter().map(|key| node.requests.call(get(&key.to_string())))).await;
        assert!(responses.into_iter().map(found).eq(keys.iter().map(|key| Some(value(*key)))));
    }
    node.handle.counters().prefetches.get() - before
}

#[test]
fn gets_are_only_prefetched_while_they_read_from_the_disk() {
    let data = on_disk();
    block_on(async {
        let node = filled(data.path(), |key| put(&key.to_string(), &value(key))).await;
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

/// Returns a key so long that even etcd's index takes many blocks.
fn long_key(number: usize) -> Bytes {
    format!("{number:04}{}", value(number)).into()
}

fn native_put(number: usize) -> Request {
    let operations = vec![Operation::Put { key: long_key(number), value: "v".into() }];
    Request::Write(Write { operations, ..Write::default() })
}

fn delete(number: usize) -> Request {
    let operations = vec![Operation::Delete { key: long_key(number) }];
    Request::Write(Write { operations, ..Write::default() })
}

fn etcd_put(number: usize) -> Request {
    let put = etcd::Put {
        key: long_key(number),
        value: Some("v".into()),
        lease: Some(etcd::NO_LEASE),
        with_previous: false,
    };
    Request::Etcd(Box::new(Command::Txn(etcd::Operation::Put(put).into())))
}

/// Returns how many bytes the threads with this name have read from the disk.
fn bytes_read_by(name: &str) -> u64 {
    let bytes = |thread: &Path| {
        read_to_string(thread.join("comm")).ok().filter(|comm| comm.trim() == name)?;
        let statistics = read_to_string(thread.join("io")).ok()?;
        statistics.lines().find_map(|line| line.strip_prefix("read_bytes: "))?.parse::<u64>().ok()
    };
    read_dir("/proc/self/task").unwrap().flatten().filter_map(|thread| bytes(&thread.path())).sum()
}

async fn call_evicted(node: &Node, data: &Path, request: Request) -> Response {
    evict(&data.join("engine"));
    node.requests.call(request).await.unwrap()
}

/// Sends requests until two in a row are prefetched, which samples never are. Returns the keys that are left.
async fn until_prefetched(
    node: &Node,
    data: &Path,
    request: impl Fn(usize) -> Request,
) -> impl Iterator<Item = usize> {
    let (mut keys, mut in_a_row) = (scattered(), 0);
    while in_a_row < 2 {
        let (key, before) =
            (keys.next().expect("only samples are prefetched"), node.handle.counters().prefetches.get());
        call_evicted(node, data, request(key)).await;
        in_a_row = if node.handle.counters().prefetches.get() > before { in_a_row + 1 } else { 0 };
    }
    keys
}

/// Checks that other threads than the store's do most of the waiting for these requests.
fn spares_the_loop(
    put: fn(usize) -> Request,
    request: impl Fn(usize) -> Request,
    is_right: fn(&Response) -> bool,
) {
    let data = on_disk();
    block_on(async {
        let node = filled(data.path(), put).await;
        let unread = until_prefetched(&node, data.path(), &request).await;
        let before = ["store", "prefetch"].map(bytes_read_by);
        for key in unread.take(100) {
            let response = call_evicted(&node, data.path(), request(key)).await;
            assert!(is_right(&response), "{response:?}");
        }
        let (store, prefetch) = (bytes_read_by("store") - before[0], bytes_read_by("prefetch") - before[1]);
        assert!(4 * store < prefetch, "the store has read {store} bytes, and prefetches {prefetch}");
        node.stop();
    });
}

#[test]
fn conditions_are_prefetched_even_if_the_first_is_always_the_same() {
    let write = |number| {
        let conditions = [(0, Test::Exists), (number, Test::Exists), (0, Test::Absent)]
            .map(|(number, test)| Condition { key: long_key(number), test });
        let operations = vec![Operation::Put { key: "k".into(), value: "v".into() }];
        Request::Write(Write { conditions: conditions.into(), operations, ..Write::default() })
    };
    spares_the_loop(native_put, write, |response| {
        matches!(response, Response::Write(WriteOutcome::ConditionFailed { index: 2, .. }))
    });
}

#[test]
fn deletes_are_prefetched() {
    spares_the_loop(native_put, delete, |response| {
        matches!(response, Response::Write(WriteOutcome::Written { deleted: 1, .. }))
    });
}

#[test]
fn puts_of_etcd_are_prefetched() {
    spares_the_loop(
        etcd_put,
        etcd_put,
        |response| matches!(response, Response::Etcd(outcome) if outcome.is_ok()),
    );
}

#[test]
fn scans_are_prefetched_in_both_directions() {
    for reverse in [false, true] {
        let scan = |number| {
            let (start, end) =
                if reverse { (Bytes::new(), long_key(number + 1)) } else { (long_key(number), Bytes::new()) };
            let query = Query::Scan(Scan { start, end, reverse, limit: 2, keys_only: false });
            Request::Read(Read { query, consistency: Consistency::Linearizable })
        };
        spares_the_loop(
            native_put,
            scan,
            |response| matches!(response, Response::Page { page, .. } if !page.rows.is_empty()),
        );
    }
}

#[test]
fn writes_do_not_queue_with_gets_that_need_the_disk() {
    let data = on_disk();
    block_on(async {
        let node = filled(data.path(), |key| put(&key.to_string(), &value(key))).await;
        let prefetches = || node.handle.counters().prefetches.get();
        drop(until_prefetched(&node, data.path(), |key| get(&key.to_string())).await);
        let before = prefetches();
        // Too few for a sample.
        assert!(
            join_all((0..AT_ONCE).map(|key| node.requests.call(delete(key)))).await.iter().all(Result::is_ok)
        );
        assert_eq!(prefetches(), before);
        node.stop();
    });
}
