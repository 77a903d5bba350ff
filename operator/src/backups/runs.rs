//! The CronJobs and the Deployment of a schedule.

use std::collections::BTreeMap;

use k8s_openapi::api::apps::v1::{Deployment, DeploymentSpec, DeploymentStrategy};
use k8s_openapi::api::batch::v1::{CronJob, CronJobSpec, JobTemplateSpec};
use k8s_openapi::api::core::v1::PodTemplateSpec;
use kube::ResourceExt;
use kube::api::ObjectMeta;
use serde::Serialize;

use super::take;
use crate::api::{KvBackupSchedule, KvCluster};
use crate::objects::{Platform, annotations, labels, metadata};
use crate::workers::{self, Worker, hash, secret_name};

/// Not at the full hour, when bases usually start.
const HOURLY: &str = "30 * * * *";
/// The log never ends with a summary, so its place is listed.
const LISTINGS: &str = "*/5 * * * *";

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

/// Makes the objects of a schedule.
#[derive(Clone, Copy, Debug)]
pub struct Runs<'a> {
    /// The cluster that is backed up.
    pub cluster: &'a KvCluster,
    /// The schedule.
    pub schedule: &'a KvBackupSchedule,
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
        let keep_for = spec.keep_for.as_ref().map(|time| format!("--keep-for={time}"));
        let take = |flag: Option<&str>| {
            let flags: Vec<&str> = flag.into_iter().chain(keep_for.as_deref()).collect();
            take(self.cluster, &spec.place, spec.bytes_per_second, &flags)
        };
        // By its id, because an earlier cluster of this name may have written to the same place.
        let id = crate::status::recorded(self.cluster).id_of_nodes().map(|id| format!("--cluster={id}"));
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

    /// Returns the template of the pods of a run. Its annotations tell their place, and whether they are outdated.
    #[must_use]
    pub fn template(self, run: Run) -> PodTemplateSpec {
        let Self { cluster, schedule, platform } = self;
        let (place, uid) = (&schedule.spec.place, schedule.uid().unwrap_or_default());
        let arguments = self.arguments(run);
        let worker =
            Worker { cluster, platform, arguments, place: Some(place), certificate: self.certificate() };
        let restart = if run == Run::Log { "Always" } else { "Never" };
        let mut template = worker.template(restart, &[(labels::SCHEDULE, &uid), (labels::RUN, run.label())]);
        let noted = [(annotations::INPUTS, hash(&template)), (annotations::PLACE, place.url.clone())];
        let noted = BTreeMap::from(noted.map(|(key, value)| (key.to_owned(), value)));
        template.metadata.get_or_insert_default().annotations = Some(noted);
        template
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
            selector: labels::selector(template.metadata.as_ref()?.labels.clone()?),
            // Two would contend for the bookmark.
            strategy: Some(DeploymentStrategy { type_: Some("Recreate".into()), rolling_update: None }),
            revision_history_limit: Some(0),
            template,
            ..DeploymentSpec::default()
        };
        Some(Deployment { metadata: self.metadata(Run::Log, &spec), spec: Some(spec), status: None })
    }
}
