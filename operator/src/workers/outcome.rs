//! Reads the outcome of kvctl from the status of its pod, so that the operator needs no access to logs.

use k8s_openapi::api::batch::v1::Job;
use k8s_openapi::api::core::v1::{ContainerStateTerminated, ContainerStatus, Pod};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use serde::Deserialize;

use super::pod::CONTAINER;
use crate::api::Interval;
use crate::error::Error;
use crate::kubernetes::Kube;
use crate::live::Live;
use crate::observe::creation;

/// The exit code with which kvctl refuses a command.
const REFUSED: i32 = 6;
/// A pod that has not started after this time is reported. Kubernetes tells of a missing volume only in events.
const START_SECONDS: i64 = 120;
/// A Job that has no pod after this time is reported.
const CREATION_SECONDS: i64 = 30;
/// The most characters of an error: what Kubernetes keeps of a summary. A condition has room for that.
const MOST_ERROR: usize = 4_096;
/// How kvctl refuses a flag that it does not know.
pub const OLD_IMAGE: &str = "error: unexpected argument";
/// The flags that errors name, and the fields that set them.
const PLACE_FIELDS: [(&str, &str); 4] = [
    ("--key-file", "place.keySecret"),
    ("its PEM file in SSL_CERT_FILE", "a Secret with its certificate in place.caSecret"),
    ("--unencrypted", "place.unencrypted"),
    ("--machine-credentials", "place.machineCredentials"),
];

/// What kvctl writes to `--summary-file`. Each command sets some of the fields.
#[derive(Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[serde(default)]
pub struct Summary {
    /// The cluster that was backed up.
    pub cluster_id: Option<String>,
    /// What can be restored, oldest first.
    pub restorable: Vec<Interval>,
    /// Whether the latest state is ambiguous.
    pub ambiguous: bool,
    /// When a trial restore last succeeded.
    pub verified: Option<Time>,
    /// Whether this run could not continue the one before.
    pub gap: bool,
    /// Why a run could not delete old backups.
    pub prune_error: Option<String>,
    /// Why a restore has failed.
    error: Option<String>,
    /// Whether a probe has found a backup.
    pub(super) found: Option<bool>,
    pub(super) hash: Option<String>,
    pub(super) intact: u64,
    pub(super) possibly_behind: u64,
    pub(super) lost: u64,
    pub(super) doubtful: u64,
    pub(super) torn: u64,
    pub(super) latest_backup: Option<String>,
}

/// How a pod is doing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// It is starting, or running for the first time.
    Running,
    /// It cannot start, or its last attempt has failed.
    Failed {
        /// The explanation.
        why: String,
        /// Whether kvctl has refused the command, and is not trying again right now.
        refused: bool,
    },
    /// It has succeeded at this time.
    Succeeded(Box<Summary>, Time),
}

impl Outcome {
    /// Returns the outcome of a pod.
    #[must_use]
    pub fn of(pod: &Pod, now: Timestamp) -> Self {
        let (status, container) = (pod.status.clone().unwrap_or_default(), container(pod));
        let state = container.state.unwrap_or_default();
        let failed = |why| Self::Failed { why, refused: false };
        if let Some(ended) = state.terminated.or_else(|| container.last_state?.terminated) {
            return Self::of_end(ended, state.running.is_some(), now);
        }
        let waiting = state.waiting.unwrap_or_default();
        if let Some((reason, message)) = waiting.reason.zip(waiting.message) {
            return failed(format!("{reason}: {message}"));
        }
        let age = pod.creation_timestamp().map_or(0, |created| now.as_second() - created.0.as_second());
        match status.phase.as_deref() {
            Some("Failed") => failed(status.message.unwrap_or_else(|| "its pod has failed".to_owned())),
            Some("Pending") if age > START_SECONDS => failed(format!(
                "pod {} does not start, perhaps for lack of a machine, a Secret, or the entry \"keys\" or \"ca.crt\" in \
                 one: its events say why",
                pod.name_any()
            )),
            _ => Self::Running,
        }
    }

    fn of_end(ended: ContainerStateTerminated, runs_again: bool, now: Timestamp) -> Self {
        let message = ended.message.unwrap_or_default();
        if ended.exit_code == 0 {
            return match serde_json::from_str(&message) {
                Ok(summary) => Self::Succeeded(summary, ended.finished_at.unwrap_or(Time(now))),
                Err(error) => {
                    Self::Failed { why: format!("kvctl has left no summary: {error}"), refused: false }
                }
            };
        }
        let summed_up = serde_json::from_str::<Summary>(&message).ok().and_then(|summary| summary.error);
        let error = summed_up.map(|error| format!("kvctl: {error}")).or_else(|| last_errors(&message));
        let why = match error.map(|error| error.chars().take(MOST_ERROR).collect::<String>()) {
            Some(error) if error.starts_with(OLD_IMAGE) => {
                format!("{error}. The image of the cluster is too old for this: update its spec.image")
            }
            Some(error) => in_fields(error, &PLACE_FIELDS),
            None => {
                format!(
                    "kvctl has ended with code {} ({})",
                    ended.exit_code,
                    ended.reason.unwrap_or_default()
                )
            }
        };
        Self::Failed { why, refused: ended.exit_code == REFUSED && !runs_again }
    }
}

