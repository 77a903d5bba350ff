//! A node whose compactions or flushes are behind.

use std::env;
use std::process::Command;

use futures_util::future::try_join_all;
use rocksdb::Env;
use storage_rocks::Gauge;
use store::command::request::{Request, RequestError};
use tempfile::TempDir;

use crate::store_loop::one_node::one;
use crate::store_loop::rig::{Node, block_on, found, get, put};

/// More files than RocksDB allows in the youngest level if nobody throttles its writers.
const FILES: u64 = 40;
/// The number of entries after which the nodes of these tests flush.
const ENTRIES: usize = 50;
/// More changes than the engine keeps in its buffer.
const BUFFERED: usize = 1_100;

/// Runs an ignored test in a process of its own, because all databases of a process share their background threads.
fn run_apart(test: &str) {
    let arguments = ["--exact", &format!("store_loop::congestion::{test}"), "--ignored"];
    let ran = Command::new(env::current_exe().unwrap()).args(arguments).output().unwrap();
    let said = String::from_utf8_lossy(&ran.stdout);
    assert!(said.contains("ok. 1 passed"), "{said}");
}

fn engine(node: &Node) -> &Gauge {
    &node.handle.databases().iter().find(|(name, _)| *name == "engine").unwrap().1
}

#[test]
fn the_store_never_waits_for_compactions() {
    run_apart("serves_without_compactions");
}

#[test]
#[ignore = "started by the test above"]
fn serves_without_compactions() {
    let (data, mut threads) = (TempDir::new().unwrap(), Env::new().unwrap());
    block_on(async {
        let node = one(&data).await;
        node.requests.call(put("k", "1")).await.unwrap();
        let levels = || engine(&node).levels();
        threads.set_low_priority_background_threads(0);
        while levels().youngest_files < FILES {
            // Like a backlog in the log, sessions reach the engine however far it is behind.
            try_join_all((0..ENTRIES).map(|_| node.requests.call(Request::OpenSession))).await.unwrap();
        }
        node.requests.call(Request::OpenSession).await.unwrap();
        assert_eq!(found(node.requests.call(get("k")).await).as_deref(), Some("1"));
        let refused = node.requests.call(put("k", "2")).await;
        assert!(
            matches!(refused, Err(RequestError::Busy { what, .. }) if what.contains("compactions")),
            "{refused:?}"
        );
        assert!(levels().stopped && engine(&node).congestion_percent() > 150);

        threads.set_low_priority_background_threads(1);
        while node.requests.call(put("k", "3")).await.is_err() {}
        assert!(!levels().stopped);
        node.stop();
    });
}

#[test]
fn writers_wait_for_flushes_instead_of_the_store() {
    run_apart("serves_without_flushes");
}

#[test]
#[ignore = "started by the test above"]
fn serves_without_flushes() {
    let (data, mut threads) = (TempDir::new().unwrap(), Env::new().unwrap());
    block_on(async {
        let node = one(&data).await;
        node.requests.call(put("k", "1")).await.unwrap();
        // Without threads of their own, flushes use those of compactions.
        threads.set_high_priority_background_threads(0);
        threads.set_low_priority_background_threads(0);
        let large = "v".repeat(512 << 10);
        let refused = loop {
            if let Err(error) = node.requests.call(put("large", &large)).await {
                break error;
            }
        };
        assert!(
            matches!(refused, RequestError::Busy { what, .. } if what.contains("flushes")),
            "{refused:?}"
        );
        assert!(engine(&node).levels().stopped);
        // Like writes in progress, these go into the last memtable.
        try_join_all((0..BUFFERED).map(|_| node.requests.call(Request::OpenSession))).await.unwrap();
        assert_eq!(found(node.requests.call(get("k")).await).as_deref(), Some("1"));

        threads.set_high_priority_background_threads(1);
        threads.set_low_priority_background_threads(1);
        while node.requests.call(put("k", "2")).await.is_err() {}
        node.stop();
    });
}
