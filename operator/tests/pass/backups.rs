//! Passes over KvBackups and KvBackupSchedules, and the Jobs of a KvCluster.

use kube::runtime::{reflector, watcher};
use operator::api::KvCluster;
use operator::backups::{once, schedule};
use operator::caches::Caches;
use operator::controller::Context;
use operator::memory::Memory;
use operator::objects::{Platform, labels};
use operator::workers::tasks;
use operator_plan::{NodeId, Task};
use serde_json::{Value, json};

use super::security::edit;
use super::world::{CLAIMS, CLUSTER, ID, PODS, World, cluster};

pub const SCHEDULE: &str = "/apis/kvcluster.dev/v1alpha1/namespaces/shop/kvbackupschedules/s";
const BACKUP: &str = "/apis/kvcluster.dev/v1alpha1/namespaces/shop/kvbackups/b";
pub const CRON_JOBS: &str = "/apis/batch/v1/namespaces/shop/cronjobs";
pub const JOBS: &str = "/apis/batch/v1/namespaces/shop/jobs";
pub const LOG: &str = "/apis/apps/v1/namespaces/shop/deployments/s-log";
pub const URL: &str = "s3://backups/kv";

pub fn context(world: &World, cluster: Option<KvCluster>) -> Context {
    let (clusters, mut writer) = reflector::store();
    if let Some(cluster) = cluster {
        writer.apply_watcher_event(&watcher::Event::Apply(kube::core::DeserializeGuard(Ok(cluster))));
    }
    world.context(Caches { clusters, ..world.caches() })
}

pub fn put(world: &World, path: &str, mut spec: Value) {
    (spec["cluster"], spec["place"]) = (json!("kv"), json!({ "url": URL, "credentialsSecret": "bucket" }));
    let name = path.rsplit('/').next();
    let metadata = json!({ "name": name, "namespace": "shop", "uid": name, "creationTimestamp": time(0) });
    let status = world.api.get(path).map(|mut found| found["status"].take());
    world.api.put(path, &json!({ "metadata": metadata, "spec": spec, "status": status }));
}

pub fn time(minute: u32) -> String {
    format!("1970-01-01T00:{minute:02}:00Z")
}

/// Returns a pod of a run that has ended in this minute.
pub fn ended(run: &str, minute: u32, code: i32, message: &str) -> Value {
    let end = json!({ "exitCode": code, "message": message, "finishedAt": time(minute) });
    let container = json!({ "name": "kvctl", "state": { "terminated": end } });
    json!({ "status": { "containerStatuses": [container] }, "metadata": {
        "name": format!("{run}-{minute}"), "creationTimestamp": time(minute),
        "labels": { labels::RUN: run }, "annotations": { "kvcluster.dev/place": URL, "kvcluster.dev/backed-up": ID } } })
}

pub fn summary(intervals: &[(u32, u32)]) -> String {
    let interval =
        |(from, to): &(u32, u32)| json!({ "from": time(*from), "to": time(*to).replace('Z', ".250Z") });
    json!({ "restorable": Value::from_iter(intervals.iter().map(interval)), "verified": null }).to_string()
}

/// Runs a pass over the schedule, after all the runs of a test. Returns its status.
pub async fn pass(world: &World, context: &Context) -> Value {
    pass_at(world, context, &time(34)).await
}

pub async fn pass_at(world: &World, context: &Context, now: &str) -> Value {
    let schedule = serde_json::from_value(world.api.get(SCHEDULE).unwrap()).unwrap();
    Box::pin(schedule::pass_at(&schedule, context, now.parse().unwrap())).await.unwrap();
    world.api.get(SCHEDULE).unwrap()["status"].take()
}

fn cron_jobs(world: &World) -> Vec<String> {
    let names = world.api.list::<Value>(CRON_JOBS).into_iter();
    names.map(|one| one["metadata"]["name"].as_str().unwrap().to_owned()).collect()
}

