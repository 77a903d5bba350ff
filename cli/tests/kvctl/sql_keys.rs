//! Commands leave the keys of SQL alone unless they name them. The keys here are hexadecimal.

use testing::{Cluster, NodeProcess, Options};

use crate::backup::Folder;
use crate::{kvctl, kvctl_with};

const PREFIX: &str = "ff73716c2f";
const SQL: [&str; 2] = ["ff73716c2f63", "ff73716c2f74"];
/// Two sort before those of SQL, and one after them.
const NATIVE: [&str; 3] = ["7a", "7a7a", "ffff"];

fn run(nodes: &[NodeProcess], arguments: &[&str]) -> String {
    kvctl(nodes, &[&["--hex"], arguments].concat()).success().to_owned()
}

fn fill(nodes: &[NodeProcess]) {
    let script = String::from_iter(SQL.iter().chain(&NATIVE).map(|key| format!("put {key} 01\n")));
    kvctl_with(nodes, &["--hex", "write"], script.as_bytes()).success();
}

fn keys(nodes: &[NodeProcess]) -> Vec<String> {
    run(nodes, &["scan", "--all", "--keys-only"]).lines().map(str::to_owned).collect()
}

#[tokio::test]
async fn range_deletes_spare_them() {
    let cluster = Cluster::start(1, Options::default()).await;
    let nodes = &cluster.nodes;
    // With these splits, a page would start at a key of SQL.
    for splits in [&[][..], &["7a7a", SQL[0], SQL[1]]] {
        if !splits.is_empty() {
            run(nodes, &[&["ranges", "split"], splits].concat());
        }
        for arguments in [&["7a"][..], &["--all"], &["7a", "--paged"], &["--all", "--paged"]] {
            fill(nodes);
            assert_eq!(run(nodes, &[&["del-range"], arguments].concat()), "3 keys removed\n");
            assert_eq!(keys(nodes), SQL, "{arguments:?}");
        }
        // A transaction cuts its deleted spans at the keys that it sets later.
        fill(nodes);
        let script = format!("delete-range 7a \"\"\nput {} 02\nget {}\n", SQL[0], SQL[1]);
        let read = kvctl_with(nodes, &["--hex", "txn"], script.as_bytes());
        assert!(read.success().contains(&format!("{}\t01", SQL[1])));
        assert_eq!(keys(nodes), SQL);
        assert!(kvctl(nodes, &["--hex", "del-range", "--prefix", PREFIX]).errors.contains("--paged"));
        assert_eq!(run(nodes, &["del-range", "--paged", "--prefix", PREFIX]), "2 keys removed\n");
    }
}

#[tokio::test]
async fn a_program_that_deletes_the_pages_of_a_scan_spares_them() {
    let cluster = Cluster::start(1, Options::default()).await;
    let nodes = &cluster.nodes;
    run(nodes, &["ranges", "split", SQL[0], SQL[1], "ff73716c30"]);
    fill(nodes);
    let pages = [NATIVE[0], NATIVE[1], SQL[0], SQL[1], "\"\""];
    for [start, end] in pages.array_windows() {
        kvctl_with(nodes, &["--hex", "write"], format!("delete-range {start} {end}\n").as_bytes()).success();
    }
    assert_eq!(keys(nodes), SQL);
}

#[tokio::test]
async fn the_restore_of_a_prefix_spares_them() {
    let (cluster, folder) = (Cluster::start(1, Options::default()).await, Folder::new());
    let (nodes, destination) = (&cluster.nodes, &folder.path("place"));
    fill(nodes);
    kvctl(nodes, &["backup", destination]).success();
    run(nodes, &["del-range", "--all"]);
    run(nodes, &["del", SQL[0]]);
    let restored = kvctl(nodes, &["--hex", "restore", destination, "--prefix", "ff"]);
    assert!(restored.success().contains("changes: 1") && restored.errors.contains("SQL tables"));
    assert_eq!(keys(nodes), [SQL[1], NATIVE[2]]);
    run(nodes, &["del", SQL[1]]);
    run(nodes, &["restore", destination, "--prefix", PREFIX]);
    assert_eq!(keys(nodes), [SQL[0], SQL[1], NATIVE[2]]);
}
