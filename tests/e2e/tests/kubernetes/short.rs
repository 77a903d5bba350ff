//! The basic tests of the short set, which is part of `make test`.

use std::time::Instant;

use e2e::kube::{KvCluster, image, scene};

use crate::security::turns_strangers_away;
use crate::{assert_correct, assert_undisturbed};

/// Follows the README.
#[tokio::test]
async fn three_members_become_ready_and_admit_only_their_application() {
    scene("install", async |namespace| {
        let manifest = std::fs::read_to_string("../../manifests/examples/quickstart.yaml")?
            .replace("localhost/kv-node:0.3.0", &image("kv-node"))
            .replace(":default/", &format!(":{}/", namespace.name()))
            .replace(".default.svc", &format!(".{}.svc", namespace.name()));
        namespace.apply(&manifest).await?;
        let cluster = KvCluster::existing(namespace);
        cluster.wait_available(120).await?;
        assert_eq!(cluster.members().await?.len(), 3);
        namespace.wait("job/hello", "condition=Complete", 180).await?;
        assert_eq!(namespace.kubectl(&["logs", "job/hello", "--container=get"]).await?.trim_end(), "hello");
        cluster.wait("condition=Open=False", 60).await?;
        turns_strangers_away(namespace, namespace).await?;
        assert_eq!(cluster.kvctl(&["get", "hello/greeting"]).await?.trim_end(), "hello");
        Ok(())
    })
    .await;
}

#[tokio::test]
async fn scaling_from_one_to_five_and_back_under_load() {
    scene("scale", async |namespace| {
        let cluster = KvCluster::running(namespace, 1, 120).await?;
        let all_steps = cluster.under_slow_load().await?;
        for (step, replicas) in [1, 3, 5, 3, 1].into_iter().enumerate() {
            let what = format!("load-{step}");
            let load = cluster.under_load(&what).await?;
            let begun = Instant::now();
            cluster.scale(replicas).await?;
            // The checks below fail if this returns before the change is complete.
            cluster.wait_available(300).await?;
            let (took, object) = (begun.elapsed(), cluster.get().await?);
            assert_eq!(object["status"]["voters"], replicas, "scaling to {replicas}");
            assert_eq!(cluster.members().await?.len(), replicas as usize, "scaling to {replicas}");
            load.more(300).await?;
            let report = load.stop().await?;
            assert_undisturbed(&format!("scaling to {replicas} in {:.1} s", took.as_secs_f64()), &report);
        }
        assert_undisturbed("scaling to 1, 3, 5, 3 and 1", &all_steps.stop().await?);
        Ok(())
    })
    .await;
}

#[tokio::test]
async fn the_leader_is_killed() {
    scene("leader", async |namespace| {
        let cluster = KvCluster::running(namespace, 3, 120).await?;
        let members = cluster.members().await?;
        let load = cluster.under_load("load").await?;
        let leader = cluster.leader().await?;
        cluster.kill(&[leader]).await?;
        load.more(300).await?;
        namespace.wait(&format!("pod/{}", cluster.pod(leader)), "condition=Ready", 120).await?;
        let report = load.stop().await?;
        assert_correct("leader killed", &report);
        assert_eq!(report.failed + report.unknown, 0, "{report:?}");
        assert_eq!(cluster.members().await?, members, "a member was replaced");
        Ok(())
    })
    .await;
}
