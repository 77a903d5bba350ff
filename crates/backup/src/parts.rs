//! Loads the inner parts of folded backups. An hour has 360 parts, and a catalog only keeps those that matter.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::{StreamExt, stream};
use proto::backup::v1::Part;

use crate::mutant::{Mutant, planted};
use crate::storage::{AT_ONCE, Storage};
use crate::{At, Backup, Catalog, Choice, Error, Time};

/// Timestamps, by the id of their cluster.
pub(crate) type Points = BTreeMap<String, BTreeSet<u64>>;

fn is_at(points: &Points, cluster_id: &str, part: &Part) -> bool {
    points.get(cluster_id).is_some_and(|points| points.contains(&part.timestamp))
}

impl Catalog {
    /// Keeps just the inner parts that the branches depend on: those at whose end another backup begins or ends.
    pub(crate) async fn load_parts_for_branches(&mut self, storage: &Storage) -> Result<(), Error> {
        let mut points = Points::new();
        for backup in self.backups.iter().filter(|_| !planted(Mutant::InnerPartsOmitted)) {
            let ends = backup.after.into_iter().chain([backup.timestamp]);
            points.entry(backup.cluster_id.clone()).or_default().extend(ends);
        }
        for backup in &mut self.backups {
            let inner = backup.inner_timestamps();
            backup
                .parts
                .retain(|part| !inner.contains(&part.timestamp) || is_at(&points, &backup.cluster_id, part));
            backup.parts.shrink_to_fit();
        }
        self.load_parts_at(storage, &points).await
    }

    /// Loads the parts that end at these timestamps.
    pub(crate) async fn load_parts_at(&mut self, storage: &Storage, points: &Points) -> Result<(), Error> {
        let lacks_point = |backup: &Backup| {
            let inner = backup.inner_timestamps();
            let mut within = points
                .get(&backup.cluster_id)
                .filter(|_| !inner.is_empty())
                .into_iter()
                .flat_map(|points| points.range(inner.clone()));
            within.any(|point| backup.parts.iter().all(|part| part.timestamp != *point))
        };
        self.load_parts(storage, lacks_point, |backup, part| is_at(points, &backup.cluster_id, part)).await
    }

    /// Loads the part that a choice names, and all parts of the hours that have its time.
    pub(crate) async fn load_parts_for(&mut self, storage: &Storage, choice: &Choice) -> Result<(), Error> {
        let is_known =
            |id: &String| self.backups.iter().any(|backup| backup.id == *id || backup.end_id() == id);
        if let Some(id) = choice.layer.as_ref().filter(|id| !is_known(id)) {
            self.load_parts(storage, |backup| !backup.parts.is_empty(), |_, part| part.layer == *id).await?;
        }
        let At::Time(Time(millis)) = choice.at else { return Ok(()) };
        let has_time =
            |backup: &Backup| backup.part_millis.is_some_and(|(from, to)| (from..=to).contains(&millis));
        self.load_parts(storage, has_time, |_, _| true).await
    }

    /// Reads the manifests that `may_have` a part again, and adds each part that `is_wanted`.
    async fn load_parts(
        &mut self,
        storage: &Storage,
        may_have: impl Fn(&Backup) -> bool,
        is_wanted: impl Fn(&Backup, &Part) -> bool,
    ) -> Result<(), Error> {
        let loaded =
            stream::iter(self.backups.iter_mut().filter(|backup| may_have(backup))).map(async |backup| {
                let folder = backup.folder();
                match storage.manifest(&folder).await {
                    Ok(Some(manifest)) => {
                        let is_kept = |part: &&Part| is_wanted(backup, part) || backup.parts.contains(part);
                        backup.parts = manifest.parts.iter().filter(is_kept).cloned().collect();
                        None
                    }
                    failed => Some((folder, failed.err())),
                }
            });
        // A backup that has gone or cannot be read leaves the catalog, as if the listing had found it so.
        let failed: Vec<_> = loaded.buffer_unordered(AT_ONCE).filter_map(std::future::ready).collect().await;
        let lost: BTreeSet<_> = failed.iter().map(|(folder, _)| folder).collect();
        self.backups.retain(|backup| !lost.contains(&backup.folder()));
        failed.into_iter().try_for_each(|(folder, error)| {
            error.map_or(Ok(()), |error| self.add_unreadable(folder, 0, error))
        })
    }
}
