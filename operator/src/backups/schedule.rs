//! A pass over a KvBackupSchedule.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;
use kube::runtime::controller::Action as Next;
use kube::{Resource, ResourceExt};

use super::cron::longest_pause;
use super::owned::Owned;
use super::runs::{Run, Runs};
use super::{BETWEEN_PASSES, DECISION_NEEDED, State, ages, cluster, decision, findings, id_of, write_status};
use crate::api::{KvBackupSchedule, KvBackupScheduleStatus, KvCluster};
use crate::controller::Context;
use crate::error::Error;
use crate::metrics::ClusterKey;
use crate::workers::backup_name;

const RUNNING: &str = "Running";
const PRUNE_FAILS: &str = "PruneFails";
const FAILING: &str = "RunFails";
const RESTORES_ELSEWHERE: &str = "RestoresElsewhere";
const OVERDUE: &str = "BackupOld";
/// The log stores a backup every 10 s. If a listing finds none of this age, the log is stuck.
const LOG_LAG_SECONDS: i64 = 180;

/// Maintains the runs of a schedule, and reports what they have found.
///
/// # Errors
/// Fails if the API server cannot be reached.
pub async fn pass(schedule: &KvBackupSchedule, context: &Context) -> Result<Next, Error> {
    pass_at(schedule, context, Timestamp::now()).await
}

/// Runs a [`pass`] as if it were this time.
///
/// # Errors
/// Fails if the API server cannot be reached.
pub async fn pass_at(schedule: &KvBackupSchedule, context: &Context, now: Timestamp) -> Result<Next, Error> {
    if schedule.metadata.deletion_timestamp.is_some() {
        return Ok(Next::requeue(BETWEEN_PASSES));
    }
    let (before, cluster) =
        (schedule.status.clone().unwrap_or_default(), cluster(context, schedule, &schedule.spec.cluster));
    // Without a cluster, the status goes on telling what can be restored of the last one.
    let id = cluster.as_ref().map_or_else(|_| before.cluster_id.clone(), id_of);
    let mut status = carried_over(&before, &schedule.spec.place.url, id, now);
    let owned = Owned { kube: &context.kube, schedule };
    let started = owned.started().await?;
    findings::add(&mut status, owned, &started, now).await;
    let log_failure = owned.log_refusal().await?.or_else(|| findings::log_failure(&status, &started, now));
    let key = ClusterKey::new(&schedule.namespace().unwrap_or_default(), &schedule.name_any());
    context.metrics.schedules().set(key, ages::sample(schedule, &status));

    let all = owned.schedules().await?;
    let (keeper, platform) = (ages::keeper(schedule, &all), context.kube.platform());
    let keep_for = keeper.spec.keep_for.as_deref();
    let runs = cluster.as_ref().ok().map(|cluster| Runs { cluster, schedule, keep_for, platform });
    let maintained = owned.maintain(runs, &started, &status).await;
    let state = match (maintained, wrong_times(schedule), cluster) {
        (Err(error), ..) if error.is_race() => return Err(error),
        (Err(error), ..) => State("Blocked", error.to_string()),
        (_, Some(why), _) => State("Blocked", why),
        (.., Err(waiting)) => waiting,
        _ if schedule.spec.suspend => State("Suspended", "spec.suspend is set".to_owned()),
        (.., Ok(cluster)) => failing(schedule, &status, log_failure)
            .or_else(|| restores_elsewhere(&cluster, &all))
            .or_else(|| lacking(schedule, &status, now))
            .unwrap_or_else(|| running(schedule, &status, keeper)),
    };
    let is_news = [FAILING, DECISION_NEEDED, OVERDUE, PRUNE_FAILS, RESTORES_ELSEWHERE].contains(&state.0)
        && before.conditions.iter().all(|ready| ready.reason != state.0);
    let (is_ready, warning) = ([RUNNING, PRUNE_FAILS].contains(&state.0), is_news.then(|| state.1.clone()));
    status.conditions = state.conditions(is_ready, schedule, &before.conditions);
    if status != before {
        write_status(context, schedule, &status).await?;
    }
    if let Some(warning) = warning {
        context.events.warning(&schedule.object_ref(&()), "BackupFailed", &warning).await;
    }
    Ok(Next::requeue(BETWEEN_PASSES))
}

