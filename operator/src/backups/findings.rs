//! What the runs of a schedule have found. The status keeps it, because anybody may delete their Jobs.

use k8s_openapi::api::core::v1::Pod;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;

use super::owned::{Owned, Started};
use super::runs::{Mark, Run};
use crate::api::{Interval, KvBackupScheduleStatus, LastRun};
use crate::workers::{self, Outcome, Summary};

/// A time that is further ahead comes from a wrong clock. If it were kept, it would silence the alerts until it is past.
const CLOCK_SKEW_SECONDS: i64 = 600;
/// A log that has been running for this long has overcome its last failure.
const LOG_RECOVERY_SECONDS: i64 = 60;

/// Adds the outcomes of Jobs and their pods to the status.
pub(super) async fn add(
    status: &mut KvBackupScheduleStatus,
    Owned { kube, schedule }: Owned<'_>,
    started: &Started,
    now: Timestamp,
) {
    for kept in [
        &mut status.read_at,
        &mut status.newest,
        &mut status.verified,
        &mut status.last_gap,
        &mut status.since,
    ] {
        kept.take_if(|time| is_ahead(time, now));
    }
    status.last_runs.retain(|last| !is_ahead(&last.started, now));
    for job in started.jobs.iter().filter(|job| started.pods_of(job).next().is_none()) {
        let Some(mark) = Mark::of_job(job).filter(|mark| mark.is_about(status, None)) else { continue };
        let failure = match workers::has_failed(job) {
            true => Some(format!("Job {} has given up", job.name_any())),
            false => workers::refusal(kube, job, now).await,
        };
        if failure.is_some() {
            record(status, mark, job.creation_timestamp(), failure);
        }
    }
    for pod in &started.pods {
        let Some(mark) = Mark::of(&pod.metadata).filter(|mark| mark.run != Run::Log) else { continue };
        let outcome = Outcome::of(pod, now);
        let backed_up =
            if let Outcome::Succeeded(summary, _) = &outcome { summary.cluster_id.as_ref() } else { None };
        if !mark.is_about(status, backed_up) {
            continue;
        }
        let failure = match outcome {
            Outcome::Running => continue,
            Outcome::Succeeded(_, at) if is_ahead(&at, now) => Some(format!(
                "it has ended in the future, at {}: check the clocks of its machine and of the operator's",
                at.0
            )),
            Outcome::Succeeded(summary, at) => {
                note(status, *summary, pod, at, now);
                None
            }
            Outcome::Failed { why, .. } => Some(why),
        };
        record(status, mark, pod.creation_timestamp(), failure);
    }
    let is_wanted = |run: &Run| run.times(schedule).is_some();
    status.last_runs.retain(|last| Run::labelled(&last.run).as_ref().is_some_and(is_wanted));
}

/// Returns why the pod of the log fails now. It is restarted until it works, so that needs no record.
pub(super) fn log_failure(
    status: &KvBackupScheduleStatus,
    started: &Started,
    now: Timestamp,
) -> Option<String> {
    let is_log = |mark: Mark<'_>| mark.run == Run::Log && mark.is_about(status, None);
    let pod = started.pods.iter().rfind(|pod| Mark::of(&pod.metadata).is_some_and(is_log))?;
    let has_recovered = workers::running_since(pod)
        .is_some_and(|since| now.as_second() - since.0.as_second() >= LOG_RECOVERY_SECONDS);
    match Outcome::of(pod, now) {
        Outcome::Failed { why, .. } if !has_recovered => Some(why),
        _ => None,
    }
}

/// Records how an attempt has ended, unless a later one of its run is known.
fn record(
    status: &mut KvBackupScheduleStatus,
    mark: Mark<'_>,
    started: Option<Time>,
    failure: Option<String>,
) {
    let Some(started) = started else { return };
    let new = LastRun { run: mark.run.label().to_owned(), started, inputs: mark.inputs.to_owned(), failure };
    match status.last_runs.iter_mut().find(|last| last.run == new.run) {
        Some(last) if last.started <= new.started => *last = new,
        Some(_) => {}
        None => status.last_runs.push(new),
    }
}

fn note(status: &mut KvBackupScheduleStatus, summary: Summary, pod: &Pod, at: Time, now: Timestamp) {
    let times = summary.restorable.iter().filter_map(Interval::times);
    let times: Vec<(Time, Time)> = times.filter(|(_, to)| !is_ahead(to, now)).collect();
    // The intervals show a gap even if no operator saw the run that began after it.
    let gaps = times.windows(2).filter(|pair| pair[0].1 < pair[1].0).map(|pair| pair[1].0.clone());
    let gap = gaps.max().or_else(|| summary.gap.then(|| at.clone()));
    status.last_gap = status.last_gap.take().max(gap.map(whole));
    let verified = summary.verified.filter(|time| !is_ahead(time, now));
    status.verified = status.verified.take().max(verified.map(whole));
    let newest = times.into_iter().map(|(_, to)| whole(to)).max();
    // An old run can seem to be the last one, if it took long or the clock of its machine was ahead.
    let is_outdated = newest < status.newest && pod.creation_timestamp() < status.read_at;
    // Of two runs that end within the same second, the one that has seen more counts.
    if !is_outdated && (Some(&at), &newest) > (status.read_at.as_ref(), &status.newest) {
        (status.read_at, status.newest) = (Some(at), newest);
        (status.restorable, status.forked) = (summary.restorable, summary.ambiguous);
        // Trials and listings do not prune.
        if summary.cluster_id.is_some() {
            status.prune_error = summary.prune_error;
        }
    }
}

fn is_ahead(time: &Time, now: Timestamp) -> bool {
    time.0.as_second() > now.as_second() + CLOCK_SKEW_SECONDS
}

/// Drops the fraction of a second, which the status would lose.
pub(super) fn whole(time: Time) -> Time {
    Timestamp::from_second(time.0.as_second()).map_or(time, Time)
}
