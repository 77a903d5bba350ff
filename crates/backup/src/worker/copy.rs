//! Copies the rows of a backup from the cluster. The work is divided by keys, so splits and merges do not matter.

use std::time::Duration;

use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use proto::admin::v1::KeySpan;
use proto::backup::v1::{Manifest, Row, Span, SplitKey};
use recovery::Keys;
use tokio::time::{Instant, sleep, sleep_until};

use super::marks::Mark;
use super::span::SpanWriter;
use super::{Cluster, Worker};
use crate::Error;
use crate::mutant::{Mutant, planted};
use crate::storage::{Folder, memory};

/// How many spans are copied at once.
pub(super) const AT_ONCE: usize = 4;
/// Changes are divided at so many ranges at most. Most of them have few, and would each get a tiny file.
const CHANGES_PARTS: usize = 16;
/// A backup that takes longer gets a hold of its own, because its bookmark may end. This is below the least retention.
const HELD_AFTER: Duration = Duration::from_secs(20);
/// The duration of that hold, which ends by itself if the worker is killed.
const HOLD: Duration = Duration::from_secs(3_600);

/// Returns the keys at which an incremental backup is divided.
pub(super) fn cuts_for_changes(split_keys: &[SplitKey]) -> Vec<Bytes> {
    split_keys.iter().step_by(split_keys.len() / CHANGES_PARTS + 1).map(|split| split.key.clone()).collect()
}

/// Returns the keys that `done` leaves out, divided at `cuts`. Both are in order.
pub(super) fn remaining(done: &[Span], cuts: &[Bytes]) -> Vec<KeySpan> {
    let starts = [Some(Bytes::new())]
        .into_iter()
        .chain(done.iter().map(|of| Some(of.end.clone()).filter(|end| !end.is_empty())));
    let ends = done.iter().map(|span| Some(span.start.clone())).chain([None]);
    let mut spans = Vec::new();
    for (start, end) in starts.zip(ends).filter_map(|(start, end)| Some((start?, end))) {
        if end.as_ref() == Some(&start) {
            continue;
        }
        let mut rest = KeySpan { start, end: end.unwrap_or_default() };
        for cut in &cuts[cuts.partition_point(|cut| *cut <= rest.start)..] {
            if !rest.contains(cut) {
                break;
            }
            spans.push(KeySpan { start: std::mem::replace(&mut rest.start, cut.clone()), end: cut.clone() });
        }
        spans.push(rest);
    }
    spans
}

