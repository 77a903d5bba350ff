//! The CronJobs and the Deployment of a schedule.

use std::collections::BTreeMap;

use k8s_openapi::api::apps::v1::{Deployment, DeploymentSpec, DeploymentStrategy};
use k8s_openapi::api::batch::v1::{CronJob, CronJobSpec, Job, JobSpec, JobTemplateSpec};
use k8s_openapi::api::core::v1::PodTemplateSpec;
use kube::ResourceExt;
use kube::api::ObjectMeta;
use serde::Serialize;

use super::{id_of, take};
use crate::api::{KvBackupSchedule, KvBackupScheduleStatus, KvCluster};
use crate::objects::{Platform, annotations, labels, metadata};
use crate::workers::{self, Worker, hash, secret_name};

/// Not at the full hour, when bases usually start.
const HOURLY: &str = "30 * * * *";
/// The log never ends with a summary, so its destination is listed.
const LISTINGS: &str = "*/5 * * * *";
/// The name under which kvctl records the retention in the destination. All schedules use the same one, so that a shorter
/// `keepFor` replaces the record at once.
const RETENTION_RECORD: (&str, &str) = ("KVCTL_SCHEDULE", "kubernetes");
/// How long a Job stays after its end, unless a CronJob owns it.
const JOB_SECONDS: i32 = 86_400;
/// Such a Job tries for about ten minutes, because a cluster that was just recovered may not serve yet.
const RETRIES: i32 = 6;

/// A kind of run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Run {
    /// Takes a base.
    Base,
    /// Takes the changes.
    Changes,
    /// Restores the newest base on trial.
    Trial,
    /// Reads what the log has written.
    List,
    /// Takes the changes all the time.
    Log,
}

impl Run {
    /// The runs that have a CronJob.
    pub const TIMED: [Self; 4] = [Self::Base, Self::Changes, Self::Trial, Self::List];

    /// Returns its label.
    #[must_use]
    pub fn label(self) -> &'static str {
        match self {
            Self::Base => "base",
            Self::Changes => "changes",
            Self::Trial => "trial",
            Self::List => "list",
            Self::Log => "log",
        }
    }

    /// Returns the run with this label.
    #[must_use]
    pub fn labelled(label: &str) -> Option<Self> {
        Self::TIMED.into_iter().chain([Self::Log]).find(|run| run.label() == label)
    }

    /// Returns the name of its CronJob or Deployment.
    #[must_use]
    pub fn name(self, schedule: &KvBackupSchedule) -> String {
        format!("{}-{}", schedule.name_any(), self.label())
    }

    /// Returns when it is due. `None` if the schedule has no CronJob for it.
    #[must_use]
    pub fn times(self, schedule: &KvBackupSchedule) -> Option<&str> {
        let spec = &schedule.spec;
        match self {
            Self::Base => Some(&spec.bases),
            Self::Changes => (!spec.log).then(|| spec.changes.as_deref().unwrap_or(HOURLY)),
            Self::Trial => spec.trials.as_deref(),
            Self::List => spec.log.then_some(LISTINGS),
            Self::Log => None,
        }
    }
}

/// What the labels and annotations of a pod, or of its template, say about its run.
#[derive(Clone, Copy)]
pub(super) struct Mark<'a> {
    pub run: Run,
    /// The hash of what it was made from.
    pub inputs: &'a str,
    place: Option<&'a String>,
    cluster_id: Option<&'a String>,
}

impl<'a> Mark<'a> {
    pub fn of(pod: &'a ObjectMeta) -> Option<Self> {
        let noted = |key: &str| pod.annotations.as_ref()?.get(key);
        Some(Self {
            run: Run::labelled(pod.labels.as_ref()?.get(labels::RUN)?)?,
            inputs: noted(annotations::INPUTS).map_or("", String::as_str),
            place: noted(annotations::PLACE),
            cluster_id: noted(annotations::BACKED_UP),
        })
    }

    pub fn of_job(job: &'a Job) -> Option<Self> {
        Self::of(job.spec.as_ref()?.template.metadata.as_ref()?)
    }

    /// Whether the run is about the destination and the cluster of a status. `backed_up`: the cluster that it has
    /// reached, which may have replaced the one that it was made for.
    pub fn is_about(self, status: &KvBackupScheduleStatus, backed_up: Option<&String>) -> bool {
        let id = backed_up.or(self.cluster_id);
        self.place == status.place.as_ref() && id.is_some() && id == status.cluster_id.as_ref()
    }
}

/// Makes the objects of a schedule.
#[derive(Clone, Copy, Debug)]
pub struct Runs<'a> {
    /// The cluster that is backed up.
    pub cluster: &'a KvCluster,
    /// The schedule.
    pub schedule: &'a KvBackupSchedule,
    /// How long backups are kept. `None`: for ever.
    pub keep_for: Option<&'a str>,
    /// The platform.
    pub platform: Platform,
}

