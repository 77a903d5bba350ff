//! The schedules that write to one destination share their backups. So each records its retention there, and the
//! longest counts.

use std::collections::BTreeMap;
use std::time::Duration;

use proto::backup::v1::Schedule;

use super::{Family, HOUR, millis, readable_catalog};
use crate::storage::{Record, Storage};
use crate::{Error, Time};

/// A schedule that runs on is recorded again after this time, in milliseconds.
pub(super) const RENEWAL: u64 = 24 * HOUR;

/// Returns the newest record of each schedule, by its name.
fn newest(records: &[Record]) -> BTreeMap<&str, &Schedule> {
    let mut newest = BTreeMap::new();
    newest.extend(records.iter().map(|Record { schedule, .. }| (schedule.name.as_str(), schedule)));
    newest
}

/// Returns for how many milliseconds a schedule needs backups.
pub(super) fn kept_millis(schedule: &Schedule) -> u64 {
    schedule.keep_for_millis.unwrap_or(u64::MAX)
}

/// Returns the schedule with the longest retention. One that has stopped counts until that has passed.
pub(super) fn longest(records: &[Record], present: u64) -> Option<&Schedule> {
    let counts =
        |of: &&Schedule| of.wall_millis.saturating_add(RENEWAL).saturating_add(kept_millis(of)) > present;
    newest(records).into_values().filter(counts).max_by_key(|schedule| kept_millis(schedule))
}

/// Returns a record that follows the last one of its schedule, whatever the clock says.
fn following(last: Option<&Schedule>, name: &str, keep_for_millis: Option<u64>, Time(now): Time) -> Schedule {
    let wall_millis = now.max(last.map_or(0, |last| last.wall_millis.saturating_add(1)));
    Schedule { name: name.to_owned(), keep_for_millis, wall_millis }
}

/// Records that a schedule needs every state of the last `keep_for`, or else all states.
///
/// # Errors
/// The storage has refused a call, or a record is damaged.
pub async fn record_schedule(
    storage: &Storage,
    cluster_id: &str,
    name: &str,
    keep_for: Option<Duration>,
    now: Time,
) -> Result<(), Error> {
    let (records, keep_for) = (storage.records(&[cluster_id.to_owned()]).await?, keep_for.map(millis));
    let last = newest(&records).get(name).copied();
    let is_fresh = |last: &Schedule| keep_for.is_none() || now.0.saturating_sub(last.wall_millis) < RENEWAL;
    if last.is_some_and(|last| last.keep_for_millis == keep_for && is_fresh(last)) {
        return Ok(());
    }
    storage.store_record(cluster_id, &following(last, name, keep_for, now)).await
}

/// Records that a schedule needs nothing any more.
///
/// # Errors
/// There is no such schedule, or the storage has refused a call.
pub async fn forget_schedule(
    storage: &Storage,
    cluster_id: &str,
    name: &str,
    now: Time,
) -> Result<(), Error> {
    let family = Family::of(storage, cluster_id, &readable_catalog(storage, cluster_id).await?).await?;
    let records = storage.records(&family.scheduled).await?;
    let known = newest(&records);
    let Some(last) = known.get(name) else {
        let names = Vec::from_iter(known.keys());
        return Err(Error::Setting(format!(
            "nothing was pruned: there is no schedule {name:?}, only {names:?}"
        )));
    };
    storage.store_record(cluster_id, &following(Some(last), name, Some(0), now)).await
}