/// Returns the last errors at the end of a log, with the choices that they list. Other lines may show keys
/// and values.
fn last_errors(log: &str) -> Option<String> {
    let (mut errors, mut continues) = (Vec::<String>::new(), false);
    for line in log.lines() {
        match errors.last_mut() {
            Some(error) if continues && line.starts_with("  --") => error.extend(["\n", line]),
            _ => {
                continues = line.starts_with("kvctl: ") || line.starts_with("error: ");
                errors.extend(continues.then(|| line.to_owned()));
            }
        }
    }
    (!errors.is_empty()).then(|| errors[errors.len().saturating_sub(3)..].join("; "))
}

/// Replaces the flags in an error with the fields that set them.
pub(super) fn in_fields(error: String, fields: &[(&str, &str)]) -> String {
    match error.starts_with(OLD_IMAGE) {
        true => error,
        false => fields.iter().fold(error, |error, (flag, field)| error.replace(flag, field)),
    }
}

fn container(pod: &Pod) -> ContainerStatus {
    let mut containers = pod.status.iter().flat_map(|status| status.container_statuses.iter().flatten());
    containers.find(|one| one.name == CONTAINER).cloned().unwrap_or_default()
}

/// Returns when kvctl was last started in a pod, if it is running.
#[must_use]
pub fn running_since(pod: &Pod) -> Option<Time> {
    container(pod).state?.running?.started_at
}

/// Returns why a Job has never had a pod, if it should have one by now. A quota or an admission policy may refuse it.
pub async fn refusal(kube: &Kube, job: &Job, now: Timestamp) -> Option<String> {
    let status = job.status.clone().unwrap_or_default();
    let has_had_pod = [status.active, status.succeeded, status.failed].into_iter().any(|pods| pods > Some(0));
    let age = now.as_second() - job.creation_timestamp()?.0.as_second();
    if has_had_pod || has_ended(job) || age < CREATION_SECONDS {
        return None;
    }
    let (namespace, name) = (job.namespace().unwrap_or_default(), job.name_any());
    // The events only add the cause, so their absence changes nothing.
    let cause = creation::refusal(kube, &namespace, "Job", &name).await.ok().flatten();
    Some(cause.unwrap_or_else(|| format!("Kubernetes does not create its pod: see the events of Job {name}")))
}

fn has_condition(job: &Job, kind: &str) -> bool {
    let mut conditions = job.status.iter().flat_map(|status| status.conditions.iter().flatten());
    conditions.any(|condition| condition.type_ == kind && condition.status == "True")
}

/// Whether a Job has given up.
#[must_use]
pub fn has_failed(job: &Job) -> bool {
    has_condition(job, "Failed")
}

/// Whether a Job starts no more pods.
#[must_use]
pub fn has_ended(job: &Job) -> bool {
    has_failed(job) || has_condition(job, "Complete")
}

/// Returns the pods of a Job, oldest first.
///
/// # Errors
/// Fails if the API server refuses or cannot be reached.
pub async fn pods_of(live: Live<'_>, job: &Job) -> Result<Vec<Pod>, Error> {
    let selector = format!("batch.kubernetes.io/controller-uid={}", job.uid().unwrap_or_default());
    let mut pods: Vec<Pod> = live.list(&selector).await?;
    pods.retain(|pod| super::owns(job, pod));
    pods.sort_by_key(ResourceExt::creation_timestamp);
    Ok(pods)
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn outcome(container: &Value) -> Outcome {
        let mut status =
            json!({ "name": "kvctl", "image": "", "imageID": "", "ready": false, "restartCount": 0 });
        status.as_object_mut().unwrap().extend(container.as_object().unwrap().clone());
        let pod = json!({ "metadata": { "name": "p", "creationTimestamp": "2026-03-01T09:30:00Z" },
            "status": { "phase": "Pending", "containerStatuses": [status] } });
        Outcome::of(&serde_json::from_value(pod).unwrap(), "2026-03-01T09:40:00Z".parse().unwrap())
    }

    #[test]
    fn an_error_is_told_without_the_values_before_it() {
        let log = "discarded from transaction 7: put pin 1234\nkvctl: no\n";
        let ended = json!({ "terminated": { "exitCode": 6, "message": log } });
        let failed = |refused| Outcome::Failed { why: "kvctl: no".to_owned(), refused };
        assert_eq!(outcome(&json!({ "state": ended })), failed(true));
        assert_eq!(outcome(&json!({ "state": { "running": {} }, "lastState": ended })), failed(false));
    }

    #[test]
    fn an_error_is_told_with_the_choices_that_follow_it() {
        let log = "value\n  --secret\nkvctl: choose:\n  --one\n  --two\n  secret\n";
        let found = outcome(&json!({ "state": { "terminated": { "exitCode": 2, "message": log } } }));
        assert_eq!(
            found,
            Outcome::Failed { why: "kvctl: choose:\n  --one\n  --two".to_owned(), refused: false }
        );
    }

    #[test]
    fn a_pod_without_an_error_of_its_own_is_explained() {
        for (state, cause) in [
            (json!({ "terminated": { "exitCode": 137, "reason": "OOMKilled" } }), "137 (OOMKilled)"),
            (json!({ "terminated": { "exitCode": 0, "message": "{\"resto" } }), "no summary"),
            (json!({ "waiting": { "reason": "ContainerCreating" } }), "does not start"),
            (
                json!({ "waiting": { "reason": "CreateContainerConfigError", "message": "no Secret" } }),
                "no Secret",
            ),
        ] {
            let found = outcome(&json!({ "state": state }));
            assert!(matches!(&found, Outcome::Failed { why, .. } if why.contains(cause)), "{found:?}");
        }
    }
}
