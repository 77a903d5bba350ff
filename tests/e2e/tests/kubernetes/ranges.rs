//! A cluster of many ranges.

use std::time::Instant;

use e2e::kube::{KvCluster, LoadPod, Operator, image, scene, scene_of_release};
use e2e::load::{SCANNED_KEYS, own_prefix, shared_key};
use serde_json::json;

use crate::faults::{is_replaced, wipe, wipe_follower};
use crate::{Ended, assert_correct};

const RANGES: u32 = 50;
/// Ranges for keys that are written once: one for each client of the load. Every scan crosses all others.
const OWN_RANGES: u32 = 8;
const SCANNED_RANGES: u32 = RANGES - OWN_RANGES;

#[tokio::test]
async fn a_released_cluster_is_upgraded_split_scaled_and_repaired_under_load() {
    scene_of_release("ranges", async |namespace| {
        let cluster = KvCluster::released(namespace, "").await?;
        let load = LoadPod::start_scanning(namespace, "load", &cluster.endpoint(), 100).await?;
        load.more(300).await?;

        let begun = Instant::now();
        let reached = async |step: &str, voters: u32, ranges: u32| -> Ended {
            cluster.wait("condition=Ready", 300).await?;
            println!("{step} after {} s", begun.elapsed().as_secs());
            let mut counts = vec![("total", ranges), ("leaderless", 0)];
            if ranges > 1 {
                counts.extend([("replication", voters), ("shortOfCopies", 0), ("moving", 0)]);
            }
            for (field, count) in counts {
                cluster.wait(&format!("jsonpath={{.status.ranges.{field}}}={count}"), 300).await?;
            }
            assert_eq!(cluster.get().await?["status"]["voters"], voters, "{step}");
            Ok(load.more(300).await?)
        };

        Operator::install(&[]).await?;
        cluster.wait_for_current_operator().await?;
        cluster.patch(&json!({ "spec": { "image": image("kv-node") } }).to_string()).await?;
        reached("upgraded", 3, 1).await?;

        let own = (1..OWN_RANGES).map(|client| own_prefix("load/", client));
        let shared =
            (0..SCANNED_RANGES).map(|range| shared_key("load/", range * SCANNED_KEYS / SCANNED_RANGES));
        for key in own.chain(shared) {
            cluster.kvctl(&["ranges", "split", &key]).await?;
        }
        reached("split", 3, RANGES).await?;

        for replicas in [5, 3] {
            cluster.scale(replicas).await?;
            reached(&format!("scaled to {replicas}"), replicas, RANGES).await?;
        }
        let members = cluster.members().await?;

        // It leads the clock, and its share of the ranges.
        cluster.kill(&[cluster.leader().await?]).await?;
        load.more(300).await?;
        reached("leader killed", 3, RANGES).await?;
        cluster.delete_pods(&[cluster.leader().await?]).await?;
        load.more(300).await?;
        reached("pod of the leader deleted", 3, RANGES).await?;
        assert_eq!(cluster.members().await?, members, "a member was replaced");

        let wiped = wipe_follower(&cluster).await?;
        is_replaced(namespace, &cluster, wiped).await?;
        reached("lost disk replaced", 3, RANGES).await?;

        cluster.patch(r#"{"spec": {"podAnnotations": {"rolled": "yes"}}}"#).await?;
        reached("all members restarted", 3, RANGES).await?;

        let report = load.stop().await?;
        assert_correct("upgraded, split, scaled and repaired", &report);
        assert_eq!((report.failed, report.unknown, report.unread), (0, 0, 0), "{report:?}");
        assert!(report.scans >= 50 && report.most_pages >= SCANNED_RANGES.into(), "{report:?}");
        Ok(())
    })
    .await;
}

/// Each disk is wiped as soon as the cluster says that it is ready, until none of the first ones is left.
#[tokio::test]
async fn the_disks_of_a_split_cluster_are_replaced_in_turn() {
    scene("in-turn", async |namespace| {
        let keys =
            (0..SCANNED_RANGES).map(|range| shared_key("load/", range * SCANNED_KEYS / SCANNED_RANGES));
        let ranges = format!("ranges: {}", json!({ "splitAt": keys.collect::<Vec<_>>() }));
        let cluster = KvCluster::apply(namespace, "kv", 3, &ranges).await?;
        cluster.wait(&format!("jsonpath={{.status.ranges.total}}={}", SCANNED_RANGES + 1), 300).await?;
        cluster.wait("condition=Ready", 300).await?;
        let load = LoadPod::start_scanning(namespace, "load", &cluster.endpoint(), 100).await?;
        load.more(300).await?;

        let first = cluster.members().await?;
        for node in &first {
            wipe(&cluster, *node).await?;
            // The status takes a moment to follow.
            cluster.wait("condition=Ready=False", 60).await?;
            cluster.wait("condition=Ready", 300).await?;
            let members = cluster.members().await?;
            assert!(!members.contains(node), "ready with the wiped member {node}: {members:?}");
        }

        cluster.wait("jsonpath={.status.faultTolerance.failures}=1", 60).await?;
        let layout = cluster.kvctl(&["ranges", "layout"]).await?;
        let pod = cluster.pod(cluster.leader().await?);
        let machine = namespace.kubectl(&["get", "pod", &pod, "-o", "jsonpath={.spec.nodeName}"]).await?;
        assert!(layout.contains(&machine), "the cluster was not told that {pod} runs on {machine}: {layout}");
        load.more(300).await?;
        let report = load.stop().await?;
        assert_correct("disks replaced in turn", &report);
        assert_eq!(report.unread, 0, "{report:?}");
        Ok(())
    })
    .await;
}
