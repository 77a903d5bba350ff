//! Loads the inner parts of folded layers. An hour has 360 parts, and a catalog only keeps those that matter.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::{StreamExt, stream};
use proto::backup::v1::Part;

use crate::mutant::{Mutant, planted};
use crate::storage::{AT_ONCE, Storage};
use crate::{At, Catalog, Choice, Error, Layer, Time};

/// Timestamps, by the id of their cluster.
pub(crate) type Points = BTreeMap<String, BTreeSet<u64>>;

fn is_at(points: &Points, cluster_id: &str, part: &Part) -> bool {
    points.get(cluster_id).is_some_and(|points| points.contains(&part.timestamp))
}

impl Catalog {
    /// Keeps just the inner parts that the branches depend on: those at whose end another layer begins or ends.
    pub(crate) async fn load_parts_for_branches(&mut self, storage: &Storage) -> Result<(), Error> {
        let mut points = Points::new();
        for layer in self.layers.iter().filter(|_| !planted(Mutant::InnerPartsOmitted)) {
            let ends = layer.after.into_iter().chain([layer.timestamp]);
            points.entry(layer.cluster_id.clone()).or_default().extend(ends);
        }
        for layer in &mut self.layers {
            let inner = layer.inner_timestamps();
            layer
                .parts
                .retain(|part| !inner.contains(&part.timestamp) || is_at(&points, &layer.cluster_id, part));
            layer.parts.shrink_to_fit();
        }
        self.load_parts_at(storage, &points).await
    }

    /// Loads the parts that end at these timestamps.
    pub(crate) async fn load_parts_at(&mut self, storage: &Storage, points: &Points) -> Result<(), Error> {
        let lacks_point = |layer: &Layer| {
            let inner = layer.inner_timestamps();
            let mut within = points
                .get(&layer.cluster_id)
                .filter(|_| !inner.is_empty())
                .into_iter()
                .flat_map(|points| points.range(inner.clone()));
            within.any(|point| layer.parts.iter().all(|part| part.timestamp != *point))
        };
        self.load_parts(storage, lacks_point, |layer, part| is_at(points, &layer.cluster_id, part)).await
    }

    /// Loads the part that a choice names, and all parts of the hours that have its time.
    pub(crate) async fn load_parts_for(&mut self, storage: &Storage, choice: &Choice) -> Result<(), Error> {
        let is_known = |id: &String| self.layers.iter().any(|layer| layer.id == *id || layer.end_id() == id);
        if let Some(id) = choice.layer.as_ref().filter(|id| !is_known(id)) {
            self.load_parts(storage, |layer| !layer.parts.is_empty(), |_, part| part.layer == *id).await?;
        }
        let At::Time(Time(millis)) = choice.at else { return Ok(()) };
        let has_time =
            |layer: &Layer| layer.part_millis.is_some_and(|(from, to)| (from..=to).contains(&millis));
        self.load_parts(storage, has_time, |_, _| true).await
    }

    /// Reads the manifests that `may_have` a part again, and adds each part that `is_wanted`.
    async fn load_parts(
        &mut self,
        storage: &Storage,
        may_have: impl Fn(&Layer) -> bool,
        is_wanted: impl Fn(&Layer, &Part) -> bool,
    ) -> Result<(), Error> {
        let loaded =
            stream::iter(self.layers.iter_mut().filter(|layer| may_have(layer))).map(async |layer| {
                let folder = layer.folder();
                match storage.manifest(&folder).await {
                    Ok(Some(manifest)) => {
                        let is_kept = |part: &&Part| is_wanted(layer, part) || layer.parts.contains(part);
                        layer.parts = manifest.parts.iter().filter(is_kept).cloned().collect();
                        None
                    }
                    failed => Some((folder, failed.err())),
                }
            });
        // A layer that has gone or cannot be read leaves the catalog, as if the listing had found it so.
        let failed: Vec<_> = loaded.buffer_unordered(AT_ONCE).filter_map(std::future::ready).collect().await;
        let lost: BTreeSet<_> = failed.iter().map(|(folder, _)| folder).collect();
        self.layers.retain(|layer| !lost.contains(&layer.folder()));
        failed.into_iter().try_for_each(|(folder, error)| {
            error.map_or(Ok(()), |error| self.add_unreadable(folder, 0, error))
        })
    }
}
