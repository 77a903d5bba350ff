//! Backups to a real S3 server, restores, and recovery without a majority.

use std::error::Error;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use e2e::kube::{Credential, KvCluster, LoadPod, Namespace, scene};
use serde_json::{Value, json};
use tls::certificates::{Authority, Purpose};
use tokio::time::sleep;

use crate::faults::wipe;
use crate::security::{CLOSED, annotate, grant, issue, load_with_token};
use crate::{Ended, assert_correct};

const EVERY_MINUTE: &str = "* * * * *";
const SCHEDULE: &str = "kvbackupschedule/regular";
/// The lower bits of a timestamp, which count within its millisecond.
const COUNTER_BITS: u32 = 18;

fn object(kind: &str, name: &str, place: &Value, mut spec: Value) -> String {
    (spec["cluster"], spec["place"]) = (json!("kv"), place.clone());
    json!({ "apiVersion": "kvcluster.dev/v1alpha1", "kind": kind, "metadata": { "name": name }, "spec": spec })
        .to_string()
}

async fn status(namespace: &Namespace, object: &str) -> Result<Value, Box<dyn Error>> {
    Ok(serde_json::from_str(&namespace.kubectl(&["get", object, "-o", "jsonpath={.status}"]).await?)?)
}

async fn wait_for_reason(namespace: &Namespace, object: &str, reason: &str) -> Ended {
    let wanted = format!("jsonpath={{.status.conditions[0].reason}}={reason}");
    Ok(namespace.wait(object, &wanted, 240).await?)
}

/// Takes a single backup. Returns its status.
pub async fn back_up(
    namespace: &Namespace,
    name: &str,
    place: &Value,
    kind: &str,
) -> Result<Value, Box<dyn Error>> {
    namespace.apply(&object("KvBackup", name, place, json!({ "type": kind }))).await?;
    namespace.wait(&format!("kvbackup/{name}"), "condition=Ready", 180).await?;
    status(namespace, &format!("kvbackup/{name}")).await
}

/// Returns all keys with their values and versions.
async fn contents(cluster: &KvCluster<'_>, flags: &[&str]) -> Result<Vec<String>, Box<dyn Error>> {
    let printed = cluster.kvctl(&[&["scan", "--all", "--output=json"], flags].concat()).await?;
    Ok(printed.lines().filter(|line| line.contains("\"key")).map(str::to_owned).collect())
}

/// Waits for the next full second. Returns the last timestamp of its first millisecond, and its time.
async fn next_second() -> Result<(String, String), Box<dyn Error>> {
    let now = SystemTime::now().duration_since(UNIX_EPOCH)?;
    let second = now.as_secs() + 1;
    sleep(Duration::from_millis(second * 1_000 + 100).saturating_sub(now)).await;
    let time = time::OffsetDateTime::from_unix_timestamp(second.cast_signed())?;
    let (date, (hour, minute, within)) = (time.date(), time.to_hms());
    let timestamp = ((second * 1_000 + 1) << COUNTER_BITS) - 1;
    Ok((timestamp.to_string(), format!("{date}T{hour:02}:{minute:02}:{within:02}Z")))
}

/// Waits until the schedule reports that a moment after `time` can be restored.
async fn wait_until_restorable(namespace: &Namespace, time: &str) -> Ended {
    // kubectl cannot wait for a value to pass another one.
    for _ in 0..240 {
        if status(namespace, SCHEDULE).await?["newest"].as_str() > Some(time) {
            return Ok(());
        }
        sleep(Duration::from_secs(1)).await;
    }
    Err(format!("{time} does not become restorable: {}", status(namespace, SCHEDULE).await?).into())
}

async fn delete_cluster(namespace: &Namespace) -> Ended {
    namespace.kubectl(&["delete", "kvcluster/kv", "--cascade=foreground", "--timeout=120s"]).await?;
    Ok(())
}

pub async fn delete_cluster_and_volumes(namespace: &Namespace) -> Ended {
    delete_cluster(namespace).await?;
    namespace.kubectl(&["delete", "pvc", "--all", "--timeout=120s"]).await?;
    Ok(())
}

