//! Pods and disks that are lost or rolled back to an older state.

use std::path::Path;

use e2e::kube::{CommandError, KvCluster, LoadPod, Namespace, Operator, scene};
use tokio::process::Command;

use crate::{Ended, assert_correct, assert_undisturbed};

#[tokio::test]
async fn all_members_are_killed_at_once() {
    scene("all-members", async |namespace| {
        let cluster = KvCluster::running(namespace, 3, 120).await?;
        let members = cluster.members().await?;
        let load = cluster.under_load("load").await?;
        cluster.kill(&members).await?;
        load.more(300).await?;
        cluster.delete_pods(&members).await?;
        load.more(300).await?;
        assert_correct("all members killed, then all pods deleted", &load.stop().await?);
        cluster.wait_available(120).await?;
        assert_eq!(cluster.members().await?, members);
        Ok(())
    })
    .await;
}

#[tokio::test]
async fn the_volume_of_a_voter_is_wiped() {
    scene("wiped", async |namespace| {
        let cluster = KvCluster::running(namespace, 3, 120).await?;
        let load = cluster.under_load("load").await?;
        let wiped = wipe_follower(&cluster).await?;
        is_replaced(namespace, &cluster, wiped).await?;
        load.more(300).await?;
        assert_undisturbed("volume of a voter wiped", &load.stop().await?);
        Ok(())
    })
    .await;
}

/// Wipes the disk of a follower and restarts it. Returns its node id.
pub async fn wipe_follower(cluster: &KvCluster<'_>) -> Result<u64, Box<dyn std::error::Error>> {
    let wiped = follower(cluster).await?;
    wipe(cluster, wiped).await?;
    Ok(wiped)
}

/// Wipes the disk of a member and restarts it.
pub async fn wipe(cluster: &KvCluster<'_>, node: u64) -> Ended {
    std::fs::remove_dir_all(cluster.volume(node).await?.join("kv"))?;
    // The process exits when it notices that its disk is empty, so there may be nothing to kill.
    Ok(cluster.delete_pods(&[node]).await?)
}

/// Returns a member that is not the leader.
pub async fn follower(cluster: &KvCluster<'_>) -> Result<u64, CommandError> {
    let leader = cluster.leader().await?;
    Ok(cluster.members().await?.into_iter().find(|node| *node != leader).unwrap())
}

/// Waits until a member has been removed and replaced.
pub async fn is_replaced(namespace: &Namespace, cluster: &KvCluster<'_>, node: u64) -> Ended {
    namespace.wait(&format!("statefulset/{}", cluster.member(node)), "delete", 240).await?;
    cluster.wait_at_rest(240).await?;
    let now = cluster.members().await?;
    assert!(
        now.len() == 3 && now.iter().all(|other| *other != node),
        "member {node} was not replaced: {now:?}"
    );
    Ok(())
}

#[tokio::test]
async fn a_disk_is_rolled_back_to_an_old_copy() {
    scene("old-copy", async |namespace| {
        let cluster = KvCluster::running(namespace, 3, 120).await?;
        let load = LoadPod::start(namespace, "load", &cluster.endpoint(), 2_000).await?;
        load.more(1_000).await?;
        let node = follower(&cluster).await?;
        let volume = cluster.volume(node).await?;
        let copy = volume.with_extension("copy");
        while_stopped(namespace, &cluster, &[node], async || copy_folder(&volume, &copy).await).await?;
        namespace.wait(&format!("pod/{}", cluster.pod(node)), "condition=Ready", 120).await?;
        // Half of the writes create new keys, so this adds more than 10,000 keys.
        load.more(21_000).await?;
        while_stopped(namespace, &cluster, &[node], async || {
            std::fs::remove_dir_all(volume.join("kv"))?;
            copy_folder(&copy.join("kv"), &volume.join("kv")).await
        })
        .await?;
        std::fs::remove_dir_all(&copy)?;
        is_replaced(namespace, &cluster, node).await?;
        load.more(300).await?;
        assert_undisturbed("disk rolled back to an old copy", &load.stop().await?);
        Ok(())
    })
    .await;
}

