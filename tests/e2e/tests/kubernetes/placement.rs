//! A cluster with more members than each range has copies.

use std::error::Error;
use std::time::Instant;

use e2e::kube::{KvCluster, LoadPod, Operator, Placement, image, scene_of_release};
use e2e::load::{SCANNED_KEYS, own_prefix, shared_key};
use serde_json::json;
use tokio::process::Command;

use crate::faults::{follower, wipe_follower};
use crate::{Ended, assert_correct};

/// The number of values that the cluster is filled with.
const VALUES: u64 = 7_200;
/// Their size while every member has all of them.
const SMALL: u64 = 1 << 10;
/// Their size from six members on.
const LARGE: u64 = 16 << 10;
/// The same if they should be more than one volume of 1Gi can take beside its reserve.
const HUGE: u64 = 118 << 10;
/// The ranges with these values, which all have the same size.
const FILLED_RANGES: usize = 24;
const SCANNED_RANGES: u32 = 5;
/// One more has the keys that the load writes once.
const RANGES: usize = FILLED_RANGES + SCANNED_RANGES as usize + 1;

/// Returns the keys of the values, in order.
fn filled_keys() -> Vec<String> {
    let mut keys: Vec<_> = (0..VALUES).map(|number| format!("fill/{number}")).collect();
    keys.sort();
    keys
}

fn split_keys() -> Vec<String> {
    let filled = filled_keys().into_iter().step_by(VALUES as usize / FILLED_RANGES).skip(1);
    let shared = (0..SCANNED_RANGES).map(|range| shared_key("load/", range * SCANNED_KEYS / SCANNED_RANGES));
    filled.chain([own_prefix("load/", 0)]).chain(shared).collect()
}

/// Asserts that each of six members has about half of the values, and that no volume has all of them.
async fn each_has_half(cluster: &KvCluster<'_>, placement: &Placement, value_bytes: u64) -> Ended {
    for node in placement.members() {
        let held = placement.ranges[..FILLED_RANGES].iter().filter(|range| range.voters.contains(&node));
        let percent = held.count() * 100 / FILLED_RANGES;
        let on_disk = engine_bytes(cluster, node).await? * 100 / (VALUES * value_bytes);
        println!("node {node} has {percent} % of the values, and its data take {on_disk} % of their size");
        assert!((30..=70).contains(&percent) && on_disk < 100, "node {node}: {placement:?}");
    }
    Ok(())
}

/// Returns the space that the data of a member take, without its log.
async fn engine_bytes(cluster: &KvCluster<'_>, node: u64) -> Result<u64, Box<dyn Error>> {
    let folder = cluster.volume(node).await?.join("kv/engine");
    // If a file disappears in the meantime, du fails, but still prints the sum.
    let output = Command::new("du").args(["--summarize", "--block-size=1"]).arg(folder).output().await?;
    let bytes = str::from_utf8(&output.stdout)?.split_whitespace().next().and_then(|sum| sum.parse().ok());
    Ok(bytes.ok_or_else(|| format!("du: {output:?}"))?)
}

#[tokio::test]
async fn a_released_cluster_grows_loses_a_disk_drains_and_shrinks_under_load() {
    grow_repair_drain_and_shrink("placement", LARGE, "").await;
}

#[tokio::test]
async fn a_cluster_holds_more_than_one_of_its_volumes() {
    grow_repair_drain_and_shrink("sized", HUGE, "  storageClassName: sized").await;
}

/// `storage` has further lines for that part of the spec.
async fn grow_repair_drain_and_shrink(name: &str, value_bytes: u64, storage: &str) {
    scene_of_release(name, async |namespace| {
        let cluster = KvCluster::released(namespace, storage).await?;
        let load = LoadPod::start_scanning(namespace, "load", &cluster.endpoint(), 100).await?;
        load.fill(&cluster.endpoint(), VALUES, SMALL).await?;

        let begun = Instant::now();
        let reached = async |step: &str, members: usize, holders: usize| -> Result<_, Box<dyn Error>> {
            let placement = Placement::wait(&cluster, step, |now| {
                (now.ranges.len(), now.members().len(), now.holders().len()) == (RANGES, members, holders)
            })
            .await?;
            cluster.wait("condition=Ready", 300).await?;
            println!("{step} after {} s: {:?}", begun.elapsed().as_secs(), placement.summary.nodes);
            load.more(100).await?;
            Ok(placement)
        };

        Operator::install(&[]).await?;
        cluster.wait_for_current_operator().await?;
        cluster.patch(&json!({ "spec": { "image": image("kv-node") } }).to_string()).await?;
        cluster.wait("condition=Ready", 300).await?;
        let layout = json!({ "spec": { "replication": 3, "ranges": { "splitAt": split_keys() } } });
        cluster.patch(&layout.to_string()).await?;
        reached("upgraded and split", 3, 3).await?;

        cluster.scale(6).await?;
        reached("scaled to 6", 6, 6).await?;
        load.fill(&cluster.endpoint(), VALUES, value_bytes).await?;
        each_has_half(&cluster, &reached("filled", 6, 6).await?, value_bytes).await?;

        let wiped = wipe_follower(&cluster).await?;
        Placement::wait(&cluster, "lost disk removed", |now| !now.members().contains(&wiped)).await?;
        reached("lost disk replaced", 6, 6).await?;

        let drained = follower(&cluster).await?;
        cluster.kvctl(&["admin", "drain", &drained.to_string()]).await?;
        let placement = reached("drained", 6, 5).await?;
        assert!(!placement.holders().contains(&drained), "node {drained}: {placement:?}");
        cluster.kvctl(&["admin", "drain", &drained.to_string(), "--cancel"]).await?;
        reached("drain called off", 6, 6).await?;

        cluster.scale(4).await?;
        reached("scaled to 4", 4, 4).await?;

        let report = load.stop().await?;
        assert_correct("grown, repaired, drained and shrunk", &report);
        assert_eq!((report.failed, report.unknown, report.unread), (0, 0, 0), "{report:?}");
        assert!(report.scans >= 50 && report.most_pages >= SCANNED_RANGES.into(), "{report:?}");
        let keys = cluster.kvctl(&["scan", "--prefix", "fill/", "--keys-only"]).await?;
        assert!(keys.lines().eq(filled_keys()), "{} of {VALUES} keys are left", keys.lines().count());

        let claim = format!("pvc/{}", cluster.member(cluster.leader().await?));
        let delete = async || namespace.kubectl(&["delete", &claim, "--dry-run=server"]).await;
        delete().await?;
        cluster.patch(r#"{"spec": {"replication": 1}}"#).await?;
        cluster.wait("jsonpath={.status.ranges.replication}=1", 60).await?;
        // While ranges move, the refusal may name members that have not caught up instead.
        let begun = Instant::now();
        loop {
            let refusal = delete().await.expect_err("the deletion of the only copies").to_string();
            if refusal.contains("may be needed") {
                return Ok(());
            }
            assert!(refusal.contains("are not ready") && begun.elapsed().as_secs() < 120, "{refusal}");
        }
    })
    .await;
}
