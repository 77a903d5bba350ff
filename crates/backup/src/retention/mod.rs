//! Deletes the backups that a cluster no longer needs, also those under its former ids.
//!
//! ```text
//!   schedules  how long each schedule needs them
//!   expiry     which backups that leaves
//! ```

mod expiry;
mod schedules;

pub use schedules::{forget_schedule, record_schedule};

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use proto::backup::v1::Schedule;

use crate::lineage::Lineage;
use crate::mutant::{Mutant, planted};
use crate::storage::{Folder, Storage};
use crate::{Backup, Catalog, Error, Time, Unreadable};
use expiry::Window;
use schedules::{RENEWAL, kept_millis, longest};

const HOUR: u64 = 3_600_000;
/// How long an unfinished backup or file stays after it was last written to, in milliseconds.
const UNFINISHED: u64 = 7 * 24 * HOUR;
/// How far ages are counted past the newest backup, in milliseconds.
const PAST_NEWEST: u64 = HOUR;

/// What [`prune`] has done.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Pruned {
    /// The backups that it has deleted.
    pub deleted: Vec<Folder>,
    /// The schedule for which it has kept backups longer than it was asked to.
    pub kept_for: Option<Schedule>,
}

fn millis(duration: Duration) -> u64 {
    duration.as_millis().try_into().unwrap_or(u64::MAX)
}

/// Returns the time from which ages count back. The clock may be far ahead, and nothing that is deleted comes back.
fn present(catalog: &Catalog, Time(now): Time) -> u64 {
    let newest = catalog.backups.iter().map(|backup| backup.wall_millis).max();
    let newest = newest.filter(|_| !planted(Mutant::FastClockPrunes));
    newest.map_or(now, |newest| now.min(newest.saturating_add(PAST_NEWEST)))
}

/// Returns the backups that take the place of the expired ones: their folded hours, or all if whole states expire.
fn replacements<'a>(catalog: &'a Catalog, expired: &[Folder]) -> impl Iterator<Item = &'a Backup> {
    let folded = BTreeMap::from_iter(catalog.folded().into_iter().map(|(part, whole)| (&part.id, &whole.id)));
    let unfinished = BTreeSet::from_iter(catalog.unfinished.iter().map(|(folder, _)| folder));
    let complete = expired.iter().filter(|folder| !unfinished.contains(folder));
    let hours: Option<BTreeSet<_>> = complete.map(|folder| folded.get(&folder.layer).copied()).collect();
    catalog.backups.iter().filter(move |backup| hours.as_ref().is_none_or(|hours| hours.contains(&backup.id)))
}

async fn readable_catalog(storage: &Storage, cluster_id: &str) -> Result<Catalog, Error> {
    let catalog = storage.catalog(Some(cluster_id)).await?;
    match catalog.unreadable.iter().find(|of| of.plain.is_none()) {
        Some(Unreadable { why, .. }) => Err(Error::Unreadable(format!(
            "nothing was pruned: {why}. If that backup is of no use, delete its folder"
        ))),
        None => Ok(catalog),
    }
}

/// The ids under which a cluster has stored something.
struct Family {
    /// Its own id, and those of its ancestors with the same name. The schedules of all of them count.
    scheduled: Vec<String>,
    /// The ids whose backups it prunes besides its own, the latest first.
    former: Vec<String>,
}

impl Family {
    /// `own` has the backups of the cluster.
    async fn of(storage: &Storage, cluster_id: &str, own: &Catalog) -> Result<Self, Error> {
        let has_origin = own.backups.iter().any(|backup| backup.origin.is_some());
        let destination = if has_origin { storage.catalog(None).await? } else { Catalog::default() };
        let lineage = Lineage::of(&destination);
        let scheduled = [cluster_id].into_iter().chain(lineage.named_alike(cluster_id));
        let former = lineage.former_ids(cluster_id).into_iter();
        Ok(Self {
            scheduled: scheduled.map(str::to_owned).collect(),
            former: former.map(str::to_owned).collect(),
        })
    }
}

