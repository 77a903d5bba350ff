//! Changes of size, volumes and images over the life of a cluster.

use e2e::kube::{KvCluster, scene};

use crate::{assert_correct, assert_undisturbed};

#[tokio::test]
async fn scaling_from_five_to_four_to_two_demotes_voters() {
    scene("demotions", async |namespace| {
        let cluster = KvCluster::running(namespace, 5, 180).await?;
        let load = cluster.under_load("load").await?;
        for (replicas, voters) in [(4, 3), (2, 1)] {
            load.more(300).await?;
            cluster.scale(replicas).await?;
            cluster.wait_available(300).await?;
            assert_eq!(cluster.get().await?["status"]["voters"], voters, "with {replicas} members");
            assert_eq!(cluster.members().await?.len(), replicas as usize);
        }
        assert_undisturbed("scaling from 5 to 4 to 2", &load.stop().await?);
        Ok(())
    })
    .await;
}

#[tokio::test]
async fn new_members_never_reuse_retained_volumes() {
    scene("retained", async |namespace| {
        let cluster = KvCluster::running(namespace, 5, 180).await?;
        let five = cluster.members().await?;
        let load = cluster.under_load("load").await?;
        for replicas in [3, 5] {
            cluster.scale(replicas).await?;
            cluster.wait_available(300).await?;
        }
        load.more(300).await?;
        assert_undisturbed("scaling from 5 to 3 to 5", &load.stop().await?);
        let now = cluster.members().await?;
        let new: Vec<_> = now.iter().filter(|node| !five.contains(node)).collect();
        assert_eq!(new.len(), 2, "{five:?} became {now:?}");
        assert!(new.iter().all(|node| *node > five.iter().max().unwrap()), "{five:?} became {now:?}");
        let volumes = namespace.kubectl(&["get", "pvc", "-o", "name"]).await?;
        assert_eq!(volumes.lines().count(), 7, "five volumes in use and two retained: {volumes}");
        Ok(())
    })
    .await;
}

#[tokio::test]
async fn a_bad_image_is_rolled_out_and_corrected() {
    scene("bad-image", async |namespace| {
        let cluster = KvCluster::running(namespace, 3, 120).await?;
        let (image, pods) = (cluster.get().await?["spec"]["image"].clone(), cluster.pods().await?);
        let load = cluster.under_load("load").await?;
        cluster.patch(r#"{"spec": {"image": "localhost/nowhere:1"}}"#).await?;
        cluster.wait("condition=Degraded", 300).await?;
        load.more(300).await?;
        cluster.patch(&format!(r#"{{"spec": {{"image": {image}}}}}"#)).await?;
        cluster.wait_available(300).await?;
        assert_undisturbed("bad image rolled out and corrected", &load.stop().await?);
        let now = cluster.pods().await?;
        let same = now.iter().filter(|pod| pods.contains(pod)).count();
        assert!(now.len() == 3 && same == 2, "not exactly one pod was replaced: {pods:?} became {now:?}");
        Ok(())
    })
    .await;
}

#[tokio::test]
async fn a_deleted_cluster_is_recreated_from_retained_volumes() {
    scene("recreated", async |namespace| {
        let cluster = KvCluster::running(namespace, 3, 120).await?;
        let (id, load) =
            (cluster.get().await?["status"]["clusterId"].clone(), cluster.under_load("load").await?);
        assert_correct("before the deletion", &load.stop().await?);
        let scan = ["scan", "--prefix", "load/", "--output", "json"];
        let before = cluster.kvctl(&scan).await?;
        assert!(before.lines().count() > 100, "{before}");
        let pods = cluster.pods().await?;
        namespace.kubectl(&["delete", "kvcluster/kv", "--timeout=120s"]).await?;
        // Some of the old pods may still be terminating.
        let cluster = KvCluster::apply(namespace, "kv", 3, "").await?;
        cluster.wait("condition=RetainedVolumes", 120).await?;
        let now = cluster.pods().await?;
        assert!(
            now.iter().all(|pod| pods.contains(pod)),
            "new pods were started before the spec says what to do with the volumes: {now:?}"
        );
        cluster.patch(r#"{"spec": {"retainedVolumes": "Adopt"}}"#).await?;
        cluster.wait_available(300).await?;
        assert_eq!(cluster.get().await?["status"]["clusterId"], id);
        assert!(cluster.kvctl(&scan).await? == before, "the data has changed");
        Ok(())
    })
    .await;
}

/// The storage class of dev/kube cannot expand volumes, and the API server refuses a patch as a whole. The refused
/// change of the size must not prevent the operator from removing the owner reference, which would delete the volumes
/// later.
#[tokio::test]
async fn volumes_that_cannot_grow_are_retained() {
    scene("not-grown", async |namespace| {
        let cluster = KvCluster::apply(namespace, "kv", 3, "  retention: Delete").await?;
        cluster.wait_available(120).await?;
        cluster.kvctl(&["put", "greeting", "hello"]).await?;
        cluster.patch(r#"{"spec": {"storage": {"size": "2Gi"}}}"#).await?;
        cluster.wait_available(120).await?;
        cluster.patch(r#"{"spec": {"storage": {"retention": "Retain"}}}"#).await?;
        cluster.wait_available(120).await?;
        let members = cluster.members().await?;
        namespace.kubectl(&["delete", "kvcluster/kv", "--timeout=120s"]).await?;
        for node in members {
            // By now, the garbage collector has processed the deleted KvCluster.
            namespace.wait(&format!("pod/{}", cluster.pod(node)), "delete", 120).await?;
        }
        let deleted = "jsonpath={.items[*].metadata.deletionTimestamp}";
        assert_eq!(namespace.kubectl(&["get", "pvc", "-o", deleted]).await?, "", "volumes are being deleted");
        let cluster = KvCluster::apply(namespace, "kv", 3, "retainedVolumes: Adopt").await?;
        cluster.wait_available(300).await?;
        assert_eq!(cluster.kvctl(&["get", "greeting"]).await?.trim_end(), "hello");
        Ok(())
    })
    .await;
}
