//! The log: an incremental backup every few seconds. Each hour of it is folded into one backup.
//!
//! The changes are read in rounds, while the leaders still have them in memory. A watch would bring them sooner, but
//! takes a request for nearly every commit, which slows writers down.

use std::time::Duration;

use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use proto::admin::v1::KeySpan;
use proto::backup::v1::{Manifest, Part, Row, Span};
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep_until};

use super::copy::{AT_ONCE, cuts_for_changes, remaining};
use super::marks::{Mark, end_of};
use super::slots::Slot;
use super::span::SpanWriter;
use super::{Cluster, Worker};
use crate::chain::{Step, load_steps};
use crate::storage::{Folder, memory};
use crate::{Backup, Error, Piece, random_id};

const HOUR: u64 = 3_600_000;
/// Rounds follow each other faster while they bring more than this, in bytes. A node keeps 32 MiB of recent changes.
const ROUND_BYTES: usize = 2 << 20;
/// The least and the most rounds for one backup.
const ROUNDS: (u32, u32) = (4, 64);

impl<C: Cluster> Worker<'_, C> {
    /// Follows the changes after the last backup, and stores an incremental backup of them after each `interval`.
    /// Passes each to `stored`, and returns once that says false.
    ///
    /// # Errors
    /// After any of them, [`Worker::run`] catches up again.
    pub async fn follow(
        &self,
        interval: Duration,
        mut stored: impl FnMut(&Manifest) -> bool,
    ) -> Result<(), Error> {
        let (_, _, Slot { changes: mut mark, .. }) = self.look().await?;
        if mark.id == 0 {
            return Err(Error::BookmarkEnded);
        }
        if mark.layer.is_empty() || mark.next.is_some() {
            return Err(Error::Contended("the bookmark of this destination"));
        }
        let mut rounds = ROUNDS.0;
        loop {
            let (deadline, about) = (Instant::now() + interval, self.cluster.about().await?);
            let parts = remaining(&[], &cuts_for_changes(&self.cluster.split_keys().await?));
            let folder = Folder { cluster_id: about.cluster_id.clone(), layer: random_id() };
            let writer = self.writer(&folder, false);
            let (writer, mut after, mut due) = (Mutex::new(writer), mark.timestamp, Instant::now());
            let mut reached = mark.etcd_revision;
            let next = loop {
                due = deadline.min(due + interval / rounds);
                sleep_until(due).await;
                let next = Part { layer: folder.layer.clone(), ..self.present().await? };
                let bytes = self.round(&writer, &parts, after, next.timestamp).await?;
                rounds = if bytes > ROUND_BYTES { rounds * 2 } else { rounds / 2 }.clamp(ROUNDS.0, ROUNDS.1);
                after = next.timestamp;
                if Instant::now() >= deadline {
                    match self.etcd_at(next.timestamp, reached).await? {
                        Some(state) => break Part { etcd_revision: state.revision, ..next },
                        // One more round ends the backup after the import.
                        None => reached = self.etcd_revision().await?,
                    }
                }
            };
            self.check_time(&next, due).await?;
            let backup = self.manifest(&about, &mark.layer, Some(mark.timestamp), &next);
            mark = Mark { next: Some(next), ..mark }.store(self.cluster).await?;
            let spans = vec![writer.into_inner().close(Bytes::new()).await?];
            let etcd = self.copy_etcd(&backup, &mark).await?;
            let backup = self.storage.store_manifest(Manifest { spans, etcd, ..backup }).await?;
            mark = mark.after(&backup).store(self.cluster).await?;
            if !stored(&backup) {
                return Ok(());
            }
        }
    }

    /// Copies the changes above `after` and up to `until`, and returns their memory.
    async fn round(
        &self,
        writer: &Mutex<SpanWriter<'_>>,
        parts: &[KeySpan],
        after: u64,
        until: u64,
    ) -> Result<usize, Error> {
        let copies = stream::iter(parts).map(async |keys| {
            let (mut next, mut bytes) = (Some(keys.start.clone()), 0);
            while let Some(start) = next {
                let take = async |rows: Vec<Row>| {
                    bytes += rows.iter().map(memory).sum::<usize>();
                    self.take(&mut *writer.lock().await, rows).await
                };
                next =
                    self.copy_changes(KeySpan { start, end: keys.end.clone() }, after, until, take).await?;
            }
            Ok(bytes)
        });
        copies.buffer_unordered(AT_ONCE).try_fold(0, async |all, bytes| Ok(all + bytes)).await
    }

    /// Returns whether the last backup that was taken can still be restored.
    ///
    /// # Errors
    /// The cluster or the storage has failed.
    pub async fn is_restorable(&self) -> Result<bool, Error> {
        let (about, mut catalog, Slot { changes: mark, .. }) = self.look().await?;
        catalog.can_restore(self.storage, &about.cluster_id, &mark.layer, mark.timestamp).await
    }

    /// Folds the backups of each hour that is over into one, which can stand in for them. Returns the new backups.
    ///
    /// # Errors
    /// The storage has failed. Or a file cannot be used, in which case the other hours are still folded.
    pub async fn fold(&self, cluster_id: &str) -> Result<Vec<Manifest>, Error> {
        let catalog = self.storage.catalog(Some(cluster_id)).await?;
        let Some(branch) = catalog.branches().into_iter().rfind(|branch| !branch.steps.is_empty()) else {
            return Ok(Vec::new());
        };
        // A backup that does not go on from the etcd keyspace before it stays on its own.
        let hour = |step: &Step<&Backup>| {
            let stands_alone = !step.backup.parts.is_empty() || step.backup.interrupts_etcd;
            (!stands_alone).then_some(step.backup.wall_millis / HOUR)
        };
        let (mut folded, mut damage) = (Vec::new(), None);
        for steps in branch.steps.chunk_by(|one, next| hour(one).is_some() && hour(one) == hour(next)) {
            let [_, .., last] = steps else { continue };
            if hour(last) >= Some(branch.head.wall_millis / HOUR) {
                continue;
            }
            match self.fold_hour(cluster_id, steps).await {
                Ok(backup) => folded.push(backup),
                // Otherwise no later hour would ever be folded.
                Err(error @ Error::Object { .. }) => _ = damage.get_or_insert(error),
                Err(error) => return Err(error),
            }
        }
        damage.map_or(Ok(folded), Err)
    }

    /// Stores one backup with the changes of several.
    async fn fold_hour(&self, cluster_id: &str, steps: &[Step<&Backup>]) -> Result<Manifest, Error> {
        let steps = load_steps(self.storage, steps).await?;
        let steps: Vec<_> = steps.iter().map(Step::as_ref).collect();
        let (first, last) = (steps[0], steps[steps.len() - 1]);
        let folder = Folder { cluster_id: cluster_id.to_owned(), layer: random_id() };
        let all = KeySpan::default();
        let backup = Manifest {
            layer: folder.layer.clone(),
            parent: first.backup.parent.clone(),
            after: first.backup.after,
            spans: vec![self.merge(&folder, steps.iter().flat_map(|step| step.pieces(&all))).await?],
            etcd: self.fold_etcd(&folder, &steps).await?,
            parts: steps.iter().map(|step| end_of(step.backup)).collect(),
            ..last.backup.clone()
        };
        self.storage.store_manifest(backup).await
    }

    /// Stores the rows of some pieces as one span.
    pub(super) async fn merge(
        &self,
        folder: &Folder,
        pieces: impl Iterator<Item = Piece<'_>>,
    ) -> Result<Span, Error> {
        let mut writer = self.writer(folder, false);
        for piece in pieces {
            // A file is added as a whole, because its later blocks have earlier versions.
            let blocks = self.storage.read(&piece).await?.collect::<Result<Vec<_>, _>>()?;
            writer.add(blocks.into_iter().flatten().collect()).await?;
        }
        writer.close(Bytes::new()).await
    }
}
