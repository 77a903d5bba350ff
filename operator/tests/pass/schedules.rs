//! When a KvBackupSchedule is ready, and which runs it starts.

use operator::controller::Context;
use serde_json::{Value, json};

use super::backups::{
    CRON_JOBS, JOBS, LOG, SCHEDULE, URL, context, ended, pass, pass_at, put, summary, time,
};
use super::security::edit;
use super::world::{ID, PODS, World, cluster};

const NEW_ID: &str = "11ff11ff11ff11ff11ff11ff11ff11ff";

/// Returns a schedule whose cluster was backed up in minute 5.
async fn backed_up(spec: Value) -> (World, Context) {
    let world = World::new().await;
    let context = context(&world, Some(cluster(json!({}))));
    put(&world, SCHEDULE, spec);
    world.api.put(&format!("{PODS}/first"), &ended("base", 5, 0, &summary(&[(1, 5)])));
    assert_eq!(ready(&pass_at(&world, &context, &time(6)).await), ("True", "Running"));
    (world, context)
}

fn ready(status: &Value) -> (&str, &str) {
    let ready = &status["conditions"][0];
    (ready["status"].as_str().unwrap(), ready["reason"].as_str().unwrap())
}

fn message(status: &Value) -> &str {
    status["conditions"][0]["message"].as_str().unwrap()
}

fn job_spec(world: &World, run: &str) -> Value {
    world.api.get(&format!("{CRON_JOBS}/s-{run}")).unwrap()["spec"]["jobTemplate"]["spec"].take()
}

fn arguments(world: &World, run: &str) -> String {
    job_spec(world, run)["template"]["spec"]["containers"][0]["args"].to_string()
}

/// Returns the names of all Jobs, without the hashes at their ends.
fn jobs(world: &World) -> Vec<String> {
    let name = |job: Value| job["metadata"]["name"].as_str().unwrap().rsplit_once('-').unwrap().0.to_owned();
    world.api.list(JOBS).into_iter().map(name).collect()
}

/// Creates a Job as a CronJob does.
fn start(world: &World, run: &str, minute: u32) -> String {
    let (name, spec) = (format!("timed-{minute}"), job_spec(world, run));
    let (path, metadata) = (
        format!("{JOBS}/{name}"),
        json!({ "name": name, "namespace": "shop", "uid": name, "creationTimestamp": time(minute) }),
    );
    world.api.put(&path, &json!({ "metadata": metadata, "spec": spec }));
    path
}

#[tokio::test]
async fn a_cluster_with_a_new_id_has_no_backup_and_gets_one_at_once() {
    for field in ["clusterId", "foundedClusterId"] {
        let (world, _) = backed_up(json!({ "bases": "0 2 * * 0" })).await;
        assert!(jobs(&world).is_empty());
        assert_eq!(pass(&world, &context(&world, None)).await["newest"], time(5), "a restore needs to know");

        let mut new = serde_json::to_value(cluster(json!({}))).unwrap();
        new["status"][field] = json!(NEW_ID);
        let new = context(&world, Some(serde_json::from_value(new).unwrap()));
        let status = pass(&world, &new).await;
        assert_eq!((ready(&status), &status["restorable"]), (("False", "NoBackupYet"), &Value::Null));
        assert_eq!(jobs(&world), ["s-changes"]);
        world.api.changes();
        pass(&world, &new).await;
        assert_eq!(world.api.changes(), Vec::<String>::new());

        let mut pod = ended("changes", 20, 0, &summary(&[(20, 20)]));
        pod["metadata"]["annotations"]["kvcluster.dev/backed-up"] = json!(NEW_ID);
        world.api.put(&format!("{PODS}/new"), &pod);
        assert_eq!(ready(&pass(&world, &new).await), ("True", "Running"));
    }
}

