use proto::admin::v1::{
    BeginFoundingRequest, HaltRequest, NodeState, OpenRequest, PrepareRequest, Range, ReleaseRequest,
    SurveyRequest,
};
use recovery::plan::Beginning;
use recovery::recovery::assess;
use serde_json::Value;
use testing::{Cluster, NodeProcess, Options, wait_until};

use crate::backup::{Folder, WRONG_CLOCK, contents, fill, filled, lead_with_clock, with_clock};
use crate::ranges::ranges;
use crate::{begin, kvctl};

fn plan(nodes: &[NodeProcess], lost: &str) -> (Value, String) {
    let summary =
        kvctl(nodes, &["recover", "plan", "--lost", lost, "-o", "json", "--timeout", "2s"]).summary();
    (summary.clone(), summary["hash"].as_str().unwrap().to_owned())
}

/// Waits until the first node has all writes. A recovery would otherwise rightly lose some.
pub async fn settled(cluster: &Cluster) -> Vec<Value> {
    let mut applied = Vec::new();
    for node in &cluster.nodes {
        applied.extend(node.list_ranges().await.unwrap_or_default());
    }
    applied.retain(|range| range.voters.contains(&1));
    assert!(applied.iter().any(|range| range.applied_index > 0), "{applied:?}");
    // A stale scan would not show it, because the leader answers those that span several ranges.
    let has_all = async || {
        let own = cluster.nodes[0].list_ranges().await?;
        let has = |of: &Range| own.iter().any(|own| own.id == of.id && own.applied_index >= of.applied_index);
        applied.iter().all(has).then_some(())
    };
    wait_until("the first node has all writes", has_all).await;
    contents(&cluster.nodes)
}

#[tokio::test]
async fn one_survivor_of_three_becomes_a_cluster_again() {
    let mut cluster = filled(3).await;
    let folder = Folder::new();
    let backup = |nodes: &[NodeProcess]| kvctl(nodes, &["backup", &folder.path("place"), "-o", "json"]);
    backup(&cluster.nodes).success();
    let before = settled(&cluster).await;
    kvctl(&cluster.nodes, &["recover", "plan", "--lost", "2,3"]).fails(6, "node 2 is not lost");
    cluster.nodes[2].kill();
    let unneeded = kvctl(&cluster.nodes, &["recover", "plan", "--lost", "3", "--timeout", "2s"]);
    assert!(unneeded.success().contains("no recovery is needed"), "{unneeded:?}");
    cluster.nodes[1].kill();
    let survivor = &cluster.nodes[..1];
    kvctl(survivor, &["put", "z", "v", "--timeout", "3s"]).fails(3, "runbooks.md#datalost");
    kvctl(survivor, &["recover", "plan", "--lost", "3", "--timeout", "2s"])
        .fails(6, "the members 2 do not answer");
    kvctl(survivor, &["recover", "apply", "0123", "--timeout", "2s"])
        .fails(6, "not the hash of the present plan");

    let (summary, hash) = plan(survivor, "2,3");
    assert_eq!((&summary["intact"], &summary["lost"]), (&0.into(), &0.into()));
    let arguments = ["recover", "apply", &hash, "--timeout", "2s"];
    for error in ["+30d", "-5m"] {
        with_clock(error, survivor, &arguments).fails(5, WRONG_CLOCK);
    }
    let apply = || kvctl(survivor, &arguments);
    assert!(apply().success().contains(" was recovered, members: 1\n"));
    assert!(apply().success().contains(" was already recovered"));
    // A write that got no response may take effect.
    kvctl(survivor, &["del", "z"]);
    assert_eq!(contents(survivor), before);
    let first = backup(survivor);
    assert!(first.json("kind") == "base" && first.errors.is_empty(), "{first:?}");

    // The lost nodes return, and would be a majority of the old cluster.
    for node in &mut cluster.nodes[1..] {
        node.start();
        let is_told = async || node.status().await.filter(|status| !status.superseded_by.is_empty());
        wait_until("the node is superseded", is_told).await;
    }
    assert_eq!(kvctl(&cluster.nodes[1..], &["put", "k", "v", "--timeout", "2s"]).code, 3);

    let added = cluster.add_process().await;
    kvctl(&cluster.nodes[..1], &["admin", "add", &added.peer_address]).success();
    fill(&cluster.nodes[..1], "a", "second");
    assert!(cluster.nodes[0].status().await.unwrap().keeps_former_state);
    kvctl(&cluster.nodes[..1], &["recover", "finish"]).success();
    assert!(!cluster.nodes[0].status().await.unwrap().keeps_former_state);
}

