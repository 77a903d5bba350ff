//! Takes backups from a cluster. A worker keeps nothing itself, so it may be killed at any step, and several may run.
//!
//! ```text
//!   cluster    what it needs of a cluster
//!   admission  whether it may write to a destination
//!   slots      which bookmarks belong to that destination
//!   marks      the bookmarks, which say where to go on
//!   copy       reads the rows of a base or of changes
//!   etcd       reads those of the etcd keyspace
//!   log        takes backups continuously, and folds them
//!   span       stores rows in files
//! ```

mod admission;
mod cluster;
mod copy;
mod etcd;
mod log;
mod marks;
mod slots;
mod span;

pub use cluster::{About, Cluster, Page};
pub use slots::{bookmarks_named, bookmarks_of};

use std::cell::Cell;
use std::num::NonZeroU64;

use proto::admin::v1::Layout;
use proto::backup::v1::{Manifest, Part};
use tokio::time::Instant;

use crate::etcd::has_lost_etcd;
use crate::mutant::{Mutant, planted};
use crate::storage::Storage;
use crate::{Catalog, Error, Time, random_id};
use marks::{Mark, end_of};
use slots::Slot;

/// How often a run starts over, because another worker has moved a bookmark or because it has ended.
const ATTEMPTS: usize = 20;
/// If the clock of this machine and that of a cluster differ by more than this, one of them is wrong. In milliseconds.
pub const MAX_CLOCK_SKEW: u64 = 60_000;

/// What a run takes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Wanted {
    /// The changes since the last backup, or a base if there is none to go on from.
    Changes,
    /// These changes, and then a new base.
    Base,
    /// A base that leaves no bookmark, so that the cluster keeps no old versions for a next run.
    Standalone,
}

/// The settings of a worker.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Options {
    /// The name of the cluster in its manifests. May be empty.
    pub cluster_name: String,
    /// The limit for the keys and values that are read.
    pub bytes_per_second: Option<NonZeroU64>,
    /// A file ends once its rows take this much memory.
    pub file_bytes: usize,
    /// Whether a new destination may be begun without keys.
    pub unencrypted: bool,
    /// Whether the cluster may begin its backups beside those of another one with its name that is not its ancestor.
    pub beside_others: bool,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            cluster_name: String::new(),
            bytes_per_second: None,
            file_bytes: 32 << 20,
            unencrypted: false,
            beside_others: false,
        }
    }
}

/// What a run has done.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Report {
    /// The backups that it has completed, in order.
    pub backups: Vec<Manifest>,
    /// The times between which nothing can be restored, if it could not go on from the earlier backups.
    pub gap: Option<(Time, Time)>,
    /// Whether the destination had no bookmark, while another destination with the same name has one.
    pub has_neighbours: bool,
}

/// Backs up one cluster to one destination.
pub struct Worker<'a, C> {
    cluster: &'a C,
    storage: &'a Storage,
    options: Options,
    advance: &'a dyn Fn(u64),
    /// What was read so far has used up the rate until this time.
    paid_until: Cell<Instant>,
}

impl<'a, C: Cluster> Worker<'a, C> {
    /// Creates a worker that passes the size of the keys and values that it reads to `advance`.
    pub fn new(cluster: &'a C, storage: &'a Storage, options: Options, advance: &'a dyn Fn(u64)) -> Self {
        Self { cluster, storage, options, advance, paid_until: Cell::new(Instant::now()) }
    }

    /// Completes what an interrupted run has begun, and takes the wanted backups. The last one ends after this call
    /// began.
    ///
    /// # Errors
    /// The cluster or the storage has failed. What was stored before stays as it is.
    pub async fn run(&self, wanted: Wanted) -> Result<Report, Error> {
        let (mut report, mut attempts) = (Report::default(), 1);
        loop {
            match self.attempt(wanted, &mut report).await {
                Err(Error::Contended(_) | Error::BookmarkEnded | Error::TooOld) if attempts < ATTEMPTS => {
                    attempts += 1
                }
                ended => return ended.map(|()| report),
            }
        }
    }

    /// Returns the cluster, its backups in the destination, and its bookmarks for the destination.
    async fn look(&self) -> Result<(About, Catalog, Slot), Error> {
        let about = self.cluster.about().await?;
        // Read after the bookmarks, so that it has the backups which they name.
        let mut catalog = self.storage.catalog(Some(&about.cluster_id)).await?;
        let slot = Slot::of(&about, self.storage, &mut catalog).await?;
        Ok((about, catalog, slot))
    }

    async fn attempt(&self, wanted: Wanted, report: &mut Report) -> Result<(), Error> {
        let (about, mut catalog, slot) = self.look().await?;
        self.check_destination(&about, &catalog).await?;
        report.has_neighbours = slot.changes.id == 0 && slot.has_neighbours(&about, self.storage.name());
        let Slot { changes: mut mark, base } = slot;
        if let Some(newest) =
            catalog.backups.last().filter(|_| planted(Mutant::ParentFromDestination) && mark.id > 0)
        {
            mark = mark.after(&self.storage.manifest_of(newest).await?);
        }
        let is_resumed = base.next.is_some();
        if wanted == Wanted::Standalone {
            let (mut base, _) = self.base(&about, base, None, report).await?;
            if is_resumed {
                (base, _) = self.base(&about, Mark { next: None, ..base }, None, report).await?;
            }
            return self.cluster.remove_bookmark(base.id).await;
        }
        if !catalog.can_restore(self.storage, &about.cluster_id, &mark.layer, mark.timestamp).await? {
            let (base, backup) = self.base(&about, base, None, report).await?;
            report.gap = report.gap.or(gap_before(&catalog, &backup));
            let mark = self.moved(mark, &backup).await?;
            self.cluster.remove_bookmark(base.id).await?;
            return if is_resumed { self.changes(&about, mark, report).await.map(drop) } else { Ok(()) };
        }
        let mark = self.changes(&about, mark, report).await?;
        let is_stored = |next: &Part| catalog.backups.iter().any(|backup| backup.id == next.layer);
        if wanted == Wanted::Base {
            let next = base.next.clone().filter(|next| !is_stored(next));
            let (base, _) = self.base(&about, Mark { next, ..base }, Some(&mark), report).await?;
            self.cluster.remove_bookmark(base.id).await?;
        } else if base.next.as_ref().is_some_and(is_stored) {
            self.cluster.remove_bookmark(base.id).await?;
        }
        Ok(())
    }

