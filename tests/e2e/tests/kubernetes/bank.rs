//! Transactions over several ranges, while the members change.

use e2e::bank::{ACCOUNTS, BankReport, account};
use e2e::kube::{KvCluster, LoadPod, NEXT_TAG, repository, scene};
use serde_json::json;

use crate::Ended;

const RANGES: u32 = 5;
/// Transfers after each step.
const BETWEEN: u64 = 200;

#[tokio::test]
async fn a_bank_keeps_its_total_through_scaling_and_an_upgrade() {
    scene("bank", async |namespace| {
        let cluster = KvCluster::running(namespace, 3, 180).await?;
        cluster.wait("jsonpath={.status.clusterVersion}=13", 60).await?;
        let bank = LoadPod::start_bank(namespace, "bank", &cluster.endpoint()).await?;
        let reached = async |step: &str, voters: u32| -> Ended {
            cluster.wait("condition=Ready", 300).await?;
            cluster.wait(&format!("jsonpath={{.status.ranges.total}}={RANGES}"), 60).await?;
            assert_eq!(cluster.get().await?["status"]["voters"], voters, "{step}");
            println!("{step}");
            Ok(bank.more(BETWEEN).await?)
        };

        bank.more(1).await?;
        for range in 1..RANGES {
            cluster.kvctl(&["ranges", "split", &account(range * ACCOUNTS / RANGES)]).await?;
        }
        reached("split", 3).await?;
        cluster.scale(5).await?;
        reached("scaled to 5", 5).await?;
        let members = cluster.members().await?;
        cluster.scale(3).await?;
        reached("scaled to 3", 3).await?;

        let image = format!("{}:{NEXT_TAG}", repository("kv-node"));
        cluster.patch(&json!({ "spec": { "image": image } }).to_string()).await?;
        reached("upgraded", 3).await?;
        for node in cluster.members().await? {
            let get = ["get", "pod", &cluster.pod(node), "-o", "jsonpath={.spec.containers[0].image}"];
            assert_eq!(namespace.kubectl(&get).await?, image, "node {node}");
        }

        let report: BankReport = bank.stop_as().await?;
        println!("{report:?}");
        assert_eq!(report.violation, None);
        assert_eq!((report.failed, report.unknown), (0, 0));
        assert!(
            members.iter().all(|node| report.snapshots.contains_key(node)),
            "some of {members:?} were not read"
        );
        assert!(report.snapshots.values().sum::<u64>() >= 100, "too few snapshots");
        Ok(())
    })
    .await;
}
