//! Takes a backup, once or continuously.

use std::num::NonZeroU64;
use std::time::Duration;

use backup::retention::record_schedule;
use backup::storage::Storage;
use backup::worker::{Options, Report, Wanted, Worker};
use backup::{Backup, Error};
use clap::Args as ClapArgs;
use proto::backup::v1::Manifest;
use tokio::time::sleep;

use super::source::Source;
use super::{list, retention};
use crate::connection::Connection;
use crate::destination::{DestinationArgs, warn_of_unreadable};
use crate::failure::Failure;
use crate::moment::wall_time;
use crate::output::{Format, Object, print, progress, tell};
use crate::signals::Signals;
use crate::values;

/// The time between two incremental backups of a log.
const INTERVAL: Duration = Duration::from_secs(10);
/// The pause after a continuous backup has failed.
const PAUSE: Duration = Duration::from_secs(3);
/// The pause between two rounds of folding and pruning.
const UPKEEP: Duration = Duration::from_secs(1_800);
/// The most characters of an error in the summary. Kubernetes keeps only 4 KiB of that.
const MOST_ERROR: usize = 600;

#[derive(ClapArgs, PartialEq, Debug, Default)]
pub struct Take {
    /// The bucket or the folder to write to
    #[arg(required = true)]
    destination: Option<String>,
    /// Take a new base after the changes, which makes restores faster and lets older backups be pruned
    #[arg(long)]
    base: bool,
    /// Take only a base, and keep no old versions in the cluster for a next run
    #[arg(long, conflicts_with_all = ["base", "continuous"])]
    standalone: bool,
    /// Go on taking the changes every 10 s, until stopped
    #[arg(long)]
    continuous: bool,
    /// Afterwards, delete the backups that are not needed to restore any moment of this time, such as 30d
    #[arg(long, value_name = "DURATION", value_parser = retention::keep_for)]
    keep_for: Option<Duration>,
    /// Read at most so many bytes of keys and values each second, such as 20MiB
    #[arg(long, value_name = "SIZE", value_parser = values::size)]
    bytes_per_second: Option<NonZeroU64>,
    /// A name for the cluster, by which a restore can choose it
    #[arg(long, value_parser = values::name)]
    name: Option<String>,
    /// Begin although the destination has the backups of an unrelated cluster with the same name
    #[arg(long)]
    beside_others: bool,
}

/// The options that may come from variables. Those are also set for the other commands, which have no use for them.
#[derive(ClapArgs, Debug)]
pub struct Defaults {
    /// Allow a new destination to be begun without --key-file. Whoever can read it can then read all data
    #[arg(long, env = "KVCTL_UNENCRYPTED", value_parser = values::switch)]
    unencrypted: bool,
    /// Record --keep-for in the destination under this name, or without it that all backups are needed. No prune
    /// deletes what another schedule needs. By default, the name is the value of --keep-for
    #[arg(long, value_name = "NAME", env = "KVCTL_SCHEDULE", value_parser = values::name)]
    schedule: Option<String>,
}

fn show(backup: &Manifest, format: Format) -> std::io::Result<()> {
    let (object, text) = list::describe(&Backup::of(backup));
    print(format, object, || text)
}

impl Take {
    pub async fn run(
        &self,
        defaults: &Defaults,
        access: &DestinationArgs,
        connection: &Connection,
        endpoints: &[String],
        format: Format,
    ) -> Result<(Object, String), Failure> {
        let storage = access.open(self.destination.as_deref().unwrap_or_default(), true)?;
        let source = Source::connect(connection, endpoints).await?;
        let wanted = match (self.base, self.standalone) {
            (true, _) => Wanted::Base,
            (_, true) => Wanted::Standalone,
            _ => Wanted::Changes,
        };
        let options = Options {
            cluster_name: self.name.clone().unwrap_or_default(),
            bytes_per_second: self.bytes_per_second,
            unencrypted: defaults.unencrypted,
            beside_others: self.beside_others,
            ..Options::default()
        };
        let schedule = defaults.schedule.clone().or(self.keep_for.map(retention::spelt));
        let run = Run { storage: &storage, options, schedule, keep_for: self.keep_for, format };
        let Report { gap, .. } = run.once(&source, wanted).await?;
        let mut prune_error = None;
        if self.continuous {
            let mut signals = Signals::catch()?;
            tokio::select! {
                _ = signals.next() => {}
                failure = run.follow(connection, endpoints) => return Err(failure),
            }
        } else if let Err(error) = run.retain(&source.cluster_id, self.keep_for.is_some()).await {
            // Whoever repeats a command that fails would take the backup again, and fill the destination even faster.
            tell(format!("warning: the backup is complete, but {error}"));
            prune_error = Some(error.to_string().chars().take(MOST_ERROR).collect::<String>());
        }
        let catalog = storage.catalog(Some(&source.cluster_id)).await?;
        warn_of_unreadable(&catalog);
        let (object, text) = list::restorable(&catalog, None);
        let object = object.with("cluster_id", source.cluster_id).with("gap", gap.is_some());
        Ok((object.with("prune_error", prune_error), text))
    }
}

