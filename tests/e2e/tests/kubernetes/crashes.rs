//! The operator crashes right after each of its actions, restarts, and continues.

use e2e::kube::{KvCluster, Namespace, Operator, scene};
use e2e::load::Report;

use crate::faults::{is_replaced, wipe_follower};
use crate::{Ended, assert_undisturbed};

#[tokio::test]
async fn while_a_cluster_is_created() {
    const ACTIONS: [&str; 7] = [
        "record-cluster-id",
        "create-claim",
        "create-set",
        "record-first",
        "bootstrap",
        "record-bootstrapped",
        "record-available",
    ];
    scene("crash-start", async |namespace| {
        for action in ACTIONS {
            Operator::crash_after(Some(action)).await?;
            let cluster = KvCluster::apply(namespace, &format!("kv-{action}"), 1, "").await?;
            cluster.wait_available(180).await?;
            Operator::crashed().await?;
            assert_eq!(cluster.members().await?, [1], "after {action}");
        }
        Ok(Operator::crash_after(None).await?)
    })
    .await;
}

#[tokio::test]
async fn while_a_cluster_grows_and_shrinks() {
    const GROWTH: [&str; 5] = ["reserve", "create-claim", "create-set", "add-learner", "change-members"];
    const SHRINK: [&str; 5] = ["change-members", "mark-removed", "scale-set", "delete-set", "change-members"];
    scene("crash-scale", async |namespace| {
        let cluster = KvCluster::running(namespace, 3, 120).await?;
        let all_steps = cluster.under_slow_load().await?;
        for (step, (grow, shrink)) in GROWTH.into_iter().zip(SHRINK).enumerate() {
            for (action, replicas) in [(grow, 5), (shrink, 3)] {
                let what = format!("crash after {action} while scaling to {replicas}");
                let load = format!("load-{step}-{replicas}");
                let report = crash(&cluster, &load, action, async || {
                    cluster.scale(replicas).await?;
                    Ok(cluster.wait_available(300).await?)
                });
                assert_undisturbed(&what, &report.await?);
                assert_eq!(cluster.members().await?.len(), replicas as usize, "{what}");
            }
        }
        assert_undisturbed("all crashes while scaling to 5 and 3", &all_steps.stop().await?);
        Ok(())
    })
    .await;
}

#[tokio::test]
async fn while_volumes_are_deleted() {
    scene("crash-delete", async |namespace| {
        let cluster = KvCluster::apply(namespace, "kv", 5, "  retention: Delete").await?;
        cluster.wait_available(180).await?;
        let report = crash(&cluster, "load", "delete-claim", async || {
            cluster.scale(3).await?;
            Ok(cluster.wait_available(300).await?)
        });
        assert_undisturbed("crash after delete-claim while scaling to 3", &report.await?);
        let members = cluster.members().await?;
        assert_eq!(members.len(), 3);
        for node in 1..=5 {
            let claim = format!("pvc/{}", cluster.member(node));
            let state = if members.contains(&node) { "jsonpath={.status.phase}=Bound" } else { "delete" };
            namespace.wait(&claim, state, 60).await?;
        }
        Ok(())
    })
    .await;
}

#[tokio::test]
async fn while_a_member_is_replaced() {
    const REPAIR: [&str; 8] = [
        "change-members",
        "mark-removed",
        "scale-set",
        "delete-set",
        "reserve",
        "create-claim",
        "create-set",
        "add-learner",
    ];
    scene("crash-repair", async |namespace| {
        let cluster = KvCluster::running(namespace, 3, 120).await?;
        let all_steps = cluster.under_slow_load().await?;
        for action in REPAIR {
            let load = format!("load-{action}");
            let report = crash(&cluster, &load, action, async || repair(namespace, &cluster).await).await?;
            assert_undisturbed(&format!("crash after {action} during a repair"), &report);
        }
        assert_undisturbed("all crashes during repairs", &all_steps.stop().await?);
        Ok(())
    })
    .await;
}

async fn repair(namespace: &Namespace, cluster: &KvCluster<'_>) -> Ended {
    let wiped = wipe_follower(cluster).await?;
    is_replaced(namespace, cluster, wiped).await
}

#[tokio::test]
async fn during_a_rolling_update() {
    scene("crash-roll", async |namespace| {
        let cluster = KvCluster::running(namespace, 3, 120).await?;
        let members = cluster.members().await?;
        let all_steps = cluster.under_slow_load().await?;
        for action in ["update-set", "delete-pod", "transfer"] {
            let pods = cluster.pods().await?;
            let load = format!("load-{action}");
            let report = crash(&cluster, &load, action, async || {
                let spec = format!(r#"{{"spec": {{"podAnnotations": {{"rolled": "{action}"}}}}}}"#);
                cluster.patch(&spec).await?;
                Ok(cluster.wait_available(300).await?)
            });
            assert_undisturbed(&format!("crash after {action} during a rolling update"), &report.await?);
            let now = cluster.pods().await?;
            assert!(now.iter().all(|pod| !pods.contains(pod)), "some pods are old: {pods:?} became {now:?}");
        }
        assert_undisturbed("all crashes during rolling updates", &all_steps.stop().await?);
        assert_eq!(cluster.members().await?, members);
        Ok(())
    })
    .await;
}

/// Makes a change while the operator crashes after every `action`. Returns the report of a load that ran meanwhile.
async fn crash(
    cluster: &KvCluster<'_>,
    load: &str,
    action: &str,
    change: impl AsyncFnOnce() -> Ended,
) -> Result<Report, Box<dyn std::error::Error>> {
    // Uses a new operator pod each time, since Kubernetes delays the restarts of a pod more and more.
    Operator::crash_after(Some(action)).await?;
    let load = cluster.under_load(load).await?;
    change().await?;
    Operator::crashed().await?;
    Operator::crash_after(None).await?;
    let report = load.stop().await?;
    Ok(report)
}
