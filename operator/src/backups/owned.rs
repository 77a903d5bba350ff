//! Reads and maintains the objects of a schedule.

use k8s_openapi::api::apps::v1::Deployment;
use k8s_openapi::api::batch::v1::{CronJob, Job};
use k8s_openapi::api::core::v1::Pod;
use kube::ResourceExt;
use kube::api::{Api, DeleteParams, ListParams, Patch, PatchParams, Preconditions};

use super::cron::longest_pause;
use super::runs::{Mark, Run, Runs};
use crate::api::{KvBackupSchedule, KvBackupScheduleStatus};
use crate::error::Error;
use crate::kubernetes::Kube;
use crate::live::{Live, MANAGER, Object, described};
use crate::objects::{annotations, labels};
use crate::security::worker;
use crate::workers;

/// The objects of a schedule.
#[derive(Clone, Copy)]
pub(super) struct Owned<'a> {
    pub kube: &'a Kube,
    pub schedule: &'a KvBackupSchedule,
}

/// The Jobs and the pods of all runs, oldest first.
pub(super) struct Started {
    pub jobs: Vec<Job>,
    pub pods: Vec<Pod>,
}

impl Started {
    /// Returns the pods of a Job.
    pub fn pods_of<'a>(&'a self, job: &'a Job) -> impl Iterator<Item = &'a Pod> {
        self.pods.iter().filter(move |pod| workers::owns(job, *pod))
    }

    fn unfinished(&self) -> impl Iterator<Item = (&Job, Mark<'_>)> {
        let jobs = self.jobs.iter().filter(|job| !workers::has_ended(job));
        jobs.filter_map(|job| Some((job, Mark::of_job(job)?)))
    }
}

