//! Commands that list and split ranges, move their leaders, and set their layout and rules.

mod layout;
pub mod list;
mod rule;
mod split;
mod summary;
mod transfer;
mod unpin;

use std::process::ExitCode;

use admin_client::{Dialer, Nodes};
use clap::{Args as ClapArgs, Subcommand};

use crate::connection::Endpoints;
use crate::failure::Failure;
use crate::output::Format;

const EXAMPLES: &str = "\
A cluster begins with one range, which has all keys. Each range has a leader of its own, and copies on some of the members.

  kvctl ranges                          list the ranges, where they are, and what moves
  kvctl ranges split order/ user/       start a new range at each of these keys, and pin it there
  kvctl ranges unpin user/              allow that range to be merged into the one before it
  kvctl ranges layout --replication 5   keep five copies of each range
  kvctl ranges rule set a --regions us  keep the keys that begin with `a` in that region
  kvctl ranges transfer 3 2             make node 2 the leader of range 3";

#[derive(ClapArgs, Debug)]
#[command(after_help = EXAMPLES)]
pub struct RangesArgs {
    #[command(flatten)]
    pub endpoints: Endpoints,
    #[command(subcommand)]
    command: Option<RangesCommand>,
}

#[derive(Subcommand, Debug)]
enum RangesCommand {
    /// List the ranges in the order of their keys; this is the default
    List,
    /// Start a new range at each key, and pin it there
    Split(split::Split),
    /// Allow the ranges that start at these keys to be merged into those before them, once they are small and quiet
    Unpin(unpin::Unpin),
    /// Show or change the number of copies, merges, split keys, the system rule, and where the members run
    Layout(layout::Layout),
    /// List, set or remove the rules that place keys in regions
    Rule(rule::Rules),
    /// Hand leadership of one range to another voter; the cluster may move it again to keep its balance
    Transfer(transfer::Transfer),
}

pub async fn run(args: RangesArgs, dialer: &Dialer, format: Format) -> Result<ExitCode, Failure> {
    let nodes = Nodes::new(args.endpoints.list, dialer);
    match args.command.unwrap_or(RangesCommand::List) {
        RangesCommand::List => list::run(&nodes, format).await?,
        RangesCommand::Split(split) => split.run(&nodes, format).await?,
        RangesCommand::Unpin(unpin) => unpin.run(&nodes, format).await?,
        RangesCommand::Layout(layout) => layout.run(&nodes, format).await?,
        RangesCommand::Rule(rules) => rules.run(&nodes, format).await?,
        RangesCommand::Transfer(transfer) => transfer.run(&nodes, format).await?,
    }
    Ok(ExitCode::SUCCESS)
}
