//! The Jobs that restore and recover a KvCluster.

use std::collections::BTreeMap;

use k8s_openapi::api::batch::v1::{Job, JobSpec};
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use planner::{Accepted, JobState, NodeId, Offer, Task, Uid};

use super::{Outcome, Summary, Worker, has_ended, has_failed, hash, owns, pods_of, secret_name};
use crate::api::{KvCluster, RestoreFrom};
use crate::error::Error;
use crate::live::Live;
use crate::objects::{Platform, annotations, labels, metadata, names, template_hash};
use crate::security::worker;

/// The end of the name of the Job that applies a recovery.
const APPLY: &str = "recovery";
/// After this time, a plan is made anew.
const PLAN_SECONDS: i32 = 600;

/// A Job of a cluster, and how far it is.
#[derive(Clone, Debug)]
pub struct SeenJob {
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

fn restore_arguments(from: &RestoreFrom) -> Vec<String> {
    let RestoreFrom { place, at, cluster, layer, without, clock_above } = from;
    let options = [("at", at), ("cluster", cluster), ("layer", layer), ("clock-above", clock_above)];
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
    let from = cluster.spec.restore_from.as_ref().filter(|_| matches!(task, Task::Restore { .. }));
    let list = |flag: &str, nodes: &[NodeId], text: &dyn Fn(&NodeId) -> String| {
        (!nodes.is_empty())
            .then(|| format!("--{flag}={}", nodes.iter().map(text).collect::<Vec<_>>().join(",")))
    };
    let ids = |flag, nodes| list(flag, nodes, &NodeId::to_string);
    let recover = |words: &[&str]| ["recover"].iter().chain(words).map(|word| (*word).to_owned()).collect();
    let (suffix, nodes, mut arguments, last): (_, _, Vec<String>, _) = match task {
        Task::Restore { nodes } => {
            ("restore", nodes, from.map(restore_arguments).unwrap_or_default(), ids("nodes", nodes))
        }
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
    let worker = Worker { cluster, platform, arguments, place, certificate: secret_name(&name) };
    let mut metadata = metadata::owned(cluster, name, labels::of_cluster(cluster));
    let noted = [(annotations::TASK, task.to_string()), (annotations::INPUTS, inputs(cluster))];
    metadata.annotations = Some(BTreeMap::from(noted.map(|(key, value)| (key.to_owned(), value))));
    let spec = JobSpec {
        template: worker.template("OnFailure", &[]),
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
pub async fn look(live: Live<'_>) -> Result<Vec<SeenJob>, Error> {
    let mut seen = Vec::new();
    for job in live.list::<Job>(&labels::selector_text(live.cluster)).await? {
        if owns(live.cluster, &job) && job.metadata.deletion_timestamp.is_none() {
            let pods = pods_of(live, &job).await?;
            let outcome = pods.last().map_or(Outcome::Running, |pod| Outcome::of(pod, Timestamp::now()));
            seen.push(SeenJob { job, outcome });
        }
    }
    Ok(seen)
}

impl SeenJob {
    /// Gives the Job a certificate for as long as it runs.
    ///
    /// # Errors
    /// Fails if the Secrets cannot be read or written.
    pub async fn certify(&self, live: Live<'_>) -> Result<(), Error> {
        let name = secret_name(&self.job.name_any());
        match has_ended(&self.job) {
            true => worker::revoke(live, &name).await,
            false => worker::certify(live, &name, &self.job).await,
        }
    }

    /// Returns the input of a plan.
    #[must_use]
    pub fn planned(&self, cluster: &KvCluster) -> planner::Job {
        let Self { job, outcome } = self;
        let noted = |key| job.annotations().get(key).cloned().unwrap_or_default();
        let state = match outcome {
            Outcome::Succeeded(summary, _) => JobState::Done(offer(summary)),
            Outcome::Failed { why, refused } => JobState::Failing { why: why.clone(), refused: *refused },
            Outcome::Running => JobState::Running,
        };
        // If its pod is gone with the summary, the command is simply repeated.
        let has_given_up = has_failed(job) || (has_ended(job) && !matches!(state, JobState::Done(_)));
        planner::Job {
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
