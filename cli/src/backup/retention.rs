//! Parses how long backups are kept, and prunes them.

use std::time::Duration;

use backup::retention::{Pruned, forget_schedule, prune};
use backup::storage::Storage;
use backup::{Error, Time};
use clap::Args as ClapArgs;

use super::Stored;
use crate::failure::Failure;
use crate::moment::wall_time;
use crate::output::{Object, tell};
use crate::values;

const HOUR: u64 = 3_600;
const DAY: u64 = 24 * HOUR;
/// The spellings of each unit, with its seconds. Minutes are left out, because `m` is also typed for months.
const UNITS: [(&[&str], u64); 3] = [
    (&["h", "hr", "hrs", "hour", "hours"], HOUR),
    (&["d", "day", "days"], DAY),
    (&["w", "week", "weeks"], 7 * DAY),
];

/// Parses how long backups are kept.
pub fn keep_for(text: &str) -> Result<Duration, &'static str> {
    let text = text.trim().to_lowercase();
    let (count, unit) =
        text.split_at(text.find(|letter: char| !letter.is_ascii_digit()).unwrap_or(text.len()));
    let unit = UNITS.into_iter().find(|(names, _)| names.contains(&unit.trim()));
    let whole =
        count.parse::<u32>().ok().zip(unit).map(|(count, (_, unit))| Duration::from_secs(unit) * count);
    // Beside hours, as in 1h30m or 720h0m0s, `m` can only be minutes.
    let mixed = || user_input::duration(&text).ok().filter(|_| text.contains('h'));
    whole.or_else(mixed).filter(|time| time.as_secs() >= HOUR).ok_or(
        "use at least one hour, in hours, days or weeks, as in 12h, 30d or 8w. Give months and years in days: \
         m could also mean minutes",
    )
}

/// Spells a retention as `--keep-for` takes it.
pub fn spelt(keep_for: Duration) -> String {
    match keep_for.as_secs() {
        seconds if seconds.is_multiple_of(DAY) => format!("{}d", seconds / DAY),
        seconds => format!("{}h", seconds.div_ceil(HOUR)),
    }
}

/// Prunes, and says so if another schedule needs more. Returns how many backups were deleted.
pub async fn prune_and_tell(
    storage: &Storage,
    cluster_id: &str,
    keep_for: Option<Duration>,
) -> Result<usize, Error> {
    let Pruned { deleted, kept_for } = prune(storage, cluster_id, wall_time(), keep_for).await?;
    if let Some(schedule) = kept_for {
        let time = schedule.keep_for_millis.map_or("ever".to_owned(), |of| spelt(Duration::from_millis(of)));
        tell(format!(
            "warning: backups are kept for {time}, because the schedule {name:?} asked for that at {}. If it no longer \
             runs, use `kvctl backup prune` with --forget-schedule {name:?}",
            Time(schedule.wall_millis),
            name = schedule.name,
        ));
    }
    Ok(deleted.len())
}

#[derive(ClapArgs, Debug)]
pub struct Prune {
    #[command(flatten)]
    pub(super) stored: Stored,
    /// Keep every moment of this time restorable, such as 30d. The newest base always stays
    #[arg(long, value_name = "DURATION", value_parser = keep_for)]
    keep_for: Duration,
    /// Stop keeping backups for this schedule, until it runs again
    #[arg(long, value_name = "NAME", value_parser = values::name)]
    forget_schedule: Vec<String>,
}

impl Prune {
    pub async fn run(&self, storage: &Storage) -> Result<(Object, String), Failure> {
        let (catalog, cluster) = (storage.catalog(None).await?, self.stored.cluster.as_deref());
        let cluster_id = match catalog.current_clusters(cluster)[..] {
            [] => return Err(catalog.lacks(cluster).into()),
            [only] => only,
            _ => {
                return Err(Failure::Usage(
                    "this destination has the backups of several clusters: give --cluster an id from `kvctl backup list`"
                        .to_owned(),
                ));
            }
        };
        for name in &self.forget_schedule {
            forget_schedule(storage, cluster_id, name, wall_time()).await?;
        }
        let deleted = prune_and_tell(storage, cluster_id, Some(self.keep_for)).await?;
        Ok((Object::default().with("deleted", deleted), format!("backups deleted: {deleted}")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn backups_are_kept_for_hours_days_or_weeks() {
        for text in ["14d", " 14 Days\r\n", "336h", "2W", "336h0m0s", "335h60m"] {
            assert_eq!(keep_for(text).map(spelt).as_deref(), Ok("14d"), "{text}");
        }
    }

    #[test]
    fn a_retention_that_is_tiny_or_may_mean_months_is_refused() {
        for text in
            ["", "30", "0d", "-1d", "1M", "1m", "120m", "120 m", "1 month", "1y", "30s", "1ms", "0.5h", "P1M"]
        {
            assert!(keep_for(text).is_err(), "{text}");
        }
    }
}