/// A run of `kvctl backup`, with its opened destination.
struct Run<'a> {
    storage: &'a Storage,
    options: Options,
    /// The name under which the retention is recorded.
    schedule: Option<String>,
    keep_for: Option<Duration>,
    format: Format,
}

impl Run<'_> {
    /// Records the retention for the other schedules of the destination. Then deletes what none of them needs, if it
    /// `prunes`.
    async fn retain(&self, cluster_id: &str, prunes: bool) -> Result<(), Error> {
        if let Some(name) = &self.schedule {
            record_schedule(self.storage, cluster_id, name, self.keep_for, wall_time()).await?;
        }
        if prunes {
            retention::prune_and_tell(self.storage, cluster_id, self.keep_for).await?;
        }
        Ok(())
    }

    async fn once(&self, source: &Source, wanted: Wanted) -> Result<Report, Failure> {
        let Self { storage, format, .. } = *self;
        let progress = progress("{spinner} {bytes} read, {bytes_per_sec}, {elapsed}");
        let report = Worker::new(source, storage, self.options.clone(), &|bytes| progress.inc(bytes))
            .run(wanted)
            .await;
        progress.finish_and_clear();
        let report = report?;
        report.backups.iter().try_for_each(|backup| show(backup, format))?;
        if let Some((from, to)) = report.gap {
            tell(format!(
                "warning: nothing between {from} and {to} can be restored. The bookmark had ended, after three days \
                 without a backup or for lack of space, or earlier backups cannot be used"
            ));
        }
        if report.has_neighbours {
            tell(format!(
                "another destination with this path has a bookmark too. If that destination is gone, or was emptied, free the \
                 versions that it holds with `kvctl backup end {} --others`",
                storage.name()
            ));
        }
        Ok(report)
    }

    /// Takes the changes for good, through outages of the cluster and the destination. Returns a failure that would not
    /// pass.
    async fn follow(&self, connection: &Connection, endpoints: &[String]) -> Failure {
        let Self { storage, format, .. } = *self;
        let mut has_failed = false;
        loop {
            let following = async {
                // After a recovery, the endpoints lead to a new cluster.
                let source = Source::connect(connection, endpoints).await?;
                if has_failed {
                    source.check_space().await?;
                    self.once(&source, Wanted::Changes).await?;
                }
                let worker = Worker::new(&source, storage, self.options.clone(), &|_| {});
                tokio::select! {
                    followed = worker.follow(INTERVAL, |backup| show(backup, format).is_ok()) => followed?,
                    failure = self.keep_up(&worker, &source.cluster_id) => return Err(failure),
                }
                Ok(Failure::Unread)
            };
            match following.await {
                Ok(failure) | Err(failure @ (Failure::Usage(_) | Failure::Unread)) => return failure,
                Err(failure) => tell(format!("{failure}; trying again")),
            }
            has_failed = true;
            sleep(PAUSE).await;
        }
    }

    /// Folds and prunes from time to time. The log goes on even if that fails, but not if it has become useless.
    async fn keep_up(&self, worker: &Worker<'_, Source>, cluster_id: &str) -> Failure {
        loop {
            if matches!(worker.is_restorable().await, Ok(false)) {
                return Failure::Local("the backups so far can no longer be restored".to_owned());
            }
            let folded = worker.fold(cluster_id).await.map(drop);
            let pruned = self.retain(cluster_id, true).await;
            [folded, pruned]
                .into_iter()
                .filter_map(Result::err)
                .for_each(|error| tell(format!("warning: {error}")));
            sleep(UPKEEP).await;
        }
    }
}