impl Owned<'_> {
    fn api<K: Object>(self) -> Api<K> {
        Api::namespaced(self.kube.client(), &self.schedule.namespace().unwrap_or_default())
    }

    /// Returns the objects that are not being deleted, oldest first.
    async fn list<K: Object>(self, call: &'static str, selected: &ListParams) -> Result<Vec<K>, Error> {
        let mut found = self.kube.read(call, self.api::<K>().list(selected)).await?.items;
        found.retain(|object| object.meta().deletion_timestamp.is_none());
        found.sort_by_key(ResourceExt::creation_timestamp);
        Ok(found)
    }

    pub async fn started(self) -> Result<Started, Error> {
        // A Job without labels of its own gets those of its pods.
        let selector = format!("{}={}", labels::SCHEDULE, self.schedule.uid().unwrap_or_default());
        let selected = ListParams::default().labels(&selector);
        let jobs = self.list("list Jobs", &selected).await?;
        Ok(Started { jobs, pods: self.list("list pods", &selected).await? })
    }

    /// Returns all schedules in the namespace.
    pub async fn schedules(self) -> Result<Vec<KvBackupSchedule>, Error> {
        self.list("list KvBackupSchedules", &ListParams::default()).await
    }

    /// Returns why Kubernetes does not create the pod of the log, if it has said so.
    pub async fn log_refusal(self) -> Result<Option<String>, Error> {
        if !self.schedule.spec.log {
            return Ok(None);
        }
        let log = self.read::<Deployment>(&Run::Log.name(self.schedule)).await?;
        let conditions = log.and_then(|log| log.status?.conditions).unwrap_or_default();
        let refusal = conditions.into_iter().find(|of| of.type_ == "ReplicaFailure" && of.status == "True");
        Ok(refusal
            .map(|of| format!("Kubernetes does not create its pod: {}", of.message.unwrap_or_default())))
    }

    /// Maintains all objects, even if some are refused. Without a cluster there are none.
    pub async fn maintain(
        self,
        runs: Option<Runs<'_>>,
        started: &Started,
        status: &KvBackupScheduleStatus,
    ) -> Result<(), Error> {
        let mut kept = Ok(());
        if let Some(runs) = runs {
            let live = Live { kube: self.kube, cluster: runs.cluster };
            kept = worker::certify(live, &runs.certificate(), self.schedule).await;
        }
        for run in Run::TIMED {
            // After a mistaken edit, the earlier times stay in force.
            if runs.is_none() || run.times(self.schedule).is_none_or(|times| longest_pause(times).is_ok()) {
                kept = kept.and(self.keep::<CronJob>(run, runs.and_then(|runs| runs.cron_job(run))).await);
            }
        }
        kept = kept.and(self.keep::<Deployment>(Run::Log, runs.and_then(Runs::log)).await);
        for (job, mark) in started.unfinished() {
            // An outdated Job whose pod is refused or cannot start may wait for ever, and no other run of its kind
            // would begin.
            let is_outdated = runs.is_none_or(|runs| runs.inputs(mark.run) != mark.inputs);
            if is_outdated && !started.pods_of(job).any(has_begun) {
                kept = kept.and(self.delete::<Job>(&job.name_any(), job.uid()).await);
            }
        }
        if let Some(job) = runs.and_then(|runs| extra_job(runs, started, status)) {
            kept = kept.and(self.apply(job).await);
        }
        kept
    }

    async fn keep<K: Object>(self, run: Run, wanted: Option<K>) -> Result<(), Error> {
        let name = run.name(self.schedule);
        let found = self.read::<K>(&name).await?;
        let is_foreign = found.as_ref().is_some_and(|found| !workers::owns(self.schedule, found));
        let inputs = |object: &K| object.annotations().get(annotations::INPUTS).cloned();
        match (found, wanted) {
            (_, Some(_)) if is_foreign => Err(Error::NameTaken { what: described::<K>(&name) }),
            (found, Some(wanted)) if found.as_ref().and_then(inputs) != inputs(&wanted) => {
                self.apply(wanted).await
            }
            (Some(found), None) if !is_foreign => self.delete::<K>(&name, found.uid()).await,
            _ => Ok(()),
        }
    }

    async fn read<K: Object>(self, name: &str) -> Result<Option<K>, Error> {
        self.kube.read("read again", self.api::<K>().get_opt(name)).await
    }

    async fn apply<K: Object>(self, wanted: K) -> Result<(), Error> {
        let (name, parameters) = (wanted.name_any(), PatchParams::apply(MANAGER).force());
        self.kube
            .change("apply", self.api::<K>().patch(&name, &parameters, &Patch::Apply(wanted)))
            .await
            .map(drop)
    }

    async fn delete<K: Object>(self, name: &str, uid: Option<String>) -> Result<(), Error> {
        let parameters =
            DeleteParams::background().preconditions(Preconditions { uid, resource_version: None });
        self.kube.change("delete", self.api::<K>().delete(name, &parameters)).await.map(drop)
    }
}

/// Whether a pod is at work, or has done it.
fn has_begun(pod: &Pod) -> bool {
    matches!(pod.status.as_ref().and_then(|status| status.phase.as_deref()), Some("Running" | "Succeeded"))
}

/// Returns the Job of a run that must not wait for its time: the first backup of a cluster, or the first with new
/// settings, which may lead to another server. A run that has failed is also repeated when its settings change.
fn extra_job(runs: Runs<'_>, started: &Started, status: &KvBackupScheduleStatus) -> Option<Job> {
    let is_due = |run: &Run| {
        let last = status.last_runs.iter().find(|last| last.run == run.label());
        // The changes of a cluster without a backup are a base. So is what the log takes first.
        let is_unproven = *run == Run::Changes && (status.newest.is_none() || last.is_some());
        let waits = |other: Run| other == *run || matches!(other, Run::Base | Run::Changes);
        run.times(runs.schedule).is_some()
            && (is_unproven || last.is_some_and(|last| last.failure.is_some()))
            && last.is_none_or(|last| last.inputs != runs.inputs(*run))
            && !started.unfinished().any(|(_, mark)| waits(mark.run))
    };
    let due = Run::TIMED.into_iter().filter(|run| !runs.schedule.spec.suspend && is_due(run));
    due.map(|run| runs.job(run)).find(|job| started.jobs.iter().all(|of| of.name_any() != job.name_any()))
}