#[tokio::test]
async fn a_failure_outlives_its_job_until_a_later_run_succeeds() {
    let (world, context) = backed_up(json!({ "bases": "0 2 * * 0" })).await;
    let pod = format!("{PODS}/later");
    world.api.put(&pod, &ended("base", 10, 5, "kvctl: access denied"));
    pass(&world, &context).await;
    world.api.remove(&pod);
    assert_eq!(message(&pass(&world, &context).await), "s-base fails: kvctl: access denied");
    world.api.put(&pod, &ended("base", 15, 0, &summary(&[(1, 15)])));
    assert_eq!(ready(&pass(&world, &context).await), ("True", "Running"));
}

#[tokio::test]
async fn a_job_whose_pod_is_refused_is_reported_and_makes_way_for_the_corrected_one() {
    let (world, context) = backed_up(json!({ "bases": "0 2 * * 0" })).await;
    let job = start(&world, "base", 10);
    assert_eq!(ready(&pass_at(&world, &context, &time(10)).await), ("True", "Running"));
    let now = k8s_openapi::jiff::Timestamp::now().to_string();
    let event = json!({ "metadata": {}, "note": "no such ServiceAccount", "deprecatedLastTimestamp": now });
    world.api.put("/apis/events.k8s.io/v1/namespaces/shop/events/e", &event);
    let status = pass(&world, &context).await;
    assert_eq!(message(&status), "s-base fails: Kubernetes does not create its pod: no such ServiceAccount");
    assert!(world.api.get(&job).is_some(), "Kubernetes keeps trying");

    edit(&world, SCHEDULE, |schedule| schedule["spec"]["place"]["serviceAccountName"] = json!("backups"));
    pass(&world, &context).await;
    assert_eq!(ready(&pass(&world, &context).await), ("False", "RunFails"));
    assert_eq!(jobs(&world), ["s-base"]);
}

#[tokio::test]
async fn an_outdated_run_makes_way_only_if_it_has_not_begun() {
    for (phase, stays) in [("Pending", false), ("Running", true)] {
        let (world, context) = backed_up(json!({ "bases": "0 2 * * *" })).await;
        let (job, mut pod) = (start(&world, "base", 10), job_spec(&world, "base")["template"].take());
        pod["metadata"]["ownerReferences"] = json!([{ "kind": "Job", "uid": "timed-10" }]);
        pod["status"] = json!({ "phase": phase });
        world.api.put(&format!("{PODS}/p"), &pod);
        pass(&world, &context).await;
        assert!(world.api.get(&job).is_some());
        put(&world, SCHEDULE, json!({ "bases": "0 2 * * *", "keepFor": "7d" }));
        pass(&world, &context).await;
        assert_eq!(world.api.get(&job).is_some(), stays);
    }
}

#[tokio::test]
async fn a_backup_is_recent_for_as_long_as_the_times_of_the_schedule_explain() {
    for (spec, recent, old) in [
        (json!({ "bases": "@weekly" }), "1970-01-01T03:00:00Z", "1970-01-01T03:10:00Z"),
        (json!({ "bases": "@weekly", "changes": "@daily" }), "1970-01-02T02:00:00Z", "1970-01-02T02:10:00Z"),
        (json!({ "bases": "@weekly", "maxAge": "1h" }), "1970-01-01T01:00:00Z", "1970-01-01T01:10:00Z"),
    ] {
        let (world, context) = backed_up(spec).await;
        assert_eq!(ready(&pass_at(&world, &context, recent).await), ("True", "Running"));
        assert_eq!(ready(&pass_at(&world, &context, old).await), ("False", "BackupOld"));
    }
}

#[tokio::test]
async fn a_log_that_does_not_write_is_not_ready() {
    let (world, context) = backed_up(json!({ "bases": "@weekly", "log": true })).await;
    let listing = format!("{PODS}/list");
    world.api.put(&listing, &ended("list", 10, 0, &summary(&[(1, 5)])));
    assert!(message(&pass(&world, &context).await).starts_with("the log has stored nothing since"));
    world.api.put(&listing, &ended("list", 15, 0, &summary(&[(1, 14)])));
    assert_eq!(ready(&pass(&world, &context).await), ("True", "Running"));

    // Between two crashes, its pod runs for a moment.
    let mut pod = ended("log", 20, 5, "kvctl: access denied");
    let container = &mut pod["status"]["containerStatuses"][0];
    container["lastState"] = container["state"].take();
    container["state"] = json!({ "running": { "startedAt": time(21) } });
    pod["status"]["conditions"] = json!([{ "type": "Ready", "status": "True" }]);
    world.api.put(&format!("{PODS}/log"), &pod);
    assert_eq!(message(&pass_at(&world, &context, &time(21)).await), "s-log fails: kvctl: access denied");
    assert_eq!(ready(&pass(&world, &context).await), ("True", "Running"));

    let refused = json!({ "type": "ReplicaFailure", "status": "True", "message": "exceeded quota" });
    edit(&world, LOG, |log| log["status"] = json!({ "conditions": [refused] }));
    assert!(message(&pass(&world, &context).await).ends_with("exceeded quota"));
}

