//! Takes a backup, once or continuously.

use std::num::NonZeroU64;
use std::time::Duration;

use backup::Layer;
use backup::retention::prune;
use backup::storage::Storage;
use backup::worker::{Options, Report, Wanted, Worker};
use clap::Args as ClapArgs;
use proto::backup::v1::Manifest;
use tokio::time::sleep;

use super::list;
use super::place::{PlaceArgs, warn_of_unreadable};
use super::source::Source;
use crate::args::Connection;
use crate::failure::Failure;
use crate::output::{Format, Object, print, progress, tell};
use crate::signals::Signals;
use crate::{values, wall_time};

/// The time between two layers of a continuous backup.
const INTERVAL: Duration = Duration::from_secs(10);
/// The pause after a continuous backup has failed.
const PAUSE: Duration = Duration::from_secs(3);
/// The pause between two rounds of folding and pruning.
const UPKEEP: Duration = Duration::from_secs(1_800);

#[derive(ClapArgs, PartialEq, Debug, Default)]
pub struct Take {
    /// The bucket or the folder to write to
    #[arg(required = true)]
    place: Option<String>,
    /// Take a new base after the changes, which makes restores faster and lets older layers be pruned
    #[arg(long)]
    base: bool,
    /// Take only a base, and keep no old versions in the cluster for a next run
    #[arg(long, conflicts_with_all = ["base", "continuous"])]
    standalone: bool,
    /// Go on taking the changes every 10 s, until stopped
    #[arg(long)]
    continuous: bool,
    /// Afterwards, delete the layers that are not needed to restore any moment of this time, such as 30d
    #[arg(long, value_name = "DURATION", value_parser = values::retention)]
    keep_for: Option<Duration>,
    /// Read at most so many bytes of keys and values each second, such as 20MiB
    #[arg(long, value_name = "SIZE", value_parser = values::size)]
    bytes_per_second: Option<NonZeroU64>,
    /// A name for the cluster, by which a restore can choose it
    #[arg(long, value_parser = values::name)]
    name: Option<String>,
}

fn show(layer: &Manifest, format: Format) -> std::io::Result<()> {
    let (object, text) = list::layer(&Layer::of(layer));
    print(format, object, || text)
}

impl Take {
    pub async fn run(
        &self,
        access: &PlaceArgs,
        connection: &Connection,
        endpoints: &[String],
        format: Format,
    ) -> Result<(Object, String), Failure> {
        let storage = access.open(self.place.as_deref().unwrap_or_default(), true)?;
        let source = Source::connect(connection, endpoints).await?;
        let wanted = match (self.base, self.standalone) {
            (true, _) => Wanted::Base,
            (_, true) => Wanted::Standalone,
            _ => Wanted::Changes,
        };
        let Report { gap, .. } = self.once(&source, &storage, wanted, format).await?;
        if self.continuous {
            let mut signals = Signals::catch()?;
            tokio::select! {
                _ = signals.next() => {}
                failure = self.follow(&storage, connection, endpoints, format) => return Err(failure),
            }
        } else if self.keep_for.is_some() {
            let pruned = prune(&storage, &source.cluster_id, wall_time(), self.keep_for).await;
            pruned.map_err(|error| Failure::Unknown(format!("the backup is complete, but {error}")))?;
        }
        let catalog = storage.catalog(Some(&source.cluster_id)).await?;
        warn_of_unreadable(&catalog);
        let (object, text) = list::restorable(&catalog, None);
        Ok((object.with("cluster_id", source.cluster_id).with("gap", gap.is_some()), text))
    }

    fn options(&self) -> Options {
        let cluster_name = self.name.clone().unwrap_or_default();
        Options { cluster_name, bytes_per_second: self.bytes_per_second, ..Options::default() }
    }

    async fn once(
        &self,
        source: &Source,
        storage: &Storage,
        wanted: Wanted,
        format: Format,
    ) -> Result<Report, Failure> {
        let progress = progress("{spinner} {bytes} read, {bytes_per_sec}, {elapsed}");
        let report =
            Worker::new(source, storage, self.options(), &|bytes| progress.inc(bytes)).run(wanted).await;
        progress.finish_and_clear();
        let report = report?;
        report.layers.iter().try_for_each(|layer| show(layer, format))?;
        if let Some((from, to)) = report.gap {
            tell(format!(
                "warning: nothing between {from} and {to} can be restored. The bookmark had ended, after a day without \
                 a backup or for lack of space, or earlier layers cannot be used"
            ));
        }
        Ok(report)
    }

    /// Takes the changes for good, through outages of the cluster and the place. Returns a failure that would not pass.
    async fn follow(
        &self,
        storage: &Storage,
        connection: &Connection,
        endpoints: &[String],
        format: Format,
    ) -> Failure {
        let mut has_failed = false;
        loop {
            let following = async {
                // After a recovery, the endpoints lead to a new cluster.
                let source = Source::connect(connection, endpoints).await?;
                if has_failed {
                    source.check_space().await?;
                    self.once(&source, storage, Wanted::Changes, format).await?;
                }
                let worker = Worker::new(&source, storage, self.options(), &|_| {});
                tokio::select! {
                    followed = worker.follow(INTERVAL, |layer| show(layer, format).is_ok()) => followed?,
                    failure = self.keep_up(&worker, storage, &source.cluster_id) => return Err(failure),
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
    async fn keep_up(&self, worker: &Worker<'_, Source>, storage: &Storage, cluster_id: &str) -> Failure {
        loop {
            if matches!(worker.is_restorable().await, Ok(false)) {
                return Failure::Local("the layers so far can no longer be restored".to_owned());
            }
            let folded = worker.fold(cluster_id).await.map(drop);
            let pruned = prune(storage, cluster_id, wall_time(), self.keep_for).await.map(drop);
            [folded, pruned]
                .into_iter()
                .filter_map(Result::err)
                .for_each(|error| tell(format!("warning: {error}")));
            sleep(UPKEEP).await;
        }
    }
}
