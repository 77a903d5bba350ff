//! The log: a layer of changes every few seconds, cut from a watch. Each hour of it is folded into one layer.

use std::pin::pin;
use std::time::Duration;

use bytes::Bytes;
use founding::time;
use futures_util::StreamExt;
use proto::admin::v1::KeySpan;
use proto::backup::v1::{Manifest, Part};
use tokio::sync::{Semaphore, mpsc};
use tokio::time::{Instant, timeout_at};

use super::marks::Mark;
use super::span::SpanWriter;
use super::{Cluster, Page, Worker};
use crate::canary::{Canary, planted};
use crate::catalog::Step;
use crate::storage::{Folder, memory};
use crate::{Error, random_id};

const HOUR: u64 = 3_600_000;
/// How much of the watch is read ahead while a layer is stored, in bytes. Beyond that, the watch falls behind.
const READ_AHEAD: u32 = 64 << 20;

impl<C: Cluster> Worker<'_, C> {
    /// Follows the changes after the last layer, and stores a layer of them after each `interval`. Passes each to
    /// `stored`, and returns once that says false.
    ///
    /// # Errors
    /// After any of them, [`Worker::run`] catches up again.
    pub async fn follow(
        &self,
        interval: Duration,
        mut stored: impl FnMut(&Manifest) -> bool,
    ) -> Result<(), Error> {
        let mut mark = Mark::of_changes(&self.cluster.about().await?, self.storage.name());
        if mark.id == 0 {
            return Err(Error::BookmarkEnded);
        }
        if mark.layer.is_empty() || mark.next.is_some() {
            return Err(Error::Contended("the bookmark of this place"));
        }
        let (room, (sender, mut pages)) = (Semaphore::new(READ_AHEAD as usize), mpsc::unbounded_channel());
        let mut watch = pin!(self.cluster.watch(mark.timestamp).await?);
        let reading = async {
            while let Some(page) = watch.next().await {
                let page = page?;
                let bytes = size_of::<Page>() + page.rows.iter().map(memory).sum::<usize>();
                let taken = room.acquire_many(u32::try_from(bytes).unwrap_or(u32::MAX).min(READ_AHEAD)).await;
                let _ = sender.send((page, taken));
            }
            Err(Error::Cluster("the watch has ended".into()))
        };
        let writing = async {
            loop {
                let (deadline, about) = (Instant::now() + interval, self.cluster.about().await?);
                let folder = Folder { cluster_id: about.cluster_id.clone(), layer: random_id() };
                let mut writer =
                    SpanWriter::new(self.storage, &folder, self.options.file_bytes, Bytes::new(), false);
                // Only a checkpoint proves that no lock will still be resolved at an earlier timestamp.
                let mut timestamp = mark.timestamp;
                while Instant::now() < deadline
                    && let Ok(Some((page, _taken))) = timeout_at(deadline, pages.recv()).await
                {
                    timestamp = page.closed;
                    self.take(&mut writer, page.rows).await?;
                }
                let (now, present) = (self.cluster.wall_time().0, self.cluster.begin().await?);
                let timestamp = if planted(Canary::LogEndsAtPresent) { present } else { timestamp };
                if timestamp == mark.timestamp && timestamp < present {
                    continue;
                }
                let wall_millis = if timestamp < present { now.min(time::millis(timestamp)) } else { now };
                let next = Part { layer: folder.layer.clone(), timestamp, wall_millis };
                let layer = self.manifest(&about, &mark.layer, Some(mark.timestamp), &next);
                mark = Mark { next: Some(next), ..mark }.store(self.cluster).await?;
                let spans = vec![writer.close(Bytes::new()).await?];
                let layer = self.storage.store_manifest(Manifest { spans, ..layer }).await?;
                mark = mark.at(&layer.layer, layer.timestamp).store(self.cluster).await?;
                if !stored(&layer) {
                    return Ok(());
                }
            }
        };
        tokio::select! {
            biased;
            ended = reading => ended,
            ended = writing => ended,
        }
    }

    /// Returns whether the last layer that was taken can still be restored.
    ///
    /// # Errors
    /// The cluster or the storage has failed.
    pub async fn is_restorable(&self) -> Result<bool, Error> {
        let about = self.cluster.about().await?;
        let mark = Mark::of_changes(&about, self.storage.name());
        Ok(self.storage.catalog(Some(&about.cluster_id)).await?.can_restore(&mark.layer, mark.timestamp))
    }

    /// Folds the layers of each hour that is over into one, which can stand in for them. Returns the new layers.
    ///
    /// # Errors
    /// The storage has failed, or a file cannot be used.
    pub async fn fold(&self, cluster_id: &str) -> Result<Vec<Manifest>, Error> {
        let catalog = self.storage.catalog(Some(cluster_id)).await?;
        let Some(branch) = catalog.branches().into_iter().rfind(|branch| !branch.steps.is_empty()) else {
            return Ok(Vec::new());
        };
        let hour = |step: &Step<'_>| step.layer.parts.is_empty().then_some(step.layer.wall_millis / HOUR);
        let mut folded = Vec::new();
        for steps in branch.steps.chunk_by(|one, next| hour(one).is_some() && hour(one) == hour(next)) {
            let [first, .., last] = steps else { continue };
            if hour(last) >= Some(branch.head.wall_millis / HOUR) {
                continue;
            }
            let folder = Folder { cluster_id: cluster_id.to_owned(), layer: random_id() };
            let mut writer =
                SpanWriter::new(self.storage, &folder, self.options.file_bytes, Bytes::new(), false);
            let all = KeySpan::default();
            for piece in steps.iter().flat_map(|step| step.pieces(&all)) {
                // A file is added as a whole, because its later blocks have earlier versions.
                let blocks = self.storage.read(&piece).await?.collect::<Result<Vec<_>, _>>()?;
                writer.add(blocks.into_iter().flatten().collect()).await?;
            }
            let part = |Step { layer, .. }: &Step<'_>| Part {
                layer: layer.layer.clone(),
                timestamp: layer.timestamp,
                wall_millis: layer.wall_millis,
            };
            let layer = Manifest {
                layer: folder.layer.clone(),
                parent: first.layer.parent.clone(),
                after: first.layer.after,
                spans: vec![writer.close(Bytes::new()).await?],
                parts: steps.iter().map(part).collect(),
                ..last.layer.clone()
            };
            folded.push(self.storage.store_manifest(layer).await?);
        }
        Ok(folded)
    }
}
