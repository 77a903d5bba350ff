//! `sim`: runs and replays seeds, proves that planted bugs are found, and explores small groups exhaustively.

use std::process::ExitCode;

use clap::{Parser, Subcommand};
use sim::cli::{self, Command};
use sim::groups::Groups;
use sim::nodes::Nodes;
use sim::planner::Clusters;

/// With the system's allocator, a simulation spends an eighth of its time allocating.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// The deterministic simulator of KvCluster. It simulates Raft groups, unless told otherwise.
#[derive(Parser)]
#[command(version, arg_required_else_help = true)]
struct Arguments {
    #[command(subcommand)]
    subject: Subject,
}

#[derive(Subcommand)]
enum Subject {
    #[command(flatten)]
    Groups(Command),
    /// Explore every reachable state of small groups.
    Explore,
    /// Simulate whole nodes instead of Raft groups: `run`, `replay` and `mutants`.
    #[command(subcommand, arg_required_else_help = true)]
    Store(Command),
    /// Simulate clusters under the planner: `run`, `replay` and `mutants`.
    #[command(subcommand, arg_required_else_help = true)]
    Plan(Command),
}

fn main() -> ExitCode {
    sim::kit::run::catch_panics();
    let passed = match Arguments::parse().subject {
        Subject::Groups(command) => command.run::<Groups>(),
        Subject::Explore => cli::explore(),
        Subject::Store(command) => command.run::<Nodes>(),
        Subject::Plan(command) => command.run::<Clusters>(),
    };
    if passed { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}