#[tokio::test]
async fn only_the_cluster_that_the_user_has_named_begins_beside_an_earlier_one() {
    let world = World::new().await;
    let context = context(&world, Some(cluster(json!({}))));
    put(&world, SCHEDULE, json!({ "bases": "@weekly", "besideOthers": NEW_ID }));
    world.api.put(&format!("{PODS}/p"), &ended("changes", 1, 6, "kvctl: restore it, or use --beside-others"));
    let status = pass(&world, &context).await;
    assert_eq!(ready(&status), ("False", "DecisionNeeded"));
    assert!(message(&status).ends_with(&format!("set spec.besideOthers to \"{ID}\"")));
    assert!(!arguments(&world, "changes").contains("--beside-others"));
    put(&world, SCHEDULE, json!({ "bases": "@weekly", "besideOthers": ID }));
    pass(&world, &context).await;
    assert!(arguments(&world, "changes").contains("--beside-others"));
}

#[tokio::test]
async fn a_restore_that_has_discarded_a_cluster_needs_no_second_choice() {
    let world = World::new().await;
    put(&world, SCHEDULE, json!({ "bases": "@weekly" }));
    let restored = json!({ "sourceClusterId": ID, "layer": ID, "timestamp": "9" });
    for (url, restore, begins) in
        [(URL, &restored, true), (URL, &Value::Null, false), ("s3://elsewhere", &restored, false)]
    {
        let mut cluster = cluster(json!({ "restoreFrom": { "place": { "url": url }, "discard": NEW_ID } }));
        cluster.status.as_mut().unwrap().restore = serde_json::from_value(restore.clone()).unwrap();
        pass(&world, &context(&world, Some(cluster))).await;
        assert_eq!(arguments(&world, "base").contains("--beside-others"), begins);
    }
}

#[tokio::test]
async fn a_schedule_is_not_ready_if_a_restore_would_look_elsewhere() {
    let (world, _) = backed_up(json!({ "bases": "@weekly" })).await;
    for (url, reason) in [("s3://backups/vk", "RestoresElsewhere"), (URL, "Running")] {
        let cluster = cluster(json!({ "restoreFrom": { "place": { "url": url }, "ifExists": true } }));
        assert_eq!(ready(&pass(&world, &context(&world, Some(cluster))).await).1, reason);
    }
}

#[tokio::test]
async fn new_credentials_are_tried_at_once() {
    let (world, context) = backed_up(json!({ "bases": "@weekly" })).await;
    let mut pod = ended("changes", 10, 0, &summary(&[(1, 10)]));
    pod["metadata"]["annotations"] =
        job_spec(&world, "changes")["template"]["metadata"]["annotations"].take();
    world.api.put(&format!("{PODS}/p"), &pod);
    pass(&world, &context).await;
    assert!(jobs(&world).is_empty());
    edit(&world, SCHEDULE, |schedule| schedule["spec"]["place"]["credentialsSecret"] = json!("other-server"));
    pass(&world, &context).await;
    assert_eq!(jobs(&world), ["s-changes"]);
}

