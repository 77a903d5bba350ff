//! How old the backups of a schedule may be, and how long they are kept.

use kube::ResourceExt;

use super::cron::longest_pause;
use super::runs::Run;
use crate::api::{KvBackupSchedule, KvBackupScheduleStatus};
use crate::metrics::ScheduleSample;

const HOUR: i64 = 3_600;
const DAY: i64 = 24 * HOUR;

/// Converts an age such as `8d` to seconds.
fn seconds(age: Option<&String>) -> Option<i64> {
    let read =
        |(unit, seconds): (char, i64)| age?.strip_suffix(unit)?.parse::<i64>().ok()?.checked_mul(seconds);
    [('m', 60), ('h', HOUR), ('d', DAY)].into_iter().find_map(read)
}

/// Returns the longest time between two runs of a kind, in seconds.
fn pause(schedule: &KvBackupSchedule, run: Run) -> Option<i64> {
    longest_pause(run.times(schedule)?).ok()
}

/// Returns the age in seconds at which the newest restorable moment is overdue.
pub(super) fn max_age(schedule: &KvBackupSchedule) -> i64 {
    seconds(schedule.spec.max_age.as_ref()).unwrap_or_else(|| {
        // A run for a base takes the changes, too.
        let pause = [Run::Base, Run::Changes].into_iter().filter_map(|run| pause(schedule, run)).min();
        if schedule.spec.log { HOUR / 2 } else { pause.unwrap_or(0).max(HOUR).saturating_add(2 * HOUR) }
    })
}

fn max_trial_age(schedule: &KvBackupSchedule) -> i64 {
    seconds(schedule.spec.max_trial_age.as_ref())
        .unwrap_or_else(|| pause(schedule, Run::Trial).unwrap_or(0).max(7 * DAY).saturating_add(DAY))
}

/// Returns the schedule whose `keepFor` counts. The schedules of one cluster share the backups in a destination, so
/// that is the one that keeps them longest.
pub(super) fn keeper<'a>(own: &'a KvBackupSchedule, all: &'a [KvBackupSchedule]) -> &'a KvBackupSchedule {
    let shares =
        |of: &KvBackupSchedule| of.spec.cluster == own.spec.cluster && of.spec.place.is_same(&own.spec.place);
    let keeps = |of: &KvBackupSchedule| seconds(of.spec.keep_for.as_ref()).unwrap_or(i64::MAX);
    let others = all.iter().filter(|other| other.uid() != own.uid() && shares(other));
    others.chain([own]).max_by_key(|of| keeps(of)).unwrap_or(own)
}

/// Returns the metrics of a schedule.
pub(super) fn sample(schedule: &KvBackupSchedule, status: &KvBackupScheduleStatus) -> ScheduleSample {
    let spec = &schedule.spec;
    // What has never succeeded ages from the time when it could first have, so that it fires its alert, too.
    let start = status.since.as_ref().or(schedule.metadata.creation_timestamp.as_ref());
    let second = |time: &Option<_>| time.as_ref().or(start).map_or(0, |time| time.0.as_second());
    ScheduleSample {
        cluster: spec.cluster.clone(),
        newest: second(&status.newest),
        max_age: max_age(schedule),
        verified: spec.trials.as_ref().map(|_| second(&status.verified)),
        max_trial_age: spec.trials.as_ref().map(|_| max_trial_age(schedule)),
        gap: status.last_gap.as_ref().map(|time| time.0.as_second()),
        forked: status.forked,
    }
}
