//! The operator when idle, upgraded, limited to one namespace and uninstalled, and the other objects of its chart.

use std::path::PathBuf;
use std::time::Duration;

use e2e::kube::{KvCluster, LocalKube, NEXT_TAG, Operator, kubectl, repository, scene};
use serde_json::Value;
use tokio::process::Command;
use tokio::time::sleep;

use crate::assert_undisturbed;
use crate::manifests::dry_run;

#[tokio::test]
async fn an_idle_cluster_causes_no_writes() {
    scene("idle", async |namespace| {
        KvCluster::running(namespace, 3, 120).await?;
        // Waits for the last status update.
        sleep(Duration::from_secs(30)).await;
        let log = LocalKube::find()?.audit_log()?;
        sleep(Duration::from_secs(300)).await;
        assert_eq!(log.changes_by(Operator::USER)?, Vec::<String>::new());
        Ok(())
    })
    .await;
}

#[tokio::test]
async fn operator_and_members_are_upgraded() {
    const CRD: &str = "customresourcedefinition/kvclusters.kvcluster.dev";
    const COLUMNS: &str = "jsonpath={.spec.versions[0].additionalPrinterColumns[*].name}";
    scene("upgrade", async |namespace| {
        let cluster = KvCluster::running(namespace, 3, 120).await?;
        let pods = cluster.pods().await?;
        let load = cluster.under_load("load").await?;
        let columns = kubectl(&["get", CRD, "-o", COLUMNS]).await?;
        // Simulates an older chart, whose custom resource had one column less.
        let older = r#"[{"op": "remove", "path": "/spec/versions/0/additionalPrinterColumns/0"}]"#;
        kubectl(&["patch", CRD, "--type=json", "--patch", older]).await?;
        Operator::install(&[&format!("image.tag={NEXT_TAG}"), "logLevel=debug"]).await?;
        assert_eq!(
            kubectl(&["get", CRD, "-o", COLUMNS]).await?,
            columns,
            "the custom resource was not upgraded"
        );
        // Scaling shows that the new operator works.
        cluster.scale(5).await?;
        cluster.wait_available(300).await?;
        let (members, now) = (cluster.members().await?, cluster.pods().await?);
        assert!(pods.iter().all(|pod| now.contains(pod)), "members restarted: {pods:?} became {now:?}");

        let image = format!("{}:{NEXT_TAG}", repository("kv-node"));
        cluster.patch(&format!(r#"{{"spec": {{"image": "{image}"}}}}"#)).await?;
        cluster.wait_available(300).await?;
        assert_undisturbed("operator and members upgraded", &load.stop().await?);
        let images = "jsonpath={.items[*].spec.containers[0].image}";
        let images =
            namespace.kubectl(&["get", "pods", "-l", "kvcluster.dev/cluster=kv", "-o", images]).await?;
        assert_eq!(images, [image.as_str(); 5].join(" "));
        assert_eq!(cluster.members().await?, members);
        Ok(())
    })
    .await;
}

/// Uses the values of a team that has no rights outside its namespace.
#[tokio::test]
async fn an_operator_without_the_right_to_delete_claims_retains_volumes() {
    scene("one-namespace", async |namespace| {
        let scope = format!("watchNamespace={}", namespace.name());
        Operator::install(&[&scope, "rbac.deleteClaims=false", "rbac.aggregate=false"]).await?;
        let cluster = KvCluster::apply(namespace, "kv", 1, "  retention: Delete").await?;
        cluster.wait_available(120).await?;
        let load = cluster.under_load("load").await?;
        for replicas in [3, 1] {
            cluster.scale(replicas).await?;
            cluster.wait_available(300).await?;
            assert_eq!(cluster.members().await?.len(), replicas as usize);
        }
        load.more(300).await?;
        assert_undisturbed("scaling from 1 to 3 to 1 by a namespaced operator", &load.stop().await?);
        cluster.wait("condition=RetainedVolumes", 60).await?;
        let kept =
            namespace.kubectl(&["get", "pvc", "-l", "kvcluster.dev/removed=true", "-o", "name"]).await?;
        assert_eq!(kept.lines().count(), 2, "the claims of both removed members should be kept: {kept}");
        cluster.patch(r#"{"spec": {"storage": {"retention": "Retain"}}}"#).await?;
        cluster.wait_available(120).await?;
        let pod = cluster.pod(cluster.leader().await?);
        namespace.kubectl(&["delete", "kvcluster/kv", "--timeout=120s"]).await?;
        namespace.wait(&format!("pod/{pod}"), "delete", 120).await?;
        let deleted = "jsonpath={.items[*].metadata.deletionTimestamp}";
        assert_eq!(namespace.kubectl(&["get", "pvc", "-o", deleted]).await?, "", "volumes are being deleted");
        Ok(())
    })
    .await;
}

#[tokio::test]
async fn clusters_keep_running_without_the_chart() {
    scene("uninstall", async |namespace| {
        let cluster = KvCluster::running(namespace, 3, 120).await?;
        let pods = cluster.pods().await?;
        let load = cluster.under_load("load").await?;
        Operator::uninstall().await?;
        load.more(300).await?;
        Operator::install(&[]).await?;
        cluster.wait_available(120).await?;
        assert_undisturbed("chart uninstalled and installed again", &load.stop().await?);
        assert_eq!(cluster.pods().await?, pods);
        Ok(())
    })
    .await;
}

#[tokio::test]
async fn helm_test_passes_on_a_working_cluster_and_fails_on_a_broken_one() {
    scene("helm-test", async |_| {
        let output = Operator::test().await?;
        assert!(output.contains("Succeeded") && !output.contains("Failed"), "{output}");
        Operator::install(&["test.image=localhost/nowhere:1", "test.timeout=20s"]).await?;
        let failed = Operator::test().await.expect_err("test with an image that does not exist").to_string();
        assert!(failed.contains("Failed"), "{failed}");
        Ok(())
    })
    .await;
}

/// Installs the custom resources of the Prometheus operator, so that the API server can validate objects of these
/// kinds.
#[tokio::test]
async fn the_api_server_accepts_every_object_of_the_chart() {
    const EVERYTHING: &str = include_str!("../../../../charts/tests/everything.yaml");
    scene("everything", async |namespace| {
        // On another cluster, these kinds may be in use, and deleting them would delete their objects.
        LocalKube::find()?;
        let folder = prometheus_operator().await?.join("example/prometheus-operator-crd");
        let mut kinds = Vec::new();
        for kind in ["podmonitors", "prometheusrules"] {
            let file = folder.join(format!("monitoring.coreos.com_{kind}.yaml")).display().to_string();
            kubectl(&["apply", "--server-side", "-f", &file]).await?;
            kubectl(&["wait", "-f", &file, "--for=condition=Established", "--timeout=60s"]).await?;
            kinds.push(file);
        }
        // The pod of "helm test" needs a service account that only Helm creates.
        let objects = EVERYTHING.split("\n---\n").filter(|object| !object.contains("helm.sh/hook: test"));
        let accepted = dry_run(namespace, &objects.collect::<Vec<_>>().join("\n---\n")).await?;
        assert!(accepted.contains("podmonitor") && accepted.contains("prometheusrule"), "{accepted}");
        for file in kinds {
            kubectl(&["delete", "-f", &file]).await?;
        }
        Ok(())
    })
    .await;
}

/// Downloads the source of the Prometheus operator, which has its custom resources. As a Go module, it is verified and
/// cached.
async fn prometheus_operator() -> Result<PathBuf, Box<dyn std::error::Error>> {
    const MODULE: &str = "github.com/prometheus-operator/prometheus-operator@v0.93.0";
    let output = Command::new("go").args(["mod", "download", "-json", MODULE]).output().await?;
    let module: Value = serde_json::from_slice(&output.stdout)?;
    let folder = module["Dir"].as_str().ok_or_else(|| format!("cannot download {MODULE}: {module}"))?;
    Ok(folder.into())
}
