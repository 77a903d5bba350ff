//! `sim`: runs and replays seeds, proves that planted bugs are found, and explores small groups exhaustively.

mod cli;

use std::process::ExitCode;

use clap::{Parser, Subcommand};
use sim::disasters::Disasters;
use sim::groups::Groups;
use sim::nodes::Nodes;
use sim::planner::Clusters;

/// The deterministic simulator of KvCluster.
#[derive(Parser)]
#[command(version, arg_required_else_help = true)]
struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Run many seeds. A failing seed prints the command that replays it.
    Run(cli::run::Arguments),
    /// Replay one seed and print every event.
    Replay(cli::replay::Arguments),
    /// Plant each known bug and count the seeds it takes to find it.
    Canaries(cli::canaries::Arguments),
    /// Explore every reachable state of small groups.
    Explore,
    /// Simulate whole nodes instead of Raft groups: `run`, `replay` and `canaries`.
    #[command(subcommand, arg_required_else_help = true)]
    Store(StoreCommand),
    /// Simulate clusters under the planner: `run`, `replay` and `canaries`.
    #[command(subcommand, arg_required_else_help = true)]
    Plan(PlanCommand),
    /// Simulate recoveries from the disks of some nodes: `run`, `replay` and `canaries`.
    #[command(subcommand, arg_required_else_help = true)]
    Recovery(RecoveryCommand),
}

#[derive(Subcommand)]
enum StoreCommand {
    /// Run many seeds of whole nodes. A failing seed prints the command that replays it.
    Run(cli::run::Arguments),
    /// Replay one seed of whole nodes and print every event.
    Replay(cli::replay::Arguments),
    /// Plant each known bug of the store and count the seeds it takes to find it.
    Canaries(cli::canaries::Arguments),
}

#[derive(Subcommand)]
enum PlanCommand {
    /// Run many seeds of clusters under the planner. A failing seed prints the command that replays it.
    Run(cli::run::Arguments),
    /// Replay one seed of a cluster under the planner and print every event.
    Replay(cli::replay::Arguments),
    /// Plant each known bug of the operator and count the seeds it takes to find it.
    Canaries(cli::canaries::Arguments),
}

#[derive(Subcommand)]
enum RecoveryCommand {
    /// Run many seeds with recoveries. A failing seed prints the command that replays it.
    Run(cli::run::Arguments),
    /// Replay one seed with recoveries and print every event.
    Replay(cli::replay::Arguments),
    /// Plant each known bug of a recovery and count the seeds it takes to find it.
    Canaries(cli::canaries::Arguments),
}

fn main() -> ExitCode {
    sim::kit::run::catch_panics();
    let passed = match Arguments::parse().command {
        Command::Run(arguments) => cli::run::run::<Groups>(&arguments),
        Command::Replay(arguments) => cli::replay::replay::<Groups>(&arguments),
        Command::Canaries(arguments) => cli::canaries::canaries::<Groups>(&arguments),
        Command::Explore => cli::explore::explore(),
        Command::Store(StoreCommand::Run(arguments)) => cli::run::run::<Nodes>(&arguments),
        Command::Store(StoreCommand::Replay(arguments)) => cli::replay::replay::<Nodes>(&arguments),
        Command::Store(StoreCommand::Canaries(arguments)) => cli::canaries::canaries::<Nodes>(&arguments),
        Command::Plan(PlanCommand::Run(arguments)) => cli::run::run::<Clusters>(&arguments),
        Command::Plan(PlanCommand::Replay(arguments)) => cli::replay::replay::<Clusters>(&arguments),
        Command::Plan(PlanCommand::Canaries(arguments)) => cli::canaries::canaries::<Clusters>(&arguments),
        Command::Recovery(RecoveryCommand::Run(arguments)) => cli::run::run::<Disasters>(&arguments),
        Command::Recovery(RecoveryCommand::Replay(arguments)) => cli::replay::replay::<Disasters>(&arguments),
        Command::Recovery(RecoveryCommand::Canaries(arguments)) => {
            cli::canaries::canaries::<Disasters>(&arguments)
        }
    };
    if passed { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}