#[tokio::test]
async fn only_a_destination_that_says_so_begins_without_a_key() {
    let (world, context) = backed_up(json!({ "bases": "@weekly" })).await;
    let is_allowed = || job_spec(&world, "base").to_string().contains("KVCTL_UNENCRYPTED");
    assert!(!is_allowed());
    world.api.put(&format!("{PODS}/p"), &ended("base", 9, 2, "kvctl: set --key-file or --unencrypted"));
    assert!(message(&pass(&world, &context).await).ends_with("set place.keySecret or place.unencrypted"));
    edit(&world, SCHEDULE, |schedule| schedule["spec"]["place"]["unencrypted"] = json!(true));
    pass(&world, &context).await;
    assert!(is_allowed());
}

#[tokio::test]
async fn schedules_that_share_a_destination_keep_what_either_of_them_needs() {
    let (world, context) = backed_up(json!({ "bases": "@daily", "keepFor": "48h" })).await;
    let other = SCHEDULE.replace("schedules/s", "schedules/long");
    put(&world, &other, json!({ "bases": "@monthly", "keepFor": "365d" }));
    edit(&world, &other, |other| other["spec"]["place"]["url"] = json!(format!("{URL}/")));
    assert!(message(&pass(&world, &context).await).contains("KvBackupSchedule long"));
    assert!(arguments(&world, "base").contains("--keep-for=365d"));
    put(&world, &other, json!({ "bases": "@monthly" }));
    pass(&world, &context).await;
    assert!(!arguments(&world, "base").contains("--keep-for"));
    edit(&world, &other, |other| other["spec"]["place"]["url"] = json!("s3://elsewhere"));
    pass(&world, &context).await;
    assert!(arguments(&world, "base").contains("--keep-for=48h"));
}

#[tokio::test]
async fn a_failed_prune_is_reported_and_repeats_nothing() {
    let (world, context) = backed_up(json!({ "bases": "@daily", "keepFor": "7d" })).await;
    let mut found: Value = serde_json::from_str(&summary(&[(1, 9)])).unwrap();
    (found["cluster_id"], found["prune_error"]) = (json!(ID), json!("it is locked"));
    world.api.put(&format!("{PODS}/p"), &ended("base", 9, 0, &found.to_string()));
    let status = pass(&world, &context).await;
    assert_eq!(ready(&status), ("True", "PruneFails"));
    assert!(message(&status).ends_with("it is locked") && jobs(&world).is_empty());
}

#[tokio::test]
async fn times_that_never_come_are_refused_and_the_earlier_ones_stay() {
    let (world, context) = backed_up(json!({ "bases": "@daily" })).await;
    put(&world, SCHEDULE, json!({ "bases": "0 2 31 2-6/2 *" }));
    let status = pass(&world, &context).await;
    assert_eq!(ready(&status), ("False", "Blocked"));
    assert!(message(&status).ends_with("never comes"));
    assert_eq!(world.api.get(&format!("{CRON_JOBS}/s-base")).unwrap()["spec"]["schedule"], "@daily");
}

#[tokio::test]
async fn pods_get_the_labels_the_identity_and_the_authority_that_they_need() {
    let world = World::new().await;
    put(&world, SCHEDULE, json!({ "bases": "@daily", "log": true }));
    let place = json!({ "url": "az://kv", "machineCredentials": true, "serviceAccountName": "a", "caSecret": "company" });
    edit(&world, SCHEDULE, |schedule| schedule["spec"]["place"] = place);
    pass(&world, &context(&world, Some(cluster(json!({ "podLabels": { "team": "shop" } }))))).await;
    let log = world.api.get(LOG).unwrap()["spec"].take();
    assert_eq!(log["selector"]["matchLabels"].as_object().unwrap().len(), 4, "a selector cannot change");
    for pod in [&log["template"], &job_spec(&world, "base")["template"]] {
        let (labels, spec) = (&pod["metadata"]["labels"], &pod["spec"]);
        assert_eq!([&labels["team"], &labels["azure.workload.identity/use"]], ["shop", "true"]);
        assert_eq!(spec["volumes"].as_array().unwrap().last().unwrap()["secret"]["secretName"], "company");
        let variable = json!({ "name": "SSL_CERT_FILE", "value": "/etc/kvctl/place/ca.crt" });
        assert!(spec["containers"][0]["env"].as_array().unwrap().contains(&variable));
    }
}
