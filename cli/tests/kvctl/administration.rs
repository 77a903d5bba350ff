use std::time::Duration;

use kvcluster::{Client, Write};
use testing::{Cluster, NodeProcess, Options, wait_until, wait_within};

use crate::{Printed, begin, end, healthy, kvctl};

#[tokio::test]
async fn bootstrap_waits_for_nodes_that_are_not_running_yet() {
    let folder = tempfile::tempdir().unwrap();
    let nodes = &mut [NodeProcess::new(folder.path(), Options::default())];
    let nobody = kvctl(nodes, &["admin", "bootstrap", "--timeout", "300ms"]);
    assert_eq!(nobody.code, 3);
    let address = nodes[0].peer_address().to_string();
    assert!(nobody.errors.contains("gave up after 300ms") && nobody.errors.contains(&address), "{nobody:?}");

    let bootstrap = begin(nodes, &["admin", "bootstrap"]);
    // By then, the command has tried to connect.
    tokio::time::sleep(Duration::from_millis(500)).await;
    nodes[0].start();
    assert!(end(bootstrap).success().contains("voters: 1"));
    // The next command may have to wait for a leader.
    assert!(kvctl(nodes, &["admin", "reserve"]).success().contains("node 2"));
}

#[tokio::test]
async fn members_are_added_and_removed() {
    let folder = tempfile::tempdir().unwrap();
    let mut nodes = Vec::new();
    for number in 1..=4 {
        let mut node = NodeProcess::new(&folder.path().join(format!("node-{number}")), Options::default());
        node.start();
        node.wait_live().await;
        nodes.push(node);
    }
    let new = nodes[3].peer_address().to_string();
    let first = &nodes[..3];
    let admin = |arguments: &[&str]| kvctl(first, &[&["admin"], arguments].concat());
    let succeeds = async |arguments: &[&str]| -> Printed {
        wait_until(&arguments.join(" "), async || Some(admin(arguments)).filter(|printed| printed.code == 0))
            .await
    };

    assert!(admin(&["status"]).success().contains("waiting"));
    let begun = admin(&["bootstrap"]).success().to_owned();
    assert!(begun.contains("voters: 3"), "{begun}");
    // Repeating the command is harmless.
    assert_eq!(admin(&["bootstrap"]).success(), begun);

    // Waits until there is a leader.
    assert!(succeeds(&["reserve"]).await.success().contains("node 4"));
    let unsafe_now = admin(&["promote", "4"]);
    assert_eq!(unsafe_now.code, 6, "{unsafe_now:?}");
    assert!(succeeds(&["add", &new]).await.success().contains("node 4 is a learner"));
    // The learner has to catch up first.
    succeeds(&["promote", "4"]).await;
    // Every node learns of the change eventually.
    let count = |role: &str| {
        let members = kvctl(first, &["members", "-o", "json"]).success().to_owned();
        members.lines().filter(|line| line.contains(role)).count()
    };
    let four = async || (count(r#""role":"voter""#) == 4).then_some(());
    wait_until("node 4 is a voter", four).await;
    assert!(healthy(first, &[]).await.text().contains("leading"));
    // A member that has not received the latest write yet does not count as behind.
    kvctl(first, &["put", "greeting", "hello"]).success();
    let status = kvctl(first, &["status"]);
    assert_eq!(status.success().matches(" 0 ms").count(), 4, "{status:?}");

    succeeds(&["demote", "4"]).await;
    succeeds(&["remove", "4"]).await;
    wait_until("node 4 is no longer a member", async || (count("node") == 3).then_some(())).await;

    let leader = admin(&["status", "-o", "json"]).json("leader");
    let next = if leader == 3 { 2 } else { 3 };
    succeeds(&["transfer", &next.to_string()]).await;
    let leads = async || (admin(&["status", "-o", "json"]).json("leader") == next).then_some(());
    wait_until("leadership has moved", leads).await;
}

/// The data of the tests that copy them: this many writes of this many values, each of this size in bytes.
const WRITES: u8 = 20;
const VALUES: u8 = 25;
const VALUE: usize = 100_000;

/// Starts one node with 50 MB of data, most of which its log no longer contains. It sends snapshots so slowly that the
/// copy takes several seconds.
async fn with_data() -> Cluster {
    let flags = [
        "--log-entries",
        "100",
        "--log-bytes",
        "8MiB",
        "--log-tail-bytes",
        "1MiB",
        "--snapshot-bytes-per-second",
        "10MiB",
    ];
    let flags = flags.map(str::to_owned).into();
    let cluster = Cluster::start(1, Options { flags, ..Options::default() }).await;
    let client = Client::connect([cluster.node(1).client_address().to_string()]).await.unwrap();
    for number in 0..WRITES {
        let write = (0..VALUES)
            .fold(Write::new(), |write, value| write.put(vec![number, value], vec![number ^ value; VALUE]));
        client.write(write).await.unwrap();
    }
    wait_until("the log is truncated", async || {
        cluster.node(1).metric("kvcluster_raft_base_index").filter(|base| *base > 0)
    })
    .await;
    cluster
}

#[tokio::test]
async fn add_waits_for_the_copy_and_shows_its_progress() {
    let mut cluster = with_data().await;
    let new = cluster.add_process().await.peer_address;
    let (first, second) = cluster.nodes.split_at(1);
    let adds = begin(first, &["admin", "add", &new, "--wait"]);
    let mut seen = Vec::new();
    let mut shown = None;
    wait_within(Duration::from_secs(60), "the copy ends", async || {
        let status = second[0].status().await?;
        if status.snapshot_expected_bytes > 0 {
            seen.push((status.snapshot_bytes, status.snapshot_expected_bytes));
            shown.get_or_insert_with(|| kvctl(second, &["admin", "status"]));
        }
        (!seen.is_empty() && !status.receiving_snapshot).then_some(())
    })
    .await;
    let added = end(adds);
    assert!(added.success().contains("node 2 has caught up"), "{added:?}");
    assert!(added.errors.contains("% of ") && added.errors.contains(" copied"), "{added:?}");
    let shown = shown.unwrap();
    assert!(shown.success().contains(" copied"), "{shown:?}");

    assert!(seen.is_sorted_by_key(|(bytes, _)| *bytes), "{seen:?}");
    seen.dedup_by_key(|(bytes, _)| *bytes);
    assert!(seen.len() > 2, "{seen:?}");
    let size = u64::from(WRITES) * u64::from(VALUES) * VALUE as u64;
    for (bytes, expected) in seen {
        assert!(bytes <= expected && expected.abs_diff(size) < size / 10, "{bytes} of {expected}");
    }
    // The command can be repeated.
    let again = kvctl(first, &["admin", "add", &new, "--wait", "-o", "json"]);
    assert!(again.json("node") == 2 && again.errors.is_empty(), "{again:?}");
    kvctl(first, &["admin", "promote", "2"]).success();
}

#[tokio::test]
async fn add_stops_waiting_for_a_member_that_is_removed() {
    let mut cluster = with_data().await;
    let new = cluster.add_process().await.peer_address;
    let (first, second) = cluster.nodes.split_at(1);
    let adds = begin(first, &["admin", "add", &new, "--wait"]);
    let copies = async || second[0].status().await.filter(|status| status.snapshot_bytes > 0);
    wait_until("the copy has begun", copies).await;
    kvctl(first, &["admin", "remove", "2"]).success();
    let ended = end(adds);
    assert!(ended.code == 4 && ended.errors.contains("it was removed"), "{ended:?}");
}

async fn running(folder: &std::path::Path, nodes: usize) -> Vec<NodeProcess> {
    let mut running = Vec::new();
    for number in 1..=nodes {
        let mut node = NodeProcess::new(&folder.join(format!("node-{number}")), Options::default());
        node.start();
        node.wait_live().await;
        running.push(node);
    }
    running
}

#[tokio::test]
async fn bootstrap_refuses_nodes_of_an_existing_cluster() {
    let folder = tempfile::tempdir().unwrap();
    let mut nodes = running(folder.path(), 3).await;
    kvctl(&nodes[..1], &["admin", "bootstrap"]).success();
    // The command returns only when there is a leader, so the cluster can be used at once.
    kvctl(&nodes[..1], &["put", "fruit", "apple", "--timeout", "1s"]).success();
    let again = kvctl(&nodes, &["admin", "bootstrap"]);
    assert_eq!(again.code, 6, "{again:?}");
    for new in &nodes[1..] {
        assert!(again.errors.contains(&format!("kvctl admin add {}", new.peer_address())), "{again:?}");
    }
    assert_eq!(kvctl(&nodes[..1], &["get", "fruit"]).success(), "apple");

    // The other two nodes form a second cluster. The command can be repeated with the nodes in another order.
    let begun = kvctl(&nodes[1..], &["admin", "bootstrap"]).success().to_owned();
    nodes[1..].reverse();
    assert_eq!(kvctl(&nodes[1..], &["admin", "bootstrap"]).success(), begun);
    let mixed = kvctl(&nodes, &["admin", "bootstrap"]);
    assert!(mixed.code == 6 && mixed.errors.contains("keep one"), "{mixed:?}");
    let scattered = kvctl(&nodes, &["put", "fruit", "pear"]);
    assert!(scattered.code == 2 && scattered.errors.contains("the same cluster"), "{scattered:?}");
    let stranger = kvctl(&nodes[..1], &["admin", "add", &nodes[1].peer_address().to_string()]);
    assert!(stranger.code == 6 && stranger.errors.contains("delete its data folder"), "{stranger:?}");
}

/// A tool that sets up several machines may run the same command on each of them.
#[tokio::test]
async fn concurrent_bootstraps_create_a_single_cluster() {
    let folder = tempfile::tempdir().unwrap();
    let nodes = running(folder.path(), 3).await;
    let begun: Vec<_> = (0..3).map(|_| begin(&nodes, &["admin", "bootstrap"])).collect();
    let begun: Vec<_> = begun.into_iter().map(|child| end(child).success().to_owned()).collect();
    assert!(begun.iter().all(|printed| *printed == begun[0]), "{begun:?}");
}

#[tokio::test]
async fn removed_node_tells_every_caller() {
    let folder = tempfile::tempdir().unwrap();
    let nodes = running(folder.path(), 2).await;
    kvctl(&nodes, &["admin", "bootstrap"]).success();
    let leader = kvctl(&nodes[..1], &["admin", "status", "-o", "json"]).json("leader");
    let gone = if leader == 1 { 2 } else { 1 };
    kvctl(&nodes, &["admin", "remove", &gone.to_string()]).success();
    let gone = &nodes[gone - 1..gone];
    let knows =
        async || (kvctl(gone, &["admin", "status", "-o", "json"]).json("removed") == true).then_some(());
    wait_until("the node knows that it was removed", knows).await;
    for arguments in [&["get", "k"][..], &["admin", "bootstrap"], &["del-range", "--all"]] {
        let refused = kvctl(gone, &[arguments, &["--timeout", "2s"]].concat());
        assert!(refused.code != 0 && refused.errors.contains("delete its data folder"), "{refused:?}");
    }
}
