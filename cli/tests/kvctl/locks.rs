//! Keys that stay locked, because the range that coordinates their transaction is unavailable.

use std::io::Write;

use testing::{Cluster, Options, Signal, wait_until};

use crate::{begin, kvctl};

#[tokio::test]
async fn a_request_that_meets_a_stranded_lock_names_the_key_the_range_and_a_way_around() {
    let mut cluster = Cluster::start(3, Options::default()).await;
    for key in ["j", "k", "l"] {
        kvctl(&cluster.nodes, &["put", key, "old"]).success();
    }
    cluster.split("h").await;
    cluster.split("p").await;
    cluster.set_replication(1).await;
    cluster.wait_placed("each node has one range", 3, |shares| shares.values().all(|of| *of == 1)).await;
    let ranges = cluster.node(cluster.leader().await.node).list_ranges().await.unwrap();
    let [anchor, locked, slow] = [0, 1, 2].map(|at| ranges[at].voters[0]);

    // The commit waits for the vote of the third range, and loses its coordinator meanwhile.
    cluster.node(slow).signal(Signal::STOP);
    let mut writing = begin(std::slice::from_ref(cluster.node(anchor)), &["write"]);
    writing.stdin.take().unwrap().write_all(b"put a new\nput k new\nput z new\n").unwrap();
    let left = || cluster.node(locked).metric("kvcluster_transaction_locks_left_total");
    wait_until("the lock is laid", async || left().filter(|count| *count > 0)).await;
    cluster.node_mut(anchor).kill();
    cluster.node(slow).signal(Signal::CONT);
    writing.kill().unwrap();
    writing.wait().unwrap();

    let node = std::slice::from_ref(cluster.node(locked));
    let named = format!("\"k\" is locked by a transaction whose outcome only range {} knows", ranges[0].id);
    let mut advice = String::new();
    for command in [&["get", "k"][..], &["scan", "h", "p"], &["put", "k", "other"]] {
        let run = || kvctl(node, &[command, &["--timeout", "1s"]].concat());
        let is_named = async || Some(run()).filter(|of| of.code == 3 && of.errors.contains(&named));
        advice = wait_until("the lock is named", is_named).await.errors;
        assert!(!advice.contains("check that the node is running"), "{advice}");
    }
    let at = advice.split_once("`--at ").unwrap().1.split_once('`').unwrap().0;
    assert_eq!(kvctl(node, &["scan", "h", "p", "--at", at]).success(), "j\told\nk\told\nl\told\n");
    assert_eq!(kvctl(node, &["scan", "h", "k"]).success(), "j\told\n");
}