#[tokio::test]
async fn a_closed_cluster_is_restored_to_a_second_and_recovered() {
    scene("restore", async |namespace| {
        let place = namespace.start_bucket().await?;
        let cluster = KvCluster::apply(namespace, "kv", 3, CLOSED).await?;
        let times = json!({ "bases": "*/2 * * * *", "changes": EVERY_MINUTE, "trials": EVERY_MINUTE, "keepFor": "7d" });
        namespace.apply(&object("KvBackupSchedule", "regular", &place, times)).await?;
        cluster.wait("condition=Ready", 180).await?;
        grant(namespace).await?;
        let load = load_with_token(namespace, &cluster).await?;
        cluster.kvctl(&["put", "deleted-before", "1"]).await?;
        namespace.wait(SCHEDULE, "jsonpath={.status.newest}", 180).await?;

        cluster.kvctl(&["del", "deleted-before"]).await?;
        cluster.kvctl(&["put", "deleted-after", "1"]).await?;
        let (timestamp, time) = next_second().await?;
        cluster.kvctl(&["del", "deleted-after"]).await?;
        cluster.kvctl(&["put", "put-after", "1"]).await?;
        load.more(100).await?;
        let history = contents(&cluster, &["--at", &timestamp]).await?;
        let has = |key: &str| history.iter().any(|row| row.contains(key));
        assert_eq!(["load", "deleted-after", "deleted-before", "put-after"].map(has), [true, true, false, false]);
        assert_correct("under a schedule", &load.stop().await?);
        wait_until_restorable(namespace, &time).await?;
        namespace.wait(SCHEDULE, "jsonpath={.status.verified}", 180).await?;
        let source = cluster.get().await?["status"]["clusterId"].take();

        delete_cluster_and_volumes(namespace).await?;
        wait_for_reason(namespace, SCHEDULE, "NoCluster").await?;
        let spec = format!("{CLOSED}\nrestoreFrom: {}", json!({ "place": place, "at": time }));
        let cluster = KvCluster::apply(namespace, "kv", 3, &spec).await?;
        cluster.wait("condition=Ready", 300).await?;
        let restored = cluster.get().await?["status"].take();
        let pinned = &restored["restore"];
        assert_eq!((&pinned["sourceClusterId"], &pinned["time"]), (&source, &json!(time)));
        assert!(contents(&cluster, &[]).await? == history, "the restored keys differ from the history");

        let credentials = [Credential::Authority, Credential::Token];
        let load = LoadPod::start_with(namespace, "load-restored", &cluster.endpoint(), 100, &credentials).await?;
        load.more(100).await?;
        assert_correct("after the restore", &load.stop().await?);
        let before = contents(&cluster, &[]).await?;
        recover(namespace, &cluster).await?;
        assert!(contents(&cluster, &[]).await? == before, "the recovered keys differ");
        let recovered = cluster.get().await?["status"]["foundedClusterId"].take();
        assert_ne!(recovered, restored["foundedClusterId"]);
        assert_eq!(back_up(namespace, "recovered", &place, "Base").await?["clusterId"], recovered);

        // The labels of the volumes still have the first id, and spec.restoreFrom must not count again.
        cluster.kvctl(&["put", "last", "1"]).await?;
        delete_cluster(namespace).await?;
        let cluster = KvCluster::apply(namespace, "kv", 3, &format!("{spec}\nretainedVolumes: Adopt")).await?;
        cluster.wait("condition=Ready", 300).await?;
        assert_eq!(cluster.get().await?["status"]["foundedClusterId"], recovered);
        assert_eq!(contents(&cluster, &[]).await?.len(), before.len() + 1);
        Ok(())
    })
    .await;
}

