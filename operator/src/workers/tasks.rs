//! The Jobs that restore and recover a KvCluster.

use std::collections::BTreeMap;

use k8s_openapi::api::batch::v1::{Job, JobSpec};
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use operator_plan::{Accepted, JobState, NodeId, Offer, Task, Uid};

use super::outcome::in_fields;
use super::{
    Outcome, Summary, Worker, backup_name, has_ended, has_failed, hash, owns, pod_labels, pods_of, refusal,
    secret_name,
};
use crate::api::{KvCluster, RestoreFrom};
use crate::error::Error;
use crate::live::Live;
use crate::objects::{Platform, annotations, labels, metadata, names, template_hash};
use crate::security::worker;

/// The end of the name of the Job that applies a recovery.
const APPLY: &str = "recovery";
/// The end of the name of the Job that looks for a backup. It runs before there are members, and so has no certificate.
const PROBE: &str = "restore-probe";
/// The flags that the errors of a restore name, and the fields that set them.
const RESTORE_FIELDS: [(&str, &str); 5] = [
    ("--at", "restoreFrom.at"),
    ("--cluster", "restoreFrom.cluster"),
    ("--layer", "restoreFrom.layer"),
    ("--without", "restoreFrom.without"),
    ("--discard", "restoreFrom.discard"),
];
/// After this time, a plan is made anew.
const PLAN_SECONDS: i32 = 600;

/// A Job of a cluster, and how far it is.
#[derive(Clone, Debug)]
pub struct ObservedJob {
    job: Job,
    outcome: Outcome,
}

fn name(cluster: &KvCluster, suffix: &str) -> String {
    format!("{}-{suffix}", cluster.name_any())
}

/// Returns the hash of what a Job takes from the KvCluster.
fn inputs(cluster: &KvCluster) -> String {
    let is_new = cluster.status.as_ref().is_none_or(|status| !status.bootstrapped);
    let from = cluster.spec.restore_from.as_ref().filter(|_| is_new);
    hash(&(template_hash(&cluster.spec), cluster.uses_tls(), from))
}

fn probe_arguments(from: &RestoreFrom, name: &str) -> Vec<String> {
    let command = ["restore", &from.place.url, "--probe", &format!("--name={name}")].map(str::to_owned);
    command.into_iter().chain(from.cluster.iter().map(|cluster| format!("--cluster={cluster}"))).collect()
}

fn restore_arguments(from: &RestoreFrom, name: &str) -> Vec<String> {
    let RestoreFrom { place, if_exists, at, cluster, layer, without, clock_above, discard } = from;
    let cluster = &cluster.clone().or_else(|| if_exists.then(|| name.to_owned()));
    // The latest state leaves out no later cluster, and so also works with an image that lacks this check.
    let name = &(!from.is_latest_of(name) || discard.is_some()).then(|| name.to_owned());
    let options = [
        ("at", at),
        ("cluster", cluster),
        ("layer", layer),
        ("clock-above", clock_above),
        ("name", name),
        ("discard", discard),
    ];
    let options =
        options.into_iter().filter_map(|(flag, value)| Some(format!("--{flag}={}", value.as_ref()?)));
    let without = without.iter().map(|layer| format!("--without={layer}"));
    // DNS may take half a minute to learn of the new pods.
    let command = ["restore", &place.url, "--timeout=60s"].map(str::to_owned);
    command.into_iter().chain(options).chain(without).collect()
}

