//! Keys that stay locked, because the range that coordinates their transaction is unavailable.

use std::io::Write;

use proto::admin::v1::Range;
use testing::{Cluster, Options, Signal, wait_until};

use crate::{begin, kvctl};

/// Returns a cluster in which a transaction that puts "new" has locked the key "k" and lost its coordinator. Also returns
/// its three ranges, each of which has one voter.
async fn stranded() -> (Cluster, Vec<Range>) {
    let mut cluster = Cluster::start(3, Options::default()).await;
    for key in ["j", "k", "l"] {
        kvctl(&cluster.nodes, &["put", key, "old"]).success();
    }
    cluster.split("h").await;
    cluster.split("p").await;
    let ranges = cluster.place_one_range_on_each_node().await;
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
    (cluster, ranges)
}

#[tokio::test]
async fn a_recovery_keeps_what_it_discards_out_of_its_output() {
    let (mut cluster, ranges) = stranded().await;
    let [anchor, locked, slow] = [0, 1, 2].map(|at| ranges[at].voters[0]);
    cluster.node_mut(slow).kill();
    let node = std::slice::from_ref(cluster.node(locked));
    let recover = |words: &[&str]| kvctl(node, &[&["recover"], words, &["--timeout", "2s"]].concat());
    recover(&["discarded"]).fails(6, "there was none");
    let plan = recover(&["plan", "--lost", &format!("{anchor},{slow}"), "-o", "json"]).summary();
    assert_eq!(plan["doubtful"], 1);
    let applied = recover(&["apply", plan["hash"].as_str().unwrap(), "--accept-empty"]);
    assert!(applied.errors.contains("kvctl recover discarded"), "{applied:?}");
    assert!(!(applied.success().to_owned() + &applied.errors).contains("\"new\""), "{applied:?}");
    assert!(recover(&["discarded"]).success().contains("put \"k\" \"new\""));
    kvctl(node, &["recover", "finish"]).success();
    recover(&["discarded"]).fails(6, "it is finished");
}

#[tokio::test]
async fn a_request_that_meets_a_stranded_lock_names_the_key_the_range_and_a_way_around() {
    let (cluster, ranges) = stranded().await;
    let locked = ranges[1].voters[0];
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
