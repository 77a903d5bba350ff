use std::io::{BufRead, BufReader};

use serde_json::{Value, json};
use testing::{Cluster, NodeProcess, Options, wait_until};

use crate::ranges::{listed, ranges};
use crate::{Printed, begin, end, healthy, kvctl, kvctl_with};

pub fn run(nodes: &[NodeProcess], line: &str) -> Printed {
    kvctl(nodes, &line.split(' ').collect::<Vec<_>>())
}

pub fn fails(nodes: &[NodeProcess], line: &str, code: i32, why: &str) {
    let failed = run(nodes, line);
    assert!(failed.code == code && failed.errors.contains(why), "{line}: {failed:?}");
}

/// Waits for a summary of the ranges that is as wanted.
async fn summary(nodes: &[NodeProcess], wanted: impl Fn(&Value) -> bool) -> Value {
    wait_until("the summary is as wanted", async || {
        let last: Value =
            serde_json::from_str(run(nodes, "ranges -o json").success().lines().last()?).ok()?;
        last.get("summary").filter(|summary| wanted(summary)).cloned()
    })
    .await
}

#[tokio::test]
async fn the_layout_is_shown_and_changed_piece_by_piece() {
    let cluster = Cluster::start(1, Options::default()).await;
    let nodes = &cluster.nodes;
    for wrong in ["--replication 2", "--merges no", "--site west", "--hex --add-split-key 00"] {
        assert_eq!(run(nodes, &format!("ranges layout {wrong}")).code, 2, "{wrong}");
    }
    fails(nodes, "ranges layout --add-split-key a --remove-split-key a", 2, "both added and removed");
    fails(nodes, "ranges layout --site 7=west", 6, "node 7 is not a member");

    let set = run(nodes, "ranges layout --replication 3 --merges off --site 1=west/rack-7");
    assert_eq!(set.success(), "replication  3\nmerges       off\nsite         1=west/rack-7\n");
    assert!(set.errors.contains("until the first split"), "{set:?}");
    run(nodes, "ranges layout --add-split-key p --add-split-key h").success();
    listed(nodes, 3).await;
    for _ in 0..2 {
        run(nodes, "ranges layout --add-split-key t --remove-split-key p --replication default --site 1=")
            .success();
    }
    let shown = run(nodes, "ranges layout -o json");
    let fields = ["replication", "merges", "split_keys", "sites"].map(|field| shown.json(field));
    assert_eq!(fields, [Value::Null, json!(false), json!([{ "key": "h" }, { "key": "t" }]), json!([])]);
}

#[tokio::test]
async fn an_unpinned_range_is_merged() {
    let cluster =
        Cluster::start(1, Options { flags: vec!["--merge-after=1s".into()], ..Options::default() }).await;
    let nodes = &cluster.nodes;
    run(nodes, "ranges split h p").success();
    run(nodes, "put k kept").success();
    assert_eq!(listed(nodes, 3).await[1]["pinned"], true);
    assert_eq!(run(nodes, "ranges unpin").code, 2);
    let unpinned = run(nodes, "ranges unpin h typo");
    assert_eq!(unpinned.success(), "the range at \"h\" is unpinned\nno range starts at \"typo\"\n");
    assert_eq!(listed(nodes, 2).await[1]["start"], "p");
    assert_eq!(run(nodes, "ranges unpin h -o json").json("found"), false);
    assert_eq!(run(nodes, "get k").success(), "kept");
    assert_eq!(nodes[0].metric("kvcluster_range_merges_total"), Some(1));
}

#[tokio::test]
async fn a_drain_needs_a_node_that_takes_the_ranges() {
    let mut cluster = Cluster::start(3, Options::default()).await;
    let new = cluster.add_process().await.peer_address;
    let nodes = &cluster.nodes[..3];
    fails(nodes, "admin drain 2", 6, "has not been split");
    run(nodes, "ranges split m").success();
    run(nodes, "put z kept").success();
    summary(nodes, |summary| summary["nodes"][1]["replicas"] == 2).await;
    fails(nodes, "admin drain 9", 6, "the members are 1,2,3");
    assert_eq!(run(nodes, "admin drain 2 --cancel").success(), "node 2 was not draining\n");
    fails(nodes, "admin drain 2", 0, "no other node can take its ranges");
    fails(nodes, "admin drain 2 --wait", 4, "no other node can take its ranges");
    assert_eq!(summary(nodes, |summary| summary["blocked"] == 2).await["nodes"][1]["state"], "draining");
    let follower = std::slice::from_ref(cluster.node(cluster.leader().await.node % 3 + 1));
    let status = run(follower, "admin status");
    assert!(
        status.success().contains("0 short of copies") && status.text().contains("2 blocked"),
        "{status:?}"
    );

    run(nodes, &format!("admin add {new} --wait")).success();
    for _ in 0..2 {
        assert_eq!(run(nodes, "admin drain 2 --wait").success(), "node 2 is empty\n");
    }
    let moved = async || ranges(nodes).iter().all(|range| range["voters"] == json!([1, 3, 4])).then_some(());
    wait_until("the list shows the new places", moved).await;
    assert_eq!(run(&nodes[1..2], "get z --stale 1m").success(), "kept");
    assert_eq!(run(nodes, "admin drain 2 --cancel").success(), "node 2 takes ranges again\n");
    assert_eq!(run(nodes, "ranges layout -o json").json("draining"), json!([]));
}

