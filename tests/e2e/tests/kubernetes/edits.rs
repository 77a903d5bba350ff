//! Users change or delete objects of the operator, or delete a KvCluster and apply it again.

use std::time::{Duration, Instant};

use e2e::kube::{CommandError, KvCluster, Namespace, scene};
use tokio::time::sleep;

use crate::faults::follower;
use crate::{Ended, assert_correct};

/// Changes an object and waits until the operator has restored `field`.
async fn is_restored(namespace: &Namespace, object: &str, patch: &str, field: &str) -> Ended {
    namespace.kubectl(&["patch", object, "--type=merge", "--patch", patch]).await?;
    namespace.wait(object, &format!("jsonpath={field}"), 60).await?;
    Ok(())
}

#[tokio::test]
async fn external_changes_are_reverted_without_disruption() {
    scene("edits", async |namespace| {
        let cluster = KvCluster::running(namespace, 3, 120).await?;
        let pods = cluster.pods().await?;
        let member = format!("statefulset/{}", cluster.member(follower(&cluster).await?));
        let load = cluster.under_load("load").await?;

        let misled = r#"{"spec": {"selector": {"kvcluster.dev/serving": "no"}}}"#;
        is_restored(namespace, "service/kv", misled, "{.spec.selector.kvcluster\\.dev/serving}=true").await?;
        let port = r#"{"spec": {"ports": [{"name": "client", "port": 7500, "targetPort": "client"}]}}"#;
        is_restored(namespace, "service/kv", port, "{.spec.ports[0].port}=7400").await?;
        let budget = r#"{"spec": {"minAvailable": null, "maxUnavailable": 1}}"#;
        is_restored(namespace, "pdb/kv", budget, "{.spec.minAvailable}=2").await?;
        let scaled = r#"{"spec": {"replicas": 2}}"#;
        is_restored(namespace, &member, scaled, "{.spec.replicas}=1").await?;
        let claimed = r#"{"metadata": {"labels": {"app.kubernetes.io/managed-by": "another"}}}"#;
        namespace.kubectl(&["patch", &member, "--type=merge", "--patch", claimed]).await?;
        let path = "{.spec.template.spec.containers[0].image}";
        let image = namespace.kubectl(&["get", &member, "-o", &format!("jsonpath={path}")]).await?;
        let right = format!("jsonpath={path}={image}");
        namespace.kubectl(&["set", "image", &member, "kv-node=localhost/nowhere:1"]).await?;
        namespace.wait(&member, &right, 60).await?;

        cluster.wait("condition=Ready", 120).await?;
        load.more(300).await?;
        assert_correct("external changes to objects", &load.stop().await?);
        assert_eq!(cluster.pods().await?, pods, "a member was restarted");
        Ok(())
    })
    .await;
}

#[tokio::test]
async fn a_second_volume_cannot_be_deleted_before_the_first_member_is_replaced() {
    scene("one-by-one", async |namespace| {
        let cluster = KvCluster::running(namespace, 3, 120).await?;
        let load = cluster.under_load("load").await?;
        let members = cluster.members().await?;
        let delete = async |node: u64| -> Result<String, CommandError> {
            let (claim, pod) =
                (format!("pvc/{}", cluster.member(node)), format!("pod/{}", cluster.pod(node)));
            namespace.kubectl(&["delete", &claim, &pod]).await
        };
        delete(members[0]).await?;
        // The policy goes by the status, which takes a moment to follow.
        cluster.wait("condition=Ready=False", 30).await?;
        let early =
            delete(members[1]).await.expect_err("deletion while another member is missing").to_string();
        assert!(early.contains("is needed"), "{early}");
        cluster.wait("condition=Ready", 240).await?;
        delete(members[1]).await?;
        cluster.wait("condition=Ready=False", 30).await?;
        cluster.wait("condition=Ready", 240).await?;
        load.more(300).await?;
        assert_correct("members replaced by deleting their volumes", &load.stop().await?);
        let now = cluster.members().await?;
        assert!(now.len() == 3 && !now.contains(&members[0]) && !now.contains(&members[1]), "{now:?}");
        Ok(())
    })
    .await;
}

#[tokio::test]
async fn a_cluster_that_never_started_can_be_applied_again() {
    scene("misspelt", async |namespace| {
        let cluster = KvCluster::apply(namespace, "kv", 3, "").await?;
        cluster.patch(r#"{"spec": {"image": "localhost/nowhere:1"}}"#).await?;
        namespace.wait("pvc/kv-m1", "jsonpath={.status.phase}=Bound", 60).await?;
        namespace.kubectl(&["delete", "kvcluster/kv", "--timeout=60s"]).await?;
        let cluster = KvCluster::apply(namespace, "kv", 3, "").await?;
        cluster.wait("condition=Ready", 180).await?;
        let claims = namespace.kubectl(&["get", "pvc", "-o", "name"]).await?;
        assert_eq!(claims.lines().count(), 4, "three new claims, and one of the first cluster: {claims}");
        Ok(())
    })
    .await;
}

#[tokio::test]
async fn a_kvcluster_deleted_with_cascade_orphan_adopts_its_members() {
    scene("orphaned", async |namespace| {
        let cluster = KvCluster::running(namespace, 3, 120).await?;
        let (pods, load) = (cluster.pods().await?, cluster.under_load("load").await?);
        namespace.kubectl(&["delete", "kvcluster/kv", "--cascade=orphan", "--timeout=60s"]).await?;
        let cluster = KvCluster::apply(namespace, "kv", 3, "").await?;
        cluster.wait("condition=Ready", 120).await?;
        load.more(300).await?;
        assert_correct("KvCluster deleted with --cascade=orphan and applied again", &load.stop().await?);
        assert_eq!(cluster.pods().await?, pods);
        namespace.kubectl(&["delete", "kvcluster/kv", "--timeout=60s"]).await?;
        namespace.wait("statefulset/kv-m1", "delete", 60).await?;
        Ok(())
    })
    .await;
}

#[tokio::test]
async fn the_status_reports_why_a_pod_cannot_be_created() {
    scene("quota", async |namespace| {
        let quota =
            "apiVersion: v1\nkind: ResourceQuota\nmetadata: {name: small}\nspec: {hard: {pods: \"0\"}}";
        namespace.apply(quota).await?;
        let cluster = KvCluster::apply(namespace, "kv", 1, "").await?;
        let ready = "jsonpath={.status.conditions[?(@.type==\"Ready\")].message}";
        let message = async || namespace.kubectl(&["get", "kvcluster/kv", "-o", ready]).await;
        // "kubectl wait" can only compare whole values.
        let begun = Instant::now();
        while !message().await?.contains("exceeded quota: small") {
            assert!(begun.elapsed().as_secs() < 60, "{}", message().await?);
            sleep(Duration::from_secs(1)).await;
        }
        namespace.kubectl(&["delete", "resourcequota/small"]).await?;
        // Kubernetes retries with increasing delays.
        cluster.wait("condition=Ready", 300).await?;
        Ok(())
    })
    .await;
}
