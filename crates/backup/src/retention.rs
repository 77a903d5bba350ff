//! Decides which layers of a cluster can go, and deletes them.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::canary::{Canary, planted};
use crate::storage::{Folder, Storage};
use crate::{Base, Catalog, Error, Layer, Time, Unreadable};

const HOUR: u64 = 3_600_000;
/// How long an unfinished layer or file stays after it was last written to, in milliseconds.
const UNFINISHED: u64 = 7 * 24 * HOUR;
/// How long the parts of a folded layer stay after its end, in milliseconds. A restore may be reading them.
const FOLDED: u64 = 3 * HOUR;
/// How far ages are counted past the newest layer, in milliseconds.
const PAST_NEWEST: u64 = HOUR;

/// Returns the time from which ages count back. The clock may be far ahead, and nothing that is deleted comes back.
fn present(catalog: &Catalog, Time(now): Time) -> u64 {
    let newest = catalog.layers.iter().map(|layer| layer.wall_millis).max();
    let newest = newest.filter(|_| !planted(Canary::FastClockPrunes));
    newest.map_or(now, |newest| now.min(newest.saturating_add(PAST_NEWEST)))
}

/// Returns the layers that are no longer needed, oldest first. Without `keep_for`, every state stays restorable.
fn expired(catalog: &Catalog, now: Time, keep_for: Option<Duration>) -> Vec<Folder> {
    let present = present(catalog, now);
    let cutoff = keep_for
        .map_or(0, |keep_for| present.saturating_sub(keep_for.as_millis().try_into().unwrap_or(u64::MAX)));
    let is_before = |base: &Layer| base.wall_millis <= cutoff;
    let (branches, mut kept) = (catalog.branches(), BTreeSet::new());
    // However long backups have been failing, the last good one stays.
    let newest = branches.iter().rposition(|branch| !branch.bases.is_empty());
    for (_, branch) in
        branches.iter().enumerate().filter(|(at, of)| of.head.wall_millis >= cutoff || Some(*at) >= newest)
    {
        let before = branch.bases.iter().rposition(|base| is_before(base.layer));
        let first = before.map_or(0, |before| before + usize::from(planted(Canary::NeededBasePruned)));
        let steps_before = before.and(branch.bases.get(first)).map_or(0, |base| base.steps_before);
        kept.extend(branch.bases[first..].iter().map(|Base { layer, .. }| &layer.id));
        kept.extend(branch.changes().skip(steps_before).map(|layer| &layer.id));
    }
    let last_before = catalog.bases().rfind(|base| is_before(base) && !planted(Canary::NeededBasePruned));
    let verified = catalog.bases().rfind(|base| base.verification.is_some());
    kept.extend(last_before.into_iter().chain(verified).map(|base| &base.id));
    let parts = catalog.folded().into_iter();
    let parts = parts.filter(|(_, whole)| whole.wall_millis + FOLDED > now.0 && kept.contains(&whole.id));
    kept.extend(parts.map(|(part, _)| &part.id).collect::<Vec<_>>());

    let layers = catalog.layers.iter().filter(|layer| !kept.contains(&layer.id));
    let unfinished =
        catalog.unfinished.iter().filter(|(_, modified)| modified.saturating_add(UNFINISHED) < present);
    layers.map(Layer::folder).chain(unfinished.map(|(folder, _)| folder.clone())).collect()
}

/// Returns the layers that take the place of the expired ones: their folded hours, or all if whole states expire.
fn replacements<'a>(catalog: &'a Catalog, expired: &[Folder]) -> impl Iterator<Item = &'a Layer> {
    let folded = BTreeMap::from_iter(catalog.folded().into_iter().map(|(part, whole)| (&part.id, &whole.id)));
    let unfinished = BTreeSet::from_iter(catalog.unfinished.iter().map(|(folder, _)| folder));
    let complete = expired.iter().filter(|folder| !unfinished.contains(folder));
    let hours: Option<BTreeSet<_>> = complete.map(|folder| folded.get(&folder.layer).copied()).collect();
    catalog.layers.iter().filter(move |layer| hours.as_ref().is_none_or(|hours| hours.contains(&layer.id)))
}

async fn readable_catalog(storage: &Storage, cluster_id: &str) -> Result<Catalog, Error> {
    let catalog = storage.catalog(Some(cluster_id)).await?;
    match catalog.unreadable.first() {
        Some(Unreadable { why, .. }) => Err(Error::Unreadable(format!(
            "nothing was pruned: {why}. If that layer is of no use, delete its folder"
        ))),
        None => Ok(catalog),
    }
}

/// Deletes what is not needed to restore any state of the last `keep_for`, which ends at most an hour after the
/// newest layer. Returns the layers that were deleted.
///
/// # Errors
/// The storage has refused a call. Or a manifest cannot be read, so that nobody knows which layers it needs.
pub async fn prune(
    storage: &Storage,
    cluster_id: &str,
    now: Time,
    keep_for: Option<Duration>,
) -> Result<Vec<Folder>, Error> {
    storage.forget_daily(now);
    let catalog = readable_catalog(storage, cluster_id).await?;
    let mut expired = expired(&catalog, now, keep_for);
    if !expired.is_empty() {
        // A manifest may have rotted since it was read, and the layers that it replaces would then be needed.
        replacements(&catalog, &expired).for_each(|layer| storage.forget(&layer.folder()));
        let confirmed =
            BTreeSet::from_iter(self::expired(&readable_catalog(storage, cluster_id).await?, now, keep_for));
        expired.retain(|folder| confirmed.contains(folder));
    }
    for folder in &expired {
        storage.delete(folder).await?;
    }
    storage.delete_half_written(cluster_id, Time(present(&catalog, now).saturating_sub(UNFINISHED))).await?;
    Ok(expired)
}
