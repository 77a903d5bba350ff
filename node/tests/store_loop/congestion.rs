//! A node whose compactions are behind.

use std::env;
use std::process::Command;

use futures_util::future::try_join_all;
use rocksdb::Env;
use store::command::request::{Request, RequestError};
use tempfile::TempDir;

use crate::store_loop::one_node::one;
use crate::store_loop::rig::{block_on, found, get, put};

/// More files than RocksDB allows in the youngest level if nobody throttles its writers.
const FILES: u64 = 40;
/// The number of entries after which the nodes of these tests flush.
const ENTRIES: usize = 50;

/// All databases of a process share the threads for compactions, so the test needs a process of its own.
#[test]
fn the_store_never_waits_for_compactions() {
    let arguments = ["--exact", "store_loop::congestion::serves_without_compactions", "--ignored"];
    let ran = Command::new(env::current_exe().unwrap()).args(arguments).output().unwrap();
    let said = String::from_utf8_lossy(&ran.stdout);
    assert!(said.contains("ok. 1 passed"), "{said}");
}

#[test]
#[ignore = "started by the test above"]
fn serves_without_compactions() {
    let (data, mut threads) = (TempDir::new().unwrap(), Env::new().unwrap());
    block_on(async {
        let node = one(&data).await;
        node.requests.call(put("k", "1")).await.unwrap();
        let engine = || &node.handle.databases().iter().find(|(name, _)| *name == "engine").unwrap().1;
        let levels = || engine().levels();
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
        assert!(levels().stopped && engine().congestion_percent() > 150);

        threads.set_low_priority_background_threads(1);
        while node.requests.call(put("k", "3")).await.is_err() {}
        assert!(!levels().stopped);
        node.stop();
    });
}
