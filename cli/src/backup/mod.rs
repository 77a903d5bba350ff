//! Commands that take, list, verify and prune backups.

pub mod etcd;
mod list;
pub mod place;
mod scratch;
mod source;
mod take;
mod verify;

use std::process::ExitCode;
use std::time::Duration;

use backup::retention::prune;
use backup::worker::{Cluster, bookmark_names};
use clap::{Args as ClapArgs, Subcommand};

use crate::admin::Endpoints;
use crate::args::Connection;
use crate::failure::Failure;
use crate::output::{Format, Object, Summary};
use crate::{values, wall_time};
use place::PlaceArgs;
use source::Source;

const EXAMPLES: &str = "\
The first run takes a base, and each later one the changes since. Any moment in between can be restored.

  kvctl backup s3://bucket/kv                        take the changes; run this at least once a day
  kvctl backup s3://bucket/kv --base --keep-for 30d  take a new base too, and delete what is no longer needed
  kvctl backup s3://bucket/kv --continuous           take the changes every 10 s, until stopped
  kvctl backup verify s3://bucket/kv                 prove that the newest base can be restored";

#[derive(ClapArgs, Debug)]
#[command(subcommand_negates_reqs = true, after_help = format!("{EXAMPLES}\n\n{}", place::HELP))]
pub struct BackupArgs {
    #[command(flatten)]
    take: take::Take,
    #[command(flatten)]
    access: PlaceArgs,
    #[command(flatten)]
    pub endpoints: Endpoints,
    #[command(flatten)]
    summary: Summary,
    #[command(subcommand)]
    command: Option<BackupCommand>,
}

/// The backups of a cluster in a place.
#[derive(ClapArgs, Debug)]
struct Stored {
    /// The bucket or the folder
    place: String,
    /// The name or the id of the cluster, if the place has the backups of several
    #[arg(long, value_parser = values::name)]
    cluster: Option<String>,
}

#[derive(Subcommand, Debug)]
enum BackupCommand {
    /// List the bases, and the times that can be restored
    List(Stored),
    /// Restore the newest base in two independent ways, and compare the keys
    Verify(verify::Verify),
    /// Delete the layers of one cluster that are no longer needed
    Prune {
        #[command(flatten)]
        stored: Stored,
        /// Keep every moment of this time restorable, such as 30d. The newest base always stays
        #[arg(long, value_name = "DURATION", value_parser = values::retention)]
        keep_for: Duration,
    },
    /// Stop keeping old versions in the cluster for the next backup to a place; that will be a base
    End {
        /// The bucket or the folder, as `kvctl admin status` shows it
        place: String,
    },
}

pub async fn run(args: BackupArgs, connection: &Connection, format: Format) -> Result<ExitCode, Failure> {
    let BackupArgs { take, access, endpoints: Endpoints { list: endpoints }, summary, command } = args;
    let (object, text) = match command {
        None => take.run(&access, connection, &endpoints, format).await?,
        Some(_) if take != take::Take::default() => {
            return Err(Failure::Usage(
                "put the place and the options after the name of the command".to_owned(),
            ));
        }
        Some(BackupCommand::List(stored)) => {
            list::run(&access.open(&stored.place, false)?, &stored, format).await?
        }
        Some(BackupCommand::Verify(verify)) => verify.run(&access).await?,
        Some(BackupCommand::Prune { stored, keep_for }) => {
            let storage = access.open(&stored.place, false)?;
            let cluster_id = stored.only_cluster(&storage.catalog(None).await?)?;
            let deleted = prune(&storage, &cluster_id, wall_time(), Some(keep_for)).await?.len();
            (Object::default().with("deleted", deleted), format!("layers deleted: {deleted}"))
        }
        Some(BackupCommand::End { place }) => {
            let source = Source::connect(connection, &endpoints).await?;
            // The place may be gone, or its credentials.
            let name = access.open(&place, false).map_or(place, |storage| storage.name().to_owned());
            let bookmarks = source.about().await?.bookmarks;
            let ended: Vec<_> =
                bookmarks.iter().filter(|of| bookmark_names(&name).contains(&of.name)).collect();
            for bookmark in &ended {
                source.remove_bookmark(bookmark.id).await?;
            }
            let text = format!("bookmarks ended: {}, left: {}", ended.len(), bookmarks.len() - ended.len());
            (Object::default().with("ended", ended.len()), text)
        }
    };
    summary.print(format, object, text)
}

impl Stored {
    /// Returns the id of the cluster that is meant.
    fn only_cluster(&self, catalog: &backup::Catalog) -> Result<String, Failure> {
        let branches = catalog.branches_of(self.cluster.as_deref());
        match branches.first().map(|first| &first.head.cluster_id) {
            Some(id) if branches.iter().all(|branch| branch.head.cluster_id == *id) => Ok(id.clone()),
            Some(_) => Err(Failure::Usage(
                "this place has the backups of several clusters: give --cluster an id from `kvctl backup list`".to_owned(),
            )),
            None => Err(catalog.lacks(self.cluster.as_deref()).into()),
        }
    }
}
