//! Maintenance of healthy members as described in docs/operate/scale.md: draining machines and replacing members.

use e2e::kube::{CommandError, KvCluster, Namespace, Operator, kubectl_stdin, scene};

use crate::faults::{follower, is_replaced};
use crate::{Ended, assert_undisturbed};

#[tokio::test]
async fn members_are_evicted_and_replaced() {
    scene("maintenance", async |namespace| {
        let cluster = KvCluster::running(namespace, 3, 120).await?;
        let load = cluster.under_load("load").await?;

        let (leader, other) = (cluster.leader().await?, follower(&cluster).await?);
        let budget = async || namespace.wait("pdb/kv", "jsonpath={.status.disruptionsAllowed}=1", 120).await;
        budget().await?;
        evict(namespace, &cluster.pod(leader)).await?;
        let refused =
            evict(namespace, &cluster.pod(other)).await.expect_err("eviction of a second voter").to_string();
        assert!(refused.contains("TooManyRequests") && refused.contains("disruption budget"), "{refused}");
        budget().await?;
        cluster.wait_at_rest(120).await?;

        let leader = cluster.leader().await?;
        replace(namespace, &cluster, leader, async || {
            let set = cluster.member(leader);
            namespace.kubectl(&["annotate", "statefulset", &set, "kvcluster.dev/replace=true"]).await
        })
        .await?;
        let other = follower(&cluster).await?;
        let claim = cluster.member(other);
        replace(namespace, &cluster, other, async || {
            namespace.kubectl(&["delete", "pvc", &claim, "--wait=false"]).await
        })
        .await?;
        namespace.wait(&format!("pvc/{claim}"), "delete", 60).await?;

        load.more(300).await?;
        assert_undisturbed("members evicted and replaced", &load.stop().await?);
        Ok(())
    })
    .await;
}

/// Evicts a pod like `kubectl drain`, which itself would evict all pods of this single machine.
async fn evict(namespace: &Namespace, pod: &str) -> Result<String, CommandError> {
    let path = format!("/api/v1/namespaces/{}/pods/{pod}/eviction", namespace.name());
    let eviction =
        format!(r#"{{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {{"name": "{pod}"}}}}"#);
    kubectl_stdin(&["create", "--raw", &path, "-f", "-"], &eviction).await
}

/// Requests the replacement of a member, and checks that its successor joins before it is removed.
async fn replace(
    namespace: &Namespace,
    cluster: &KvCluster<'_>,
    node: u64,
    ask: impl AsyncFnOnce() -> Result<String, CommandError>,
) -> Ended {
    let before = Operator::actions().await?.len();
    ask().await?;
    is_replaced(namespace, cluster, node).await?;
    let actions = Operator::actions().await?.split_off(before);
    let first = |name: &str| actions.iter().position(|action| action["action"] == name);
    let (joined, changed) = (first("add-learner"), first("change-members"));
    assert!(joined.is_some() && joined < changed, "{actions:?}");
    Ok(())
}