/// Loses all volumes but the leader's, which has every write, and follows docs/operate/back-up-on-kubernetes.md.
async fn recover(namespace: &Namespace, cluster: &KvCluster<'_>) -> Ended {
    let survivor = cluster.leader().await?;
    let lost = Vec::from_iter(cluster.members().await?.into_iter().filter(|node| *node != survivor));
    // Otherwise the first one might be replaced in time.
    cluster.patch(r#"{"spec": {"paused": true}}"#).await?;
    cluster.wait("condition=Paused", 60).await?;
    for node in &lost {
        wipe(cluster, *node).await?;
    }
    cluster.wait("condition=DataLost", 120).await?;
    cluster.patch(r#"{"spec": {"paused": false}}"#).await?;
    cluster.wait("jsonpath={.status.recovery.plan.hash}", 180).await?;
    let plan = cluster.get().await?["status"]["recovery"]["plan"].take();
    assert!(plan["possiblyBehind"].as_u64() > Some(0) && plan["lost"] == 0, "{plan}");

    annotate(cluster, "recover", plan["hash"].clone()).await?;
    cluster.wait("condition=Ready", 400).await?;
    let members = cluster.members().await?;
    assert!(members.len() == 3 && members[0] == survivor && !lost.contains(&members[1]), "{members:?}");
    assert!(namespace.kubectl(&["logs", "job/kv-recovery"]).await?.contains("recovered"));

    annotate(cluster, "recover", json!("finish")).await?;
    namespace.wait("job/kv-recovery-finish", "create", 60).await?;
    Ok(namespace.wait("job/kv-recovery-finish", "delete", 120).await?)
}

#[tokio::test]
async fn mistakes_are_reported_and_the_log_is_restored() {
    scene("log", async |namespace| {
        let mut place = namespace.start_bucket().await?;
        place.as_object_mut().unwrap().remove("keySecret");
        place["unencrypted"] = json!(true);
        for (spec, cause) in [
            (json!({ "bases": "0 2 30 Feb *" }), "would never run"),
            (json!({ "bases": "@daily", "trials": "0 2 31 4,6 ?" }), "would never run"),
            (json!({ "bases": "0 0 2 * * *" }), "five cron fields"),
            (json!({ "bases": EVERY_MINUTE, "keepFor": "6m" }), "hours or days"),
            (json!({ "bases": EVERY_MINUTE, "changes": EVERY_MINUTE, "log": true }), "either changes or log"),
        ] {
            let refusal =
                namespace.apply(&object("KvBackupSchedule", "regular", &place, spec)).await.unwrap_err();
            assert!(refusal.to_string().contains(cause), "{refusal}");
        }
        let cluster = KvCluster::running(namespace, 1, 120).await?;
        let log = |bases| json!({ "bases": bases, "log": true });
        let misspelt = json!({ "url": place["url"], "credentialsSecret": "buckit" });
        namespace.apply(&object("KvBackupSchedule", "regular", &misspelt, log("0 25 * * *"))).await?;
        wait_for_reason(namespace, SCHEDULE, "Blocked").await?;
        namespace.apply(&object("KvBackupSchedule", "regular", &misspelt, log("0 2 * * *"))).await?;
        wait_for_reason(namespace, SCHEDULE, "RunFails").await?;
        namespace.apply(&object("KvBackupSchedule", "regular", &place, log("@daily"))).await?;
        cluster.kvctl(&["put", "early", "1"]).await?;
        namespace.kubectl(&["rollout", "status", "deployment/regular-log", "--timeout=120s"]).await?;
        cluster.kvctl(&["put", "late", "1"]).await?;
        let (history, (_, time)) = (contents(&cluster, &[]).await?, next_second().await?);
        wait_for_layer(namespace, &time).await?;
        namespace.kubectl(&["create", "job", "list-now", "--from=cronjob/regular-list"]).await?;
        wait_until_restorable(namespace, &time).await?;
        namespace.kubectl(&["delete", SCHEDULE]).await?;
        delete_cluster_and_volumes(namespace).await?;

        // Backups must also get through a certificate that is not the cluster's own.
        let hosts = ["kv", "*.kv-peers"].map(|host| format!("{host}.{}.svc", namespace.name()));
        let authority = Authority::new("company", time::Duration::DAY)?;
        issue(namespace, &authority, "server", &Purpose::Server(hosts.to_vec())).await?;
        let from = json!({ "place": place, "cluster": "shop/other" });
        let spec = format!("tls: {{mode: Required, secrets: {{server: server}}}}\nrestoreFrom: {from}");
        let cluster = KvCluster::apply(namespace, "kv", 1, &spec).await?;
        cluster.wait("condition=RestoreFailed", 180).await?;
        cluster.patch(r#"{"spec": {"restoreFrom": null}}"#).await?;
        cluster.wait("condition=Stalled", 60).await?;
        assert_eq!(cluster.get().await?["status"]["bootstrapped"], Value::Null);
        let from = json!({ "place": place, "cluster": format!("{}/kv", namespace.name()) });
        cluster.patch(&json!({ "spec": { "restoreFrom": from } }).to_string()).await?;
        cluster.wait("condition=Ready", 300).await?;
        assert_eq!(contents(&cluster, &[]).await?, history);
        assert!(back_up(namespace, "once", &place, "Standalone").await?["restorable"].is_array());
        assert!(
            namespace.kubectl(&["get", "secret/once-backup-tls"]).await.is_err(),
            "its certificate is left"
        );
        Ok(())
    })
    .await;
}

#[tokio::test]
async fn a_cluster_that_is_created_again_loses_nothing_without_being_told_to() {
    scene("again", async |namespace| {
        let place = namespace.start_bucket().await?;
        let from = |more: &str| format!("restoreFrom: {{place: {place}, ifExists: true, {more}}}");
        let rarely = json!({ "bases": "@yearly", "changes": "@yearly" });
        let mut refused = place.clone();
        refused["serviceAccountName"] = json!("missing");
        namespace.apply(&object("KvBackupSchedule", "regular", &refused, rarely.clone())).await?;
        let cluster = KvCluster::apply(namespace, "kv", 1, &from("")).await?;
        cluster.wait("condition=Ready", 180).await?;
        assert_eq!(cluster.get().await?["status"]["restore"]["foundNoBackup"], true);
        cluster.kvctl(&["put", "early", "1"]).await?;
        wait_for_reason(namespace, SCHEDULE, "RunFails").await?;
        let ready = status(namespace, SCHEDULE).await?["conditions"][0].take();
        assert!(ready["message"].as_str().unwrap().contains("\"missing\" not found"), "{ready}");
        namespace.apply(&object("KvBackupSchedule", "regular", &place, rarely)).await?;
        wait_for_reason(namespace, SCHEDULE, "Running").await?;
        let (_, time) = next_second().await?;
        back_up(namespace, "changes", &place, "Changes").await?;

        delete_cluster_and_volumes(namespace).await?;
        KvCluster::running(namespace, 1, 120).await?;
        wait_for_reason(namespace, SCHEDULE, "DecisionNeeded").await?;

        // As psql prints it.
        let at = from(&format!("at: '{}'", time.replace('T', " ").replace('Z', "+00")));
        delete_cluster_and_volumes(namespace).await?;
        let cluster = KvCluster::apply(namespace, "kv", 1, &at).await?;
        cluster.wait("condition=Ready", 180).await?;
        wait_for_reason(namespace, SCHEDULE, "Running").await?;
        cluster.kvctl(&["put", "late", "1"]).await?;
        let history = contents(&cluster, &[]).await?;
        let id = back_up(namespace, "late", &place, "Changes").await?["clusterId"].take();
        assert_eq!((history.len(), &status(namespace, SCHEDULE).await?["clusterId"]), (2, &id));

        delete_cluster_and_volumes(namespace).await?;
        let cluster = KvCluster::apply(namespace, "kv", 1, &at).await?;
        cluster.wait("condition=RestoreFailed", 180).await?;
        let conditions = cluster.get().await?["status"]["conditions"].to_string();
        assert!(
            conditions.contains(&format!("restoreFrom.discard to {}", id.as_str().unwrap())),
            "{conditions}"
        );
        let cluster = KvCluster::apply(namespace, "kv", 1, &from("")).await?;
        cluster.wait("condition=Ready", 180).await?;
        assert_eq!(contents(&cluster, &[]).await?, history);
        Ok(())
    })
    .await;
}

/// Waits until the log has printed a layer of a later second than `time`.
async fn wait_for_layer(namespace: &Namespace, time: &str) -> Ended {
    for _ in 0..120 {
        let log = namespace.kubectl(&["logs", "deployment/regular-log"]).await?;
        if log.lines().any(|line| line.split_once(" at ").is_some_and(|(_, at)| at > time)) {
            return Ok(());
        }
        sleep(Duration::from_secs(1)).await;
    }
    Err(format!("the log does not pass {time}").into())
}
