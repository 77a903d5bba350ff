//! How the process of a node gets its memory.

use std::fs::read_to_string;

use testing::{Cluster, Options};

/// Starts a node with this much memory, and returns one of its files in `/proc`.
async fn process_file(memory: &str, file: &str) -> String {
    let flags = vec![format!("--memory-bytes={memory}")];
    let cluster = Cluster::start(1, Options { flags, ..Options::default() }).await;
    read_to_string(format!("/proc/{}/{file}", cluster.node(1).id())).unwrap()
}

#[tokio::test]
async fn rocksdb_does_not_use_the_heap_of_the_c_library() {
    let maps = process_file("512MiB", "maps").await;
    assert!(maps.contains("[stack]") && !maps.contains("[heap]"), "{maps}");
}

#[tokio::test]
async fn only_a_small_node_turns_huge_pages_off() {
    let has_huge_pages = |status: String| status.contains("THP_enabled:\t1");
    let inherited = has_huge_pages(read_to_string("/proc/self/status").unwrap());
    assert!(!has_huge_pages(process_file("511MiB", "status").await));
    assert_eq!(has_huge_pages(process_file("512MiB", "status").await), inherited);
}
