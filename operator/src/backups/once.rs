//! A pass over a KvBackup.

use k8s_openapi::api::batch::v1::Job;
use k8s_openapi::jiff::Timestamp;
use kube::runtime::controller::Action as Next;
use kube::{Resource, ResourceExt};

use super::{BETWEEN_PASSES, State, cluster, decision, id_of, take, write_status};
use crate::api::{BackupKind, KvBackup, KvBackupStatus, KvCluster};
use crate::controller::Context;
use crate::error::Error;
use crate::live::{Live, described};
use crate::objects::{Platform, labels, metadata};
use crate::security::worker;
use crate::workers::{self, Outcome, Worker, secret_name};

const COMPLETE: &str = "Complete";
const FAILED: &str = "Failed";

/// Starts the backup, and reports on it until it has ended.
///
/// # Errors
/// Fails if the status cannot be written.
pub async fn pass(backup: &KvBackup, context: &Context) -> Result<Next, Error> {
    let before = backup.status.clone().unwrap_or_default();
    let has_ended = before.conditions.iter().any(|ready| [COMPLETE, FAILED].contains(&ready.reason.as_str()));
    if has_ended || backup.metadata.deletion_timestamp.is_some() {
        return Ok(Next::await_change());
    }
    let mut status = before.clone();
    let state = match cluster(context, backup, &backup.spec.cluster) {
        Ok(cluster) => {
            match run(Live { kube: &context.kube, cluster: &cluster }, backup, &mut status).await {
                Err(error) if error.is_race() => return Err(error),
                ran => ran.unwrap_or_else(|error| State("Blocked", error.to_string())),
            }
        }
        Err(waiting) => waiting,
    };
    let State(reason, message) = &state;
    let (is_complete, failure) = (*reason == COMPLETE, (*reason == FAILED).then(|| message.clone()));
    status.conditions = state.conditions(is_complete, backup, &before.conditions);
    if status != before {
        write_status(context, backup, &status).await?;
    }
    if let Some(failure) = failure {
        context.events.warning(&backup.object_ref(&()), "BackupFailed", &failure).await;
    }
    Ok(Next::requeue(BETWEEN_PASSES))
}

/// Returns the Job of a backup.
#[must_use]
pub fn job(cluster: &KvCluster, backup: &KvBackup, platform: Platform) -> Job {
    let (spec, name) = (&backup.spec, format!("{}-backup", backup.name_any()));
    let flags: &[&str] = match spec.kind {
        BackupKind::Standalone => &["--standalone"],
        BackupKind::Base => &["--base"],
        BackupKind::Changes => &[],
    };
    let arguments = take(cluster, &spec.place, spec.bytes_per_second, spec.beside_others.as_deref(), flags);
    let (place, certificate) = (Some(&spec.place), Some(secret_name(&name)));
    let worker = Worker { cluster, platform, arguments, variables: &[], place, certificate };
    let template = worker.template("Never", workers::pod_labels(cluster));
    let mut metadata = metadata::free(cluster, name, labels::of_worker(cluster));
    metadata.owner_references = workers::controller(backup);
    Job { metadata, spec: Some(workers::job_spec(template)), status: None }
}

async fn run(live: Live<'_>, backup: &KvBackup, status: &mut KvBackupStatus) -> Result<State, Error> {
    let wanted = job(live.cluster, backup, live.kube.platform());
    let name = wanted.name_any();
    let job = match live.read::<Job>(&name).await? {
        Some(job) if workers::owns(backup, &job) => job,
        Some(_) => return Err(Error::NameTaken { what: described::<Job>(&name) }),
        None => live.apply("create Job", &wanted).await?,
    };
    let pods = workers::pods_of(live, &job).await?;
    let outcomes = pods.iter().rev().map(|pod| Outcome::of(pod, Timestamp::now()));
    let mut outcome = outcomes.into_iter().find(|outcome| *outcome != Outcome::Running);
    if pods.is_empty() {
        let refusal = workers::refusal(live.kube, &job, Timestamp::now()).await;
        outcome = refusal.map(|why| Outcome::Failed { why, refused: false });
    }
    let explained = |why: String| {
        decision(&why, &id_of(live.cluster).unwrap_or_default()).map_or(why, |State(_, advice)| advice)
    };
    let state = match (outcome, workers::has_ended(&job)) {
        (Some(Outcome::Succeeded(summary, _)), _) => {
            (status.cluster_id, status.restorable) = (summary.cluster_id, summary.restorable);
            State(COMPLETE, "the backup is complete".to_owned())
        }
        (Some(Outcome::Failed { why, .. }), true) => {
            State(FAILED, format!("Job {name} has given up: {}", explained(why)))
        }
        (_, true) if workers::has_failed(&job) => State(FAILED, format!("Job {name} has given up")),
        (_, true) => {
            State(COMPLETE, "the backup is complete, but its pod is gone with the summary".to_owned())
        }
        (Some(Outcome::Failed { why, .. }), false) => {
            State("Retrying", format!("Job {name} fails: {}", explained(why)))
        }
        (_, false) => State("Running", format!("Job {name} takes the backup")),
    };
    match state.0 {
        COMPLETE | FAILED => worker::revoke(live, &secret_name(&name)).await?,
        _ => worker::certify(live, &secret_name(&name), &job).await?,
    }
    Ok(state)
}
