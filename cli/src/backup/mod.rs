//! Commands that take, list, verify and prune backups.

mod end;
mod list;
mod retention;
mod scratch;
mod source;
mod take;
mod verify;

use std::process::ExitCode;

use clap::{Args as ClapArgs, Subcommand};

use crate::connection::{Connection, Endpoints};
use crate::destination::{self, DestinationArgs};
use crate::failure::Failure;
use crate::output::{Format, Summary};
use crate::private::create_only_private_files;
use crate::values;
use source::Source;

const EXAMPLES: &str = "\
The first run takes a base, and each later one the changes since. Any moment in between can be restored.

  kvctl backup s3://bucket/kv                        take the changes; run this at least once a day
  kvctl backup s3://bucket/kv --base --keep-for 30d  take a new base too, and delete what is no longer needed
  kvctl backup s3://bucket/kv --continuous           take the changes every 10 s, until stopped
  kvctl backup verify s3://bucket/kv                 prove that the newest base can be restored

Give each of them --key-file. A new destination can only be begun without a key if you set --unencrypted.";

#[derive(ClapArgs, Debug)]
#[command(subcommand_negates_reqs = true, after_help = format!("{EXAMPLES}\n\n{}", destination::HELP))]
pub struct BackupArgs {
    #[command(flatten)]
    take: take::Take,
    #[command(flatten)]
    defaults: take::Defaults,
    #[command(flatten)]
    access: DestinationArgs,
    #[command(flatten)]
    pub endpoints: Endpoints,
    #[command(flatten)]
    summary: Summary,
    #[command(subcommand)]
    command: Option<BackupCommand>,
}

/// The backups of a cluster in a destination.
#[derive(ClapArgs, Debug)]
struct Stored {
    /// The bucket or the folder
    destination: String,
    /// The name or the id of the cluster, if the destination has the backups of several
    #[arg(long, value_parser = values::name)]
    cluster: Option<String>,
}

#[derive(Subcommand, Debug)]
enum BackupCommand {
    /// List the bases, and the times that can be restored
    List(Stored),
    /// Restore the newest base in two independent ways, and compare the keys
    Verify(verify::Verify),
    /// Delete the backups of one cluster that are no longer needed
    Prune(retention::Prune),
    /// Stop keeping old versions in the cluster for the next backup to a destination; that will be a base
    End(end::End),
}

pub async fn run(args: BackupArgs, connection: &Connection, format: Format) -> Result<ExitCode, Failure> {
    create_only_private_files();
    let BackupArgs { take, defaults, access, endpoints: Endpoints { list: endpoints }, summary, command } =
        args;
    let (object, text) = match command {
        None => take.run(&defaults, &access, connection, &endpoints, format).await?,
        Some(_) if take != take::Take::default() => {
            return Err(Failure::Usage(
                "put the destination and the options after the name of the command".to_owned(),
            ));
        }
        Some(BackupCommand::List(stored)) => {
            list::run(&access.open(&stored.destination, false)?, &stored, format).await?
        }
        Some(BackupCommand::Verify(verify)) => verify.run(&access).await?,
        Some(BackupCommand::Prune(prune)) => {
            prune.run(&access.open(&prune.stored.destination, false)?).await?
        }
        Some(BackupCommand::End(end)) => {
            end.run(&access, &Source::connect(connection, &endpoints).await?).await?
        }
    };
    summary.print(format, object, text)
}