#[tokio::test]
async fn a_cluster_that_was_never_split_is_recovered_although_the_command_is_killed() {
    let mut cluster = Cluster::start(3, Options::default()).await;
    fill(&cluster.nodes, "a", "first");
    let before = settled(&cluster).await;
    cluster.nodes.truncate(1);
    let (_, hash) = plan(&cluster.nodes, "2,3");
    let apply = ["recover", "apply", &hash, "--timeout", "2s"];
    let mut first = begin(&cluster.nodes, &apply);
    let is_halted = async || {
        cluster.nodes[0]
            .status()
            .await
            .filter(|of| of.keeps_former_state || of.not_ready_reason.contains("halted"))
    };
    wait_until("the node is halted", is_halted).await;
    first.kill().and_then(|()| first.wait()).unwrap();
    cluster.nodes[0].kill();
    cluster.nodes[0].start();
    cluster.nodes[0].wait_live().await;
    kvctl(&cluster.nodes, &apply).success();
    assert_eq!(contents(&cluster.nodes), before);
}

#[tokio::test]
async fn a_range_without_any_copy_is_only_given_up_on_request() {
    let mut cluster = Cluster::start(3, Options::default()).await;
    for _ in 0..4 {
        let added = cluster.add_process().await;
        kvctl(&cluster.nodes[..3], &["admin", "add", &added.peer_address]).success();
    }
    let splits: Vec<_> = ('b'..='j').map(String::from).collect();
    kvctl(&cluster.nodes, &[vec!["ranges", "split"], splits.iter().map(String::as_str).collect()].concat())
        .success();
    splits.iter().for_each(|prefix| _ = fill(&cluster.nodes, prefix, "first"));
    cluster
        .wait_placed("all nodes have ranges", 10, |shares| {
            shares.len() == 7 && !shares.values().any(|of| *of == 0)
        })
        .await;
    let (before, ranges) = (contents(&cluster.nodes), ranges(&cluster.nodes));
    let doomed = ranges.iter().find(|range| range["start"] == "e").unwrap();
    let lost: Vec<_> =
        doomed["voters"].as_array().unwrap().iter().map(|node| node.as_u64().unwrap()).collect();
    let mut ids = 1..;
    cluster.nodes.retain(|_| !lost.contains(&ids.next().unwrap()));

    let lost = lost.iter().map(u64::to_string).collect::<Vec<_>>().join(",");
    let shown = kvctl(&cluster.nodes, &["recover", "plan", "--lost", &lost, "-o", "json", "--timeout", "2s"]);
    let hash = shown.summary()["hash"].as_str().unwrap().to_owned();
    let apply = ["recover", "apply", &hash, "--timeout", "2s", "--accept-empty"];
    kvctl(&cluster.nodes, &apply[..5]).fails(6, "--accept-empty");
    kvctl(&cluster.nodes, &apply).success();

    let spans = shown.text().lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    let spans: Vec<_> = spans.filter(|span| span.get("start").is_some()).collect();
    let state =
        |key: &Value| &spans.iter().rfind(|span| span["start"].as_str() <= key.as_str()).unwrap()["state"];
    let after = contents(&cluster.nodes);
    assert!(before.iter().any(|row| state(&row["key"]) == "intact"), "{shown:?}");
    assert!(before.iter().all(|row| after.contains(row) || state(&row["key"]) != "intact"), "{shown:?}");
    assert!(after.iter().all(|row| before.contains(row) && state(&row["key"]) != "lost"), "{shown:?}");
    assert_eq!(state(&"e000".into()), "lost");
    fill(&cluster.nodes, "e", "second");
}

/// A leader reports the median of the voters' clocks. Once it is halted, it only knows its own.
#[tokio::test]
async fn a_leader_with_a_wrong_clock_stops_no_recovery_halfway() {
    let mut cluster = filled(3).await;
    cluster.place_one_range_on_each_node().await;
    lead_with_clock("-5m", &mut cluster).await;
    cluster.nodes.truncate(2);
    let (_, hash) = plan(&cluster.nodes, "3");
    kvctl(&cluster.nodes, &["recover", "apply", &hash, "--timeout", "2s", "--accept-empty"]).success();
}

/// Takes the first steps of a recovery of these nodes, and stores its plan on the first one. Returns the hash.
async fn interrupted(nodes: &[NodeProcess], lost: &str) -> String {
    let (mut surveys, (_, hash)) = (Vec::new(), plan(nodes, lost));
    for node in nodes {
        halt(node).await;
        surveys.push(node.founding().survey(SurveyRequest {}).await.unwrap().into_inner());
    }
    let wall_millis = jiff::Timestamp::now().as_millisecond().try_into().unwrap();
    let beginning = Beginning { cluster_id: "e".repeat(32), wall_millis, clock_above: 0 };
    let mut plan = assess(&surveys).unwrap().plan(&beginning, &hash).unwrap();
    plan.founders
        .iter_mut()
        .zip(nodes)
        .for_each(|(of, node)| of.peer_address = node.peer_address().to_string());
    nodes[0].founding().begin(BeginFoundingRequest { plan: Some(plan) }).await.unwrap();
    hash
}

