//! Restores a backup: into empty nodes, or one prefix into a cluster that runs.

mod later;
mod load;
pub mod nodes;
mod policy;
mod prefix;
mod probe;

use std::process::ExitCode;

use backup::storage::Storage;
use backup::{At, Catalog, Chain, Choice, Time};
use clap::Args as ClapArgs;

use crate::connection::{Connection, Endpoints};
use crate::destination::{self, DestinationArgs, warn_of_unreadable};
use crate::failure::Failure;
use crate::output::{Format, Summary};
use crate::values;

const EXAMPLES: &str = "\
Start the nodes with empty data folders, and run this in place of `kvctl admin bootstrap`. It is safe to repeat.

  kvctl restore s3://bucket/kv --admin-endpoint n1:7401,n2:7401,n3:7401
  kvctl restore s3://bucket/kv --at 2026-03-01T09:30:00Z --admin-endpoint n1:7401
  kvctl restore s3://bucket/kv --prefix user/ --as old-user/     into the cluster at --endpoints";

#[derive(ClapArgs, Debug)]
#[command(after_help = format!("{EXAMPLES}\n\n{}", destination::HELP))]
pub struct RestoreArgs {
    /// The bucket or the folder with the backup
    destination: String,
    /// The state to restore: latest, a time such as 2026-03-01T09:30:00Z, or a timestamp
    #[arg(long, value_name = "TIME", value_parser = crate::moment::state, default_value = "latest")]
    at: At,
    /// The name or the id of the cluster, if the destination has the backups of several
    #[arg(long, value_parser = values::name)]
    cluster: Option<String>,
    /// Take only this backup and those that lead to it
    #[arg(long, value_name = "ID", value_parser = values::id)]
    layer: Option<String>,
    /// Leave out a backup that is damaged. In place of a base, the one before it and its changes are used
    #[arg(long, value_name = "ID", value_parser = values::id)]
    without: Vec<String>,
    #[command(flatten)]
    policy: policy::PolicyArgs,
    /// Open the clock above this timestamp, such as the highest fencing token that other systems have seen
    #[arg(long, value_name = "TIMESTAMP")]
    clock_above: Option<u64>,
    /// The node ids, in the order of --admin-endpoint. By default those of their certificates, or 1, 2, 3 and so on
    #[arg(long, value_name = "IDS")]
    nodes: Vec<String>,
    /// The name under which the new cluster is backed up. Refuses to leave out a later cluster of this name, as an --at
    /// that was meant for an earlier restore would
    #[arg(long, value_parser = values::name, conflicts_with = "prefix")]
    name: Option<String>,
    /// The id of that later cluster, to leave it out all the same. Its backups stay in the destination
    #[arg(long, value_name = "ID", value_parser = values::id, requires = "name")]
    discard: Option<String>,
    /// Restore nothing, and only tell whether the destination has a backup of --cluster, or else of --name. Any doubt
    /// is an error
    #[arg(long, requires = "name", conflicts_with_all = ["at", "layer", "without", "discard"])]
    probe: bool,
    /// Restore only the keys with this prefix, into a cluster that runs
    #[arg(long, conflicts_with_all = ["clock_above", "nodes"], allow_negative_numbers = true)]
    pub prefix: Option<String>,
    /// Give them this prefix instead. No key may have it yet
    #[arg(long = "as", value_name = "PREFIX", requires = "prefix", allow_negative_numbers = true)]
    new_prefix: Option<String>,
    #[command(flatten)]
    access: DestinationArgs,
    #[command(flatten)]
    pub endpoints: Endpoints,
    #[command(flatten)]
    summary: Summary,
}

pub async fn run(args: RestoreArgs, connection: &Connection, format: Format) -> Result<ExitCode, Failure> {
    let outcome = async {
        let storage = args.access.open(&args.destination, false)?;
        match (&args.prefix, &args.name) {
            (Some(prefix), _) => prefix::restore(&args, prefix, &storage, connection, format).await,
            (_, Some(name)) if args.probe => probe::probe(&storage, name, args.cluster.as_deref()).await,
            _ => nodes::restore(&args, &storage, connection).await,
        }
    };
    let (object, text) = outcome.await.inspect_err(|failure| args.summary.fail(failure))?;
    args.summary.print(format, object, text)
}

impl RestoreArgs {
    /// Removes the backups that `--without` names.
    fn leave_out(&self, mut catalog: Catalog) -> Catalog {
        catalog.backups.retain(|backup| !self.without.contains(&backup.id));
        catalog.unreadable.retain(|of| !self.without.contains(&of.folder.layer));
        catalog
    }

    /// Returns the backups for the state that is asked for. `begun` is the one that an interrupted restore has chosen,
    /// which was the latest then.
    async fn chain(
        &self,
        storage: &Storage,
        catalog: &mut Catalog,
        begun: Option<Choice>,
    ) -> Result<Chain, Failure> {
        let name = self.name.as_ref().filter(|_| begun.is_none());
        let asked = Choice { at: self.at, cluster: self.cluster.clone(), layer: self.layer.clone() };
        let choice = match begun.filter(|_| self.at == At::Latest && self.layer.is_none()) {
            Some(begun) => Choice { cluster: asked.cluster, ..begun },
            None => asked,
        };
        let chain = catalog.choose(storage, &choice).await?;
        if let Some(name) = name {
            later::check(catalog, &chain, name, self.discard.as_deref())?;
        }
        warn_of_unreadable(catalog);
        destination::name_predecessor(catalog, &choice, &chain);
        Ok(chain)
    }
}

/// Says which state a chain gives.
fn state(chain: &Chain) -> String {
    let time = Time::of(chain.timestamp).min(Time(chain.last().wall_millis));
    format!("cluster {} as of {time} (timestamp {})", chain.base.cluster_id, chain.timestamp)
}
