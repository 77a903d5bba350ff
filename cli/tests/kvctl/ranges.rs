use serde_json::Value;
use testing::{Cluster, NodeProcess, Options, wait_until};

use crate::{kvctl, kvctl_with};

/// Returns the listed ranges, without the summary.
pub fn ranges(nodes: &[NodeProcess]) -> Vec<Value> {
    let listed = kvctl(nodes, &["ranges", "-o", "json"]);
    let objects = listed.success().lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    objects.filter(|object| object.get("range").is_some()).collect()
}

/// Waits until this many ranges are listed, and returns them.
pub async fn listed(nodes: &[NodeProcess], count: usize) -> Vec<Value> {
    wait_until("the ranges are listed", async || Some(ranges(nodes)).filter(|ranges| ranges.len() == count))
        .await
}

#[tokio::test]
async fn ranges_are_split_and_listed() {
    let cluster = Cluster::start(1, Options::default()).await;
    let nodes = &cluster.nodes;
    for wrong in [&["a", ""][..], &["--hex", "61", "00"], &["--hex", "61", "6"], &[]] {
        assert_eq!(kvctl(nodes, &[&["ranges", "split"], wrong].concat()).code, 2, "{wrong:?}");
    }
    let long = kvctl(nodes, &["ranges", "split", &"k".repeat(5_000)]);
    assert!(long.code == 6 && long.errors.contains("too large"), "{long:?}");
    assert_eq!(ranges(nodes).len(), 1);

    let split = kvctl(nodes, &["ranges", "split", "m", "\x1b[2J\" ", "m"]);
    assert_eq!(split.success(), "splits: 2 made, 0 existed already\n");
    assert_eq!(split.errors, "");
    listed(nodes, 3).await;
    let again = kvctl(nodes, &["ranges", "split", "--hex", "6d", "ff", "-o", "json"]);
    assert_eq!((again.json("made"), again.json("existing")), (1.into(), 1.into()));
    let complete = async || Some(kvctl(nodes, &["ranges", "list"])).filter(|table| table.errors.is_empty());
    let table = wait_until("the leader has a plan", complete).await;
    assert!(table.success().contains(r#""\x1b[2J\" "  "m""#), "{}", table.text());
    assert_eq!(listed(nodes, 4).await[3]["start_hex"], "ff");

    // This is more than one page of the list.
    let keys: Vec<_> = (0..300).map(|number| format!("n{number:03}")).collect();
    kvctl_with(nodes, &["ranges", "split", "--file", "-"], keys.join("\r\n").as_bytes()).success();
    assert!(listed(nodes, 304).await[3..303].iter().map(|range| range["start"].as_str().unwrap()).eq(&keys));
    let counted = async || kvctl(nodes, &["status"]).text().contains("ranges   304\n").then_some(());
    wait_until("the status counts the ranges", counted).await;
    assert_eq!(kvctl(nodes, &["admin", "status", "-o", "json"]).json("ranges")["total"], 304);
}

#[tokio::test]
async fn exports_imports_and_deletions_cross_splits() {
    let cluster = Cluster::start(1, Options::default()).await;
    let nodes = &cluster.nodes;
    let lines: Vec<_> = (0..900).map(|row| format!("put k{row:03} v{row}")).collect();
    kvctl_with(nodes, &["write"], lines.join("\n").as_bytes()).success();
    let everything = kvctl(nodes, &["scan", "--all"]);
    kvctl(nodes, &["ranges", "split", "a", "k001", "k2", "k200", "k499", "k7", "z"]).success();

    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().to_str().unwrap();
    assert!(kvctl(nodes, &["export", path]).success().starts_with("900 keys"));
    // The first range is empty, but the cluster is not.
    assert_eq!(kvctl(nodes, &["import", path]).code, 2);
    assert_eq!(kvctl(nodes, &["del-range", "--prefix", "k", "--paged"]).success(), "900 keys removed\n");
    assert_eq!(kvctl(nodes, &["import", path]).success(), "900 keys\n");
    assert_eq!(kvctl(nodes, &["scan", "--all"]).success(), everything.success());
    assert_eq!(kvctl(nodes, &["del-range", "--prefix", "k"]).success(), "900 keys removed\n");
}

#[tokio::test]
async fn leaders_and_members_of_ranges_are_changed() {
    let mut cluster = Cluster::start(3, Options::default()).await;
    let new = cluster.add_process().await.peer_address;
    let only = |node| std::slice::from_ref(cluster.node(node));
    let follower = only(cluster.leader().await.node % 3 + 1);
    kvctl(follower, &["ranges", "split", "g", "p"]).success();
    kvctl(follower, &["put", "z", "kept"]).success();

    let led = async || ranges(follower).get(2).filter(|range| range["leader"] != 0).cloned();
    let range = wait_until("the last range has a leader", led).await;
    let to = range["leader"].as_u64().unwrap() % 3 + 1;
    let transfer = ["ranges", "transfer", &range["range"].to_string(), &to.to_string()];
    // The split and the put have only needed two of the three nodes.
    let heard =
        async || Some(kvctl(follower, &transfer)).filter(|of| !of.errors.contains("no response from"));
    let transfer = wait_until("the new leader has heard from its successor", heard).await;
    assert!(transfer.success().ends_with(&format!("goes to node {to}\n")));
    // The cluster may move leadership back at any time.
    let elected = async || (ranges(follower)[2]["term"] != range["term"]).then_some(());
    wait_until("the range has had an election", elected).await;
    assert_eq!(kvctl(follower, &["ranges", "transfer", "999", "--timeout", "1s"]).code, 6);

    kvctl(follower, &["admin", "add", &new, "--wait"]).success();
    listed(only(4), 3).await;
    let promoted = async || (kvctl(follower, &["admin", "promote", "4"]).code == 0).then_some(());
    wait_until("node 4 is a voter", promoted).await;
    // One command is enough, even to remove the leader through itself.
    let leader = cluster.leader().await.node;
    let removed = kvctl(only(leader), &["admin", "remove", &leader.to_string()]);
    assert_eq!(removed.success(), format!("node {leader} is removed\n"));
    assert_eq!(kvctl(only(leader % 4 + 1), &["get", "z"]).success(), "kept");
}