/// Returns the Job for a task. The kubelet repeats its command until it succeeds, with pauses of up to five minutes.
#[must_use]
pub fn job(cluster: &KvCluster, task: &Task, platform: Platform) -> Job {
    let from =
        cluster.spec.restore_from.as_ref().filter(|_| matches!(task, Task::Probe | Task::Restore { .. }));
    let of_spec = |arguments: fn(&RestoreFrom, &str) -> Vec<String>| {
        from.map(|from| arguments(from, &backup_name(cluster))).unwrap_or_default()
    };
    let list = |flag: &str, nodes: &[NodeId], text: &dyn Fn(&NodeId) -> String| {
        (!nodes.is_empty())
            .then(|| format!("--{flag}={}", nodes.iter().map(text).collect::<Vec<_>>().join(",")))
    };
    let ids = |flag, nodes| list(flag, nodes, &NodeId::to_string);
    let recover = |words: &[&str]| ["recover"].iter().chain(words).map(|word| (*word).to_owned()).collect();
    let (suffix, nodes, mut arguments, last): (_, &[NodeId], Vec<String>, _) = match task {
        Task::Probe => (PROBE, &[], of_spec(probe_arguments), None),
        Task::Restore { nodes } => ("restore", nodes, of_spec(restore_arguments), ids("nodes", nodes)),
        Task::Plan { survivors, lost } => ("recovery-plan", survivors, recover(&["plan"]), ids("lost", lost)),
        Task::Apply(Accepted { hash, accept_empty, survivors }) => {
            (APPLY, survivors, recover(&["apply", hash]), accept_empty.then(|| "--accept-empty".to_owned()))
        }
        Task::Cancel { nodes, lost } => ("recovery-cancel", nodes, recover(&["cancel"]), ids("lost", lost)),
        Task::Finish { nodes } => ("recovery-finish", nodes, recover(&["finish"]), None),
    };
    arguments.extend(last);
    arguments.extend(list("admin-endpoint", nodes, &|node| names::peer_address(cluster, node.0)));
    let name = name(cluster, suffix);
    let place = from.map(|from| &from.place);
    let certificate = (*task != Task::Probe).then(|| secret_name(&name));
    let worker = Worker { cluster, platform, arguments, variables: &[], place, certificate };
    let mut metadata = metadata::owned(cluster, name, labels::of_cluster(cluster));
    let noted = [(annotations::TASK, task.to_string()), (annotations::INPUTS, inputs(cluster))];
    metadata.annotations = Some(BTreeMap::from(noted.map(|(key, value)| (key.to_owned(), value))));
    let spec = JobSpec {
        template: worker.template("OnFailure", pod_labels(cluster)),
        backoff_limit: Some(i32::MAX),
        ttl_seconds_after_finished: matches!(task, Task::Plan { .. }).then_some(PLAN_SECONDS),
        ..JobSpec::default()
    };
    Job { metadata, spec: Some(spec), status: None }
}

/// Returns the Jobs of a cluster. They are rare, and so are neither watched nor cached.
///
/// # Errors
/// Fails if the API server refuses or cannot be reached.
pub async fn look(live: Live<'_>) -> Result<Vec<ObservedJob>, Error> {
    let mut seen = Vec::new();
    for job in live.list::<Job>(&labels::selector_text(live.cluster)).await? {
        if owns(live.cluster, &job) && job.metadata.deletion_timestamp.is_none() {
            let pods = pods_of(live, &job).await?;
            let outcome = match pods.last() {
                Some(pod) => Outcome::of(pod, Timestamp::now()),
                None => refusal(live.kube, &job, Timestamp::now())
                    .await
                    .map_or(Outcome::Running, |why| Outcome::Failed { why, refused: false }),
            };
            seen.push(ObservedJob { job, outcome });
        }
    }
    Ok(seen)
}

impl ObservedJob {
    /// Gives the Job a certificate for as long as it runs.
    ///
    /// # Errors
    /// Fails if the Secrets cannot be read or written.
    pub async fn certify(&self, live: Live<'_>) -> Result<(), Error> {
        if self.job.name_any() == name(live.cluster, PROBE) {
            return Ok(());
        }
        let name = secret_name(&self.job.name_any());
        match has_ended(&self.job) {
            true => worker::revoke(live, &name).await,
            false => worker::certify(live, &name, &self.job).await,
        }
    }

    /// Returns the input of a plan.
    #[must_use]
    pub fn planned(&self, cluster: &KvCluster) -> operator_plan::Job {
        let Self { job, outcome } = self;
        let noted = |key| job.annotations().get(key).cloned().unwrap_or_default();
        let state = match outcome {
            Outcome::Succeeded(summary, _) => summary
                .found
                .map_or_else(|| JobState::Done(offer(summary)), |found| JobState::Probed { found }),
            Outcome::Failed { why, refused } => {
                JobState::Failing { why: in_fields(why.clone(), &RESTORE_FIELDS), refused: *refused }
            }
            Outcome::Running => JobState::Running,
        };
        // If its pod is gone with the summary, the command is simply repeated.
        let has_given_up = has_failed(job) || (has_ended(job) && !matches!(outcome, Outcome::Succeeded(..)));
        operator_plan::Job {
            name: job.name_any(),
            uid: Uid(job.uid().unwrap_or_default()),
            task: noted(annotations::TASK),
            applies: job.name_any() == name(cluster, APPLY),
            outdated: has_given_up || noted(annotations::INPUTS) != inputs(cluster),
            state,
        }
    }
}

fn offer(summary: &Summary) -> Option<Offer> {
    let Summary { hash, intact, possibly_behind, lost, doubtful, torn, latest_backup, .. } = summary.clone();
    Some(Offer { hash: hash?, intact, possibly_behind, lost, doubtful, torn, latest_backup })
}