#[tokio::test]
async fn the_runs_follow_the_schedule_and_end_with_the_cluster() {
    let world = World::new().await;
    let running = context(&world, Some(cluster(json!({}))));
    put(&world, SCHEDULE, json!({ "bases": "0 2 * * *", "trials": "0 6 * * *" }));
    assert_eq!(pass(&world, &running).await["conditions"][0]["reason"], "NoBackupYet");
    assert_eq!(cron_jobs(&world), ["s-base", "s-changes", "s-trial"]);

    put(&world, SCHEDULE, json!({ "bases": "0 2 * * *", "log": true }));
    pass(&world, &running).await;
    assert_eq!(cron_jobs(&world), ["s-base", "s-list"]);
    let pod = world.api.get(LOG).unwrap()["spec"]["template"].take();
    assert!(pod["metadata"]["labels"][labels::CLUSTER].is_null(), "it would count as a member");

    assert_eq!(pass(&world, &context(&world, None)).await["conditions"][0]["reason"], "NoCluster");
    assert!(cron_jobs(&world).is_empty() && world.api.get(LOG).is_none());
}

#[tokio::test]
async fn objects_of_others_are_left_alone() {
    let world = World::new().await;
    let (base, trial) = (format!("{CRON_JOBS}/s-base"), format!("{CRON_JOBS}/s-trial"));
    for path in [&base, &trial] {
        world.api.put(path, &json!({ "metadata": {} }));
    }
    put(&world, SCHEDULE, json!({ "bases": "0 2 * * *" }));
    let status = pass(&world, &context(&world, Some(cluster(json!({}))))).await;
    assert!(status["conditions"][0]["message"].as_str().unwrap().starts_with("CronJob s-base exists"));
    assert!(world.api.get(&base).unwrap()["spec"].is_null() && world.api.get(&trial).is_some());
}

#[tokio::test]
async fn the_status_and_the_metrics_show_what_the_runs_have_found() {
    let world = World::new().await;
    let context = context(&world, Some(cluster(json!({}))));
    put(&world, SCHEDULE, json!({ "bases": "0 2 * * *", "trials": "0 6 * * *", "maxAge": "2d" }));
    let mut elsewhere = ended("base", 50, 0, &summary(&[(1, 50)]));
    elsewhere["metadata"]["annotations"]["kvcluster.dev/place"] = json!("s3://former");
    let pods = [
        ended("changes", 30, 0, &summary(&[(1, 5), (20, 29)])),
        ended("changes", 25, 5, "kvctl: forgotten"),
        ended("base", 5, 0, &summary(&[(1, 5)])),
        ended("trial", 31, 5, "kvctl: the files differ"),
        elsewhere,
    ];
    pods.iter().enumerate().for_each(|(at, pod)| world.api.put(&format!("{PODS}/{at}"), pod));
    let status = pass(&world, &context).await;
    assert_eq!((&status["newest"], &status["lastGap"]), (&json!(time(29)), &json!(time(20))));
    assert_eq!(status["conditions"][0]["message"], "s-trial fails: kvctl: the files differ");
    let page = context.metrics.page().unwrap();
    for (name, value) in [("newest_timestamp", 1_740), ("max_age", 172_800), ("verified_timestamp", 0)] {
        let line =
            format!("backup_{name}_seconds{{namespace=\"shop\",cluster=\"kv\",schedule=\"s\"}} {value}\n");
        assert!(page.contains(&line), "{line} is not in\n{page}");
    }

    world.api.changes();
    pass(&world, &context).await;
    assert_eq!(world.api.changes(), Vec::<String>::new(), "at rest, nothing is written");
    (0..pods.len()).for_each(|at| world.api.remove(&format!("{PODS}/{at}")));
    assert_eq!(pass(&world, &context).await["newest"], time(29), "it outlives the pods");
}

