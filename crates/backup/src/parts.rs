//! Recalls the inner parts of folded layers. An hour has 360 parts, and a catalog only keeps those that matter.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::{StreamExt, stream};
use proto::backup::v1::Part;

use crate::canary::{Canary, planted};
use crate::storage::{AT_ONCE, Storage};
use crate::{At, Catalog, Choice, Error, Layer, Time};

/// Timestamps, by the id of their cluster.
pub(crate) type Points = BTreeMap<String, BTreeSet<u64>>;

impl Catalog {
    /// Recalls the parts at whose end another layer begins or ends. These are all that the branches depend on.
    pub(crate) async fn recall_joints(&mut self, storage: &Storage) -> Result<(), Error> {
        let mut points = Points::new();
        for layer in self.layers.iter().filter(|_| !planted(Canary::JointsForgotten)) {
            let ends = layer.after.into_iter().chain([layer.timestamp]);
            points.entry(layer.cluster_id.clone()).or_default().extend(ends);
        }
        self.recall_points(storage, &points).await
    }

    /// Recalls the parts that end at these timestamps.
    pub(crate) async fn recall_points(&mut self, storage: &Storage, points: &Points) -> Result<(), Error> {
        let has_point = |layer: &Layer| {
            layer.outer_parts().zip(points.get(&layer.cluster_id)).is_some_and(|((first, last), points)| {
                let mut later = points.range(first.timestamp.saturating_add(1)..);
                later.next().is_some_and(|point| *point < last.timestamp)
            })
        };
        let is_point = |layer: &Layer, part: &Part| {
            points.get(&layer.cluster_id).is_some_and(|points| points.contains(&part.timestamp))
        };
        self.recall(storage, has_point, is_point).await
    }

    /// Recalls the part that a choice names, and those around its time.
    pub(crate) async fn recall_choice(&mut self, storage: &Storage, choice: &Choice) -> Result<(), Error> {
        let is_known = |id: &String| self.layers.iter().any(|layer| layer.id == *id || layer.end() == id);
        if let Some(id) = choice.layer.as_ref().filter(|id| !is_known(id)) {
            self.recall(storage, |layer| !layer.parts.is_empty(), |_, part| part.layer == *id).await?;
        }
        let At::Time(Time(millis)) = choice.at else { return Ok(()) };
        let has_time = |layer: &Layer| {
            layer
                .outer_parts()
                .is_some_and(|(first, last)| (first.wall_millis..=last.wall_millis).contains(&millis))
        };
        self.recall(storage, has_time, |_, _| true).await
    }

    /// Reads the manifests that `may_have` a part again, and adds each part that `is_wanted`.
    async fn recall(
        &mut self,
        storage: &Storage,
        may_have: impl Fn(&Layer) -> bool,
        is_wanted: impl Fn(&Layer, &Part) -> bool,
    ) -> Result<(), Error> {
        let recalled =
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
        // A layer must not stay without the parts that link it to its bases.
        let failed: Vec<_> =
            recalled.buffer_unordered(AT_ONCE).filter_map(std::future::ready).collect().await;
        let lost: BTreeSet<_> = failed.iter().map(|(folder, _)| folder).collect();
        self.layers.retain(|layer| !lost.contains(&layer.folder()));
        failed
            .into_iter()
            .try_for_each(|(folder, error)| error.map_or(Ok(()), |error| self.add_unreadable(folder, error)))
    }
}
