//! Copies the etcd keyspace into a backup, and folds what several backups have of it.

use std::collections::BTreeMap;

use bytes::Bytes;
use proto::admin::v1::DescribeEtcdResponse;
use proto::backup::v1::{EtcdLayer, Manifest, Part, Row, Span};
use tokio::time::Instant;

use super::marks::Mark;
use super::span::SpanWriter;
use super::{Cluster, Worker};
use crate::Error;
use crate::chain::Step;
use crate::mutant::{Mutant, planted};
use crate::storage::Folder;

fn stamped(mut rows: Vec<Row>, timestamp: u64) -> Vec<Row> {
    rows.iter_mut().for_each(|row| row.version = timestamp);
    rows
}

impl<C: Cluster> Worker<'_, C> {
    /// Returns a writer for a span of all keys.
    pub(super) fn writer<'a>(&'a self, folder: &'a Folder, has_digest: bool) -> SpanWriter<'a> {
        SpanWriter::new(self.storage, folder, self.options.file_bytes, Bytes::new(), has_digest)
    }

    /// Returns a new backup that ends at the present, with its revision.
    pub(super) async fn next_backup(&self) -> Result<Part, Error> {
        let reached = self.etcd_revision().await?;
        let (begun, next) = (Instant::now(), self.present().await?);
        self.check_time(&next, begun).await?;
        let state = self.etcd_at(next.timestamp, reached).await?.ok_or(Error::TooOld)?;
        Ok(Part { etcd_revision: state.revision, ..next })
    }

    /// Returns the present revision.
    pub(super) async fn etcd_revision(&self) -> Result<i64, Error> {
        Ok(self.cluster.describe_etcd(u64::MAX).await?.revision)
    }

    /// Describes the keyspace at a timestamp by which it had `reached` a revision. Returns `None` if an import may have
    /// replaced it since. The first revision of a history has no time, so the cluster gives it for any earlier one, too.
    pub(super) async fn etcd_at(
        &self,
        timestamp: u64,
        reached: i64,
    ) -> Result<Option<DescribeEtcdResponse>, Error> {
        let state = self.cluster.describe_etcd(timestamp).await?;
        let is_of_then = state.oldest <= reached.max(1) || state.revision > state.oldest + 1;
        Ok((is_of_then || planted(Mutant::CopiesLaterImport)).then_some(state))
    }

    /// Copies what the backup that `mark` announces needs of the keyspace, if that is in use. Storing the mark has waited
    /// for all writes up to the timestamp of the backup.
    pub(super) async fn copy_etcd(&self, backup: &Manifest, mark: &Mark) -> Result<Option<EtcdLayer>, Error> {
        let reached = mark.next.as_ref().map_or(0, |next| next.etcd_revision);
        let Some(state) = self.etcd_at(backup.timestamp, reached).await? else {
            if backup.after.is_none() {
                self.cluster.remove_bookmark(mark.id).await?;
                return Err(Error::TooOld);
            }
            // Another worker may be completing this backup, so a different one in its place would fork the history.
            return Ok(Some(EtcdLayer { revision: reached.max(1), ..EtcdLayer::default() }));
        };
        if state.revision == 0 {
            return Ok(None);
        }
        let (folder, since) = (Folder::of(backup), mark.etcd_revision.max(1));
        let changes = match backup.after.filter(|_| since >= state.oldest) {
            Some(after) => self.copy_etcd_changes(&folder, after, since, state.revision).await?,
            None => None,
        };
        let complete = changes.is_none();
        let keys = match changes {
            Some(changes) => changes,
            None => {
                let (mut writer, mut next) =
                    (self.writer(&folder, true), (!state.importing).then(Bytes::new));
                while let Some(start) = next {
                    let page = self.cluster.scan_etcd(state.revision, start).await?;
                    self.take(&mut writer, stamped(page.rows, backup.timestamp)).await?;
                    next = page.resume;
                }
                writer.close(Bytes::new()).await?
            }
        };
        let mut writer = self.writer(&folder, false);
        self.take(&mut writer, stamped(state.leases, backup.timestamp)).await?;
        let leases = writer.close(Bytes::new()).await?;
        Ok(Some(EtcdLayer { revision: state.revision, complete, keys: Some(keys), leases: Some(leases) }))
    }

    /// Copies the changes between two revisions. Returns `None` if some are too old for a backup that begins `after` a
    /// timestamp, as when an older program has written its parent.
    async fn copy_etcd_changes(
        &self,
        folder: &Folder,
        after: u64,
        mut reached: i64,
        until: i64,
    ) -> Result<Option<Span>, Error> {
        let mut writer = self.writer(folder, false);
        while reached < until {
            let page = self.cluster.etcd_changes(reached, until).await?;
            if page.rows.iter().any(|row| row.version <= after) {
                return Ok(None);
            }
            self.take(&mut writer, page.rows).await?;
            reached = page.reached;
        }
        writer.close(Bytes::new()).await.map(Some)
    }

    /// Folds the changes of some backups, and keeps the newest row of each lease.
    pub(super) async fn fold_etcd(
        &self,
        folder: &Folder,
        steps: &[Step<&Manifest>],
    ) -> Result<Option<EtcdLayer>, Error> {
        let Some(last) = steps.last().and_then(|last| last.backup.etcd.as_ref()) else { return Ok(None) };
        let keys = self.merge(folder, steps.iter().flat_map(|step| step.etcd_keys())).await?;
        let mut leases = BTreeMap::new();
        for piece in steps.iter().flat_map(|step| step.etcd_leases()) {
            for rows in self.storage.read(&piece).await? {
                // A row would keep its whole block in memory.
                let owned = |row: Row| Row {
                    key: Bytes::copy_from_slice(&row.key),
                    value: row.value.as_deref().map(Bytes::copy_from_slice),
                    ..row
                };
                leases.extend(rows?.into_iter().map(owned).map(|row| (row.key.clone(), row)));
            }
        }
        let mut writer = self.writer(folder, false);
        writer.add(leases.into_values().collect()).await?;
        let leases = Some(writer.close(Bytes::new()).await?);
        Ok(Some(EtcdLayer { revision: last.revision, complete: false, keys: Some(keys), leases }))
    }
}