/// Follows the runbooks: the operator changes nothing without a majority, and recovering one of the two volumes is
/// enough.
#[tokio::test]
async fn two_of_three_disks_are_lost() {
    scene("majority-lost", async |namespace| {
        let cluster = KvCluster::running(namespace, 3, 120).await?;
        let load = cluster.under_load("load").await?;
        let (members, acted) = (cluster.members().await?, Operator::actions().await?);
        let (damaged, detached) = (cluster.volume(members[0]).await?, cluster.volume(members[1]).await?);
        let (data, away) = (detached.join("kv"), detached.join("away"));
        while_stopped(namespace, &cluster, &members[..2], async || {
            std::fs::write(damaged.join("kv/log/db/CURRENT"), "damaged")?;
            Ok(std::fs::rename(&data, &away)?)
        })
        .await?;
        for condition in ["Available=False", "LostDisk", "DataLost", "QuorumLost"] {
            cluster.wait(&format!("condition={condition}"), 120).await?;
        }
        // It only finds out what a recovery would keep.
        let mut actions = Operator::actions().await?.split_off(acted.len());
        actions.retain(|line| line["action"] != "create-job" && line["action"] != "delete-job");
        assert!(actions.is_empty(), "the operator acted without a majority: {actions:?}");
        assert_eq!(cluster.members().await?, members);

        while_stopped(namespace, &cluster, &members[1..2], async || {
            std::fs::remove_dir_all(&data)?;
            Ok(std::fs::rename(&away, &data)?)
        })
        .await?;
        is_replaced(namespace, &cluster, members[0]).await?;
        assert!(cluster.members().await?.contains(&members[1]), "the member with the recovered disk is gone");
        load.more(300).await?;
        assert_correct("two of three disks lost, one recovered", &load.stop().await?);
        Ok(())
    })
    .await;
}

/// Changes the volumes of members while these are stopped.
async fn while_stopped(
    namespace: &Namespace,
    cluster: &KvCluster<'_>,
    nodes: &[u64],
    change: impl AsyncFnOnce() -> Ended,
) -> Ended {
    // Keeps the operator from restarting the members.
    cluster.patch(r#"{"spec": {"paused": true}}"#).await?;
    cluster.wait("condition=Paused", 60).await?;
    for node in nodes {
        stop_member(namespace, cluster, *node).await?;
    }
    change().await?;
    for node in nodes {
        start_member(namespace, cluster, *node).await?;
    }
    Ok(cluster.patch(r#"{"spec": {"paused": false}}"#).await?)
}

async fn stop_member(namespace: &Namespace, cluster: &KvCluster<'_>, node: u64) -> Result<(), CommandError> {
    namespace.kubectl(&["scale", "statefulset", &cluster.member(node), "--replicas=0"]).await?;
    namespace.wait(&format!("pod/{}", cluster.pod(node)), "delete", 120).await
}

async fn start_member(namespace: &Namespace, cluster: &KvCluster<'_>, node: u64) -> Result<(), CommandError> {
    namespace.kubectl(&["scale", "statefulset", &cluster.member(node), "--replicas=1"]).await?;
    namespace.wait(&format!("pod/{}", cluster.pod(node)), "create", 60).await
}

/// Copies a folder, preserving owners and modes.
async fn copy_folder(from: &Path, to: &Path) -> Ended {
    let status = Command::new("cp").arg("-a").args([from, to]).status().await?;
    assert!(status.success(), "cannot copy {}: {status}", from.display());
    Ok(())
}

#[tokio::test]
async fn a_voter_is_killed_during_a_rolling_update_of_five() {
    scene("kill-in-roll", async |namespace| {
        let cluster = KvCluster::running(namespace, 5, 180).await?;
        let (members, pods) = (cluster.members().await?, cluster.pods().await?);
        let load = cluster.under_load("load").await?;
        let first = *members.iter().rev().find(|node| **node != members[0]).unwrap();
        let victim = follower(&cluster).await?;
        assert_ne!(first, victim, "the update starts with the highest id, the lowest is killed");
        cluster.patch(r#"{"spec": {"podAnnotations": {"rolled": "yes"}}}"#).await?;
        namespace.wait(&format!("pod/{}", cluster.pod(first)), "delete", 60).await?;
        // The rolling update may already restart this member as well.
        cluster.delete_pods(&[victim]).await?;
        cluster.wait_available(300).await?;
        assert_undisturbed("voter killed during a rolling update", &load.stop().await?);
        assert_eq!(cluster.members().await?, members, "a member was replaced");
        let now = cluster.pods().await?;
        assert!(now.iter().all(|pod| !pods.contains(pod)), "some pods are old: {pods:?} became {now:?}");
        let rolled = "jsonpath={.items[*].metadata.annotations.rolled}";
        let selector = "kvcluster.dev/cluster=kv";
        let rolled = namespace.kubectl(&["get", "pods", "-l", selector, "-o", rolled]).await?;
        assert_eq!(rolled, "yes yes yes yes yes");
        Ok(())
    })
    .await;
}