#[tokio::test]
async fn times_from_a_clock_that_is_ahead_are_not_kept() {
    const FUTURE: &str = "2999-01-01T00:00:00Z";
    let world = World::new().await;
    let context = context(&world, Some(cluster(json!({}))));
    put(&world, SCHEDULE, json!({ "bases": "0 2 * * *" }));
    let times = |status: &Value| ["readAt", "newest", "verified", "lastGap"].map(|name| status[name].clone());
    let expected = |minute| [json!(time(minute)), json!(time(minute - 1)), Value::Null, Value::Null];

    let mut ahead = ended("changes", 10, 0, &summary(&[(1, 9)]));
    ahead["status"]["containerStatuses"][0]["state"]["terminated"]["finishedAt"] = json!(FUTURE);
    world.api.put(&format!("{PODS}/base"), &ended("base", 5, 0, &summary(&[(1, 4)])));
    world.api.put(&format!("{PODS}/ahead"), &ahead);
    let status = pass(&world, &context).await;
    let message = status["conditions"][0]["message"].as_str().unwrap();
    assert!(message.starts_with("s-changes fails: it has ended in the future"), "{message}");
    assert_eq!(times(&status), expected(5));

    // The clock of the operator was ahead as well, and the destination keeps such times too.
    edit(&world, SCHEDULE, |schedule| {
        for name in ["readAt", "newest", "verified", "lastGap"] {
            schedule["status"][name] = json!(FUTURE);
        }
    });
    let intervals = json!([{ "from": time(1), "to": time(19) }, { "from": FUTURE, "to": FUTURE }]);
    let found = json!({ "restorable": intervals, "verified": FUTURE }).to_string();
    world.api.put(&format!("{PODS}/later"), &ended("changes", 20, 0, &found));
    let status = pass(&world, &context).await;
    assert_eq!((times(&status), &status["conditions"][0]["reason"]), (expected(20), &json!("Running")));
}

#[tokio::test]
async fn only_a_later_run_lowers_the_newest_time() {
    let world = World::new().await;
    let context = context(&world, Some(cluster(json!({}))));
    put(&world, SCHEDULE, json!({ "bases": "0 2 * * *", "trials": "0 6 * * *" }));
    world.api.put(&format!("{PODS}/changes"), &ended("changes", 30, 0, &summary(&[(1, 29)])));
    assert_eq!(pass(&world, &context).await["newest"], time(29));

    // The trial ran long ago, but the clock of its machine was ahead.
    let mut trial = ended("trial", 35, 0, &summary(&[(1, 4)]));
    trial["metadata"]["creationTimestamp"] = json!(time(5));
    world.api.put(&format!("{PODS}/trial"), &trial);
    assert_eq!(pass(&world, &context).await["newest"], time(29));

    // Somebody has deleted backups.
    world.api.put(&format!("{PODS}/later"), &ended("changes", 32, 0, &summary(&[(1, 9)])));
    assert_eq!(pass(&world, &context).await["newest"], time(9));
}

#[tokio::test]
async fn a_backup_that_has_failed_says_why_and_is_not_repeated() {
    let world = World::new().await;
    let context = context(&world, Some(cluster(json!({}))));
    let pass = async || {
        once::pass(&serde_json::from_value(world.api.get(BACKUP).unwrap()).unwrap(), &context).await.unwrap();
        world.api.get(BACKUP).unwrap()["status"]["conditions"][0].take()
    };
    put(&world, BACKUP, json!({}));
    assert_eq!(pass().await["reason"], "Running");
    let path = format!("{JOBS}/b-backup");
    edit(&world, &path, |job| job["metadata"]["creationTimestamp"] = json!(time(0)));
    assert!(pass().await["message"].as_str().unwrap().contains("Kubernetes does not create its pod"));
    let (mut job, mut pod) = (world.api.get(&path).unwrap(), ended("", 1, 5, "kvctl: access denied"));
    pod["metadata"]["ownerReferences"] = json!([{ "kind": "Job", "uid": job["metadata"]["uid"] }]);
    world.api.put(&format!("{PODS}/p"), &pod);
    assert_eq!(pass().await["reason"], "Retrying");
    job["status"] = json!({ "conditions": [{ "type": "Failed", "status": "True" }] });
    world.api.put(&path, &job);
    assert_eq!(pass().await["message"], "Job b-backup has given up: kvctl: access denied");
    world.api.remove(&path);
    assert_eq!(pass().await["reason"], "Failed");
    assert!(world.api.get(&path).is_none());
}