impl<C: Cluster> Worker<'_, C> {
    /// Copies the spans that the backup which `mark` announces lacks, and stores its manifest.
    pub(super) async fn complete(&self, mut backup: Manifest, mark: &Mark) -> Result<Manifest, Error> {
        let folder = Folder::of(&backup);
        if let Some(stored) = self.storage.manifest(&folder).await? {
            return Ok(stored);
        }
        let split_keys = self.cluster.split_keys().await?;
        let cuts = match backup.after {
            Some(_) => cuts_for_changes(&split_keys),
            None => split_keys.iter().map(|split| split.key.clone()).collect(),
        };
        let mut spans = self.storage.complete_spans(&folder).await?;
        let copies = stream::iter(remaining(&spans, &cuts)).map(|keys| self.copy(&backup, &folder, keys));
        // The etcd keyspace comes first, because its leases can only be read as they are at present.
        let copying = async {
            let etcd = self.copy_etcd(&backup, mark).await?;
            Ok((etcd, copies.buffer_unordered(AT_ONCE).try_concat().await?))
        };
        let mut hold = None;
        let copied = tokio::select! {
            copied = copying => copied,
            error = self.keep(backup.after.unwrap_or(backup.timestamp), &mut hold) => Err(error),
        };
        if let Some(hold) = hold {
            // Otherwise it ends by itself.
            let _ = self.cluster.release_hold(hold).await;
        }
        let (etcd, copied) = copied?;
        backup.etcd = etcd;
        spans.extend(copied);
        spans.sort_by(|one, other| one.start.cmp(&other.start));
        backup.spans = spans;
        backup.split_keys = if backup.after.is_none() { split_keys } else { Vec::new() };
        self.storage.store_manifest(backup).await
    }

    /// Holds a timestamp until that fails.
    async fn keep(&self, timestamp: u64, hold: &mut Option<u64>) -> Error {
        sleep(HELD_AFTER).await;
        loop {
            match self.cluster.hold(timestamp, HOLD).await {
                Ok(new) => {
                    if let Some(old) = hold.replace(new) {
                        let _ = self.cluster.release_hold(old).await;
                    }
                }
                Err(error) => return error,
            }
            sleep(HOLD / 2).await;
        }
    }

    async fn copy(&self, backup: &Manifest, folder: &Folder, keys: KeySpan) -> Result<Vec<Span>, Error> {
        let (is_base, mut spans) = (backup.after.is_none(), Vec::new());
        let mut writer =
            SpanWriter::new(self.storage, folder, self.options.file_bytes, keys.start.clone(), is_base);
        let timestamp =
            if planted(Mutant::TimestampPerSpan) { self.cluster.begin().await? } else { backup.timestamp };
        let mut next = Some(keys.start);
        while let Some(start) = next {
            let rest = KeySpan { start, end: keys.end.clone() };
            next = match backup.after {
                Some(after) => {
                    let take = async |rows| self.take(&mut writer, rows).await;
                    self.copy_changes(rest, after, backup.timestamp, take).await?
                }
                None => {
                    let page = self.cluster.scan(&rest, timestamp).await?;
                    self.take(&mut writer, page.rows).await.map(|()| page.resume)?
                }
            };
            // A scan that stops at its end does not know yet that nothing is left.
            next = next.filter(|resume| *resume != keys.end);
            if writer.is_full() || next.is_none() {
                let span = writer.close(next.clone().unwrap_or_else(|| keys.end.clone())).await?;
                if !span.files.is_empty() {
                    self.storage.store_span(folder, &span).await?;
                }
                spans.push(span);
            }
        }
        Ok(spans)
    }

    /// Passes all changes to the first of some keys to `take`, and returns where the others begin.
    pub(super) async fn copy_changes(
        &self,
        keys: KeySpan,
        after: u64,
        until: u64,
        mut take: impl AsyncFnMut(Vec<Row>) -> Result<(), Error>,
    ) -> Result<Option<Bytes>, Error> {
        // A page may end before its last key, before `until`, or both.
        let (mut open, mut rest) = (vec![(keys, after)], None);
        while let Some((keys, after)) = open.pop() {
            let mut page = self.cluster.changes(&keys, after, until).await?;
            page.rows.retain(|row| row.value.is_some() || !planted(Mutant::DeletesOmitted));
            take(page.rows).await?;
            let resume = page.resume.filter(|resume| *resume != keys.end);
            match (&rest, resume.clone()) {
                (None, resume) => rest = Some(resume),
                (Some(_), resume) => {
                    open.extend(resume.map(|start| (KeySpan { start, end: keys.end.clone() }, after)))
                }
            }
            if page.closed < until && !planted(Mutant::EndsBeforeClosed) {
                open.push((
                    KeySpan { start: keys.start, end: resume.unwrap_or(keys.end) },
                    page.closed.max(after),
                ));
            }
        }
        Ok(rest.flatten())
    }

    /// Adds rows to a span, within the rate limit.
    pub(super) async fn take(&self, writer: &mut SpanWriter<'_>, rows: Vec<Row>) -> Result<(), Error> {
        let bytes = rows.iter().map(|row| (memory(row) - size_of::<Row>()) as u64).sum();
        (self.advance)(bytes);
        let due = self.options.bytes_per_second.map(|rate| {
            let due = self.paid_until.get().max(Instant::now())
                + Duration::from_secs_f64(bytes as f64 / rate.get() as f64);
            self.paid_until.set(due);
            due
        });
        writer.add(rows).await?;
        if let Some(due) = due {
            sleep_until(due).await;
        }
        Ok(())
    }
}