impl Runs<'_> {
    /// Returns the name of the Secret with the certificate of all runs.
    #[must_use]
    pub fn certificate(self) -> String {
        secret_name(&format!("{}-schedule", self.schedule.name_any()))
    }

    fn arguments(self, run: Run) -> Vec<String> {
        let spec = &self.schedule.spec;
        let keep_for = self.keep_for.map(|time| format!("--keep-for={time}"));
        let take = |flag: Option<&str>| {
            let flags: Vec<&str> = flag.into_iter().chain(keep_for.as_deref()).collect();
            take(self.cluster, &spec.place, spec.bytes_per_second, spec.beside_others.as_deref(), &flags)
        };
        // By its id, because an earlier cluster of this name may have written to the same destination.
        let id = id_of(self.cluster).map(|id| format!("--cluster={id}"));
        let read =
            |command: &str| ["backup", command, &spec.place.url].map(str::to_owned).into_iter().chain(id);
        match run {
            Run::Base => take(Some("--base")),
            Run::Changes => take(None),
            Run::Log => take(Some("--continuous")),
            Run::Trial => read("verify").collect(),
            Run::List => read("list").collect(),
        }
    }

    /// Returns the template of the pods of a run. Its annotations tell their destination and their cluster, and whether
    /// they are outdated.
    #[must_use]
    pub fn template(self, run: Run) -> PodTemplateSpec {
        let Self { cluster, schedule, platform, .. } = self;
        let place = &schedule.spec.place;
        let worker = Worker {
            cluster,
            platform,
            arguments: self.arguments(run),
            variables: &[RETENTION_RECORD],
            place: Some(place),
            certificate: Some(self.certificate()),
        };
        let mut template =
            worker.template(if run == Run::Log { "Always" } else { "Never" }, self.selected(run));
        let id = id_of(cluster).unwrap_or_default();
        let noted = [
            (annotations::INPUTS, hash(&(&template, &id))),
            (annotations::PLACE, place.url.clone()),
            (annotations::BACKED_UP, id),
        ];
        let noted = BTreeMap::from(noted.map(|(key, value)| (key.to_owned(), value)));
        template.metadata.get_or_insert_default().annotations = Some(noted);
        template
    }

    /// Returns the labels that select the pods of a run. A Deployment cannot change them.
    fn selected(self, run: Run) -> BTreeMap<String, String> {
        let own =
            [(labels::SCHEDULE, self.schedule.uid().unwrap_or_default()), (labels::RUN, run.label().into())];
        workers::pod_labels(self.cluster)
            .into_iter()
            .chain(own.map(|(key, value)| (key.into(), value)))
            .collect()
    }

    /// Returns the hash of what the pods of a run are made from.
    pub(super) fn inputs(self, run: Run) -> String {
        let noted = self.template(run).metadata.and_then(|metadata| metadata.annotations);
        noted.and_then(|mut noted| noted.remove(annotations::INPUTS)).unwrap_or_default()
    }

    /// Returns a Job that starts a run at once. It is named after its inputs, so it exists only once for these.
    pub(super) fn job(self, run: Run) -> Job {
        let name = format!("{}-{:.8}", run.name(self.schedule), self.inputs(run));
        let mut metadata = metadata::free(self.cluster, name, self.selected(run));
        metadata.owner_references = workers::controller(self.schedule);
        let spec = JobSpec {
            template: self.template(run),
            backoff_limit: Some(RETRIES),
            ttl_seconds_after_finished: Some(JOB_SECONDS),
            ..JobSpec::default()
        };
        Job { metadata, spec: Some(spec), status: None }
    }

    fn metadata(self, run: Run, spec: &impl Serialize) -> ObjectMeta {
        ObjectMeta {
            owner_references: workers::controller(self.schedule),
            annotations: Some(BTreeMap::from([(annotations::INPUTS.to_owned(), hash(spec))])),
            ..metadata::free(self.cluster, run.name(self.schedule), labels::of_worker(self.cluster))
        }
    }

    /// Returns the CronJob of a run, if the schedule has that run.
    #[must_use]
    pub fn cron_job(self, run: Run) -> Option<CronJob> {
        let spec = CronJobSpec {
            schedule: run.times(self.schedule)?.trim().to_owned(),
            time_zone: Some("Etc/UTC".into()),
            concurrency_policy: Some("Forbid".into()),
            suspend: Some(self.schedule.spec.suspend),
            successful_jobs_history_limit: Some(1),
            failed_jobs_history_limit: Some(1),
            starting_deadline_seconds: None,
            job_template: JobTemplateSpec {
                metadata: None,
                spec: Some(workers::job_spec(self.template(run))),
            },
        };
        Some(CronJob { metadata: self.metadata(run, &spec), spec: Some(spec), status: None })
    }

    /// Returns the Deployment of the log, if that is to run.
    #[must_use]
    pub fn log(self) -> Option<Deployment> {
        if !self.schedule.spec.log || self.schedule.spec.suspend {
            return None;
        }
        let template = self.template(Run::Log);
        let spec = DeploymentSpec {
            replicas: Some(1),
            selector: labels::selector(self.selected(Run::Log)),
            // Two would contend for the bookmark.
            strategy: Some(DeploymentStrategy { type_: Some("Recreate".into()), rolling_update: None }),
            revision_history_limit: Some(0),
            template,
            ..DeploymentSpec::default()
        };
        Some(Deployment { metadata: self.metadata(Run::Log, &spec), spec: Some(spec), status: None })
    }
}