#[tokio::test]
async fn only_a_silent_member_is_removed_as_gone() {
    let mut cluster = Cluster::start(3, Options::default()).await;
    run(&cluster.nodes, "ranges split m").success();
    run(&cluster.nodes, "put z kept").success();
    let leader = cluster.leader().await.node;
    let lost = leader % 3 + 1;
    fails(&cluster.nodes, &format!("admin remove {lost} --gone --timeout 1s"), 6, "still answers");

    cluster.node_mut(lost).kill();
    let nodes = std::slice::from_ref(cluster.node(leader));
    summary(nodes, |summary| summary["short_of_copies"] == 2).await;
    let is_marked = async || ranges(nodes).iter().all(|range| range["short_of_copies"] == true).then_some(());
    wait_until("each range is marked", is_marked).await;
    assert_eq!(nodes[0].metric("kvcluster_ranges_short_of_copies"), Some(2));
    assert_eq!(
        run(nodes, &format!("admin remove {lost} --gone")).success(),
        format!("node {lost} is removed\n")
    );
    assert_eq!(run(nodes, "get z").success(), "kept");
}

#[tokio::test]
async fn an_interrupted_removal_is_called_off_or_repeated() {
    let mut cluster = Cluster::start(3, Options::default()).await;
    run(&cluster.nodes, "ranges split m").success();
    run(&cluster.nodes, "put z kept").success();
    cluster.set_replication(1).await;
    let leader = cluster.leader().await.node;
    let (leaves, other) = (leader % 3 + 1, (leader + 1) % 3 + 1);
    for node in [leader, other] {
        cluster.drain(node).await;
    }
    cluster.wait_placed("one node has all ranges", 2, |shares| shares[&leaves] == 2).await;
    // The only copies cannot move while their node is down.
    cluster.node_mut(leaves).kill();
    for node in [leader, other] {
        run(std::slice::from_ref(cluster.node(leader)), &format!("admin drain {node} --cancel")).success();
    }

    let (nodes, id) = (std::slice::from_ref(cluster.node(leader)), leaves.to_string());
    let mut removal = begin(nodes, &["admin", "remove", &id]);
    let mut said = String::new();
    BufReader::new(removal.stderr.as_mut().unwrap()).read_line(&mut said).unwrap();
    assert!(said.contains(&format!("kvctl admin drain {id} --cancel")), "{said}");
    removal.kill().unwrap();
    removal.wait().unwrap();
    fails(nodes, &format!("admin promote {id}"), 6, "is being removed");
    let called_off = run(nodes, &format!("admin drain {id} --cancel"));
    assert!(called_off.success().contains(&format!("kvctl admin promote {id}")), "{called_off:?}");

    let removal = begin(nodes, &["admin", "remove", &id]);
    cluster.node_mut(leaves).start();
    assert_eq!(end(removal).success(), format!("node {id} is removed\n"));
    assert_eq!(run(std::slice::from_ref(cluster.node(other)), "get z").success(), "kept");
}

