//! The upgrade from the last release, with its real operator and members.

/// It belongs to the short set.
mod short {
    use e2e::kube::{KvCluster, Operator, image, scene_of_release};
    use e2e::load::own_prefix;
    use serde_json::json;

    use crate::assert_undisturbed;

    #[tokio::test]
    async fn the_released_operator_and_its_members_are_upgraded_under_load() {
        scene_of_release("from-release", async |namespace| {
            let ranges = format!("ranges: {}", json!({ "splitAt": [own_prefix("load/", 4)] }));
            let cluster = KvCluster::released(namespace, &ranges).await?;
            cluster.wait("jsonpath={.status.ranges.total}=2", 60).await?;
            let (members, pods) = (cluster.members().await?, cluster.pods().await?);
            let load = cluster.under_load("load").await?;

            Operator::install(&[]).await?;
            cluster.wait_for_current_operator().await?;
            load.more(100).await?;
            assert_eq!(cluster.pods().await?, pods, "the new operator restarted members");

            cluster.patch(&json!({ "spec": { "image": image("kv-node") } }).to_string()).await?;
            cluster.wait("condition=Ready", 300).await?;
            for index in 0..members.len() {
                let version = env!("CARGO_PKG_VERSION");
                cluster.wait(&format!("jsonpath={{.status.members[{index}].version}}={version}"), 60).await?;
            }
            load.more(100).await?;
            assert_undisturbed("upgrade from the last release", &load.stop().await?);
            assert_eq!(cluster.members().await?, members, "a member was replaced");
            Ok(())
        })
        .await;
    }
}
