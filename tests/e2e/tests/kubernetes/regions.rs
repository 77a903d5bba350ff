//! Regions, as far as machines in a single one can show them.

use std::panic::{AssertUnwindSafe, resume_unwind};

use e2e::kube::{KvCluster, Namespace, kubectl, scene};
use futures_util::FutureExt;
use serde_json::json;

use crate::Ended;

const LABEL: &str = "topology.kubernetes.io/region";
/// The region of machines that have none.
const HERE: &str = "here";

#[tokio::test]
async fn a_running_cluster_gets_regions_and_survives_a_misspelt_one() {
    scene("regions", async |namespace| {
        // Other clusters keep their labels. The test then runs in the region of their first machine.
        let found = kubectl(&[
            "get",
            "nodes",
            "-o",
            r"jsonpath={.items[0].metadata.labels.topology\.kubernetes\.io/region}",
        ])
        .await?;
        if !found.is_empty() {
            return in_region(namespace, &found, false).await;
        }
        let ended = AssertUnwindSafe(in_region(namespace, HERE, true)).catch_unwind().await;
        kubectl(&["label", "nodes", "--selector", &format!("{LABEL}={HERE}"), &format!("{LABEL}-")]).await?;
        ended.unwrap_or_else(|panic| resume_unwind(panic))
    })
    .await;
}

async fn in_region(namespace: &Namespace, region: &str, lacks_label: bool) -> Ended {
    let cluster = KvCluster::apply(namespace, "kv", 1, "raft: {roundTrip: 120ms}").await?;
    cluster.wait_available(120).await?;
    let first = cluster.pods().await?;
    let placed = async |reason: &str| {
        cluster
            .wait(&format!(r#"jsonpath={{.status.conditions[?(@.type=="Placed")].reason}}={reason}"#), 120)
            .await
    };

    let rules = json!([{ "prefix": "ff73", "hex": true, "regions": [region], "local": true }]);
    cluster
        .patch(&json!({ "spec": { "regions": [region], "ranges": { "rules": rules } } }).to_string())
        .await?;
    if lacks_label {
        placed("RegionUnknown").await?;
        kubectl(&["label", "nodes", "--selector", &format!("!{LABEL}"), &format!("{LABEL}={region}")])
            .await?;
    }
    placed("RulesMet").await?;
    // The bounds of the prefix act as split keys.
    cluster.wait("jsonpath={.status.ranges.total}=3", 60).await?;

    cluster.patch(&json!({ "spec": { "replicas": 3, "regions": [region, "misspelt"] } }).to_string()).await?;
    placed("NoMachine").await?;
    cluster.patch(&json!({ "spec": { "regions": [region] } }).to_string()).await?;
    cluster.wait("condition=Ready", 180).await?;
    placed("RulesMet").await?;
    namespace.wait("service/kv-in-misspelt", "delete", 30).await?;

    assert_eq!(cluster.pods().await?[0], first[0], "the first member was restarted");
    let selector = format!("kvcluster.dev/region={region}");
    let names = "jsonpath={.items[*].metadata.name}";
    let claims = namespace.kubectl(&["get", "pvc", "--selector", &selector, "-o", names]).await?;
    assert_eq!(claims, "kv-m3 kv-m4", "member 2 was the one in the misspelt region");
    let service = format!("kv-in-{}:7400", region.to_lowercase().replace(['_', '.'], "-"));
    cluster.kvctl(&["--endpoints", &service, "put", "greeting", "hello"]).await?;
    assert_eq!(cluster.kvctl(&["get", "greeting"]).await?.trim_end(), "hello");
    Ok(())
}