#[tokio::test]
async fn a_range_without_members_makes_the_cluster_unhealthy() {
    let mut cluster = Cluster::start(3, Options::default()).await;
    run(&cluster.nodes, "ranges split m").success();
    cluster.set_replication(1).await;
    let leader = cluster.leader().await.node;
    let (lost, other) = (leader % 3 + 1, (leader + 1) % 3 + 1);
    for node in [leader, other] {
        cluster.drain(node).await;
    }
    cluster.wait_placed("one node has all ranges", 2, |shares| shares[&lost] == 2).await;
    cluster.node_mut(lost).kill();
    let nodes = std::slice::from_ref(cluster.node(leader));
    summary(nodes, |summary| summary["unavailable"] == 2).await;
    let is_marked = async || ranges(nodes).iter().all(|range| range["unavailable"] == true).then_some(());
    wait_until("each range is marked", is_marked).await;
    let get = run(nodes, "get z --timeout 1s");
    assert!(get.code == 3 && !get.errors.contains("bootstrap"), "{get:?}");
    fails(nodes, &format!("admin remove {lost} --gone"), 6, "no majority in ranges 2, 3");
    fails(nodes, &format!("admin remove {lost} --accept-data-loss"), 2, "--gone");
    run(nodes, &format!("admin remove {lost} --gone --accept-data-loss")).success();
    let status = run(nodes, "status");
    assert!(status.code == 3 && status.text().contains("2 without a leader"), "{status:?}");

    cluster.node_mut(lost).start();
    let add = format!("admin add {}", cluster.node(lost).peer_address());
    fails(std::slice::from_ref(cluster.node(leader)), &add, 6, "Keep its data folder");
}

#[tokio::test]
async fn a_demotion_that_costs_copies_says_so() {
    let cluster = Cluster::start(3, Options::default()).await;
    run(&cluster.nodes, "ranges split m").success();
    cluster.wait_placed("all nodes have both ranges", 2, |shares| shares.values().eq(&[2; 3])).await;
    let leader = cluster.leader().await.node;
    let demote = |node: u64| run(&cluster.nodes, &format!("admin demote {node}")).errors;
    let two = "kvctl: the cluster survives no failure: the system range has 2 voters\n";
    assert_eq!(demote(leader % 3 + 1), two);
    fails(&cluster.nodes, "ranges layout --replication 1", 0, "the loss of any disk loses data");
    run(&cluster.nodes, "ranges layout --replication default").success();
    summary(&cluster.nodes, |summary| summary["replication"] == 3).await;
    assert!(demote((leader + 1) % 3 + 1).contains("fall from 3 to 1"));
}

#[tokio::test]
async fn a_replacement_is_not_done_until_every_range_has_its_copies() {
    let slow = Options { flags: vec!["--snapshot-bytes-per-second=1MiB".into()], ..Options::default() };
    let mut cluster = Cluster::start(3, slow).await;
    run(&cluster.nodes, "ranges split m").success();
    // Bytes that do not compress, so that the repair takes some seconds.
    let mut state = 1_u64;
    for key in ["a", "b", "y", "z"] {
        let value = std::iter::repeat_with(|| {
            state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            state.to_be_bytes()[0]
        });
        kvctl_with(&cluster.nodes, &["put", key, "--file", "-"], &value.take(1_000_000).collect::<Vec<_>>())
            .success();
    }
    let leader = cluster.leader().await.node;
    let lost = leader % 3 + 1;
    cluster.node_mut(lost).kill();
    let new = cluster.add_process().await.peer_address;
    let nodes = std::slice::from_ref(cluster.node(leader));
    fails(nodes, &format!("admin remove {lost} --gone"), 0, "2 ranges short of copies");
    let status = run(nodes, "status");
    assert!(status.code == 3 && status.text().contains("survives no failure"), "{status:?}");

    run(nodes, &format!("admin add {new} --wait")).success();
    assert_eq!(run(nodes, "admin status -o json").json("tolerance")["short_of_copies"], 0);
    fails(nodes, "status", 3, "promote a third");
    let promoted = async || (run(nodes, "admin promote 4").code == 0).then_some(());
    wait_until("the promotion", promoted).await;
    let status = healthy(nodes, &[]).await;
    assert!(status.text().contains("survives 1 failure: the system range has 3 voters"), "{status:?}");

    let other = lost % 3 + 1;
    fails(
        nodes,
        &format!("ranges layout --site {leader}=a --site {other}=a --site 4=b"),
        0,
        "losing zone a ",
    );
}

#[tokio::test]
async fn a_stranger_at_the_address_of_a_member_is_not_taken_for_it() {
    let mut cluster = Cluster::start(3, Options::default()).await;
    let leader = cluster.leader().await.node;
    healthy(&cluster.nodes, &[]).await;
    let stranger = cluster.node_mut(leader % 3 + 1);
    stranger.kill();
    std::fs::remove_dir_all(stranger.data()).unwrap();
    stranger.start();
    run(std::slice::from_ref(stranger), "admin bootstrap").success();
    let status = run(std::slice::from_ref(cluster.node(leader)), "status");
    assert!(status.code == 3 && status.text().contains("a node of another cluster answers"), "{status:?}");
}
