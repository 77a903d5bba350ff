//! The commands that run simulations.

mod explore;
mod mutants;
mod pool;
mod replay;
mod run;
mod seeds;

use clap::Subcommand;
pub use explore::explore;

use crate::kit::run::{Job, Simulation};

/// What can be done with every kind of simulation.
#[derive(Subcommand)]
pub enum Command {
    /// Run many seeds. A failing seed prints the command that replays it.
    Run(run::Arguments),
    /// Replay one seed and print every event.
    Replay(replay::Arguments),
    /// Plant each known bug, and check that a seed catches it.
    Mutants(mutants::Arguments),
}

impl Command {
    /// Returns whether the simulation has passed.
    pub fn run<S: Simulation>(&self) -> bool {
        match self {
            Self::Run(arguments) => run::run::<S>(arguments),
            Self::Replay(arguments) => replay::replay::<S>(arguments),
            Self::Mutants(arguments) => mutants::mutants::<S>(arguments),
        }
    }
}

/// Looks up a planted bug by name.
fn mutant_called<S: Simulation>(name: &str) -> Result<S::Mutant, String> {
    let all = S::mutants();
    let found = all.iter().find(|(known, _)| *known == name).map(|(_, mutant)| *mutant);
    found.ok_or_else(|| {
        let names: Vec<&str> = all.iter().map(|(name, _)| *name).collect();
        format!("unknown bug {name:?}; known bugs: {}", names.join(", "))
    })
}

/// Resolves the `--mutant` option. Prints an error and returns `None` if the name is unknown.
fn mutant_asked<S: Simulation>(name: Option<&str>) -> Option<Option<S::Mutant>> {
    match name.map(mutant_called::<S>).transpose() {
        Ok(mutant) => Some(mutant),
        Err(what) => {
            eprintln!("--mutant: {what}");
            None
        }
    }
}

/// Returns the command line that replays this job and prints every event.
fn replay_command<S: Simulation>(job: &Job<S>) -> String {
    let mut command = format!("dev/sim {}replay {}", S::COMMAND, job.seed);
    if let Some((name, _)) = S::mutants().into_iter().find(|(_, mutant)| Some(*mutant) == job.mutant) {
        command += &format!(" --mutant {name}");
    }
    if let Some(only) = &job.only {
        let numbers: Vec<String> = only.iter().map(usize::to_string).collect();
        command +=
            &format!(" --faults {}", if numbers.is_empty() { "none".to_owned() } else { numbers.join(",") });
    }
    command
}