async fn halt(node: &NodeProcess) {
    let status = wait_until("the node answers", async || node.status().await).await;
    // Here and below, the node may close its ports before it has answered.
    node.founding().halt(HaltRequest { disk_id: status.disk_id, cluster_id: status.cluster_id }).await.ok();
    wait_until("it is halted", async || node.status().await.filter(|of| of.state() == NodeState::Halted))
        .await;
}

#[tokio::test]
async fn an_interrupted_recovery_is_not_resumed_once_the_old_cluster_has_gone_on() {
    let mut cluster = Cluster::start(5, Options::default()).await;
    fill(&cluster.nodes, "a", "first");
    cluster.nodes[2..].iter_mut().for_each(NodeProcess::kill);
    let hash = interrupted(&cluster.nodes[..2], "3,4,5").await;
    let apply = |nodes: &[NodeProcess], more: &[&str]| {
        kvctl(nodes, &[&["recover", "apply", &hash, "--timeout", "2s"], more].concat())
    };
    apply(&cluster.nodes, &["--clock-above", &(1_u64 << 59).to_string()]).fails(6, "a lower clock");

    cluster.nodes[2..].iter_mut().for_each(NodeProcess::start);
    fill(&cluster.nodes[2..], "a", "second");
    apply(&cluster.nodes, &[]).fails(6, "is running: run `kvctl recover cancel`");

    // Only the disk of node 2 shows what has happened.
    cluster.nodes[1].founding().release(ReleaseRequest::default()).await.ok();
    let follows = async || {
        cluster.nodes[1].status().await.filter(|of| of.state() != NodeState::Halted && of.leader > 0)
    };
    wait_until("it follows again", follows).await;
    cluster.nodes[4].kill();
    fill(&cluster.nodes[1..4], "a", "third");
    cluster.nodes.truncate(2);
    halt(&cluster.nodes[1]).await;
    apply(&cluster.nodes, &[]).fails(6, "the disks have changed");
    for released in [2, 0] {
        let cancelled = kvctl(&cluster.nodes, &["recover", "cancel", "--timeout", "2s"]);
        assert_eq!(cancelled.success(), format!("nodes released: {released}\n"));
    }
    kvctl(&cluster.nodes, &["recover", "apply", &plan(&cluster.nodes, "3,4,5").1, "--timeout", "2s"])
        .success();
    assert_eq!(kvctl(&cluster.nodes, &["get", "a000"]).success(), "third");
}

#[tokio::test]
async fn a_survivor_that_is_lost_during_the_opening_is_left_to_a_second_recovery() {
    let mut cluster = Cluster::start(7, Options::default()).await;
    fill(&cluster.nodes, "a", "first");
    settled(&cluster).await;
    cluster.nodes.truncate(3);
    let (hash, cluster_id) = (interrupted(&cluster.nodes, "4,5,6,7").await, "e".repeat(32));
    let stored = cluster.nodes[0].founding().survey(SurveyRequest {}).await.unwrap().into_inner().plan;
    for mut node in cluster.nodes.iter().map(NodeProcess::founding) {
        node.begin(BeginFoundingRequest { plan: stored.clone() }).await.unwrap();
        node.prepare(PrepareRequest { cluster_id: cluster_id.clone(), ..Default::default() }).await.unwrap();
    }
    cluster.nodes[0].founding().open(OpenRequest { cluster_id: cluster_id.clone() }).await.ok();
    wait_until("it has opened", async || {
        cluster.nodes[0].status().await.filter(|of| of.cluster_id == cluster_id)
    })
    .await;
    cluster.nodes.remove(1);

    kvctl(&cluster.nodes, &["recover", "apply", &hash, "--timeout", "2s"])
        .fails(4, "`kvctl recover plan --lost 2`");
    wait_until("it has opened", async || {
        cluster.nodes[1].status().await.filter(|of| of.cluster_id == cluster_id)
    })
    .await;
    cluster.nodes.truncate(1);
    kvctl(&cluster.nodes, &["recover", "apply", &plan(&cluster.nodes, "2,3").1, "--timeout", "2s"]).success();
    assert_eq!(kvctl(&cluster.nodes, &["get", "a000"]).success(), "first");
}
