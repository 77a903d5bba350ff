//! Simulation of Raft groups: replicas of the consensus core on simulated hosts.
//!
//! ```text
//!   plan      what a seed draws: sizes, settings, load, faults
//!   world     the whole simulation around one event queue; event: the events
//!   host      a machine: disk, clock, process, and a core for each range
//!   process   starts and stops; shell: what a node does around its cores; apply, machine: the state machine;
//!             transfer: snapshots
//!   client    clients, whose history is checked for linearizability
//!   operator  membership changes
//!   inject    faults; heal: the end of the faults, after which everything must recover
//!   set_back  a majority of the disks is rolled back, and the other replicas must notice
//! ```

mod apply;
mod client;
mod coverage;
mod disk;
mod event;
mod heal;
mod host;
mod inject;
mod machine;
mod operator;
mod plan;
mod process;
mod set_back;
mod shell;
mod transfer;
mod world;

use raft::mutant::Mutant;

use crate::history;
use crate::kit::fault::Fault;
use crate::kit::run::{Job, Report, Simulation, guarded};
use crate::kit::{Trace, Violation};
use plan::Plan;
use world::World;

/// Maximum number of steps of the linearizability checker for one run. Exceeding it counts as a failure.
const CHECKER_STEPS: u64 = 20_000_000;

/// Groups of consensus cores on simulated hosts.
#[derive(Debug)]
pub struct Groups;

impl Simulation for Groups {
    type Mutant = Mutant;

    const COMMAND: &str = "";
    const LEAST: (u64, u64) = (300, 10);
    const MOST_SEEDS: u64 = 3_000;

    fn mutants() -> Vec<(&'static str, Mutant)> {
        Mutant::ALL.iter().map(|mutant| (mutant.name(), *mutant)).collect()
    }

    fn faults(seed: u64) -> Vec<Fault> {
        Plan::draw(seed).faults
    }

    fn run(job: &Job<Self>) -> Report {
        let mut report = Report::default();
        let plan = Plan { faults: job.faults(), ..Plan::draw(job.seed) };
        let made = guarded(|| World::new(plan, job.seed, job.mutant, Trace::new(job.keep_text)));
        match made {
            Ok(mut world) => {
                report.violation = guarded(|| world.run().and_then(|()| check_history(&world))).err();
                world.report(&mut report);
                // All other planted bugs have to be found by the main simulation.
                if report.violation.is_none()
                    && job.mutant.is_none_or(|mutant| mutant == Mutant::OtherHistoryIgnored)
                {
                    report.violation = guarded(|| set_back::run(job.seed, job.mutant)).err();
                }
            }
            Err(violation) => report.violation = Some(violation),
        }
        report
    }
}

fn check_history(world: &World) -> Result<(), Violation> {
    match history::check(&world.history, CHECKER_STEPS) {
        Ok(_) => Ok(()),
        Err(violation) => Err(Violation::new("linearizability", violation.to_string())),
    }
}
