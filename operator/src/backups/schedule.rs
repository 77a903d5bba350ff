//! A pass over a KvBackupSchedule.

use k8s_openapi::api::apps::v1::Deployment;
use k8s_openapi::api::batch::v1::{CronJob, Job};
use k8s_openapi::api::core::v1::Pod;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;
use kube::api::{Api, DeleteParams, ListParams, Patch, PatchParams, Preconditions};
use kube::runtime::controller::Action as Next;
use kube::{Resource, ResourceExt};

use super::runs::{Run, Runs};
use super::{BETWEEN_PASSES, State, cluster, findings, write_status};
use crate::api::{KvBackupSchedule, KvBackupScheduleStatus};
use crate::controller::Context;
use crate::error::Error;
use crate::kubernetes::Kube;
use crate::live::{Live, MANAGER, Object, described};
use crate::metrics::{ClusterKey, ScheduleSample};
use crate::objects::{annotations, labels};
use crate::security::worker;
use crate::workers;

const RUNNING: &str = "Running";
const FAILING: &str = "RunFails";

/// Maintains the runs of a schedule, and reports what they have found.
///
/// # Errors
/// Fails if the API server cannot be reached.
pub async fn pass(schedule: &KvBackupSchedule, context: &Context) -> Result<Next, Error> {
    if schedule.metadata.deletion_timestamp.is_some() {
        return Ok(Next::requeue(BETWEEN_PASSES));
    }
    let (before, place) = (schedule.status.clone().unwrap_or_default(), &schedule.spec.place.url);
    let mut status = match before.place.as_ref() == Some(place) {
        true => before.clone(),
        false => KvBackupScheduleStatus { place: Some(place.clone()), ..Default::default() },
    };
    let owned = Owned { kube: &context.kube, schedule };
    let pods = owned.pods().await?;
    let here = pods.iter().filter(|pod| pod.annotations().get(annotations::PLACE) == Some(place));
    let failure = findings::add(&mut status, schedule, &Vec::from_iter(here.cloned()), Timestamp::now());
    let key = ClusterKey::new(&schedule.namespace().unwrap_or_default(), &schedule.name_any());
    context.metrics.schedules().set(key, sample(schedule, &status));

    let cluster = cluster(context, schedule, &schedule.spec.cluster);
    let runs =
        cluster.as_ref().ok().map(|cluster| Runs { cluster, schedule, platform: context.kube.platform() });
    let state = match (owned.maintain(runs, &pods).await, cluster, failure) {
        (Err(error), ..) if error.is_race() => return Err(error),
        (Err(error), ..) => State("Blocked", error.to_string()),
        (_, Err(waiting), _) => waiting,
        _ if schedule.spec.suspend => State("Suspended", "spec.suspend is set".to_owned()),
        (_, _, Some(failure)) => State(FAILING, failure),
        _ if status.forked => {
            State("Forked", "the latest state is ambiguous: see `kvctl backup list`".to_owned())
        }
        _ if status.newest.is_none() => State("NoBackupYet", "waiting for the first run".to_owned()),
        _ => State(RUNNING, "the last runs have succeeded".to_owned()),
    };
    let is_news = state.0 == FAILING && before.conditions.iter().all(|ready| ready.reason != FAILING);
    let (is_ready, failure) = (state.0 == RUNNING, is_news.then(|| state.1.clone()));
    status.conditions = state.conditions(is_ready, schedule, &before.conditions);
    if status != before {
        write_status(context, schedule, &status).await?;
    }
    if let Some(failure) = failure {
        context.events.warning(&schedule.object_ref(&()), "BackupFailed", &failure).await;
    }
    Ok(Next::requeue(BETWEEN_PASSES))
}

/// The objects of a schedule.
#[derive(Clone, Copy)]
struct Owned<'a> {
    kube: &'a Kube,
    schedule: &'a KvBackupSchedule,
}