#[test]
fn only_the_restore_gets_the_credentials_and_no_field_can_expand_them() {
    let place = json!({ "url": URL, "credentialsSecret": "bucket" });
    let cluster =
        cluster(json!({ "restoreFrom": { "place": place, "cluster": "$(AWS_SECRET_ACCESS_KEY)" } }));
    let container = |task: Task| {
        let pod = tasks::job(&cluster, &task, Platform::default()).spec.unwrap().template.spec.unwrap();
        pod.containers[0].clone()
    };
    let restore = container(Task::Restore { nodes: vec![NodeId(4)] });
    assert!(restore.env_from.is_some());
    let endpoint = "--admin-endpoint=kv-m4-0.kv-peers.shop.svc:7401";
    assert_eq!(
        restore.args.unwrap()[3..7],
        ["--cluster=$$(AWS_SECRET_ACCESS_KEY)", "--name=shop/kv", "--nodes=4", endpoint]
    );
    assert!(container(Task::Finish { nodes: vec![NodeId(4)] }).env_from.is_none());
}

/// A new cluster that restores its backup if there is one.
struct Probing {
    world: World,
}

impl Probing {
    const JOB: &str = "/apis/batch/v1/namespaces/shop/jobs/kv-restore-probe";

    async fn new() -> Self {
        let from = json!({ "place": { "url": URL, "credentialsSecret": "bucket" }, "ifExists": true });
        let new = KvCluster { status: None, ..cluster(json!({ "restoreFrom": from })) };
        let probing = Self { world: World::new().await };
        probing.world.api.put(CLUSTER, &new);
        probing.passes().await;
        probing
    }

    /// Runs passes until only a Job or a pod could bring progress. Returns the status.
    async fn passes(&self) -> Value {
        for _ in 0..6 {
            // An operator that remembers its last write would put off the next one.
            self.world.pass(&mut Memory::default()).await.unwrap();
        }
        self.world.api.get(CLUSTER).unwrap()["status"].take()
    }

    /// Ends an attempt of the Job. Returns the status afterwards.
    async fn end(&self, code: i32, summary: Value) -> Value {
        let mut pod = ended("", 1, code, &summary.to_string());
        let uid = self.world.api.get(Self::JOB).unwrap()["metadata"]["uid"].take();
        pod["metadata"]["ownerReferences"] = json!([{ "kind": "Job", "uid": uid }]);
        self.world.api.put(&format!("{PODS}/probe"), &pod);
        self.passes().await
    }

    fn claims(&self) -> usize {
        self.world.api.list::<Value>(CLAIMS).len()
    }
}

#[tokio::test]
async fn a_new_cluster_waits_for_a_look_into_its_destination() {
    let probing = Probing::new().await;
    let pod = probing.world.api.get(Probing::JOB).unwrap()["spec"]["template"]["spec"].take();
    assert_eq!(pod["volumes"].as_array().unwrap().len(), 1, "there is no certificate yet");
    let choices = (0..20).map(|layer| format!("\n  --layer {layer:032}: {}", "x".repeat(120)));
    let status = probing.end(2, json!({ "error": format!("choose:{}", String::from_iter(choices)) })).await;
    let failed = status["conditions"].as_array().unwrap().iter().find(|of| of["type"] == "RestoreFailed");
    assert_eq!(failed.unwrap()["message"].as_str().unwrap().matches("restoreFrom.layer").count(), 20);
    assert_eq!(probing.claims(), 0);
    assert_eq!(probing.end(0, json!({ "found": true })).await["restore"]["nodes"], json!([1, 2, 3]));

    let probing = Probing::new().await;
    assert!(probing.end(0, json!({ "found": false })).await["restore"].is_null());
    assert_eq!(probing.claims(), 1);
}

#[test]
fn a_chosen_state_must_exist_and_a_shared_destination_gives_a_cluster_only_its_own() {
    let spec = |mut from: Value| {
        (from["place"], from["ifExists"]) = (json!({ "url": URL }), json!(true));
        cluster(json!({ "restoreFrom": from }))
    };
    let is_optional = |from| spec(from).spec.restore_from.unwrap().may_find_nothing();
    let froms = [json!({}), json!({ "at": "Latest" }), json!({ "at": time(1) }), json!({ "layer": ID })];
    assert_eq!(froms.map(is_optional), [true, true, false, false]);
    let job = tasks::job(
        &spec(json!({ "discard": ID })),
        &Task::Restore { nodes: vec![NodeId(1)] },
        Platform::default(),
    );
    let arguments = job.spec.unwrap().template.spec.unwrap().containers.remove(0).args.unwrap();
    assert_eq!(arguments[3..6], ["--cluster=shop/kv", "--name=shop/kv", &format!("--discard={ID}")]);
}