/// Returns a base of a cluster that leaves no use for any backup under its former ids.
fn covering<'a>(own: &'a Catalog, former: &[(&String, Catalog)], window: Window) -> Option<&'a Backup> {
    let is_verified =
        |of: &Catalog| of.bases().any(|base| base.verification.is_some() && base.damage.is_none());
    let keeps_verified = !is_verified(own) && former.iter().any(|(_, catalog)| is_verified(catalog));
    own.bases().rfind(|base| base.wall_millis <= window.cutoff && base.damage.is_none() && !keeps_verified)
}

/// Returns the backups of a catalog that have expired, also after a second look.
async fn confirmed(
    storage: &Storage,
    cluster_id: &str,
    catalog: &Catalog,
    window: Window,
) -> Result<Vec<Folder>, Error> {
    let mut expired = window.expired(catalog);
    if !expired.is_empty() {
        // A manifest may have rotted since it was read, and the backups that it replaces would then be needed.
        replacements(catalog, &expired).for_each(|backup| storage.forget(&backup.folder()));
        let confirmed = BTreeSet::from_iter(window.expired(&readable_catalog(storage, cluster_id).await?));
        expired.retain(|folder| confirmed.contains(folder));
    }
    Ok(expired)
}

/// Deletes what is not needed to restore any state of the last `keep_for`, which ends at most an hour after the
/// newest backup. If a schedule has recorded a longer time, that counts. Without `keep_for`, every state stays
/// restorable.
///
/// # Errors
/// The storage has refused a call. Or a manifest cannot be read, so that nobody knows which backups it needs.
pub async fn prune(
    storage: &Storage,
    cluster_id: &str,
    now: Time,
    keep_for: Option<Duration>,
) -> Result<Pruned, Error> {
    storage.forget_daily(now);
    let own = readable_catalog(storage, cluster_id).await?;
    let family = Family::of(storage, cluster_id, &own).await?;
    let (present, asked) = (present(&own, now), keep_for.map_or(u64::MAX, millis));
    let records = if keep_for.is_some() { storage.records(&family.scheduled).await? } else { Vec::new() };
    let kept_for = longest(&records, present)
        .filter(|of| kept_millis(of) > asked && !planted(Mutant::OtherScheduleIgnored));
    let window =
        Window { cutoff: present.saturating_sub(kept_for.map_or(asked, kept_millis)), present, now: now.0 };
    let mut deleted = Vec::new();
    let mut delete = async |cluster_id: &str, expired: Vec<Folder>| {
        for folder in expired {
            storage.delete(&folder).await?;
            deleted.push(folder);
        }
        storage.delete_half_written(cluster_id, Time(present.saturating_sub(UNFINISHED))).await
    };
    delete(cluster_id, confirmed(storage, cluster_id, &own, window).await?).await?;
    let mut former = Vec::new();
    // The oldest goes first, because only the backups of each cluster lead to the one before it.
    for id in family.former.iter().rev() {
        former.push((id, readable_catalog(storage, id).await?));
    }
    let covering = covering(&own, &former, window);
    for (id, catalog) in &former {
        let expired = match covering {
            Some(base) => {
                // It takes the place of all of them, so it must not have rotted.
                storage.manifest_of(base).await?;
                let backups = catalog.plain_backups().chain(&catalog.backups);
                backups.map(Backup::folder).chain(window.abandoned(catalog)).collect()
            }
            None => confirmed(storage, id, catalog, window).await?,
        };
        delete(id, expired).await?;
    }
    for record in &records {
        let is_former = family.former.contains(&record.cluster_id);
        let is_old = record.schedule.wall_millis.saturating_add(RENEWAL) < window.cutoff;
        if is_former && covering.is_some() || is_old && (is_former || record.cluster_id == cluster_id) {
            storage.delete_record(record).await?;
        }
    }
    Ok(Pruned { deleted, kept_for: kept_for.cloned() })
}