impl Owned<'_> {
    fn api<K: Object>(self) -> Api<K> {
        Api::namespaced(self.kube.client(), &self.schedule.namespace().unwrap_or_default())
    }

    /// Returns the pods of all runs, oldest first.
    async fn pods(self) -> Result<Vec<Pod>, Error> {
        let selector = format!("{}={}", labels::SCHEDULE, self.schedule.uid().unwrap_or_default());
        let (api, selected) = (self.api::<Pod>(), ListParams::default().labels(&selector));
        let mut pods = self.kube.read("list pods", api.list(&selected)).await?.items;
        pods.retain(|pod| pod.metadata.deletion_timestamp.is_none());
        pods.sort_by_key(ResourceExt::creation_timestamp);
        Ok(pods)
    }

    /// Maintains all objects, even if some are refused. Without a cluster there are none.
    async fn maintain(self, runs: Option<Runs<'_>>, pods: &[Pod]) -> Result<(), Error> {
        let mut kept = Ok(());
        if let Some(runs) = runs {
            let live = Live { kube: self.kube, cluster: runs.cluster };
            kept = worker::certify(live, &runs.certificate(), self.schedule).await;
        }
        for run in Run::TIMED {
            kept = kept.and(self.keep::<CronJob>(run, runs.and_then(|runs| runs.cron_job(run))).await);
        }
        kept = kept.and(self.keep::<Deployment>(Run::Log, runs.and_then(Runs::log)).await);
        for pod in pods {
            kept = kept.and(self.unblock(runs, pod).await);
        }
        kept
    }

    async fn keep<K: Object>(self, run: Run, wanted: Option<K>) -> Result<(), Error> {
        let (api, name) = (self.api::<K>(), run.name(self.schedule));
        let found = self.kube.read("read again", api.get_opt(&name)).await?;
        let is_foreign = found.as_ref().is_some_and(|found| !workers::owns(self.schedule, found));
        let inputs = |object: &K| object.annotations().get(annotations::INPUTS).cloned();
        match (found, wanted) {
            (_, Some(_)) if is_foreign => Err(Error::NameTaken { what: described::<K>(&name) }),
            (found, Some(wanted)) if found.as_ref().and_then(inputs) != inputs(&wanted) => {
                let (parameters, patch) = (PatchParams::apply(MANAGER).force(), Patch::Apply(wanted));
                self.kube.change("apply", api.patch(&name, &parameters, &patch)).await.map(drop)
            }
            (Some(found), None) if !is_foreign => self.delete::<K>(&name, found.uid()).await,
            _ => Ok(()),
        }
    }

    /// Deletes the Job of an outdated pod that has not started. It may wait for ever, as for a misspelt Secret, and no
    /// other run of its kind would begin.
    async fn unblock(self, runs: Option<Runs<'_>>, pod: &Pod) -> Result<(), Error> {
        let is_pending = pod.status.as_ref().is_some_and(|status| status.phase.as_deref() == Some("Pending"));
        let job = pod.owner_references().iter().find(|owner| owner.kind == Job::kind(&()));
        let (Some(runs), Some(run), Some(job), true) = (runs, findings::run_of(pod), job, is_pending) else {
            return Ok(());
        };
        let wanted =
            runs.template(run).metadata.and_then(|metadata| metadata.annotations).unwrap_or_default();
        if wanted.get(annotations::INPUTS) == pod.annotations().get(annotations::INPUTS) {
            return Ok(());
        }
        self.delete::<Job>(&job.name, Some(job.uid.clone())).await
    }

    async fn delete<K: Object>(self, name: &str, uid: Option<String>) -> Result<(), Error> {
        let parameters =
            DeleteParams::background().preconditions(Preconditions { uid, resource_version: None });
        self.kube.change("delete", self.api::<K>().delete(name, &parameters)).await.map(drop)
    }
}

/// Converts an age such as `8d`, or else the default, to seconds.
fn seconds(age: Option<&String>, default: i64) -> i64 {
    let read =
        |(unit, seconds): (char, i64)| age?.strip_suffix(unit)?.parse::<i64>().ok()?.checked_mul(seconds);
    [('m', 60), ('h', 3_600), ('d', 86_400)].into_iter().find_map(read).unwrap_or(default)
}

fn sample(schedule: &KvBackupSchedule, status: &KvBackupScheduleStatus) -> ScheduleSample {
    let spec = &schedule.spec;
    // What has never succeeded ages from the creation of the schedule on, so that it fires its alert, too.
    let since = |time: &Option<Time>| {
        time.as_ref().or(schedule.metadata.creation_timestamp.as_ref()).map_or(0, |time| time.0.as_second())
    };
    ScheduleSample {
        cluster: spec.cluster.clone(),
        newest: since(&status.newest),
        max_age: seconds(spec.max_age.as_ref(), if spec.log { 1_800 } else { 3 * 3_600 }),
        verified: spec.trials.as_ref().map(|_| since(&status.verified)),
        max_trial_age: spec.trials.as_ref().map(|_| seconds(spec.max_trial_age.as_ref(), 8 * 86_400)),
        gap: status.last_gap.as_ref().map(|time| time.0.as_second()),
        forked: status.forked,
    }
}