    /// Returns a new backup that ends at the present. Its etcd revision is not known yet.
    async fn present(&self) -> Result<Part, Error> {
        let Time(wall_millis) = self.cluster.wall_time();
        Ok(Part { layer: random_id(), wall_millis, timestamp: self.cluster.begin().await?, etcd_revision: 0 })
    }

    /// Fails unless the cluster confirms the time of a new backup, which was read after `begun`. Restores and retention
    /// rely on it. The backup's timestamp is no help: it can run ahead, and an idle cluster gives an old one.
    async fn check_time(&self, next: &Part, begun: Instant) -> Result<(), Error> {
        let Some(cluster) = self.cluster.about().await?.time else { return Ok(()) };
        // Not by a second reading, because the clock may have been corrected since.
        let latest = next.wall_millis + begun.elapsed().as_millis() as u64 + MAX_CLOCK_SKEW;
        let agrees = (next.wall_millis.saturating_sub(MAX_CLOCK_SKEW)..=latest).contains(&cluster.0);
        if agrees || planted(Mutant::ClockUnchecked) {
            return Ok(());
        }
        Err(Error::ClockSkew { own: Time(next.wall_millis), cluster })
    }

    /// Completes the base that `mark` announces, or else a new one: at the end of `parent`, or at the present.
    async fn base(
        &self,
        about: &About,
        mut mark: Mark,
        parent: Option<&Mark>,
        report: &mut Report,
    ) -> Result<(Mark, Manifest), Error> {
        let next = match mark.next.clone() {
            Some(next) => next,
            None => {
                let next = match report
                    .backups
                    .last()
                    .filter(|last| parent.is_some_and(|of| of.layer == last.layer))
                {
                    Some(last) => Part { layer: random_id(), ..end_of(last) },
                    None => self.next_backup().await?,
                };
                let backup = parent.filter(|of| of.timestamp == next.timestamp).map_or("", |of| &of.layer);
                mark = Mark { next: Some(next.clone()), ..mark.at(backup, next.timestamp) }
                    .store(self.cluster)
                    .await?;
                next
            }
        };
        let backup = self.complete(self.manifest(about, &mark.layer, None, &next), &mark).await?;
        report.backups.push(backup.clone());
        Ok((mark, backup))
    }

    /// Completes the changes that `mark` announces, and then those up to the present. Returns it at their end.
    async fn changes(&self, about: &About, mut mark: Mark, report: &mut Report) -> Result<Mark, Error> {
        loop {
            let (announced, after) = (mark.next.clone(), mark.timestamp);
            let next = match announced.clone() {
                Some(next) => next,
                None => {
                    let next = self.next_backup().await?;
                    let timestamp = if planted(Mutant::StartNotHeld) { next.timestamp } else { after };
                    mark = Mark { next: Some(next.clone()), timestamp, ..mark }.store(self.cluster).await?;
                    next
                }
            };
            let backup = self.manifest(about, &mark.layer, Some(after), &next);
            if planted(Mutant::BookmarkMovesEarly) {
                mark = self.moved(mark, &backup).await?;
            }
            let backup = self.complete(backup, &mark).await?;
            mark = self.moved(mark, &backup).await?;
            let is_last = announced.is_none() && !has_lost_etcd(&backup);
            report.backups.push(backup);
            if is_last {
                return Ok(mark);
            }
        }
    }

    /// Moves the bookmark to the end of a stored backup. If it has ended meanwhile, it is set anew.
    async fn moved(&self, mark: Mark, backup: &Manifest) -> Result<Mark, Error> {
        let current = mark.current(self.cluster).await?;
        if current.layer == backup.layer && current.next.is_none() {
            return Ok(current);
        }
        let id = if current.id == 0 { 0 } else { mark.id };
        Mark { id, ..mark.after(backup) }.store(self.cluster).await
    }

    /// Returns the manifest of a backup, without its spans.
    fn manifest(&self, about: &About, parent: &str, after: Option<u64>, next: &Part) -> Manifest {
        let Layout { replication, merges, split_keys, rules, .. } = about.layout.clone();
        Manifest {
            cluster_id: about.cluster_id.clone(),
            cluster_name: self.options.cluster_name.clone(),
            origin: about.origin.clone(),
            layer: next.layer.clone(),
            parent: parent.to_owned(),
            after,
            timestamp: next.timestamp,
            wall_millis: next.wall_millis,
            layout: Some(Layout { replication, merges, split_keys, rules, ..Layout::default() }),
            policy: about.policy.clone(),
            ..Manifest::default()
        }
    }
}

/// Returns the times between the earlier backups and a base that does not go on from them.
fn gap_before(catalog: &Catalog, base: &Manifest) -> Option<(Time, Time)> {
    let ends = catalog.branches().into_iter().filter_map(|branch| Some(branch.intervals().pop()?.1));
    ends.filter(|end| end.0 < base.wall_millis).max().map(|end| (end, Time(base.wall_millis)))
}
