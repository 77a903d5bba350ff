//! What the pods of a schedule have found.

use k8s_openapi::api::core::v1::Pod;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;

use super::runs::Run;
use crate::api::{Interval, KvBackupSchedule, KvBackupScheduleStatus};
use crate::objects::labels;
use crate::workers::{Outcome, Summary};

/// A time that is further ahead comes from a wrong clock. If it were kept, it would silence the alerts until it is past.
const CLOCK_SKEW_SECONDS: i64 = 600;

/// Returns the run that a pod belongs to.
pub(super) fn run_of(pod: &Pod) -> Option<Run> {
    let label = pod.labels().get(labels::RUN)?;
    Run::TIMED.into_iter().chain([Run::Log]).find(|run| run.label() == label)
}

/// Adds the summaries of `pods`, which are ordered by age, to the status. Returns why the last attempt of a run has
/// failed, if one has.
pub(super) fn add(
    status: &mut KvBackupScheduleStatus,
    schedule: &KvBackupSchedule,
    pods: &[Pod],
    now: Timestamp,
) -> Option<String> {
    for kept in [&mut status.read_at, &mut status.newest, &mut status.verified, &mut status.last_gap] {
        kept.take_if(|time| is_ahead(time, now));
    }
    let mut last: Vec<(Run, Option<String>)> = Vec::new();
    for pod in pods {
        let Some(run) = run_of(pod) else { continue };
        let failure = match Outcome::of(pod, now) {
            Outcome::Running => continue,
            Outcome::Succeeded(_, at) if is_ahead(&at, now) => Some(format!(
                "{} has ended in the future, at {}: check the clocks of its machine and of the operator's",
                run.name(schedule),
                at.0
            )),
            Outcome::Succeeded(summary, at) => {
                note(status, *summary, pod, at, now);
                None
            }
            // The log ends only if it cannot begin, and is never done with its last failure.
            Outcome::Failed { .. } if run == Run::Log && crate::observe::is_ready(pod) => None,
            Outcome::Failed { why, .. } => Some(format!("{} fails: {why}", run.name(schedule))),
        };
        last.retain(|(other, _)| *other != run);
        last.push((run, failure));
    }
    last.into_iter().find_map(|(_, failure)| failure)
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
    }
}

fn is_ahead(time: &Time, now: Timestamp) -> bool {
    time.0.as_second() > now.as_second() + CLOCK_SKEW_SECONDS
}

/// Drops the fraction of a second, which the status would lose.
fn whole(time: Time) -> Time {
    Timestamp::from_second(time.0.as_second()).map_or(time, Time)
}
