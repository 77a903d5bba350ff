//! Kubernetes or the operator is suspended for a while.

use std::time::Duration;

use e2e::kube::{KvCluster, LocalKube, Operator, Stopped, scene};
use tokio::time::sleep;

use crate::assert_undisturbed;

const MINUTE: Duration = Duration::from_secs(60);

#[tokio::test]
async fn the_api_server_is_suspended_for_a_minute() {
    scene("api-server", async |namespace| {
        let kube = LocalKube::find()?;
        let cluster = KvCluster::running(namespace, 3, 120).await?;
        let pods = cluster.pods().await?;
        let load = cluster.under_load("load").await?;
        let stopped = Stopped::new(kube.part("kube-apiserver")?)?;
        sleep(MINUTE).await;
        drop(stopped);
        sleep(MINUTE).await;
        let report = load.stop().await?;
        assert_undisturbed("API server suspended for a minute", &report);
        assert!(report.longest_gap_millis < 3_000, "the leader changed: {report:?}");
        assert_eq!(cluster.pods().await?, pods, "a member was restarted");
        // Scaling shows that the operator has recovered.
        cluster.scale(1).await?;
        cluster.wait_available(120).await?;
        Ok(())
    })
    .await;
}

#[tokio::test]
async fn an_operator_suspended_past_its_lease_changes_nothing() {
    scene("asleep", async |namespace| {
        let kube = LocalKube::find()?;
        let cluster = KvCluster::running(namespace, 3, 120).await?;
        let load = cluster.under_load("load").await?;
        Operator::install(&["replicas=2"]).await?;
        let holder = Operator::holder().await?;
        let pods = Operator::pods().await?;
        let other = pods.iter().find(|pod| **pod != holder).expect("two operators");
        // Gives the operator something to do when it is suspended,
        cluster.scale(5).await?;
        let stopped = Stopped::new(kube.process(&holder, "kv-operator")?)?;
        let taken = format!("--for=jsonpath={{.spec.holderIdentity}}={other}");
        Operator::kubectl(&["wait", "lease/kvcluster-operator", &taken, "--timeout=60s"]).await?;
        let (log, acted) = (kube.audit_log()?, Operator::actions_in(&[&holder]).await?);
        // and something else when it resumes.
        cluster.scale(1).await?;
        drop(stopped);
        cluster.wait_available(300).await?;
        let restarted = "--for=jsonpath={.status.containerStatuses[0].restartCount}=1";
        Operator::kubectl(&["wait", &format!("pod/{holder}"), restarted, "--timeout=60s"]).await?;
        assert_eq!(log.changes_by_pod(&holder)?, Vec::<String>::new());
        // The audit log does not show requests to members, but the operator's own log does.
        let acted_until_exit = Operator::actions_in(&[&holder, "--previous"]).await?;
        assert_eq!(acted_until_exit, acted, "the operator acted after it resumed");
        assert!(!log.changes_by_pod(other)?.is_empty(), "the other operator did not act");
        assert_undisturbed("operator suspended past its lease", &load.stop().await?);
        Ok(())
    })
    .await;
}