/// Returns what still holds of a status. The backups of another cluster, or in another destination, do not count.
fn carried_over(
    before: &KvBackupScheduleStatus,
    place: &str,
    cluster_id: Option<String>,
    now: Timestamp,
) -> KvBackupScheduleStatus {
    if before.place.as_deref() == Some(place) && before.cluster_id == cluster_id {
        return before.clone();
    }
    // Changes that never lead to a backup must not put off the alert again and again.
    let since = before.newest.as_ref().map(|_| findings::whole(Time(now))).or_else(|| before.since.clone());
    KvBackupScheduleStatus { place: Some(place.to_owned()), cluster_id, since, ..Default::default() }
}

fn wrong_times(schedule: &KvBackupSchedule) -> Option<String> {
    [("bases", Run::Base), ("changes", Run::Changes), ("trials", Run::Trial)].into_iter().find_map(
        |(field, run)| {
            let times = run.times(schedule)?;
            longest_pause(times).err().map(|why| format!("spec.{field} is {times:?}, which {why}"))
        },
    )
}

/// Returns the state if the last attempt of a run has failed.
fn failing(
    schedule: &KvBackupSchedule,
    status: &KvBackupScheduleStatus,
    of_log: Option<String>,
) -> Option<State> {
    let timed = status.last_runs.iter().filter_map(|last| Some((last.run.as_str(), last.failure.as_ref()?)));
    let failures = Vec::from_iter(of_log.iter().map(|why| (Run::Log.label(), why)).chain(timed));
    let id = status.cluster_id.as_deref().unwrap_or_default();
    failures.iter().find_map(|(_, why)| decision(why, id)).or_else(|| {
        let (run, why) = failures.first()?;
        Some(State(FAILING, format!("{}-{run} fails: {why}", schedule.name_any())))
    })
}

/// Returns the state if the cluster has no recent backup that a restore would find.
fn lacking(schedule: &KvBackupSchedule, status: &KvBackupScheduleStatus, now: Timestamp) -> Option<State> {
    let Some(Time(newest)) = status.newest else {
        return Some(State("NoBackupYet", "the destination has no backup of this cluster yet".to_owned()));
    };
    let age_at = |time: Timestamp| time.as_second() - newest.as_second();
    let (name, max_age) = (schedule.name_any(), ages::max_age(schedule));
    if status.forked {
        Some(State("Forked", "the latest state is ambiguous: see `kvctl backup list`".to_owned()))
    } else if schedule.spec.log && status.read_at.as_ref().is_some_and(|at| age_at(at.0) > LOG_LAG_SECONDS) {
        let why =
            format!("the log has stored nothing since {newest}: see `kubectl logs deployment/{name}-log`");
        Some(State(OVERDUE, why))
    } else if age_at(now) > max_age {
        let why = format!(
            "the newest backup is from {newest}, more than {} minutes ago: check that the Jobs of {name} start and \
             end, and that spec.maxAge suits their times",
            max_age / 60
        );
        Some(State(OVERDUE, why))
    } else {
        None
    }
}

/// Returns the state if the cluster would look for its backups in a destination that none of its schedules writes to.
/// After a disaster, it would start empty or with old data.
fn restores_elsewhere(cluster: &KvCluster, all: &[KvBackupSchedule]) -> Option<State> {
    let from = cluster.spec.restore_from.as_ref()?;
    let writes_there =
        |of: &KvBackupSchedule| of.spec.cluster == cluster.name_any() && of.spec.place.is_same(&from.place);
    let why = format!(
        "after a disaster, the cluster would look for its backups in {}, which no schedule writes to: use the same \
         destination in the schedule and in spec.restoreFrom of the KvCluster",
        from.place.url
    );
    (from.if_exists && from.is_latest_of(&backup_name(cluster)) && !all.iter().any(writes_there))
        .then_some(State(RESTORES_ELSEWHERE, why))
}

fn running(schedule: &KvBackupSchedule, status: &KvBackupScheduleStatus, keeper: &KvBackupSchedule) -> State {
    let mut message = "the cluster has a recent backup".to_owned();
    if let Some(why) = &status.prune_error {
        return State(PRUNE_FAILS, format!("{message}, but old backups cannot be deleted: {why}"));
    }
    if keeper.uid() != schedule.uid() {
        let other = keeper.name_any();
        message += &format!(
            ". It is kept for as long as KvBackupSchedule {other} asks, which shares the destination"
        );
    }
    State(RUNNING, message)
}
